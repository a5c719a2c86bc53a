import Files
import Foundation
import TestKit
import Testing

/// The faults of `Tests/Fixtures/faulty-kubectl`.
enum KubectlFault: String, CaseIterable {
  case fail, expire, lose, hang, killBefore, killAfter

  var killsCaller: Bool { self == .killBefore || self == .killAfter }
}

extension KubernetesUser {
  /// Returns this user with `Tests/Fixtures/faulty-kubectl` before their `kubectl`. Its files are in `faults`.
  func withFaults() throws -> KubernetesUser {
    let folder = sandbox.root.appending(path: "faults")
    try folder.makeDirectory()
    symlink(repositoryRoot.appending(path: "Tests/Fixtures/faulty-kubectl").path, "\(folder.path)/kubectl")
    var user = self
    user.environment["PATH"] = "\(folder.path):\(environment["PATH"] ?? "")"
    return user
  }

  /// The arguments of the calls since the last `inject`.
  var calls: [Substring] { sandbox.text("faults/calls").split(separator: "\n") }

  var isFaultInjected: Bool { !sandbox.text("faults/injected").isEmpty }

  /// - Parameter call: the number of a call from now on, or a regular expression for its arguments.
  func inject(_ fault: KubectlFault, at call: String) throws {
    try sandbox.write("", to: "faults/calls")
    try sandbox.write("", to: "faults/injected")
    try sandbox.write("\(fault) \(call)\n", to: "faults/fault")
  }

  func renewCredentials() {
    unlink(sandbox.root.appending(path: "faults/expired").path)
  }
}

/// A sandbox with a study of one trial, and the cluster of `Tests/Fixtures/simulated_kubectl.py`.
struct SimulatedCluster {
  /// See the script.
  enum Condition: String {
    case slow, full, quota
  }

  static let python = Python.withModules()

  /// The command that submits the study. The file `outcome` gets a line from `--on-finish`.
  static let run =
    "heatsweep run tiny.yaml --output output --kubernetes 1 --image i --on-finish 'echo $HEATSWEEP_OUTCOME >>outcome'"

  private static let study = SmallStudy.text(arms: ["{name: a}"], trials: 1, TinyStudy.lightModel)

  let sandbox: StudySandbox
  let user: KubernetesUser

  init() throws {
    sandbox = try FinishedStudy.of(Self.study).sandbox()
    let folder = sandbox.root.appending(path: "cluster")
    try folder.makeDirectory()
    try FileManager.default.moveItem(at: sandbox.output, to: folder.appending(path: "finished"))
    // Starting Python takes most of the time: it is left out for a third of the calls, and keeps the compiled module.
    let script = """
      #!/bin/sh
      case "$*" in *can-i*) echo yes; exit ;; esac
      exec '\(try #require(Self.python).path)' -S -c 'import simulated_kubectl; simulated_kubectl.main()' "$@"
      """
    try DurableFile.write(Data(script.utf8), to: "\(folder.path)/kubectl", mode: 0o755)
    let programs = ProgramRun.program.deletingLastPathComponent().path
    let environment = [
      "PATH": "\(folder.path):\(programs):\(ProcessInfo.processInfo.environment["PATH"] ?? "")",
      "PYTHONPATH": repositoryRoot.appending(path: "Tests/Fixtures").path, "SIMULATED_CLUSTER": folder.path,
      "SIMULATED_USER": "ada", "HEATSWEEP_TEST_SPEEDUP": "10",
    ]
    user = try KubernetesUser(sandbox: sandbox, environment: environment).withFaults()
  }

  /// The objects, such as `Job/heatsweep-1f0c9a7e-workers`.
  var objects: [String] {
    sandbox.text("cluster/objects").matches(of: /"(\w+\/heatsweep-[\w-]+)":/).map { String($0.1) }
  }

  /// The name of the submission that has objects; `nil` if there is none.
  var name: String? { objects.first?.firstMatch(of: /heatsweep-[0-9a-f]{8}/).map { String($0.0) } }

  var hasWorkers: Bool { objects.contains { $0.hasPrefix("Pod/") && $0.hasSuffix("-workers") } }

  /// The number of times that the study was trained to its end.
  var trainingCount: Int { sandbox.text("cluster/trained").count(where: \.isNewline) }

  func set(_ condition: Condition, _ holds: Bool) throws {
    let path = "cluster/\(condition)"
    if holds { try sandbox.write("", to: path) } else { unlink(sandbox.root.appending(path: path).path) }
  }

  /// Leaves a study on the cluster that no command follows.
  func submit(finishes: Bool) throws {
    try set(.slow, true)
    try user.inject(.killBefore, at: "pod progress")
    try user.run("exec \(Self.run)", code: -SIGKILL)
    guard finishes else { return }
    try set(.slow, false)
    try user.run("kubectl get jobs")
    try #require(trainingCount == 1)
  }

  /// Expects that a directory has the weights, and that nothing is left on the cluster.
  func expectFetched(
    into directory: String = "output", _ comment: Comment? = nil, sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let path = "models/size-a-00/weights.safetensors"
    let weights = try #require(try FinishedStudy.of(Self.study).files[path])
    let found = try? Data(contentsOf: sandbox.root.appending(path: "\(directory)/\(path)"))
    #expect(found == weights, comment, sourceLocation: sourceLocation)
    #expect(objects == [], comment, sourceLocation: sourceLocation)
  }
}
