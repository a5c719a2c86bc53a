import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// `model: timm/NAME`, with an imitation of `heatsweep-export-model`. `ExportScriptTests` has the real one.
  @Suite struct TimmModelTests {
    private static let name = "timm/tiny_net.tag"
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      try GeneratedScans().write(0..<40, to: sandbox.root.appending(path: "scans"))
      try sandbox.write(
        """
        name: scans
        model: \(Self.name)
        trials_per_arm: 1
        epochs: 1
        experiments: [{name: scans, data: {table: scans/images.csv, size: [32, 32]}}]
        arms: [{name: tuned}]
        """, to: "scans.yaml")
    }

    /// - Parameter script: what the exporter does; by default it records its model, and writes a small network.
    private func installExporter(_ script: String? = nil) throws {
      let network = repositoryRoot.appending(path: "Tests/ModelExchangeTests/Golden/convnext.onnx").path
      let body = script ?? "echo \"$1\" >>calls; /bin/cp '\(network)' \"$2\""
      try sandbox.write("#!/bin/sh\n\(body)\n", to: "heatsweep-export-model")
      try FileManager.default.setAttributes(
        [.posixPermissions: 0o755], ofItemAtPath: sandbox.root.appending(path: "heatsweep-export-model").path)
    }

    /// - Parameter machine: the folder of the user's data.
    private func start(_ arguments: String..., machine: String = "here") throws -> ProgramRun {
      let data = sandbox.root.appending(path: machine).path
      return try sandbox.start(
        arguments, environment: ["PATH": sandbox.root.path, "XDG_DATA_HOME": data, "HEATSWEEP_CACHE": ""])
    }

    @discardableResult private func succeed(_ run: ProgramRun) throws -> String {
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      return run.output
    }

    @Test func `network is exported once, and its study goes on with a copy on another machine`() throws {
      try installExporter()
      #expect(try succeed(start("check", "scans.yaml")).contains("Network: tiny_net.tag from pretrained weights"))
      #expect(try succeed(start("layers", Self.name)).contains("conv"))
      try succeed(start("run", "scans.yaml", "--workers", "1", "--output", "output"))
      let folder = sandbox.root.appending(path: "here/heatsweep/weights/onnx/\(Self.name)")
      #expect(try succeed(start("fetch", Self.name)) == "\(Self.name): \(folder.path)\n")
      try succeed(start("fetch", Self.name, "--from", folder.path, machine: "there"))
      try Data("other".utf8).write(to: folder.appending(path: "tiny_net.tag.onnx"))
      for (machine, problem) in [("there", "has another export"), ("elsewhere", "tiny_net.tag.onnx: ")] {
        try expectSingleLineError(try start("fetch", Self.name, "--from", folder.path, machine: machine), [problem])
      }
      try FileManager.default.removeItem(at: folder)
      try succeed(start("run", "output", "--retry", "0", "--workers", "1", machine: "there"))
      #expect(try sandbox.rows("output/results.csv").map { [$0["state"], $0["attempts"]] } == [["done", "2"]])
      #expect(sandbox.text("calls") == "timm:tiny_net.tag\n")
    }

    @Test func `study of a folder has the size of the export`() throws {
      try installExporter()
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "scans.yaml"))
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "scans/images.csv"))
      try succeed(start("check", "scans", "--patients", "none", "--model", Self.name))
      let text = sandbox.text("scans.yaml")
      #expect(text.contains("model: \(Self.name)") && text.contains("size: [32, 32]"), "\(text)")
    }

    @Test func `failed export gives its reason and the command, and leaves nothing`() throws {
      let command = "heatsweep-export-model timm:tiny_net.tag FILE.onnx"
      try expectSingleLineError(try start("check", "scans.yaml"), ["is not on the PATH", command])
      try installExporter("echo half >\"$2\"; echo noise; echo 'heatsweep-export-model: timm is missing' >&2; exit 1")
      let run = try start("fetch", Self.name)
      #expect(try run.waitForExit() == 1 && run.errors.contains("(timm is missing)") && run.errors.contains(command))
      try expectSingleLineError(try start("fetch", Self.name, "--from", "scans"), ["tiny_net.tag.onnx: no such file"])
      let parent = sandbox.root.appending(path: "here/heatsweep/weights/onnx/timm")
      #expect(try FileManager.default.contentsOfDirectory(atPath: parent.path) == [])
    }
  }
}
