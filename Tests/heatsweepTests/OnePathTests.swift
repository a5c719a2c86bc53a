import Foundation
import Mitigations
import TestKit
import Testing

extension EndToEndTests {
  /// What is measured is what is shipped: each way to apply a model gives the probabilities of its trial's test.
  @Suite struct OnePathTests {
    private typealias Row = [String: String]

    struct Design: CustomTestStringConvertible {
      let testDescription: String
      var scans = GeneratedScans(contrast: 12)
      var data = "split: {folds: 3}"
      var settings = "weights: start.safetensors\ntrainable_layers: head\nepochs: 1\ntrials_per_arm: 3"
      var mitigations: [String]

      /// Mitigations that change only the loss, so that their models are applied like those of `mitigations`. They are
      /// tested with `--thorough`.
      var similarMitigations: [String] = []

      var testedMitigations: [String] { mitigations + (isThorough ? similarMitigations : []) }

      var needsMasks: Bool { data.contains("center: mask") }
    }

    private static let trained = "model: compact\nepochs: 1\ntrials_per_arm: 2"

    private static let designs = [
      Design(
        testDescription: "frozen, folds, views", scans: GeneratedScans(hasViews: true, contrast: 12),
        data: "split: {folds: 3}, group: view",
        mitigations: [
          "none", "region_pooling", "second_pass", "region_ensemble", "energy", "background_exchange",
          "group_adjustment", "cam_variance",
        ]),
      Design(
        testDescription: "frozen, folds, volumes", scans: GeneratedScans(sliceCount: 4, contrast: 12),
        mitigations: ["none", "recommended", "contrastive"]),
      Design(
        testDescription: "trained, one split, volumes", scans: GeneratedScans(sliceCount: 4, contrast: 12), data: "",
        settings: trained, mitigations: ["none", "mask"]),
      Design(
        testDescription: "fine-tuned, one split", data: "", settings: "weights: start.safetensors\n\(trained)",
        mitigations: ["region_pooling", "second_pass", "right_reasons"]),
      Design(
        testDescription: "the other losses", data: "", settings: trained,
        mitigations: ["paper"],
        similarMitigations: [
          "l1", "dice", "right_reasons_map", "hint", "better_reasons", "cdep", "activation_difference",
          "worst_case",
        ]),
      Design(
        testDescription: "counterexamples", data: "counterexamples: more", settings: trained,
        mitigations: ["last_layer_retraining"]),
      Design(
        testDescription: "cropped by masks", data: "crop: {center: mask, size: [64, 64]}", settings: trained,
        mitigations: ["none"]),
    ]

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    @Test func `designs cover each mitigation`() {
      let covered = Self.designs.flatMap { $0.mitigations + $0.similarMitigations }
      #expect(Set(covered).isSuperset(of: MitigationKind.allCases.map(\.name)))
    }

    @Test(arguments: designs) func `trial, test, predict and exported files agree`(design: Design) throws {
      let listed = try design.scans.write(0..<30, to: sandbox.root.appending(path: "scans"))
      try design.scans.write(100..<108, to: sandbox.root.appending(path: "new"), hasMasks: design.needsMasks)
      try design.scans.write(200..<212, to: sandbox.root.appending(path: "more"), hasMasks: false)
      try sandbox.runStudy(
        data: "table: scans/images.csv, \(design.data)",
        arms: design.testedMitigations.map { "{name: \($0), mitigation: \($0)}" }.joined(separator: ", "),
        settings: design.settings)
      // The second trials of all arms have the same test images.
      let trained = try sandbox.rows("output/images.csv")
      let patients = Set(results(of: "\(design.mitigations[0])-01", in: "internal", trained).map { $0["patient"] })
      try design.scans.writeTable(
        listed.filter { patients.contains($0[2]) }, to: sandbox.root.appending(path: "scans/own.csv"),
        hasMasks: design.needsMasks)
      try sandbox.succeed("test", "output", "scans/own.csv")
      try sandbox.succeed("test", "output", "new/images.csv")
      let tested = try sandbox.rows("output/images.csv")
      for arm in design.testedMitigations {
        let own = results(of: "\(arm)-01", in: "internal", tested)
        try expectEqual(results(of: "\(arm)-01", in: "own", tested), own, "test, \(arm)")
        try expectAllAgree(["--trial", "scans-\(arm)-01"], on: "scans/own.csv", with: own)
        let new = results(of: "\(arm)-mean", in: "new", tested)
        try expectAllAgree(["--arm", arm], on: "new/images.csv", with: new)
        // The new patients are like the training patients.
        #expect(2 * new.count { $0["out_of_distribution"] == "false" } > new.count, "\(arm)")
      }
    }

    /// Models decide on such patients by their threshold for images, and on others by that for patients.
    @Test func `test and predict agree on patients without a known view`() throws {
      let scans = GeneratedScans(hasViews: true, contrast: 4)
      // Most healthy patients lack a view. Illness is then more frequent among images, so that the thresholds differ.
      let training = try scans.write(0..<48, to: sandbox.root.appending(path: "scans"))
      let kept = training.enumerated().filter { $0 < 24 || $1[1] == "malignant" || $1[3] == "side" }.map(\.element)
      try scans.writeTable(kept, to: sandbox.root.appending(path: "scans/images.csv"), hasMasks: true)
      let listed = try scans.write(100..<160, to: sandbox.root.appending(path: "new"), hasMasks: false)
      // The first patient keeps the views, since a set without any known view is refused.
      let rows = listed.prefix(2) + listed.dropFirst(2).map { [$0[0], $0[1], $0[2], "tilted \($0[3])"] }
      try scans.writeTable(Array(rows), to: sandbox.root.appending(path: "new/images.csv"), hasMasks: false)
      try sandbox.runStudy(
        data: "table: scans/images.csv, split: {folds: 3}", arms: "{name: none}", settings: Self.designs[0].settings)
      let test = try sandbox.succeed("test", "output", "new/images.csv")
      #expect((test.output + test.errors).contains("59 of the patients have none of the views"))
      let tested = try sandbox.rows("output/images.csv")
      try expectAllAgree(["--arm", "none"], on: "new/images.csv", with: results(of: "none-mean", in: "new", tested))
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
      for file in ["model.heatsweep", "model.onnx"] {
        let export = try sandbox.start(["export", "output", "--output", file] + choice)
        guard try export.waitForExit() == 0 else {
          #expect(export.errors.contains("onnx cannot hold a model with a second pass"), "\(export.errors)")
          continue
        }
        let hasPatients = !export.errors.contains("classifies single images")
        try expectEqual(try predictions([file]), expected, "\(file) \(choice)", withPatients: hasPatients)
      }
    }

    private func expectEqual(_ found: [Row], _ expected: [Row], _ what: String, withPatients: Bool = true) throws {
      func name(_ row: Row) -> Substring? {
        row["file"]?.split(separator: "/").last
      }

      try #require(found.count == expected.count && expected.count >= 4, "\(what)")
      // Otherwise, a model that ignores the images would pass.
      #expect(Set(expected.map { $0["probability_malignant"] }).count > expected.count / 2, "\(what)")
      let columns =
        ["probability_malignant", "predicted", "out_of_distribution"]
        + (withPatients ? ["patient_probability", "patient_predicted"] : [])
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
