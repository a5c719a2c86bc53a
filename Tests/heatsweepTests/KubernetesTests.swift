import Foundation
import TestKit
import Testing

private let pythonWithValidator = Python.withModules("yaml", "kubernetes_validate")

extension EndToEndTests {
  /// `cluster/kubernetes` with a fake `kubectl` that runs pods as local processes.
  @Suite(.integration(if: pythonWithValidator != nil, "needs Python with PyYAML and kubernetes-validate"))
  struct KubernetesTests {
    private static let directory = repositoryRoot.appending(path: "cluster/kubernetes")

    private let sandbox: StudySandbox

    private var kube: URL { sandbox.root.appending(path: "kube") }

    init() throws {
      sandbox = try StudySandbox()
      try FileManager.default.createDirectory(at: kube, withIntermediateDirectories: true)
    }

    private func submit(_ arguments: String...) throws -> ProgramRun {
      // The fake `kubectl` and its Python take precedence.
      let python = URL(filePath: try #require(pythonWithValidator).path)
      let programs = [
        repositoryRoot.appending(path: "Tests/Fixtures"), ProgramRun.program.deletingLastPathComponent(),
        python.deletingLastPathComponent(),
      ]
      let path = programs.map(\.path) + [ProcessInfo.processInfo.environment["PATH"] ?? ""]
      return try ProgramRun(
        arguments, in: sandbox.root, program: Self.directory.appending(path: "submit"),
        environment: [
          "PATH": path.joined(separator: ":"), "KUBE": kube.path, "KUBE_PORT": "\(Int.random(in: 20_000...29_999))",
        ])
    }

    @Test func `manifests are valid`() throws {
      let text = try String(contentsOf: Self.directory.appending(path: "study.yaml"), encoding: .utf8)
      let filled = text.replacing("NAME", with: "tiny").replacing("IMAGE", with: "lab/heatsweep:1")
        .replacing("WORKERS", with: "3")
      try sandbox.write(filled, to: "manifest.yaml")
      let file = sandbox.root.appending(path: "manifest.yaml").path
      let outcome = try #require(pythonWithValidator).run(["-m", "kubernetes_validate", "--strict", file])
      #expect(outcome.status == 0, "\(outcome.errors) \(String(decoding: outcome.output, as: UTF8.self))")
    }

    @Test func `study with an evicted worker has the reference results`() throws {
      let run = try submit("tiny", "tiny.yaml", "2", "lab/heatsweep:1")
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let pod = kube.appending(path: "pods/tiny-workers-0-0")

      func log(_ pod: String) -> String {
        (try? String(contentsOf: kube.appending(path: "pods/\(pod).log"), encoding: .utf8)) ?? ""
      }

      try eventually("a worker is training; the coordinator wrote: \(log("tiny-coordinator-0-0"))") {
        log("tiny-workers-0-0").contains("starting ")
      }
      kill(try #require(pid_t(try String(contentsOf: pod, encoding: .utf8))), SIGTERM)
      try eventually("another pod replaces it") { log("tiny-workers-0-1").contains("started") }
      for job in ["coordinator", "workers"] {
        let end = kube.appending(path: "tiny-\(job)")
        try eventually("the \(job) job ends; the log is: \(log("tiny-\(job)-0-0"))") {
          FileManager.default.fileExists(atPath: end.path)
        }
        #expect(try String(contentsOf: end, encoding: .utf8) == "complete")
      }
      try FileManager.default.moveItem(at: kube.appending(path: "volumes/tiny-results"), to: sandbox.output)
      try sandbox.expectMatchesReference()
    }

    @Test(arguments: [
      (["Tiny", "tiny.yaml", "2", "image"], "invalid name 'Tiny': expected lower-case letters, digits and hyphens"),
      (["tiny", "none.yaml", "2", "image"], "study file 'none.yaml' not found"),
      (["tiny", "tiny.yaml", "0", "image"], "expected a number of workers, found '0'"),
      (["tiny", "tiny.yaml", "2", "a;b"], "invalid image name 'a;b'"),
    ])
    func `invalid argument is a one-line error`(arguments: [String], line: String) throws {
      let run = try ProgramRun(arguments, in: sandbox.root, program: Self.directory.appending(path: "submit"))
      #expect(try run.waitForExit() == 1)
      #expect(run.errors == "submit: \(line)\n")
    }
  }
}
