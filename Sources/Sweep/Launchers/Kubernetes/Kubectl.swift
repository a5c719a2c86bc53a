import Cluster
import Coordination
import Documents
import Files
import Foundation
import Processes

/// The user's `kubectl`, tied to a context and a namespace, so that a study is found after they have chosen others.
///
/// A call ends at a time limit, and a copy if the pod stops answering. Those that need the cluster throw
/// `KubernetesError`.
package struct Kubectl: Codable, CustomStringConvertible {
  private enum CodingKeys: CodingKey {
    case context, namespace
  }

  /// The verbs and resources that a study needs in its namespace. The role `edit` has them all.
  private static let rights = [
    ("jobs", ["create", "list", "get", "patch", "delete"]), ("persistentvolumeclaims", ["create", "list", "delete"]),
    ("services", ["create", "list", "delete"]), ("secrets", ["create", "delete"]), ("pods", ["list", "get"]),
    ("pods/exec", ["create"]), ("events", ["list"]),
  ]

  /// The context and the namespace are empty in a pod, where `kubectl` needs no configuration.
  package let context: String

  package let namespace: String

  /// Is called repeatedly while `kubectl` runs. If it throws an error, the call ends with that error.
  package var checkInterruption: () throws -> Void = {}

  var timeout = KubernetesTiming.maxCallTime

  /// - Parameters:
  ///   - context: `nil` for the current one.
  ///   - namespace: `nil` for that of the context.
  package init(context: String?, namespace: String?) throws {
    let fields = #"--output=jsonpath={.contexts[0].name}{"\n"}{.contexts[0].context.namespace}"#
    let view = try Self.start(["config", "view", "--minify", "--context=\(context ?? "")", fields])
    let isInPod = ProcessInfo.processInfo.environment["KUBERNETES_SERVICE_HOST"] != nil
    do {
      let names = try view.wait().split(separator: "\n").map(String.init)
      self.context = names.first ?? ""
      self.namespace = namespace ?? names.dropFirst().first ?? "default"
    } catch {
      guard isInPod, context == nil else {
        throw HeatsweepError("\(error); choose a cluster with --context or KUBECONFIG")
      }
      self.context = ""
      self.namespace = namespace ?? ""
    }
  }

  package var description: String {
    (namespace.isEmpty ? "the namespace of this pod" : "namespace \(namespace)")
      + (context.isEmpty ? "" : " of context \(context)")
  }

  private var options: [String] { ["--context=\(context)", "--namespace=\(namespace)"] }

  /// Starts `kubectl` without a context, for commands that need no cluster.
  static func start(_ arguments: [String], timeout: Duration = KubernetesTiming.maxCallTime) throws -> BatchCommand {
    guard BatchCommand.isInstalled("kubectl") else {
      throw HeatsweepError("kubectl is not on the PATH; install it: https://kubernetes.io/docs/tasks/tools/")
    }
    return try BatchCommand("kubectl", command: ["kubectl"] + arguments, timeout: timeout)
  }

  /// Calls `body` with the option that passes manifests to `kubectl`.
  static func withFile<Value>(of manifests: [String], _ body: (String) throws -> Value) throws -> Value {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    let path = "\(scratch.path)/manifests"
    try DurableFile.write(Data(manifests.joined(separator: KubernetesManifests.separator).utf8), to: path)
    do {
      return try body("--filename=\(path)")
    } catch let error as KubernetesError {
      throw KubernetesError(ofKubectl: error.reason.replacing("error when creating \"\(path)\": ", with: ""))
    }
  }

  /// Returns the output.
  @discardableResult func run(_ arguments: [String]) throws -> String {
    try checkInterruption()
    do {
      return try Self.start(options + arguments, timeout: timeout).wait(checkInterruption)
    } catch let error as HeatsweepError {
      throw KubernetesError(ofKubectl: error.description)
    }
  }

  func list(_ arguments: [String]) throws -> [KubernetesObject] {
    try KubernetesObject.list(json: run(["get", "--output=json"] + arguments))
  }

  func create(_ manifests: [String], options: [String] = []) throws {
    try Self.withFile(of: manifests) { _ = try run(["create", $0] + options) }
  }

  /// Creates an object, unless an attempt whose answer was lost has done so.
  func createIfMissing(_ manifest: String) throws {
    do {
      try create([manifest])
    } catch let error as KubernetesError where error.reason.contains("(AlreadyExists)") {
      return
    }
  }

  /// Returns the user's names on this machine and on the cluster, since people may share either of them.
  package func user() throws -> String {
    let name = try run(["auth", "whoami", "--output=jsonpath={.status.userInfo.username}"]).firstLine
    guard !name.isEmpty else { throw KubernetesError("kubectl: `auth whoami` did not name a user") }
    // The entry is copied before the next call could overwrite it.
    let login = getpwuid(geteuid()).map { String(cString: $0.pointee.pw_name) } ?? "\(geteuid())"
    return "\(login) as \(name)"
  }

  /// Throws `HeatsweepError` with all rights that the user lacks. Without the right to delete, a study would start and
  /// leave its volume behind.
  package func requireRights() throws {
    var missing: [String] = []
    for (resource, verbs) in Self.rights {
      let words = resource.replacing("/", with: " --subresource=").components(separatedBy: " ")
      let questions = try verbs.map { try Self.start(options + ["auth", "can-i", $0] + words) }
      for (verb, question) in zip(verbs, questions) {
        do {
          try question.wait(checkInterruption)
        } catch {
          guard question.output.starts(with: "no".utf8) else { throw error }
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
    try run(["exec"] + Self.target(pod) + arguments)
  }

  /// Runs heatsweep in a pod, and lets `body` exchange files with it, for as long as the pod answers. From then on,
  /// this process ignores SIGPIPE.
  func execute(_ arguments: [String], in pod: String, _ body: (FileStream) throws -> Void) throws {
    // A broken connection has to be an error, and not the end of this process.
    signal(SIGPIPE, SIG_IGN)
    let input = try Self.pipe(isBlocking: true)
    let output = try Self.pipe(isBlocking: true)
    let errors = try Self.pipe(isBlocking: false)
    let process = try ChildProcess.spawn(
      command: ["kubectl"] + options + ["exec", "--stdin"] + Self.target(pod) + arguments,
      streams: (input.reader.fileDescriptor, output.writer.fileDescriptor, errors.writer.fileDescriptor))
    for end in [input.reader, output.writer, errors.writer] {
      try? end.close()
    }
    let stream = FileStream(
      input: output.reader.fileDescriptor, output: input.writer.fileDescriptor, checkInterruption: checkInterruption)
    let result = Result { try body(stream) }
    try? input.writer.close()
    try? output.reader.close()
    // The stream confirms each transfer, so that `kubectl` has nothing more to say unless it has exited.
    kill(-process, SIGKILL)
    let status = ChildProcess.wait(for: process)
    guard case .failure(let failure as FileStream.Failure) = result else { return try result.get() }
    let messages = String(decoding: (try? errors.reader.readToEnd()) ?? Data(), as: UTF8.self)
    let reason = failure == .closed ? "\(BatchCommand.error(of: "kubectl", status, messages: messages))" : "\(failure)"
    throw KubernetesError("the copy was interrupted: \(reason)")
  }

  /// Returns a pipe whose ends close themselves, also if an error is thrown.
  private static func pipe(isBlocking: Bool) throws -> (reader: FileHandle, writer: FileHandle) {
    let (readEnd, writeEnd) = try makePipe(isBlocking: isBlocking)
    return (
      FileHandle(fileDescriptor: readEnd, closeOnDealloc: true),
      FileHandle(fileDescriptor: writeEnd, closeOnDealloc: true)
    )
  }

  private static func target(_ pod: String) -> [String] {
    [pod, "--container=heatsweep", "--", "heatsweep"]
  }
}
