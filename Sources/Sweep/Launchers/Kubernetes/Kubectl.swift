import Cluster
import Coordination
import Files
import Foundation
import Processes

/// The user's `kubectl`, tied to a context and a namespace. Calls to the cluster have timeouts, and throw
/// `KubernetesError` if they fail.
package struct Kubectl: CustomStringConvertible {
  /// A kubeconfig context and a namespace. They are stored, so that a study can still be found after the user switches
  /// the current context. Both may be empty in a pod, where `kubectl` needs no configuration.
  package struct Target: Codable, Hashable, CustomStringConvertible {
    package let context: String
    package let namespace: String

    package var description: String {
      (namespace.isEmpty ? "the namespace of this pod" : "namespace \(namespace)")
        + (context.isEmpty ? "" : " of context \(context)")
    }
  }

  /// The verbs and resources that a study needs in its namespace. The role `edit` has them all.
  private static let permissions = [
    ("jobs", ["create", "list", "get", "patch", "delete"]), ("persistentvolumeclaims", ["create", "list", "delete"]),
    ("services", ["create", "list", "delete"]), ("secrets", ["create", "delete"]), ("pods", ["list", "get"]),
    ("pods/exec", ["create"]), ("events", ["list"]),
  ]

  /// The arguments of `kubectl exec` that select the container and the program.
  private static let execTarget = ["--container=heatsweep", "--", "heatsweep"]

  package let target: Target

  /// Called repeatedly while `kubectl` runs. It throws to cancel the call.
  package var checkInterruption: () throws -> Void = {}

  var timeout = KubernetesTiming.kubectlTimeout

  package var description: String { target.description }

  private var options: [String] { ["--context=\(target.context)", "--namespace=\(target.namespace)"] }

  /// Starts `kubectl` without a context, for commands that need no cluster.
  static func start(_ arguments: [String], timeout: Duration = KubernetesTiming.kubectlTimeout) throws -> BatchCommand {
    guard BatchCommand.isInstalled("kubectl") else {
      throw KubernetesError(
        "kubectl is not on the PATH; install it: https://kubernetes.io/docs/tasks/tools/", isPermanent: true)
    }
    return try BatchCommand("kubectl", command: ["kubectl"] + arguments, timeout: timeout)
  }

  /// Writes manifests to a temporary file, and calls `body` with the option `--filename=PATH` for it.
  static func withFile<Value>(of manifests: [String], _ body: (String) throws -> Value) throws -> Value {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    let path = "\(scratch.path)/manifests"
    try DurableFile.write(Data(manifests.joined(separator: KubernetesManifests.separator).utf8), to: path)
    return try body("--filename=\(path)")
  }

  /// Runs `kubectl` in the context and the namespace, and returns its output.
  @discardableResult func run(_ arguments: [String]) throws -> String {
    try checkInterruption()
    return try Self.classifyingErrors { try Self.start(options + arguments, timeout: timeout).wait(checkInterruption) }
  }

  /// Calls `body`, and rethrows the failure of a call to the cluster as a permanent or transient `KubernetesError`.
  private static func classifyingErrors(_ body: () throws -> String) throws -> String {
    do {
      return try body()
    } catch let error as HeatsweepError {
      let permanentRejection = /\((Forbidden|Invalid|BadRequest)\)|is invalid|denied the request|error validating data/
      // The path of a temporary manifest means nothing to the user.
      let reason = error.description.replacing(/error when creating "[^"]*":\s/, with: "")
      throw KubernetesError(reason, isPermanent: reason.contains(permanentRejection))
    }
  }

  func list(_ arguments: [String]) throws -> [KubernetesObject] {
    try KubernetesObject.list(json: run(["get", "--output=json"] + arguments))
  }

  /// Creates an object, unless an attempt whose response was lost has done so.
  func createIfMissing(_ manifest: String) throws {
    do {
      try Self.withFile(of: [manifest]) { _ = try run(["create", $0]) }
    } catch let error as KubernetesError where error.reason.contains("(AlreadyExists)") {
      return
    }
  }

  /// Returns the user's names on this machine and on the cluster, since either account may be shared.
  package func user() throws -> String {
    let name = try run(["auth", "whoami", "--output=jsonpath={.status.userInfo.username}"]).firstLine
    guard !name.isEmpty else { throw KubernetesError("kubectl: `auth whoami` did not name a user") }
    let login = getpwuid(geteuid()).map { String(cString: $0.pointee.pw_name) } ?? "\(geteuid())"
    return "\(login) as \(name)"
  }

  /// Throws `HeatsweepError` with all permissions that the user lacks. Without the permission to delete, a study would
  /// start and leave its volume behind.
  package func requirePermissions() throws {
    var missing: [String] = []
    for (resource, verbs) in Self.permissions {
      // `auth can-i` would read `pods/exec` as the pod named `exec`.
      let resourceArguments = resource == "pods/exec" ? ["pods", "--subresource=exec"] : [resource]
      let checks = try verbs.map {
        try Self.start(options + ["auth", "can-i", $0] + resourceArguments, timeout: timeout)
      }
      for (verb, check) in zip(verbs, checks) {
        do {
          _ = try Self.classifyingErrors { try check.wait(checkInterruption) }
        } catch {
          guard check.output.starts(with: "no".utf8) else { throw error }
          missing.append("\(verb) \(resource)")
        }
      }
    }
    guard !missing.isEmpty else { return }
    throw HeatsweepError(
      "\(self): you may not \(missing.joined(separator: ", ")); ask for the role `edit`, or choose another --namespace")
  }

  /// Runs heatsweep in a pod, and returns its output.
  func execute(_ arguments: [String], in pod: String) throws -> String {
    try run(["exec", pod] + Self.execTarget + arguments)
  }

  /// Runs heatsweep in a pod, and lets `body` exchange files with it, for as long as the pod responds.
  func execute(_ arguments: [String], in pod: String, _ body: (FileTransferChannel) throws -> Void) throws {
    // A broken connection has to throw an error instead of killing this process.
    signal(SIGPIPE, SIG_IGN)
    let process = try PipedProcess(["kubectl"] + options + ["exec", "--stdin", pod] + Self.execTarget + arguments)
    // The stream confirms each transfer, so `kubectl` can be killed as soon as `body` has returned.
    defer { process.kill() }
    let stream = try FileTransferChannel(
      input: process.output.fileDescriptor, output: process.input.fileDescriptor, checkInterruption: checkInterruption)
    do {
      try body(stream)
    } catch let failure as PipeConnection.Failure {
      process.kill()
      let exitError = BatchCommand.error(of: "kubectl", process.wait(), standardError: process.errorText)
      throw KubernetesError("the copy was interrupted: \(failure == .closed ? "\(exitError)" : "\(failure)")")
    }
  }
}

extension Kubectl {
  /// Looks up the target in the user's kubeconfig. `nil` stands for the current context, or the context's namespace.
  package init(context: String?, namespace: String?) throws {
    let fields = #"--output=jsonpath={.contexts[0].name}{"\n"}{.contexts[0].context.namespace}"#
    let view = try Self.start(["config", "view", "--minify", "--context=\(context ?? "")", fields])
    let isInPod = ProcessInfo.processInfo.environment["KUBERNETES_SERVICE_HOST"] != nil
    do {
      let names = try view.wait().split(separator: "\n").map(String.init)
      target = Target(context: names.first ?? "", namespace: namespace ?? names.dropFirst().first ?? "default")
    } catch _ where isInPod && context == nil {
      target = Target(context: "", namespace: namespace ?? "")
    } catch {
      throw HeatsweepError("\(error); choose a cluster with --context or KUBECONFIG")
    }
  }
}
