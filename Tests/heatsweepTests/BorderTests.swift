import Foundation
import Images
import Randomness
import Report
import TestKit
import Testing

extension EndToEndTests {
  /// Studies of scans without masks, whose ill patients have a slightly brighter center and a mark in a corner.
  @Suite struct BorderTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      var random = RandomGenerator(seed: 1)
      for image in 0..<160 {
        let isIll = image.isMultiple(of: 2)
        let brightness = 100 + (isIll ? 30 : 0) + random.uniform(below: 36)
        let plain = (0..<32 * 32).map { pixel in
          let isInside = (8..<24).contains(pixel / 32) && (8..<24).contains(pixel % 32)
          return UInt8((isInside ? brightness : 20) + random.uniform(below: 40))
        }
        let marked = plain.enumerated().map { $0 / 32 < 4 ? 255 : $1 }
        try write(isIll ? marked : plain, to: "scans/\(isIll ? "ill" : "healthy")/\(image).png")
        guard image == 0 else { continue }
        try write(plain, to: "new/plain.png")
        try write(marked, to: "new/marked.png")
      }
    }

    private func write(_ pixels: [UInt8], to path: String) throws {
      let file = sandbox.root.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
    }

    private func run(region: String, arms: String) throws {
      let study = """
        name: scans
        model: {layers: [conv 3x3x4, pool, global average, dense 2]}
        epochs: 10
        evaluation: {concepts: false}
        learning_rate: 2e-2
        trials_per_arm: 3
        experiments:
          - name: scans
            data: {folder: scans, patients: none, split: {training: 0.4, validation: 0.2, test: 0.4}\(region)}
            arms: [\(arms)]
        """
      try sandbox.write(study, to: "scans.yaml")
      try sandbox.succeed("run", "scans.yaml", "--output", "output")
    }

    @Test func `reliance on the border is found, and the chosen model ignores the border`() throws {
      try run(region: "", arms: "{name: baseline}, {name: center, mitigation: recommended}")
      let screen = try sandbox.summary().firstScreen
      #expect(screen.finding[0] == "The baseline relies on the border." && screen.text.contains("histology"))
      #expect(screen.table.caption.contains("may still use other shortcuts"))
      #expect(screen.command(with: StudyPaths()).hasPrefix("heatsweep masks"))

      func probabilities(_ model: String...) throws -> [Double] {
        try sandbox.succeed(["predict"] + model + ["new", "--output", "new.csv"])
        return try sandbox.rows("new.csv").compactMap { $0["probability_ill"].flatMap(Double.init) }
      }

      let chosen = try probabilities("output")
      let baseline = try probabilities("output", "--arm", "baseline")
      #expect(abs(chosen[0] - chosen[1]) < 1e-5 && abs(baseline[0] - baseline[1]) > 0.5)
      try sandbox.succeed("export", "output", "--output", "center.heatsweep")
      #expect(try zip(probabilities("center.heatsweep"), chosen).count { abs($0 - $1) < 1e-4 } == 2)

      try sandbox.succeed("check", "scans.yaml", "--output", "checked")
      #expect(sandbox.text("checked/data.html").contains("M4 4h24v24h-24z"))
    }

    @Test func `predict and export ask for an arm once the default one has lost on external images`() throws {
      try run(region: "", arms: "{name: baseline}, {name: center, mitigation: recommended}")
      // Only the mark tells these classes apart.
      var random = RandomGenerator(seed: 2)
      for image in 0..<80 {
        let isIll = image.isMultiple(of: 2)
        let pixels = (0..<32 * 32).map { pixel -> UInt8 in
          let isInside = (8..<24).contains(pixel / 32) && (8..<24).contains(pixel % 32)
          return isIll && pixel / 32 < 4 ? 255 : UInt8((isInside ? 130 : 20) + random.uniform(below: 40))
        }
        try write(pixels, to: "clinic/\(isIll ? "ill" : "healthy")/\(image).png")
      }
      try sandbox.succeed("test", "output", "clinic", "--patients", "none")
      for command in [["predict", "output", "new"], ["export", "output", "--output", "model.heatsweep"]] {
        let texts = ["“center” is worse than the baseline on “clinic”, with ", "--arm baseline or --arm center"]
        try expectSingleLineError(try sandbox.start(command), texts)
        try sandbox.succeed(command + ["--arm", "center"])
      }
      #expect(try sandbox.succeed("status", "output", "--json").output.contains("is worse than the baseline on"))
      try sandbox.write("[{", to: "output/external.json")
      try expectSingleLineError(
        try sandbox.run("predict", "output", "new"), ["external.json: cannot be read", "--arm"])
    }

    @Test func `list of values is selected by the swap accuracy too`() throws {
      try run(region: "", arms: "{name: baseline}, {name: a, mitigation: {grid: [none, recommended]}}")
      let choice = try #require(sandbox.summary().choices.first)
      #expect(choice.arm == "a-recommended" && choice.metric == "validation_score")
    }

    @Test func `first screen says that nothing was tested without a region`() throws {
      try run(region: ", region: none", arms: "{name: baseline}")
      let sentence =
        "No test for shortcuts in the images could run, since no concepts were looked for, and `region` is `none`."
      #expect(try sandbox.summary().firstScreen.table.caption.hasSuffix(sentence))
    }
  }
}
