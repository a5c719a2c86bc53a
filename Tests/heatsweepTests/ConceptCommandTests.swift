import Documents
import Files
import Foundation
import Images
import Randomness
import TestKit
import Testing

/// Noisy scans with a disk that is larger in the ill. A white cross is in all ill training images, and in the test in
/// all healthy ones.
struct CrossedScans {
  private static let side = 42

  var countsPerClass = [("train", 40), ("test", 32)]
  var testSeed: UInt64 = 1

  /// Writes the images, and the masks of their crosses into the folder `masks`.
  func write(to folder: URL, masks: URL? = nil) throws {
    let side = Self.side
    for (split, count) in countsPerClass {
      var random = RandomGenerator(seed: split == "test" ? testSeed : 0)
      for (label, number) in ["healthy", "ill"].flatMap({ label in (0..<count).map { (label, $0) } }) {
        let radius = (label == "ill" ? 9 : 6) + 3.5 * random.uniform()
        let (x, y) = (18 + 6 * random.uniform(), 18 + 6 * random.uniform())
        let (left, top) = (3 + random.uniform(below: 2) * 33, 3 + random.uniform(below: 36))
        let isMarked = (label == "ill") == (split == "train")
        let cross = (0..<side * side).map {
          let (across, down) = (abs($0 % side - left), abs($0 / side - top))
          return isMarked && min(across, down) == 0 && max(across, down) <= 2
        }
        let pixels = cross.indices.map { pixel -> UInt8 in
          let isInside = hypot(Double(pixel % side) - x, Double(pixel / side) - y) < radius
          return cross[pixel] ? 255 : UInt8((isInside ? 100 : 50) + random.uniform(below: 12))
        }
        for case (let root?, let values) in [(folder, pixels), (masks, cross.map { $0 ? 255 : 0 })] {
          let file = root.appending(path: "\(split)/\(label)/\(split)-\(label)\(number).png")
          try file.deletingLastPathComponent().makeDirectory()
          try PNGWriter.encode(values, width: side, height: side, as: .gray).write(to: file)
        }
      }
    }
  }
}

/// A suite whose sandbox has `CrossedScans`. There are two, so that each stays far below the time limit of a process.
private protocol CrossedScansSuite {
  var sandbox: StudySandbox { get }
}

extension CrossedScansSuite {
  fileprivate static func sandboxWithScans() throws -> StudySandbox {
    let sandbox = try StudySandbox()
    try CrossedScans().write(to: sandbox.root.appending(path: "scans"), masks: sandbox.root.appending(path: "marks"))
    return sandbox
  }

  /// Runs a command, expects success, and returns what it has printed, on one line.
  @discardableResult fileprivate func run(_ line: String) throws -> String {
    let run = try sandbox.start(line.split(separator: " ").map(String.init))
    try #require(try run.waitForExit(timeout: .seconds(600)) == 0, "\(line): \(run.errors)")
    return (run.errors + run.output).replacing(/\s+/, with: " ")
  }

  fileprivate func writeStudy(arms: String, data: String = "", fields: String = "epochs: 1") throws {
    try sandbox.write(
      """
      name: scans
      trials_per_arm: 1
      \(fields)
      experiments:
        - {name: scans, data: {folder: scans, patients: none, size: [42, 42]\(data)}, arms: [{name: baseline}\(arms)]}

      """, to: "study.yaml")
  }

  fileprivate func value(_ column: String, of arm: String) throws -> Double {
    try #require(try sandbox.results()["scans-\(arm)-00"]?[column].flatMap(Double.init), "\(column) of \(arm)")
  }

  fileprivate func text(_ path: String) throws -> String { try String(contentsOf: sandbox.file(path), encoding: .utf8) }
}

extension EndToEndTests {
  @Suite struct ConceptReuseTests: CrossedScansSuite {
    fileprivate let sandbox: StudySandbox

    init() throws {
      sandbox = try Self.sandboxWithScans()
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `test images have no part in the concepts, which any mitigation can use, and a model file is tested for`()
      throws
    {
      try sandbox.linkWeights()
      func profiles(_ output: String) throws -> Substring? {
        let file = sandbox.root.appending(path: "\(output)/concepts.json")
        return try String(contentsOf: file, encoding: .utf8).split(separator: #""profiles":"#).last
      }

      let probe = "model: dinov2_small, weights: facebook/dinov2-small, trainable_layers: head"
      let arms = [
        "paper, mitigation: {type: paper, ignore: 1}", "probe, \(probe)", "paired, mitigation: {ignore: 1}, \(probe)",
      ]
      try writeStudy(arms: arms.map { ", {name: \($0)}" }.joined(), fields: "epochs: 20")
      try run("run study.yaml --output output")
      #expect(try value("auroc", of: "paired") > value("auroc", of: "probe") + 0.2)
      #expect(try text("models/scans-paper-00/examples.json") != text("models/scans-baseline-00/examples.json"))
      try run("export output --arm baseline --output baseline.heatsweep")
      try CrossedScans(testSeed: 2).write(to: sandbox.root.appending(path: "scans"))
      try writeStudy(arms: "")
      try run("run study.yaml --output other")
      #expect(try profiles("other") == profiles("output"))

      try FileManager.default.removeItem(at: sandbox.root.appending(path: "baseline.heatsweep.private"))
      let audit = try run("test baseline.heatsweep scans/train --patients none")
      let page = sandbox.root.appending(path: "heatsweep-audit-baseline-train/report.html")
      #expect(try String(contentsOf: page, encoding: .utf8).contains("Concept 1"))
      #expect(audit.contains(/follows concept 1/) && audit.contains("Pasting concept 1"), "\(audit)")
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `added labels get the stored concepts, with their numbers`() throws {
      try sandbox.linkWeights()
      let rows = (0..<40).flatMap { number in
        ["healthy", "ill"].map { label in
          let labels = [label == "ill" ? "a" : nil, number.isMultiple(of: 2) ? "b" : nil, number < 20 ? "c" : nil]
          return "train/\(label)/train-\(label)\(number).png,\(labels.compactMap(\.self).joined(separator: "|"))\n"
        }
      }
      try sandbox.write("image,label\n" + rows.joined(), to: "scans/labels.csv")
      var tables: Set<String> = []
      for labels in ["b", "b, a", "c, b, a"] {
        try sandbox.write(
          """
          name: scans
          trials_per_arm: 1
          epochs: 1
          arms: [{name: baseline}]
          experiments: [{name: e, data: {table: scans/labels.csv, labels: [\(labels)], patients: none, size: [42, 42]}}]
          """, to: "study.yaml")
        try run("run study.yaml --output output")
        tables.insert(try text("concepts.csv").split(separator: "\n").sorted().joined())
      }
      #expect(try tables.count == 1 && text("concepts.json").contains(#""e-c""#))
      #expect(try text("report.html").contains("Concept 1"))
    }
  }

  @Suite struct ConceptCommandTests: CrossedScansSuite {
    fileprivate let sandbox: StudySandbox

    init() throws {
      sandbox = try Self.sandboxWithScans()
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `folder shows its mark, and the suggested command trains a model that ignores it`() throws {
      try sandbox.linkWeights()
      let command = "run scans --model compact --patients none --trials 1 --output output"
      let first = try run(command)
      #expect(first.contains("The baseline follows concept") && !first.contains("than chance"), "\(first)")
      #expect(first.contains("heatsweep \(command) --ignore CUES"), "\(first)")
      #expect(try Array(sandbox.results().keys) == ["scans-baseline-00"])
      let table = try CSVTable(path: sandbox.file("concepts.csv").path)
      let (file, concept) = try (table.index(ofColumn: "file"), table.index(ofColumn: "concept_1"))
      let hits = table.rows.count { ($0.cells[concept] == "1") == $0.cells[file].contains(/train-ill|test-healthy/) }
      #expect(table.rows.count == 144 && hits >= 135)
      let page = try text("report.html")
      #expect(page.contains(/Concept 1: \d+\s%, followed/) && page.contains("--output output --ignore CUES"))

      let stored = try text("concepts.json")
      let second = try run("\(command) --ignore 1")
      #expect(second.contains("1 already finished") && second.contains("* ignore_1"), "\(second)")
      #expect(second.contains(/“ignore_1” (is not shown to follow|follows|may follow)/), "\(second)")
      #expect(try value("misleading_accuracy", of: "baseline") < 0.5)
      #expect(try value("auroc", of: "ignore_1") > 0.85)
      #expect(try text("concepts.json") == stored)

      // The stored models take the swap test, and the earlier arm stays.
      try run("\(command) --ignore border")
      #expect(try sandbox.results().values.allSatisfy { $0["attempts"] == "1" && $0["swap_accuracy"] != "" })
      #expect(try sandbox.results().count == 3)

      try Data("[".utf8).write(to: sandbox.file("concepts.json"))
      try run("report output")
      #expect(
        try text("report.html").contains("lacks the search for concepts")
          && !text("report.html").contains("are unknown"))
      #expect(
        try run("\(command) --ignore framing").contains(
          "this arm does not ignore 1; for all, run with --ignore 1,framing"))
      #expect(try text("concepts.json") == stored)

      try run("report output --images scans/test/ill/test-ill7.png")
      #expect(try text("figures/scans-maps.csv").split(separator: "\n").count == 1 + 4)
      try expectSingleLineError(
        try sandbox.start(["report", "output", "--images", "train/ill/train-ill7.png"]), ["is no test image"])
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `study is stopped while it looks for concepts, and resumes`() throws {
      try sandbox.linkWeights()
      try writeStudy(arms: "")
      let command = ["run", "study.yaml", "--output", "output", "--on-finish", "echo $HEATSWEEP_OUTCOME >> outcomes"]
      let first = try sandbox.start(command)
      try eventually("the search begins") { first.errors.contains("Looking for concepts") }
      first.signal(SIGSTOP)
      let stop = try sandbox.start(["stop", "output"])
      try eventually("the request is written") {
        try FileManager.default.contentsOfDirectory(atPath: sandbox.output.path).contains { $0.hasPrefix(".request-") }
      }
      first.signal(SIGCONT)
      #expect(try first.waitForExit() == 130 && !first.errors.contains("warning: the report"), "\(first.errors)")
      #expect(try stop.waitForExit() == 0 && stop.output.hasPrefix("scans: stopped, 1/1"), "\(stop.errors)")
      #expect(sandbox.text("outcomes") == "")
      try run("run output")
      #expect(sandbox.text("outcomes") == "complete\n" && sandbox.exists("concepts.csv"))
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `title of a concept has its place before the frequencies, which may be cut off`() throws {
      try sandbox.linkWeights()
      try writeStudy(arms: "", data: ", masks: marks, irrelevant: [255]")
      try run("run study.yaml --output output")
      #expect(try text("report.html").contains(/Concept 1: [^;]*; (on the marked artifacts|outside the masks);/))
    }

    @Test func `arm that ignores something stays chosen while the tests of that are missing`() throws {
      try writeStudy(arms: ", {name: zoomed, learning_rate: 1e-9, mitigation: {ignore: framing}}", fields: "epochs: 10")
      try CrossedScans(countsPerClass: [("train", 100)]).write(to: sandbox.root.appending(path: "plain"))
      let data = "folder: plain/train, split: {training: 0.35, validation: 0.15, test: 0.5}"
      try sandbox.write(
        sandbox.text("study.yaml").replacing("folder: scans", with: data)
          + "min_validation_accuracy: 0\n", to: "study.yaml")
      #expect(try run("run study.yaml --output output").contains("* zoomed"))
      try FileManager.default.removeItem(at: sandbox.file("edits.json"))
      #expect(try run("status output").contains("* zoomed"))
    }

    @Test func `network that is trained on pairs ignores the artifacts that masks mark`() throws {
      try writeStudy(
        arms: ", {name: paired, mitigation: logit_pairing}", data: ", masks: marks, irrelevant: [255]",
        fields: "epochs: 20\nevaluation: {concepts: false, robustness: false}")
      let messages = try run("run study.yaml --output output")
      #expect(!messages.contains("no concepts:") && !sandbox.exists("concepts.json"))
      #expect(try value("auroc", of: "baseline") < 0.6)
      #expect(try value("auroc", of: "paired") > 0.85)
    }

    @Test func `edit without an effect stops after a third, and goes on for all arms once its cue is named`() throws {
      func editedImages() throws -> [[Int]] {
        let file = try JSONSerialization.jsonObject(with: Data(contentsOf: sandbox.file("edits.json"))) as? NSDictionary
        let entries = try #require(file?["entries"] as? [String: [String: [String: Any]]])
        return try entries.values.map {
          try #require(($0["versions"]?["compression edited"] as? NSDictionary)?["images"] as? [Int])
        }
      }

      try writeStudy(arms: "")
      try run("run study.yaml --output output")
      #expect(try editedImages().map(\.count) == [11])
      try writeStudy(arms: ", {name: paired, mitigation: {ignore: compression}}")
      for _ in 0..<2 {
        try run("run study.yaml --output output")
        #expect(try Set(editedImages()).map(\.count) == [31] && editedImages().count == 2)
      }
    }

    @Test func `study without DINOv2 runs and says so, unless it names a concept`() throws {
      try writeStudy(arms: ", {name: zoomed, mitigation: {ignore: framing}}")
      let screen = try run("run study.yaml --output output")
      #expect(screen.contains("warning: the report has no concepts") && !screen.contains("swap_test"), "\(screen)")
      #expect(screen.contains("Some tests have not run.") && screen.contains("lacks the search for concepts"))
      #expect(try text("summary.json").contains(/"kind" ?: ?"missing"/))
      #expect(try sandbox.results().count == 2)
      try writeStudy(arms: ", {name: named, mitigation: {ignore: [1]}}")
      try expectSingleLineError(
        try sandbox.start(["run", "study.yaml", "--output", "other"]), ["The search for concepts needs them"])
    }

    @Test(arguments: [
      ("{ignore: [9]}", "", "from 1 to 8, properties or columns"),
      ("{type: paper, ignore: framing}", "", "from 1 to 8, found"),
      ("{type: paper, ignore: color}", "", "from 1 to 8, found"),
      ("{ignore: 1, mask_fraction: 0.5}", "", "which `ignore` replaces"),
      ("[second_pass, {ignore: 1}]", "", "needs whole images"),
      ("{ignore: 1}", "evaluation: {concepts: false}", "remove `concepts: false`"),
    ])
    func `what cannot be ignored is refused`(mitigation: String, fields: String, message: String) throws {
      try writeStudy(arms: ", {name: named, mitigation: \(mitigation)}", fields: fields)
      try expectSingleLineError(try sandbox.start(["check", "study.yaml"]), [message])
    }

    @Test func `tests that a kill has cut off are named, with the command that adds them`() throws {
      try CrossedScans(countsPerClass: [("train", 100)]).write(to: sandbox.root.appending(path: "plain"))
      try run("run plain/train --model compact --epochs 10 --patients none --trials 1 --output output")
      try FileManager.default.removeItem(at: sandbox.file("edits.json"))
      let screen = try run("status output")
      #expect(screen.contains("and tests on edited images."), "\(screen)")
      #expect(screen.contains("add the missing tests: heatsweep run output"), "\(screen)")
      #expect(try !run("run output").contains("tests on edited images"))
    }

    @Test func `the last list that was named decides the arm`() throws {
      let command = "run scans --model compact --epochs 1 --patients none --trials 1 --output output"
      let steps = [
        (" --ignore framing", "ignore_framing"), (" --ignore none", "baseline"), ("", "baseline"),
        (" --ignore framing", "ignore_framing"),
      ]
      for (option, arm) in steps {
        let screen = try run(command + option)
        #expect(screen.contains("* \(arm) "), "\(option): \(screen)")
      }
      #expect(try sandbox.results().values.map { $0["attempts"] } == ["1", "1"])
      #expect(try sandbox.run("run", "scans", "--ignore", "none,1").errors.contains("or only none, found 'none,1'"))
    }

    @Test func `second command is told that the directory is in use, and leaves the study file alone`() throws {
      let command = "run scans --model compact --epochs 1 --patients none --trials 1 --output output"
      try run(command)
      let first = try sandbox.start(command.components(separatedBy: " ") + ["--ignore", "framing"])
      try eventually("the arm is written") { sandbox.text("scans.yaml").contains("ignore_framing") }
      first.signal(SIGSTOP)
      let second = try sandbox.start(command.components(separatedBy: " ") + ["--ignore", "border"])
      try expectSingleLineError(second, ["is using this directory"])
      first.signal(SIGCONT)
      #expect(try first.waitForExit() == 0 && !sandbox.text("scans.yaml").contains("name: center"))
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `study is stopped while it looks for concepts before its trials`() throws {
      try sandbox.linkWeights()
      try writeStudy(arms: ", {name: named, mitigation: {ignore: 1}}")
      let first = try sandbox.start(["run", "study.yaml", "--output", "output"])
      try eventually("the search begins") { first.errors.contains("Looking for concepts") }
      first.signal(SIGSTOP)
      let stop = try sandbox.start(["stop", "output"])
      try eventually("the request is written") {
        try !stop.isRunning
          || FileManager.default.contentsOfDirectory(atPath: sandbox.output.path).contains { $0.hasPrefix(".request-") }
      }
      first.signal(SIGCONT)
      #expect(try first.waitForExit() == 130 && !sandbox.exists("study.sqlite"), "\(first.errors)")
      #expect(try stop.waitForExit() == 0, "\(stop.errors)")
    }

    @Test func `folder with an arm of the center can get masks`() throws {
      try run("run scans --model compact --epochs 1 --patients none --ignore border --trials 1")
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: "marks"), to: sandbox.root.appending(path: "scans/masks"))
      try run("check scans --model compact --epochs 1 --patients none")
    }

    @Test func `option for a user's own study file says what to add to it`() throws {
      try writeStudy(arms: "")
      try expectSingleLineError(
        try sandbox.start(["run", "study.yaml", "--ignore", "3,1"]),
        ["{name: ignore_1_3, mitigation: {ignore: [1, 3]}}"])
    }
  }
}
