import Foundation
import Images
import Randomness
import Studies
import TestKit
import Testing

extension EndToEndTests {
  /// A method or a metric works as it is described, or `check` says why it cannot.
  @Suite struct RequirementTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// Writes 72 images of noise, whose masks mark a square artifact, and a study whose maps have cells of 4 x 4.
    /// - Parameter lacksGroup: whether no healthy training image is from scanner B.
    private func writeStudy(data: String, _ settings: String, artifactSide: Int = 12, lacksGroup: Bool = false) throws {
      var random = RandomGenerator(seed: 1)
      let artifact = 1...artifactSide
      let mask = (0..<1024).map { UInt8(artifact.contains($0 / 32) && artifact.contains($0 % 32) ? 1 : 0) }
      var lines = ["image,mask,label,scanner,split"]
      for number in 0..<72 {
        let pixels = (0..<1024).map { _ in UInt8(random.uniform(below: 256)) }
        for (name, values) in [("\(number).png", pixels), ("\(number)_mask.png", mask)] {
          try PNGWriter.encode(values, width: 32, height: 32, as: .gray).write(to: sandbox.root.appending(path: name))
        }
        let (label, split) = (["healthy", "ill"][number % 2], ["training", "validation", "test"][number / 24])
        let scanner = number % 4 < 2 || (lacksGroup && label == "healthy" && split == "training") ? "A" : "B"
        lines.append("\(number).png,\(number)_mask.png,\(label),\(scanner),\(split)")
      }
      try sandbox.write(lines.joined(separator: "\n"), to: "labels.csv")
      try sandbox.write(
        """
        name: scans
        model: {layers: [conv 4x4x8 stride 4, dense 2]}
        epochs: 1
        batch_size: 8
        trials_per_arm: 1
        \(settings)
        experiments: [{name: scans, data: {table: labels.csv, patients: none, \(data)}}]
        """, to: "scans.yaml")
    }

    /// Expects that `check` and the report both have a warning, or that neither has it.
    private func expectWarning(_ text: String, _ isExpected: Bool) throws {
      let check = try sandbox.succeed("check", "scans.yaml")
      let printed = (check.output + check.errors).replacing(/\s+/, with: " ")
      #expect(printed.contains(text) == isExpected, "\(printed)")
      try sandbox.succeed("run", "scans.yaml", "--workers", "1", "--output", "output")
      #expect(try sandbox.summary().warnings(.setup).map { $0.contains(text) } == (isExpected ? [true] : []))
    }

    @Test(arguments: [5, 12]) func `variance needs a cell in the irrelevant region`(side: Int) throws {
      try writeStudy(data: "irrelevant: [1]", "arms: [{name: a, mitigation: variance}]", artifactSide: side)
      try expectWarning("`variance` has no effect", side == 5)
    }

    @Test(arguments: [true, false]) func `group without training images is named`(lacksGroup: Bool) throws {
      try writeStudy(data: "group: scanner", "arms: [{name: a, mitigation: group_dro}]", lacksGroup: lacksGroup)
      try expectWarning("0 of class healthy in group B", lacksGroup)
    }

    @Test(arguments: [5, 6]) func `last-layer retraining needs six validation patients per group`(count: Int) throws {
      try writeStudy(data: "group: scanner", "arms: [{name: a, mitigation: last_layer_retraining}]")
      let table = try String(contentsOf: sandbox.root.appending(path: "labels.csv"), encoding: .utf8)
      try sandbox.write(
        table.replacing("ill,B,validation", with: "ill,A,validation", maxReplacements: 6 - count), to: "labels.csv")
      try expectWarning("`last_layer_retraining` needs", count == 5)
    }

    @Test func `full sensitivity asks for no number of patients`() throws {
      try writeStudy(data: "group: scanner", "arms: [{name: a}]\nevaluation: {sensitivity: 1}")
      let check = try sandbox.succeed("check", "scans.yaml")
      #expect((check.output + check.errors).contains("No number of patients"))
    }

    @Test func `worst-group accuracy needs groups`() throws {
      try writeStudy(data: "irrelevant: [1]", "arms: [{name: a}]\nevaluation: {metric: worst_group_accuracy}")
      try expectSingleLineError(try sandbox.start(["check", "scans.yaml"]), ["evaluation: ", "needs groups"])
    }

    @Test(arguments: SelectionMetric.allCases) func `search is won by the named metric`(metric: SelectionMetric) throws
    {
      let search = "arms: [{name: a, learning_rate: [0.001, 0.01, 0.1]}]"
      try writeStudy(data: "group: scanner", "\(search)\nevaluation: {metric: \(metric.rawValue)}")
      try sandbox.succeed("run", "scans.yaml", "--workers", "1", "--output", "output")
      let choice = try #require(try sandbox.summary().choices.first)
      let values = try sandbox.rows("output/curves.csv").compactMap { $0[metric.columnName].flatMap(Double.init) }
      #expect(choice.metric == metric.columnName && values.count == 3)
      #expect(choice.value == values.max(), "\(values)")
    }
  }
}
