import Cluster
import Coordination
import Files
import Foundation
import Processes

/// The user's `kubectl`, tied to a context and a namespace. Calls to the cluster have timeouts, and throw
/// `KubernetesError` if they fail. Mistakes in the user's kubeconfig or permissions are thrown as `HeatsweepError`.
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
  package var checkCancellation: () throws -> Void = {}

  var timeout = KubernetesTiming.kubectlTimeout

  package var description: String { target.description }

  private var options: [String] { ["--context=\(target.context)", "--namespace=\(target.namespace)"] }

  /// Starts `kubectl` without a context, for commands that need no cluster.
  static func start(_ arguments: [String], timeout: Duration = KubernetesTiming.kubectlTimeout) throws -> Subprocess {
    guard Subprocess.isInstalled("kubectl") else {
      throw KubernetesError(
        "kubectl is not on the PATH; install it: https://kubernetes.io/docs/tasks/tools/", isPermanent: true)
    }
    return try Subprocess("kubectl", command: ["kubectl"] + arguments, timeout: timeout)
  }

  /// Writes manifests to a temporary file, and calls `body` with the option `--filename=PATH` for it.
  static func withFilenameOption<Value>(for manifests: [String], _ body: (String) throws -> Value) throws -> Value {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    let path = "\(scratch.path)/manifests"
    try DurableFile.write(Data(manifests.joined(separator: KubernetesManifests.separator).utf8), to: path)
    return try body("--filename=\(path)")
  }

  /// Runs `kubectl` in the context and the namespace, and returns its output.
  @discardableResult func run(_ arguments: [String]) throws -> String {
    try checkCancellation()
    return try Self.classifyingErrors { try Self.start(options + arguments, timeout: timeout).wait(checkCancellation) }
  }

  /// Calls `body`, and rethrows the failure of a call to the cluster as a permanent or transient `KubernetesError`.
  private static func classifyingErrors(_ body: () throws -> String) throws -> String {
    do {
      return try body()
    } catch let error as HeatsweepError {
      // The API server, an admission webhook or the validation in `kubectl` has rejected the request itself.
      // That validation also fails during an outage: "error validating data: failed to download openapi".
      let permanentRejection =
        /\((Forbidden|Invalid|BadRequest)\)|is invalid|denied the request|data: \[?(ValidationError|apiVersion|kind)/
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
      try Self.withFilenameOption(for: [manifest]) { option in _ = try run(["create", option]) }
    } catch let error as KubernetesError where error.reason.contains("(AlreadyExists)") {
      return
    }
  }

  /// Returns the user's names on this machine and on the cluster, since several people may use the same account.
  package func user() throws -> String {
    let name = try run(["auth", "whoami", "--output=jsonpath={.status.userInfo.username}"]).firstLine
    guard !name.isEmpty else { throw KubernetesError("kubectl: `auth whoami` did not name a user") }
    return "\(userName(of: geteuid())) as \(name)"
  }

  /// Throws `HeatsweepError` with all permissions that the user lacks. Without the permission to delete, a study would
  /// start and leave its volume behind.
  package func requirePermissions() throws {
    let missing = try Self.permissions.flatMap { resource, verbs in
      try forbiddenVerbs(among: verbs, on: resource).map { "\($0) \(resource)" }
    }
    guard !missing.isEmpty else { return }
    throw HeatsweepError(
      "\(self): you may not \(missing.joined(separator: ", ")); ask for the role `edit`, or choose another --namespace")
  }

  /// Runs `kubectl auth can-i` for all verbs concurrently. For a forbidden verb, it prints "no" and fails.
  private func forbiddenVerbs(among verbs: [String], on resource: String) throws -> [String] {
    // `auth can-i` would read `pods/exec` as the pod named `exec`.
    let arguments = resource == "pods/exec" ? ["pods", "--subresource=exec"] : [resource]
    let queries = try verbs.map { try Self.start(options + ["auth", "can-i", $0] + arguments, timeout: timeout) }
    return try zip(verbs, queries).compactMap { verb, query in
      do {
        _ = try Self.classifyingErrors { try query.wait(checkCancellation) }
        return nil
      } catch is KubernetesError where query.output.starts(with: "no".utf8) {
        return verb
      }
    }
  }

  /// Runs heatsweep in a pod, and returns its output.
  func execute(_ arguments: [String], in pod: String) throws -> String {
    try run(["exec", pod] + Self.execTarget + arguments)
  }

  /// Runs heatsweep in a pod, and lets `body` exchange files with it, for as long as the pod responds.
  /// SIGPIPE is ignored during this call, so that a broken connection throws an error instead of killing the process.
  func execute(_ arguments: [String], in pod: String, _ body: (FileTransferChannel) throws -> Void) throws {
    let previousHandler = signal(SIGPIPE, SIG_IGN)
    defer { signal(SIGPIPE, previousHandler) }
    let process = try PipedProcess(["kubectl"] + options + ["exec", "--stdin", pod] + Self.execTarget + arguments)
    // The receiver confirms each transfer, so `kubectl` can be killed as soon as `body` has returned.
    defer { process.kill() }
    do {
      let (input, output) = (process.output.fileDescriptor, process.input.fileDescriptor)
      try body(FileTransferChannel(input: input, output: output, checkCancellation: checkCancellation))
    } catch PipeConnection.Failure.closed {
      // The standard error of `kubectl` says why the connection was closed.
      process.kill()
      let reason = Subprocess.error(of: "kubectl", process.wait(), standardError: process.errorText)
      throw KubernetesError("the copy was interrupted: \(reason)")
    } catch let failure as PipeConnection.Failure {
      throw KubernetesError("the copy was interrupted: \(failure)")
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
