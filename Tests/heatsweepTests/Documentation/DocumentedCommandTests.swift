import Files
import Foundation
import Images
import Networks
import TestKit
import Testing

extension EndToEndTests {
  /// Runs the commands of the README and of the first two guides in a shell, as they are written, on small data.
  @Suite struct DocumentedCommandTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      try install(#"exec "\#(ProgramRun.program.path)" "$@""#, as: "heatsweep")
    }

    /// Puts a shell script on the `PATH` of the commands.
    private func install(_ script: String, as name: String) throws {
      let file = sandbox.root.appending(path: "programs/\(name)")
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try Data("#!/bin/sh\n\(script)\n".utf8).write(to: file)
      try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: file.path)
    }

    /// Makes the hosts `lab1`, `lab2` and so on reachable by `ssh`. Each is a home directory on this machine.
    private func installHosts() throws {
      try install(
        """
        for word; do shift; case $word in lab?) break ;; esac; done
        export HOME="$TMPDIR/$word" SSH_CONNECTION="127.0.0.1 50000 127.0.0.1 22"
        mkdir -p "$HOME" && cd && exec /bin/sh -c "$*"
        """, as: "ssh")
      // Compressing the program would take most of the time.
      try install("exec cat", as: "gzip")
    }

    /// Runs a line, expects success, and returns its messages and its output.
    @discardableResult private func run(_ line: String) throws -> String {
      let path = "\(sandbox.root.path)/programs:\(ProcessInfo.processInfo.environment["PATH"] ?? "")"
      let run = try ProgramRun(
        ["-c", line], in: sandbox.root, program: URL(filePath: "/bin/bash"), environment: ["PATH": path])
      try #require(try run.waitForExit() == 0, "\(line): \(run.errors)")
      return run.errors + run.output
    }

    private func exists(_ path: String) -> Bool {
      FileManager.default.fileExists(atPath: sandbox.root.appending(path: path).path)
    }

    private func readmeCommands(containing text: String) throws -> [String] {
      try #require(try DocumentationPage.readme().code(in: "sh").first { $0.text.contains(text) }).lines
    }

    /// A new block would need a test. The scripts cannot have one here, since they build the program.
    @Test func `README has only the commands that are tested`() throws {
      let blocks = try DocumentationPage.readme().code(in: "sh").filter { !$0.text.hasPrefix("scripts/") }
      #expect(blocks.count == 3)
    }

    @Test func `tutorial ends with a report`() throws {
      var messages = ""
      for block in try DocumentationPage(named: "tutorial").codeBlocks {
        if block.language == "yaml" {
          let small = block.text.replacing(/images: \{.*\}/, with: "images: {training: 16, validation: 8, test: 8}")
          try sandbox.write(small.replacing(/trials_per_arm: \d+/, with: "trials_per_arm: 2"), to: "tutorial.yaml")
        } else if block.language == "sh" {
          for line in block.lines {
            messages += try run(line)
          }
        }
      }
      #expect(messages.contains("heatsweep-output-tutorial/report.html"))
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: "heatsweep-output-tutorial"), to: sandbox.output)
      #expect(try Set(sandbox.results().values.map { $0["arm"] }) == ["baseline", "contrastive", "formula"])
      #expect(exists("maps") && exists("model.onnx"))
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `guide to fine-tuning tunes both arms on two hosts, and ends with a model`() throws {
      try sandbox.linkWeights()
      try installHosts()
      // Each patient has two images. The tables have only the columns that the guide names.
      var scans = GeneratedScans(hasViews: true)
      let rows = try scans.write(0..<20, to: sandbox.root.appending(path: "lesions"))
      for (folder, patients) in [("other-hospital", 20..<24), ("new", 24..<26)] {
        for row in try scans.write(patients, to: sandbox.root.appending(path: "unsorted"), hasMasks: false) {
          let path = "\(folder)/\(folder == "new" ? "" : row[1])/\(row[2])_\(row[3]).png"
          let file = sandbox.root.appending(path: path)
          try file.deletingLastPathComponent().makeDirectory()
          try FileManager.default.moveItem(at: sandbox.root.appending(path: "unsorted/\(row[0])"), to: file)
        }
      }
      scans.hasViews = false
      try scans.writeTable(rows, to: sandbox.root.appending(path: "lesions/images.csv"), hasMasks: true)
      let guide = try DocumentationPage(named: "fine-tuning")
      let small = try #require(guide.code(in: "yaml").first).text
        .replacing(/size: \[.*\]/, with: "size: [42, 42]")
        .replacing(/epochs: \d+/, with: "epochs: 1")
        .replacing(/trials_per_arm: \d+/, with: "trials_per_arm: 2")
        .replacing(/final_trials: \d+/, with: "final_trials: 2")
      try sandbox.write(small, to: "lesions.yaml")

      var messages = ""
      for line in guide.code(in: "sh").flatMap(\.lines) {
        messages = try run(line)
        // By default, each of the hosts would use all cores of this machine.
        if line.hasPrefix("echo ") { try run("echo 'workers: 1' >> hosts.yaml") }
      }

      let trials = try sandbox.rows("results/results.csv")
      let finalArms = trials.filter { $0["trial_id", default: ""].contains(".final") }.compactMap { $0["arm"] }
      #expect(trials.count == 8 && trials.allSatisfy { $0["state"] == "done" })
      #expect(finalArms.sorted() == ["baseline", "second_pass-cam_variance"].flatMap { [$0, $0] })
      #expect(Set(trials.compactMap { $0["mitigation_weight"] }.filter { !$0.isEmpty }).count == 2)
      let predictions = try sandbox.rows("predictions.csv")
      #expect(predictions.map { $0["patient"] } == ["patient24", "patient24", "patient25", "patient25"])
      #expect(Set(predictions.compactMap { $0["patient_probability_malignant"] }).count == 2 && exists("maps"))
      let tested = try sandbox.rows("results/images.csv").filter { $0["test_set"] == "other-hospital" }
      #expect(Set(tested.map { $0["patient"] }) == Set((20..<24).map { "patient\($0)" }))
      #expect(messages.contains("patient24_side.png"), "the exported file classifies the new images")
    }

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `README trains on own images`() throws {
      try sandbox.linkWeights()
      for number in 0..<14 {
        let isDark = number.isMultiple(of: 2)
        let folder = sandbox.root.appending(path: number < 12 ? "scans/\(isDark ? "ill" : "healthy")" : "new")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let pixels = (0..<32 * 32).map { UInt8((isDark ? 20 : 180) + $0 * (number + 3) % 37) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
          to: folder.appending(path: "\(number).png"))
      }
      let outputs = try readmeCommands(containing: "scans/").map { try run($0) }
      #expect(exists("heatsweep-output-scans/report.html") && exists("maps"))
      #expect(outputs.last?.contains("12.png") == true, "\(outputs)")
    }

    @Test func `README tests an own model`() throws {
      try GeneratedScans().write(0..<8, to: sandbox.root.appending(path: "held-out"), hasMasks: false)
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "held-out/images.csv"))
      let side = GeneratedScans.side
      let layers = ["conv 3x3x4", "pool", "pool", "global average", "dense 2"]
      let network = try Network.sequential("mine", inputShape: [side, side, 1], layers: layers)
      let model = try PlainONNXFile(
        network, network.initialParameters(seed: 1), classNames: ["benign", "malignant"])
      try model.encoded().write(to: sandbox.root.appending(path: "mine.onnx"))
      for line in try readmeCommands(containing: "mine.onnx") {
        try run(line)
      }
      #expect(exists("heatsweep-audit-mine-held-out/report.html"))
    }

    @Test func `README resumes a study on three hosts after a worker was killed`() throws {
      try installHosts()
      // Spares the processes of other hosts and other tests.
      try install(
        """
        files=$(grep -lzFx "HOME=$HOME" /proc/[0-9]*/environ 2>/dev/null | sed s/environ/comm/)
        kill "$1" $(grep -lx "$2" $files 2>/dev/null | cut -d / -f 3)
        """, as: "pkill")
      // This arm is too long to be finished before the study is stopped.
      let long = TinyStudy.text.replacing("\nexperiments:", with: "\n  - {name: long, epochs: 1000}\nexperiments:")
      try sandbox.write(long, to: "study.yaml")
      defer { _ = try? sandbox.run("stop", "results") }

      let lines = try readmeCommands(containing: "hosts.yaml")
      try #require(lines.count == 5)
      try run(lines[0])
      // By default, each of the hosts would use all cores of this machine.
      try run("echo 'workers: 1' >> hosts.yaml")
      try run(lines[1])
      // As if the lines were pasted at once.
      #expect(sandbox.text("results/logs/study.log").contains("lab2: running 1 worker"))
      try run(lines[2])
      try run(lines[3])
      try sandbox.succeed("cancel", "results", "--arm", "long")
      // A study with cancelled trials is incomplete.
      try run("\(lines[4])\ntest $? = 3")
      try FileManager.default.moveItem(at: sandbox.root.appending(path: "results"), to: sandbox.output)
      let results = try sandbox.results().filter { $0.value["arm"] != "long" }
      #expect(Set(results.keys) == Set(TinyStudy.keys) && results.values.allSatisfy { $0["state"] == "done" })
      for key in TinyStudy.keys {
        let path = "models/\(key)/weights.safetensors"
        #expect(try Data(contentsOf: sandbox.file(path)) == FinishedStudy.reference.get().files[path], "\(key)")
      }
    }
  }
}
