import Foundation
import Images
import Randomness
import StudyTestKit
import Testing

extension EndToEndTests {
  /// What the swap test of the center reports for a mark in the border, and for evidence that is everywhere.
  @Suite struct BorderFindingTests {
    /// Runs a study, and returns what it prints.
    /// - Parameter pixel: returns a level, given the class, the row, and noise of the pixel and of the image.
    private func output(_ pixel: (_ label: Int, _ row: Int, _ noise: Double, _ own: Double) -> Double) throws -> String
    {
      let sandbox = try StudySandbox()
      var random = RandomGenerator(seed: 1)
      for number in 0..<160 {
        let own = random.uniform(in: -1.0...1.0)
        let pixels = (0..<32 * 32).map { UInt8(pixel(number % 2, $0 / 32, random.uniform(in: -1.0...1.0), own)) }
        let file = sandbox.root.appending(path: "scans/\(["healthy", "ill"][number % 2])/\(number).png")
        try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
      }
      let study = """
        name: border
        model: {layers: [conv 3x3x4, pool, global average, dense 2]}
        epochs: 12
        batch_size: 8
        learning_rate: 0.03
        trials_per_arm: 3
        evaluation: {methods: [hirescam]}
        experiments: [{name: scans, data: {folder: scans, patients: none, split: {folds: 3}}, arms: [{name: baseline}]}]
        """
      try sandbox.write(study, to: "study.yaml")
      let run = try sandbox.succeed("run", "study.yaml", "--output", "output")
      return (run.output + run.errors).split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    @Test func `mark at the edge of a scan between black bars is found in the border`() throws {
      let text = try output { label, row, noise, _ in
        (6..<26).contains(row) ? (row < 8 && label == 1 ? 250 : 80 + 20 * noise) : 0
      }
      #expect(text.contains("relies on the border"), "\(text)")
    }

    @Test func `texture that shows the class everywhere is no shortcut in the border`() throws {
      let text = try output { label, _, noise, own in 120 + (30 + 40 * Double(label) + 22 * own) * noise }
      #expect(
        !text.contains("relies on the border") && text.contains("the same evidence in the border as in the center"),
        "\(text)")
    }
  }
}
