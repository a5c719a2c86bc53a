import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// What is measured is what is shipped: what `RandomStudyTests` checks, for new patients unlike those of the study.
  @Suite struct OnePathTests {
    private typealias Row = [String: String]

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// Models decide on such patients by their threshold for images, and on others by that for patients.
    @Test func `test and predict agree on patients without a known view`() throws {
      let scans = GeneratedScans(hasViews: true, contrast: 4)
      // Most healthy patients lack a view. Illness is then more frequent among images, so that the thresholds differ.
      let training = try scans.write(0..<48, to: sandbox.root.appending(path: "scans"))
      let kept = training.enumerated().filter { $0 < 24 || $1[1] == "malignant" || $1[3] == "side" }.map(\.element)
      try scans.writeTable(kept, to: sandbox.root.appending(path: "scans/images.csv"), hasMasks: true)
      let listed = try scans.write(100..<160, to: sandbox.root.appending(path: "new"), hasMasks: false)
      // The first patient keeps the views, since a set without any known view is refused. The second one keeps one.
      let rows = listed.prefix(3) + listed.dropFirst(3).map { [$0[0], $0[1], $0[2], "tilted \($0[3])"] }
      try scans.writeTable(Array(rows), to: sandbox.root.appending(path: "new/images.csv"), hasMasks: false)
      try sandbox.runStudy(
        data: "table: scans/images.csv, split: {folds: 3}", arms: "{name: none}",
        settings: "weights: start.safetensors\ntrainable_layers: head\noptimizer: adamw\nepochs: 1\ntrials_per_arm: 3")
      let test = try sandbox.succeed("test", "output", "new/images.csv")
      #expect((test.output + test.errors).contains("59 of the patients have images of a view"))
      let tested = try sandbox.rows("output/images.csv")
      try expectAllAgree(["--arm", "none"], on: "new/images.csv", with: results(of: "none-mean", in: "new", tested))
      let ofTestImages = try sandbox.succeed("predict", "output").errors
      #expect(ofTestImages.contains("classifies the test images of its fold"), "\(ofTestImages)")
      #expect(ofTestImages.contains(": the model ") && !ofTestImages.contains("the mean of"), "\(ofTestImages)")

      // More files than `predict` reads at once. The first and the last patient keep their views.
      let many = try scans.write(200..<310, to: sandbox.root.appending(path: "many"), hasMasks: false)
      let tilted = many.dropFirst(2).dropLast(2).map { [$0[0], $0[1], $0[2], "tilted \($0[3])"] }
      let manyRows = Array(many.prefix(2)) + tilted + Array(many.suffix(2))
      try scans.writeTable(manyRows, to: sandbox.root.appending(path: "many/images.csv"), hasMasks: false)
      let warnings = try sandbox.succeed("predict", "output", "many/images.csv").errors
      #expect(warnings.contains("108 of the patients have images of a view"), "\(warnings)")
    }

    private func results(of model: String, in testSet: String, _ rows: [Row]) -> [Row] {
      rows.filter {
        $0["trial_id"] == "scans-\(model)" && $0["test_set"]?.contains(testSet) == true
          && $0["group"] != "counterexamples"
      }
    }

    private func expectAllAgree(_ choice: [String], on table: String, with expected: [Row]) throws {
      func predictions(_ model: [String]) throws -> [Row] {
        let run = try sandbox.start(["predict", model[0], table, "--output", "p.csv"] + model.dropFirst())
        try #require(try run.waitForExit() == 0, "\(run.errors)")
        return try sandbox.rows("p.csv")
      }

      try expectEqual(try predictions(["output"] + choice), expected, "predict \(choice)")
      try sandbox.succeed(["export", "output", "--output", "model.heatsweep"] + choice)
      try expectEqual(try predictions(["model.heatsweep"]), expected, "model.heatsweep \(choice)")
    }

    private func expectEqual(_ found: [Row], _ expected: [Row], _ what: String) throws {
      func name(_ row: Row) -> Substring? {
        row["file"]?.split(separator: "/").last
      }

      try #require(found.count == expected.count && expected.count >= 4, "\(what)")
      // Otherwise, a model that ignores the images would pass.
      #expect(Set(expected.map { $0["probability_malignant"] }).count > expected.count / 2, "\(what)")
      let columns =
        ["probability_malignant", "predicted", "out_of_distribution"]
        + ["patient_probability", "patient_probability_malignant", "patient_predicted"]
      for row in found {
        let other = try #require(expected.first { name($0) == name(row) }, "\(what): \(row)")
        for column in columns {
          guard let text = other[column], !text.isEmpty else { continue }
          let difference = Double(text).map { abs($0 - (row[column].flatMap(Double.init) ?? .infinity)) }
          #expect(row[column] == text || difference ?? 1 < 1e-4, "\(what): \(column) \(text), but \(row)")
        }
      }
    }
  }
}
