import Cluster
import Coordination
import Foundation
import Images
import SQLite
import Studies
import TestKit
import Testing
import ZeroMQ

extension EndToEndTests {
  /// Invalid arguments and files. Nothing is written in these cases.
  @Suite struct ArgumentErrorTests {
    @Test(arguments: [
      (["run", "missing.yaml"], ["missing.yaml: expected a study file, found no such file"]),
      (["run", "empty"], ["empty: the folder contains no files"]),
      (["run", "broken.yaml"], ["broken.yaml:4: epoch: "]),
      (["coordinator", "missing.yaml", "--bind", "ipc://socket", "--output", "output"], ["missing.yaml: expected"]),
      (["coordinator", "tiny.yaml", "--bind", "somewhere", "--output", "output"], ["'somewhere'", "expected"]),
      (
        ["coordinator", "tiny.yaml", "--bind", "tcp://127.0.0.1:*", "--output", "output"],
        ["there are no keys in", "keys make"]
      ),
      (
        ["coordinator", "tiny.yaml", "--bind", "ipc:///tmp/socket", "--output", "output"],
        ["/tmp: ", "the socket must be private"]
      ),
      (["worker", "--connect", "tcp://127.0.0.1:5555"], ["network endpoints require a key", "--key"]),
      (["worker", "--connect", "tcp://127.0.0.1:5555", "--key", "missing.key"], ["/missing.key: no such file"]),
      (["worker", "--connect", "ipc:///tmp/socket"], ["/tmp: ", "the socket must be private"]),
      (["worker", "--connect", "tcp://host"], ["'tcp://host'", "expected"]),
      (
        ["run", "tiny.yaml", "--output", "tiny.yaml/output"],
        ["tiny.yaml/output: cannot create the directory: Not a directory"]
      ),
      (["run", "tiny.yaml", "--output", "tiny.yaml"], ["tiny.yaml: cannot create the directory: File exists"]),
      (
        ["run", "tiny.yaml", "--output", "/proc/output"],
        ["/proc/output: cannot create the directory: No such file or directory"]
      ),
      (
        ["run", "tiny.yaml", "--output", "."],
        ["the output directory contains unrelated files", "such as 'broken.yaml'"]
      ),
      (["run", "tabs.yaml"], ["tabs.yaml:2: expected spaces at the beginning of the line, found a tab"]),
      (["status", "missing"], ["/missing: no such directory"]),
      (["report", "missing"], ["/missing: no such directory"]),
      (["run", "missing"], ["missing: expected a study file, found no such file"]),
      (
        ["run", "tiny.yaml", "--output", "output", "--web", "nowhere"], ["--web nowhere: expected PORT or ADDRESS:PORT"]
      ),
      (["run", "tiny.yaml", "--output", "output", "--web", "lab1:80"], ["--web lab1:80: expected an IPv4 address"]),
      (["run", "tiny.yaml", "--output", "output", "--web", "65536"], ["expected a port between 0 and 65535"]),
      (["run", "tiny.yaml", "--output", "output", "--web", "192.0.2.1:80"], ["not an address of this machine"]),
      (["status", "."], ["contains no study (no study.sqlite)"]),
      (["report", "."], ["contains no study (no study.sqlite)"]),

      (["status", "tiny.yaml"], ["tiny.yaml: expected the output directory of a study, found a file"]),
      (["run", "tin.yaml"], ["tin.yaml: expected a study file, found no such file; did you mean `tiny.yaml`?"]),
      (["check", "missing.yaml"], ["missing.yaml: expected a study file, found no such file"]),
      (["layers", "n.onnx"], ["Error: n.onnx: no such file\n"]),
      (["layers", "resnet"], ["resnet: no such file or architecture", "did you mean `resnet18`?"]),
      (["fetch", "resnet18"], ["resnet18: expected a repository of the Hugging Face Hub"]),
    ])
    func `invalid argument is a one-line error`(arguments: [String], texts: [String]) throws {
      let sandbox = try StudySandbox()
      try sandbox.write(TinyStudy.text.replacing("epochs: 3", with: "epoch: 3"), to: "broken.yaml")
      try sandbox.write("images:\n\ttraining: 5\n", to: "tabs.yaml")
      try FileManager.default.createDirectory(
        at: sandbox.root.appending(path: "empty"), withIntermediateDirectories: false)
      try expectSingleLineError(try sandbox.start(arguments), texts)
      #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
    }

    @Test(arguments: [
      (["rnu", "tiny.yaml"], "heatsweep: unknown command `rnu`; did you mean `run`? (see 'heatsweep --help')"),
      (["keys", "mkae", "lab1"], "heatsweep keys: unknown command `mkae`; did you mean `make`?"),
      (["tiny.yaml"], "heatsweep: unknown command `tiny.yaml`; did you mean `heatsweep run tiny.yaml`?"),
    ])
    func `misspelled command gets a suggestion`(arguments: [String], text: String) throws {
      let sandbox = try StudySandbox()
      try expectSingleLineError(try sandbox.start(arguments), [text], code: 64)
    }

    @Test func `negative value of an option is out of range`() throws {
      let sandbox = try StudySandbox()
      let run = try sandbox.run("run", "tiny.yaml", "--trials", "-1")
      #expect(try run.waitForExit() == 64)
      #expect(run.messages.hasPrefix("Error: --trials: expected a number from 1 to 100000, found -1"), "\(run.errors)")
    }

    @Test func `port in use is a one-line error`() throws {
      let socket = try Socket(.router, in: Context())
      try socket.bind("tcp://127.0.0.1:*")
      let sandbox = try StudySandbox()
      #expect(try sandbox.run("keys", "make", "lab1").messages == "")
      let arguments = ["coordinator", "tiny.yaml", "--bind", socket.lastEndpoint, "--output", "output"]
      try expectSingleLineError(try sandbox.start(arguments), [socket.lastEndpoint, "address in use"])
    }
  }
}

extension EndToEndTests {
  /// Output directories that cannot be used. They are not modified.
  @Suite struct DirectoryErrorTests {
    private func expectResultsUntouched(_ sandbox: StudySandbox) throws {
      for (path, bytes) in try FinishedStudy.reference.get().files {
        // The lock file contains the ID of the last process.
        guard !["study.sqlite", "study.lock"].contains(path) else { continue }
        #expect(try Data(contentsOf: sandbox.file(path)) == bytes, "\(path)")
      }
    }

    @Test func `directory of a study with another seed is rejected`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try sandbox.write(TinyStudy.text.replacing("seed: 3", with: "seed: 4"), to: "tiny.yaml")
      try expectSingleLineError(
        try sandbox.startStudy(),
        [
          "output: a study can only grow, but it has other changes: seed (3, now 4); ",
          "choose another directory with --output",
        ])
      try expectResultsUntouched(sandbox)
      #expect(try sandbox.run("report", "output").waitForExit() == 0)
      try sandbox.expectMatchesReference()
    }

    @Test(arguments: [
      ["run", "tiny.yaml", "--output", "output"], ["run", "output"], ["status", "output"], ["report", "output"],
    ])
    func `damaged database is rejected and not modified`(arguments: [String]) throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let file = sandbox.file("study.sqlite")
      let whole = try Data(contentsOf: file)
      var overwritten = whole
      for index in 4096..<overwritten.count {
        overwritten[index] = UInt8(truncatingIfNeeded: index &* 31)
      }
      for damaged in [whole.prefix(1000), whole.prefix(whole.count / 2), overwritten, Data("notes".utf8), Data()] {
        try damaged.write(to: file)
        try expectSingleLineError(
          try sandbox.start(arguments), ["output/study.sqlite: is damaged or not a heatsweep study"])
        #expect(try Data(contentsOf: file) == damaged)
      }
      try expectResultsUntouched(sandbox)
      // Restores a copy, as the message suggests.
      try whole.write(to: file)
      #expect(try sandbox.start(arguments).waitForExit() == 0)
      try sandbox.expectMatchesReference()
    }

    @Test func `analysis plan that cannot be decoded is an error`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let sweep = try StoredStudy(directory: sandbox.output).sweep
      let damaged = try Sweep(
        name: sweep.name, studyText: sweep.studyText, resolvedStudy: sweep.resolvedStudy, analysisPlan: Data("{".utf8),
        trials: sweep.trials)
      try replaceResults(of: sandbox, in: damaged) { _ in nil }
      try expectSingleLineError(
        try sandbox.start(["report", "output"]), ["study.sqlite: cannot read the study"])
    }

    @Test func `result that cannot be decoded is omitted with a warning`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try replaceResults(of: sandbox) { $0 == "size-heatmap-01" ? Data("garbage".utf8) : nil }
      let line =
        "warning: 1 trial excluded because the stored results cannot be read: size-heatmap-01."
      let report = try sandbox.start(["report", "output"])
      #expect(try report.waitForExit() == 0)
      #expect(report.messages == line + "\n")
      let page = try String(contentsOf: sandbox.file("report.html"), encoding: .utf8)
      #expect(page.contains("the stored results cannot be read: size-heatmap-01"))
      let results = try sandbox.results()
      #expect(results.count == 8 && results.values.count { $0["included"] == "true" } == 7)
      #expect(results["size-heatmap-01"]?["state"] == "unreadable")
      let resume = try sandbox.start(["run", "output", "--workers", "1"])
      #expect(try resume.waitForExit() == 0)
      #expect(resume.errorLines.contains(Substring(line)), "\(resume.errors)")
      #expect(try sandbox.start(["status", "output"]).waitForExit() == 0)
    }

    @Test(arguments: [
      ["report", "output"], ["status", "output"], ["run", "output"], ["run", "output", "--retry", "0"],
      ["run", "tiny.yaml", "--output", "output"], ["export", "output", "--trial", "0", "--output", "model.onnx"],
    ])
    func `directory of a newer version is refused`(arguments: [String]) throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let version = StoreFormat.current.version + 1
      try Database(path: sandbox.file(StudyStore.fileName).path).execute("PRAGMA user_version = \(version)")
      try expectSingleLineError(
        try sandbox.start(arguments),
        ["output/study.sqlite: is from a newer heatsweep (storage version \(version))", "upgrade heatsweep"], code: 65)
      try expectResultsUntouched(sandbox)
    }

    @Test func `target layer after the last attention of a transformer is refused`() throws {
      let sandbox = try StudySandbox()
      let file = repositoryRoot.appending(path: "Tests/ModelExchangeTests/Golden/vit.onnx").path
      // The network takes only images of this size.
      let images = TensorRecipe([20, 32, 32], seed: 1)
      try NumPyWriter.npy(shape: images.shape, floats: images.values).write(to: sandbox.root.appending(path: "x.npy"))
      let labels = (0..<20).map { Float($0 % 2) }
      try NumPyWriter.npy(shape: [20], floats: labels).write(to: sandbox.root.appending(path: "y.npy"))
      let study = """
        name: vit
        model: {onnx: \(file)}
        target_layers: norm
        experiments: [{name: vit, data: {npy: {images: x.npy, labels: y.npy}}, arms: [{name: plain}]}]
        """
      try sandbox.write(study, to: "tiny.yaml")
      try expectSingleLineError(
        try sandbox.start(["check", "tiny.yaml"]), ["target_layers: all maps of layer `norm` would be zero"])
    }
  }
}
