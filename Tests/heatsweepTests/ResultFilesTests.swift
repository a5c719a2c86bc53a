import Documents
import Foundation
import Networks
import Report
import Statistics
import TestKit
import Testing

extension EndToEndTests {
  /// The output files of a finished study.
  @Suite struct ResultFilesTests {
    @Test func `all output files exist`() throws {
      let files = try FinishedStudy.reference.get().files
      for name in ["results.csv", "summary.json", "report.html", "study.sqlite"] {
        #expect(files[name]?.isEmpty == false, "\(name)")
      }
      for key in TinyStudy.keys {
        #expect(files["models/\(key)/weights.safetensors"]?.isEmpty == false, "\(key)")
      }
    }

    @Test func `results.csv has a row per trial`() throws {
      let results = try FinishedStudy.reference.get().results
      let header = results[0]
      let rows = results.dropFirst()
      let key = try #require(header.firstIndex(of: "trial_id"))
      let state = try #require(header.firstIndex(of: "state"))
      #expect(rows.map { $0[key] } == TinyStudy.keys)
      #expect(rows.allSatisfy { $0[state] == "done" })
      #expect(!header.contains("worker") && header.contains("image_digest"))
    }

    @Test func `summary.json has all documented fields`() throws {
      let files = try FinishedStudy.reference.get().files
      let bytes = try #require(files["summary.json"])
      let summary = try #require(try JSONSerialization.jsonObject(with: bytes) as? [String: Any])
      let trials = try #require(summary["trials"] as? [String: Int])
      #expect(
        trials == ["planned": 8, "done": 8, "diverged": 0, "failed": 0, "included": 8, "pending": 0])
      let comparisons = try #require(summary["comparisons"] as? [[String: Any]])
      #expect(!comparisons.isEmpty)
      let names = comparisons.map { "\($0["experiment"] ?? "") \($0["metric"] ?? "")" }
      for metric in ["robust_accuracy", "test_accuracy", "hirescam_inside"] {
        #expect(names.contains("size \(metric)") && names.contains("marker \(metric)"))
      }
      let fields = [
        "experiment", "metric", "arm_mean", "reference_mean", "role", "verdict",
      ]
      for comparison in comparisons {
        #expect(fields.allSatisfy { comparison[$0] != nil }, "\(comparison)")
        #expect(comparison["reference"] as? String == "cce" && comparison["arm"] as? String == "heatmap")
      }
    }

    /// Compares `heatsweep compare`, `summary.json`, `results.csv` and the report.
    @Test func `all outputs contain the same comparison`() throws {
      let finished = try FinishedStudy.reference.get()
      let sandbox = try finished.sandbox()
      let run = try sandbox.run(
        "compare", "output/results.csv", "--value", "hirescam_inside", "--group", "arm", "--json")
      #expect(try run.waitForExit() == 0)
      let compared = try JSONDecoder().decode([Comparison].self, from: Data(run.output.utf8))

      let planned = try sandbox.summary().comparisons.filter { $0.metric == "hirescam_inside" }
      #expect(planned.map(\.experiment) == ["size", "marker"] && compared.map(\.experiment) == ["size", "marker"])

      let header = finished.results[0]
      let rows = finished.results.dropFirst()

      func column(_ name: String) throws -> Int {
        try #require(header.firstIndex(of: name))
      }

      let experiment = try column("experiment")
      let arm = try column("arm")
      let value = try column("hirescam_inside")

      func values(_ names: (String?, String)) -> [Double] {
        rows.filter { $0[experiment] == names.0 && $0[arm] == names.1 }.compactMap { Double($0[value]) }
      }

      let page = String(decoding: try #require(finished.files["report.html"]), as: UTF8.self)
      for (comparison, entry) in zip(compared, planned) {
        let differences = pairedDifferences(
          Array(zip(values((comparison.experiment, comparison.a)), values((comparison.experiment, comparison.b)))))
        let averages = differences.indices.flatMap { i in differences[i...].map { ($0 + differences[i]) / 2 } }
        let shift = try #require(comparison.statistics.shift)
        #expect(try abs(shift - median(averages)) < 1e-12)
        #expect(try comparison.statistics.p == wilcoxonSignedRank(differences))
        let (difference, p) = (try #require(entry.difference), try #require(entry.pHolm))
        #expect(try abs(difference - mean(differences)) < 1e-12)
        #expect(page.contains(NumberText.difference(difference, nil, .fraction).value))
        #expect(page.contains(">\(NumberText.probability(p))<"))
      }
    }

    @Test func `compare gives the report's figures for a directory`() throws {
      let finished = try FinishedStudy.reference.get()
      let sandbox = try finished.sandbox()
      let file = try JSONSerialization.jsonObject(with: try #require(finished.files["summary.json"])) as? [String: Any]
      let all = try #require(file?["comparisons"] as? [[String: Any]])
      let planned = all.filter { $0["metric"] as? String == "hirescam_inside" }
      try #require(planned.count == 2)

      let json = try sandbox.run("compare", "output", "--value", "hirescam_inside", "--json")
      #expect(try json.waitForExit() == 0, "\(json.errors)")
      let printed = try JSONSerialization.jsonObject(with: Data(json.output.utf8))
      let expected = try JSONSerialization.data(withJSONObject: planned, options: .sortedKeys)
      #expect(try JSONSerialization.data(withJSONObject: printed, options: .sortedKeys) == expected)

      let csv = try sandbox.run("compare", "output", "--value", "hirescam_inside", "--format", "csv")
      #expect(try csv.waitForExit() == 0, "\(csv.errors)")
      let table = try CSVTable(parsing: Data(csv.output.utf8), file: "output")
      try #require(table.rows.count == 2)
      for name in ["reference_mean", "arm_mean", "difference", "p", "p_holm"] {
        let column = try table.index(ofColumn: name)
        for (row, entry) in zip(table.rows, planned) {
          let shown = try #require(Double(row.cells[column]))
          let stored = try #require(entry[name] as? Double)
          #expect(abs(shown - stored) < 1e-12, "\(name)")
        }
      }
    }

    @Test func `compare refers to results.csv for what the report cannot compare`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try expectSingleLineError(
        try sandbox.start(["compare", "output", "--value", "training_seconds"]),
        ["--value: expected a metric", "output/results.csv"])
      try expectSingleLineError(
        try sandbox.start(["compare", "output", "--value", "test_accuracy", "--where", "experiment=size"]),
        ["--where need a CSV file", "output/results.csv"])
    }

    @Test func `status of a finished study is available as JSON`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let run = try sandbox.run("status", "--json", "output")
      #expect(try run.waitForExit() == 0)
      let status = try #require(try JSONSerialization.jsonObject(with: Data(run.output.utf8)) as? [String: Any])
      #expect(status["study"] as? String == "tiny")
      #expect(status["state"] as? String == "complete")
      let trials = try #require(status["trials"] as? [String: Int])
      #expect(trials["planned"] == 8 && trials["done"] == 8 && trials["pending"] == 0)
    }

    @Test(arguments: ["json", "html"])
    func `outdated page is written again, or does not pass for current`(format: String) throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try FileManager.default.removeItem(at: sandbox.file("summary.json"))
      try sandbox.write("outdated", to: "output/report.html")
      try sandbox.succeed("report", "output", "--format", format)
      #expect(sandbox.text("output/report.html").contains("<html"))
      try FileManager.default.removeItem(at: sandbox.file("summary.json"))
      // A file in place of the folder keeps the page from being written.
      try? FileManager.default.removeItem(at: sandbox.file("figures"))
      try sandbox.write("", to: "output/figures")
      #expect(try sandbox.run("report", "output", "--format", format).waitForExit() == 1)
      let status = try sandbox.succeed("status", "output").output
      #expect(status.contains("to write it, run: heatsweep report output"), "\(status)")
    }

    @Test func `report recreates deleted result files`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let table = try Data(contentsOf: sandbox.file("results.csv"))
      for name in ["results.csv", "summary.json", "report.html"] {
        try FileManager.default.removeItem(at: sandbox.file(name))
      }
      let run = try sandbox.run("report", "output")
      #expect(try run.waitForExit() == 0)
      #expect(run.messages == "")
      #expect(run.output == "\(sandbox.root.resolvingSymlinksInPath().path)/output/report.html\n")
      #expect(try Data(contentsOf: sandbox.file("results.csv")) == table)
      #expect(sandbox.exists("summary.json") && sandbox.exists("report.html"))
    }
  }
}

extension EndToEndTests {
  /// Studies with pretrained weights.
  @Suite struct WeightsTests {
    private let sandbox: StudySandbox

    private var file: URL { sandbox.root.appending(path: "start.safetensors") }

    init() throws {
      sandbox = try StudySandbox()
      try sandbox.write("weights: start.safetensors\ntrainable_layers: head\n" + TinyStudy.text, to: "tiny.yaml")
    }

    private func writeWeights(seed: UInt64) throws {
      try Network.compact.initialParameters(seed: seed).safetensors().write(to: file)
    }

    @Test func `missing weights file is a one-line error`() throws {
      try expectSingleLineError(
        try sandbox.startStudy(), ["tiny.yaml:1: weights: no file at ", "start.safetensors"])
      #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
    }

    /// The hub is a local directory.
    @Test func `study uses weights downloaded from the hub`() throws {
      let hub = sandbox.root.appending(path: "hub")
      let data = sandbox.root.appending(path: "cache/weights")
      let repository = hub.appending(path: "lab/tiny.test/resolve/main")
      try FileManager.default.createDirectory(at: repository, withIntermediateDirectories: true)

      func write(_ contents: Data, to name: String) throws {
        try contents.write(to: repository.appending(path: name))
      }

      func start(_ arguments: String...) throws -> ProgramRun {
        try sandbox.start(arguments, environment: ["HF_ENDPOINT": "file://\(hub.path)"])
      }

      try sandbox.write("weights: lab/tiny.test\n" + TinyStudy.text, to: "tiny.yaml")
      try expectSingleLineError(
        try start("run", "tiny.yaml"),
        ["cannot download file://", "run 'heatsweep fetch lab/tiny.test' there", "from random weights"])

      try write(Data(#"{"pretrained_cfg": {"mean": [0.4], "std": [0.2]}}"#.utf8), to: "config.json")
      try expectSingleLineError(
        try start("fetch", "lab/tiny.test"), ["cannot download", "model.safetensors", "check the name"])
      try write(Data("<html>login</html>".utf8), to: "model.safetensors")
      try expectSingleLineError(try start("fetch", "lab/tiny.test"), ["invalid safetensors file"])
      #expect(try FileManager.default.subpathsOfDirectory(atPath: data.path).allSatisfy { !$0.contains("json") })

      try write(Network.compact.initialParameters(seed: 99).safetensors().encoded(), to: "model.safetensors")
      #expect(try start("fetch", "lab/tiny.test").waitForExit() == 0)
      let warning = "does not state the preprocessing"
      let check = try start("check", "tiny.yaml")
      #expect(try check.waitForExit() == 0 && !check.output.contains(warning), "\(check.errors)")
      let download = data.appending(path: "lab/tiny.test/model.safetensors")
      let weights = try Data(contentsOf: download)
      try (weights.dropLast(4096) + Data(repeating: 1, count: 4096)).write(to: download)
      let repair = try start("check", "tiny.yaml")
      #expect(try repair.waitForExit() == 0 && repair.errors.contains("is damaged"), "\(repair.errors)")
      #expect(try Data(contentsOf: download) == weights)
      // The preprocessing is that of config.json.
      try FileManager.default.removeItem(at: data.appending(path: "lab/tiny.test/config.json"))
      let other = try start("check", "tiny.yaml")
      #expect(try other.waitForExit() == 0 && other.output.contains(warning), "\(other.errors)")
    }

    @Test(arguments: [("HF_HOME", "huggingface"), ("HF_HUB_CACHE", "huggingface/hub"), ("XDG_CACHE_HOME", "")])
    func `linked weights in the cache of Hugging Face are found offline`(variable: String, path: String) throws {
      var environment = ["HF_HOME": "", "HF_HUB_CACHE": "", "HUGGINGFACE_HUB_CACHE": "", "HF_HUB_OFFLINE": "1"]
      environment["XDG_DATA_HOME"] = sandbox.root.path
      environment["HEATSWEEP_CACHE"] = ""
      environment[variable] = sandbox.root.appending(path: path).path
      let arguments = ["fetch", "lab/tiny.test"]
      try expectSingleLineError(try sandbox.start(arguments, environment: environment), ["unset HF_HUB_OFFLINE"])

      let files = FileManager.default
      let repository = sandbox.root.appending(path: "huggingface/hub/models--lab--tiny.test")
      for folder in ["blobs", "refs", "snapshots/a1", "snapshots/b2", ".no_exist/b2"] {
        try files.createDirectory(at: repository.appending(path: folder), withIntermediateDirectories: true)
      }
      try Data("b2".utf8).write(to: repository.appending(path: "refs/main"))
      let weights = try Network.compact.initialParameters(seed: 99).safetensors().encoded()
      for (name, contents) in ["config.json": Data("{}".utf8), "model.safetensors": weights] {
        try contents.write(to: repository.appending(path: "blobs/\(name)"))
        try files.createSymbolicLink(
          atPath: "\(repository.path)/snapshots/b2/\(name)", withDestinationPath: "../../blobs/\(name)")
      }
      // The normalization may be in a file that has never been downloaded, unless the cache records that there is none.
      try expectSingleLineError(try sandbox.start(arguments, environment: environment), ["preprocessor_config.json"])
      try Data().write(to: repository.appending(path: ".no_exist/b2/preprocessor_config.json"))
      let run = try sandbox.start(arguments, environment: environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      try files.removeItem(at: repository)
      let stored = sandbox.root.appending(path: "heatsweep/weights/lab/tiny.test/model.safetensors")
      #expect(try Data(contentsOf: stored) == weights)
    }

    @Test func `study resumes only with the same weights file`() throws {
      try writeWeights(seed: 99)
      let first = try sandbox.startStudy()
      let worker = try WorkerProcess.pausedWhileTraining(first, sandbox)
      // Trials without a result may change.
      try eventually("another trial is done; the run wrote: \(first.errors)") { first.errors.contains(" done in ") }
      first.signal(SIGINT)
      try eventually("the coordinator is stopping; it wrote: \(first.errors)") { first.errors.contains("stopping;") }
      kill(worker.identifier, SIGCONT)
      #expect(try first.waitForExit() == 130)

      try writeWeights(seed: 98)
      let changed = "the weights have changed since the study began"
      try expectSingleLineError(try sandbox.start(["run", "output"]), ["start.safetensors: ", changed])
      try expectSingleLineError(
        try sandbox.startStudy(), ["changes: weights (the contents of start.safetensors have changed); undo"])

      try writeWeights(seed: 99)
      let second = try sandbox.run("run", "output", "--workers", "1")
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      // Only the head is trained, and the other layers are those of the pretrained weights.
      for key in TinyStudy.keys {
        let weights = try Safetensors(contentsOf: sandbox.file("models/\(key)/weights.safetensors"))
        let names = Set(weights.tensors.map(\.name))
        #expect(names == Set(Network.compact.headParameterNames), "\(names)")
      }
    }
  }
}
