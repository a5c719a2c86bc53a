import Documents
import Files
import Foundation
import Images
import Randomness
import TestKit
import Testing

extension EndToEndTests {
  /// Properties and columns, which need no DINOv2.
  @Suite struct CueCommandTests {
    private let sandbox: StudySandbox

    /// Writes scans with a disk that is larger in the ill. Nine in ten ill training images are brighter, and in the
    /// test the healthy ones. The column `scanner` says which are, `ward` nearly restates the class, and `noise` says
    /// nothing.
    init() throws {
      sandbox = try StudySandbox()
      var random = RandomGenerator(seed: 1)
      var rows = ["image,label,split,scanner,ward,noise"]
      for number in 0..<240 {
        let (isIll, isTest) = (number % 2 == 1, number >= 160)
        let isBright = isTest ? !isIll : isIll != (number % 20 < 2)
        let radius = (isIll ? 8 : 5) + 3 * random.uniform()
        let pixels = (0..<32 * 32).map { pixel -> UInt8 in
          let level = hypot(Double(pixel % 32) - 15.5, Double(pixel / 32) - 15.5) < radius ? 100.0 : 70
          return UInt8(255 * pow((level + 12 * random.uniform()) / 255, isBright ? 0.6 : 1))
        }
        let file = sandbox.root.appending(path: "scans/\(number).png")
        try file.deletingLastPathComponent().makeDirectory()
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
        let cells = [
          "\(number).png", isIll ? "ill" : "healthy", isTest ? "test" : "train", isBright ? "new" : "old",
          isIll || number < 4 ? "east" : "west", number % 4 < 2 ? "loud" : "quiet",
        ]
        rows.append(cells.joined(separator: ","))
      }
      try sandbox.write(rows.joined(separator: "\n") + "\n", to: "scans/labels.csv")
    }

    private func start(ignoring cues: [String], data: String = "") throws -> ProgramRun {
      let arms = cues.enumerated().map { ", {name: arm\($0), mitigation: {ignore: [\($1)]}}" }.joined()
      try sandbox.write(
        """
        name: scans
        trials_per_arm: 1
        epochs: 20
        evaluation: {swap_test: never}
        experiments:
          - name: scans
            data: {table: scans/labels.csv, patients: none, size: [32, 32]\(data)}
            arms: [{name: baseline}\(arms)]
        """, to: "study.yaml")
      return try sandbox.start(["run", "study.yaml", "--output", "output"])
    }

    private func screen(ignoring cues: [String] = [], data: String = "") throws -> String {
      let run = try start(ignoring: cues, data: data)
      try #require(try run.waitForExit(timeout: .seconds(600)) == 0, "\(run.errors)")
      return run.errors.replacing(/\s+/, with: " ")
    }

    private func auroc(of arm: String) throws -> Double {
      try #require(try sandbox.results()["scans-\(arm)-00"]?["auroc"].flatMap(Double.init))
    }

    @Test func `planted brightness is named and shown, and a model learns to ignore it or its column`() throws {
      let first = try screen()
      let cues = try sandbox.rows("output/cues.csv")
      let fractions = cues.compactMap { $0["fraction"].flatMap(Double.init) }
      #expect(fractions == fractions.sorted(by: >))
      let property = try #require(cues.first { $0["kind"] == "property" })
      #expect(property["cue"] == "brightness" && property["follows"] == "true", "\(cues)")
      #expect(first.contains(/The baseline follows[^.]* the brightness/) && first.contains("[CUES]"), "\(first)")
      let page = sandbox.text("output/report.html")
      #expect(["The brightness: ", ">darker<", ">brighter<", ">control<", ">edited<"].allSatisfy(page.contains))

      let second = try screen(ignoring: ["scanner", "brightness"])
      #expect(second.contains("* arm1") && second.contains("1 already finished"), "\(second)")
      #expect(try min(auroc(of: "arm0"), auroc(of: "arm1")) > auroc(of: "baseline") + 0.1, "\(second)")
      #expect(try screen(ignoring: ["scanner", "brightness"]).contains("3 already finished"))
    }

    @Test func `dismissed properties are no cues`() throws {
      _ = try screen(data: ", not_shortcuts: [brightness, framing]")
      let names = try sandbox.rows("output/cues.csv").map { $0["cue"] }
      #expect(names.contains("contrast") && !names.contains("brightness") && !names.contains("framing"))
    }

    @Test(arguments: [
      ("ward", "too few training patients"), ("noise", "has a column with the name of the property noise"),
      ("scaner", "scanner"), ("color", "no classes that differ in their color"),
    ])
    func `cue that cannot be ignored is refused with the reason`(cue: String, message: String) throws {
      let run = try start(ignoring: [cue])
      #expect(try run.waitForExit() != 0 && run.errors.contains(message), "\(run.errors)")
      #expect(!sandbox.exists("study.sqlite"))
    }
  }
}
