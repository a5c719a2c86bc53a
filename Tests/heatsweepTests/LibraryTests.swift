import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Programs that import only `HeatsweepKit`: `cluster/example` and `Tests/Fixtures/LibraryFixture`.
  @Suite struct LibraryTests {
    /// `JSONDecoder` reads exactly the number that was written. `JSONSerialization` can miss the last bit.
    private struct Summary: Decodable {
      struct Entry: Decodable {
        let difference: Double
        let adjustedP: Double

        enum CodingKeys: String, CodingKey {
          case difference
          case adjustedP = "p_holm"
        }
      }

      let comparisons: [Entry]
    }

    /// The fixture's loss `everything`.
    private static let formula = """
      ratio(mean(relu(map) * outside), max(map)) + 0.01 * sum(log(1 + exp(-contrast)) - tanh(contrast) / \
      (sigmoid(contrast) + 2) + 3 / (softplus(contrast) * 2 + 1) + max(2 - abs(contrast), 4 * detach(contrast) - 1) \
      / 5) + sum((gradient * outside)^2)
      """

    private static let study = """
      name: extended
      images: {training: 16, validation: 8, test: 4}
      epochs: 2
      batch_size: 8
      trials_per_arm: 2
      min_validation_accuracy: 0
      last_layer_init: uniform
      model: branched
      comparisons: [{reference: plain, arms: [loss], metrics: [hirescam_fraction]}]
      experiments:
        - name: size
          scenario: size
          arms:
            - {name: plain}
            - {name: loss, mitigation: {type: everything}}
            - {name: formula, mitigation: {formula: "\(formula)"}}
            - {name: noise, mitigation: {type: noise}}
            - {name: unchanged, mitigation: {type: noise, weight: 0}}

      """

    private func run(
      _ name: String, _ arguments: [String], in sandbox: StudySandbox, environment: [String: String] = [:]
    ) throws -> ProgramRun {
      let program = ProgramRun.program.deletingLastPathComponent().appending(path: name)
      let run = try ProgramRun(arguments, in: sandbox.root, program: program, environment: environment)
      try run.waitForExit()
      return run
    }

    private func text(of file: URL) throws -> String {
      try String(contentsOf: file, encoding: .utf8)
    }

    @Test func `example adds a loss, and runs it with two workers`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(text(of: repositoryRoot.appending(path: "cluster/example/study.yaml")), to: "study.yaml")
      let example = try run("heatsweep-example", [], in: sandbox)
      try #require(try example.waitForExit() == 0, "\(example.errors)")
      #expect(example.output.ranges(of: "% of the heatmap is inside the mask").count == 4)

      try FileManager.default.moveItem(at: sandbox.root.appending(path: "heatsweep-output"), to: sandbox.output)
      #expect(sandbox.exists("logs/worker-1.log") && sandbox.exists("logs/worker-2.log"))
      let results = try sandbox.results()
      #expect(results["tag-squared-00"]?["mitigation"] == "squared")
      #expect(results["tag-squared-00"]?["hirescam_inside"] != results["tag-baseline-00"]?["hirescam_inside"])
      #expect(try text(of: sandbox.file("report.html")).contains("squared contrastive loss"))
      // heatsweep itself does not know the loss.
      try expectSingleLineError(
        sandbox.run("report", "output"), ["unknown mitigation squared", "use the executable that created it"])
    }

    @Test func `page of the library has the example`() throws {
      let example = try text(of: repositoryRoot.appending(path: "cluster/example/Sources/main.swift"))
      #expect(try DocumentationPage(named: "library").text.contains(example))
    }

    @Test func `launch brings a loss, a mitigation, a metric and an architecture to a host`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - here", isIsolated: true)
      try sandbox.write(Self.study, to: "tiny.yaml")
      let launch = try run("library-fixture", ["remote"], in: sandbox, environment: environment)
      try #require(try launch.waitForExit() == 0, "\(launch.errors)")
      let results = try sandbox.results()
      #expect(results.count == 10 && results.values.allSatisfy { $0["worker"] == "here-1" })

      func number(_ column: String, _ arm: String) throws -> Double {
        try #require(results["size-\(arm)-00"]?[column].flatMap(Double.init), "\(column) of \(arm)")
      }

      let plain = try number("test_loss", "plain")
      let loss = try number("test_loss", "loss")
      #expect(abs(try number("test_loss", "formula") - loss) < abs(loss - plain) / 100)
      #expect(try number("test_loss", "noise") != plain)
      #expect(try number("test_loss", "unchanged") == plain)
      let fraction = try number("hirescam_fraction", "loss")
      #expect(fraction > 0)
      #expect(abs(try number("hirescam_inside", "loss") - fraction) < 1e-6)
      let report = try text(of: sandbox.file("report.html"))
      for phrase in ["A loss. Journal of Losses.", "a network with branches", Self.formula] {
        #expect(report.contains(phrase), "\(phrase)")
      }
      let pages = try ["mitigations", "metrics"].map {
        try run("library-fixture", ["reference", $0], in: sandbox).output
      }
      let words = pages.joined().split(whereSeparator: \.isWhitespace).joined(separator: " ")
      for phrase in [
        "a sum of all operations (Doe and Roe, 2026)", "noise outside the mask", "the fraction in the mask",
      ] {
        #expect(words.contains(phrase), "\(phrase)")
      }

      let read = try run("library-fixture", ["results", "output"], in: sandbox)
      #expect(read.output.contains("size-loss-00 size loss 0 included true \(fraction)\n"), "\(read.output)")
      let summary = try JSONDecoder().decode(Summary.self, from: Data(contentsOf: sandbox.file("summary.json")))
      let comparison = try #require(summary.comparisons.first)
      let numbers = [comparison.difference, comparison.adjustedP]
      #expect(read.output.contains("size hirescam_fraction loss plain \(numbers)\n"), "\(read.output)")
    }

    @Test(arguments: [
      ("LOSS_NAME", "energy", "`energy`: the name is taken"), ("LOSS_NAME", "noise", "`noise`: the name is taken"),
      ("LOSS_NAME", "none", "`none`: the name is taken"), ("LOSS_NAME", "My loss", "`My loss`: expected a name"),
      ("LOSS_REFERENCE", "Doe 2026", "`everything`: expected a reference"),
    ])
    func `invalid extension is an error of one line`(variable: String, value: String, error: String) throws {
      let sandbox = try StudySandbox()
      let run = try run("library-fixture", ["--version"], in: sandbox, environment: [variable: value])
      try expectSingleLineError(run, [error])
    }

    @Test func `invalid layers, options and directories are errors of one line`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(Self.study.replacing("branched", with: "broken"), to: "tiny.yaml")
      try expectSingleLineError(
        run("library-fixture", ["check", "tiny.yaml"], in: sandbox),
        ["tiny.yaml:", "no earlier layer is named `missing`"])
      try expectSingleLineError(run("library-fixture", ["remote", "--wrokers"], in: sandbox), ["--wrokers"])
      try expectSingleLineError(run("library-fixture", ["results", "missing"], in: sandbox), ["missing"])
    }
  }
}
