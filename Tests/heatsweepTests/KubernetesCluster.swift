import Foundation
import Processes
import TestKit
import Testing

/// The cluster of the kubeconfig `TEST_KUBECONFIG`, or else one of `Tests/Fixtures/kubernetes-cluster`.
final class KubernetesCluster {
  private static let script = repositoryRoot.appending(path: "Tests/Fixtures/kubernetes-cluster")
  private static let variables = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }

  /// An image that `kubernetes-cluster image` has written for this build.
  static let image = variables["TEST_KUBERNETES_IMAGE"] ?? "test.invalid/heatsweep:1"

  /// The reason why there is no cluster, or `nil` if there is one.
  static let unavailableReason: String? = {
    guard variables["TEST_KUBECONFIG"] == nil, let check = try? PipedProcess([script.path, "check"]) else { return nil }
    check.wait()
    return check.outputText.split(separator: "\n").first.map { "\($0); or name a cluster with TEST_KUBECONFIG" }
  }()

  private let administrator: KubernetesUser
  private var namespaces: [String] = []
  private let daemons = Process()

  /// The daemons exit when this pipe is closed, even if this process is killed.
  private let lifeline = Pipe()

  init(in sandbox: StudySandbox) throws {
    let directory = sandbox.root.appending(path: "cluster").path
    let path = ["\(directory)/bin", ProgramRun.program.deletingLastPathComponent().path, Self.variables["PATH"] ?? ""]
    let configuration = Self.variables["TEST_KUBECONFIG"].map { URL(filePath: $0).path }
    administrator = KubernetesUser(
      sandbox: sandbox,
      environment: [
        "PATH": path.joined(separator: ":"), "KUBECONFIG": configuration ?? "\(directory)/admin",
        "KUBECACHEDIR": "\(directory)/cache",
      ])
    guard configuration == nil else { return }
    let output = Pipe()
    daemons.executableURL = Self.script
    daemons.arguments = ["run", ProgramRun.program.path, directory]
    // After Ctrl-C, `scripts/test` would kill the script before it has removed its control groups.
    daemons.environment = Self.variables.filter { $0.key != "TEST_RUN" }
    daemons.standardInput = lifeline
    daemons.standardOutput = output
    try daemons.run()
    let line = String(decoding: output.fileHandleForReading.availableData, as: UTF8.self)
    try #require(line == "ready\n", "Kubernetes did not start")
  }

  deinit {
    guard daemons.executableURL != nil else {
      _ = try? administrator.run("kubectl delete namespace \(namespaces.joined(separator: " "))")
      return
    }
    try? lifeline.fileHandleForWriting.close()
    daemons.waitUntilExit()
  }

  /// Creates a `restricted` namespace with a quota for six pods, and a user who has rights only there.
  func makeUser() throws -> KubernetesUser {
    let namespace = "heatsweep-test-\(UInt32.random(in: 0...UInt32.max))"
    namespaces.append(namespace)
    try administrator.run("'\(Self.script.path)' user \(namespace) \(namespace)")
    var user = administrator
    user.environment["KUBECONFIG"] = user.sandbox.root.appending(path: namespace).path
    return user
  }
}

/// Runs shell commands in a sandbox, with `heatsweep` and `kubectl` on the `PATH`.
struct KubernetesUser {
  let sandbox: StudySandbox
  var environment: [String: String]

  func start(_ command: String) throws -> ProgramRun {
    try ProgramRun(["-ec", command], in: sandbox.root, program: URL(filePath: "/bin/bash"), environment: environment)
  }

  /// Requires an exit code, and returns the messages and the output.
  @discardableResult func run(
    _ command: String, code: Int32 = 0, sourceLocation: SourceLocation = #_sourceLocation
  ) throws -> String {
    let run = try start(command)
    let found = try run.waitForExit(sourceLocation: sourceLocation)
    try #require(found == code, "\(command): \(run.errors)", sourceLocation: sourceLocation)
    return run.errors + run.output
  }

  /// Repeats a command until its messages and output meet a condition, and returns them.
  @discardableResult func wait(
    for command: String, sourceLocation: SourceLocation = #_sourceLocation, until isMet: (String) -> Bool
  ) throws -> String {
    var text = ""
    try eventually("`\(command)` prints something else than: \(text)", sourceLocation) {
      text = try run("\(command) || true")
      // Each call takes CPU time from the cluster.
      if !isMet(text) { usleep(700_000) }
      return isMet(text)
    }
    return text
  }
}
