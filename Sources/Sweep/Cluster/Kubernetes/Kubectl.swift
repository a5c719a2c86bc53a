import Documents
import Files
import Foundation
import Processes

/// The user's `kubectl`, tied to a context and a namespace, so that a study is found after they have chosen others.
package struct Kubectl: Codable, Equatable, CustomStringConvertible {
  /// The verbs and resources that a study needs in its namespace. The role `edit` has them all.
  private static let rights = [
    ("jobs", ["create", "list", "get", "patch", "delete"]), ("persistentvolumeclaims", ["create", "list", "delete"]),
    ("services", ["create", "delete"]), ("secrets", ["create", "delete"]), ("pods", ["list", "get"]),
    ("pods/exec", ["create"]), ("events", ["list"]),
  ]

  /// The context and the namespace are empty in a pod, where `kubectl` needs no configuration.
  package let context: String

  package let namespace: String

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
  static func start(_ arguments: [String]) throws -> BatchCommand {
    guard BatchCommand.isInstalled("kubectl") else {
      throw HeatsweepError("kubectl is not on the PATH; install it: https://kubernetes.io/docs/tasks/tools/")
    }
    return try BatchCommand("kubectl", command: ["kubectl"] + arguments, timeout: .seconds(50))
  }

  /// Calls `body` with the option that passes manifests to `kubectl`.
  static func withFile<Value>(of manifests: [String], _ body: (String) throws -> Value) throws -> Value {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    let path = "\(scratch.path)/manifests"
    try DurableFile.write(Data(manifests.joined(separator: KubernetesManifests.separator).utf8), to: path)
    do {
      return try body("--filename=\(path)")
    } catch let error as HeatsweepError {
      throw HeatsweepError(error.description.replacing("error when creating \"\(path)\": ", with: ""))
    }
  }

  /// Returns the output. Throws `HeatsweepError`.
  @discardableResult func run(_ arguments: [String]) throws -> String {
    try Self.start(options + arguments).wait()
  }

  func create(_ manifests: [String], options: [String] = []) throws {
    try Self.withFile(of: manifests) { _ = try run(["create", $0] + options) }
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
          try question.wait()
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

  /// Runs heatsweep in a pod, and lets `body` exchange files with it, for any length of time.
  func execute(_ arguments: [String], in pod: String, _ body: (FileStream) throws -> Void) throws {
    // A broken connection has to be an error, and not the end of this process.
    signal(SIGPIPE, SIG_IGN)
    let input = try makePipe(isBlocking: true)
    let output = try makePipe(isBlocking: true)
    let errors = try makePipe()
    let errorFile = FileHandle(fileDescriptor: errors.readEnd, closeOnDealloc: true)
    let process = try ChildProcess.spawn(
      command: ["kubectl"] + options + ["exec", "--stdin"] + Self.target(pod) + arguments,
      streams: (input: input.readEnd, output: output.writeEnd, errors: errors.writeEnd))
    for end in [input.readEnd, output.writeEnd, errors.writeEnd] {
      close(end)
    }
    let result = Result { try body(FileStream(input: output.readEnd, output: input.writeEnd)) }
    close(input.writeEnd)
    close(output.readEnd)
    // The stream confirms each transfer, and breaks only when `kubectl` has exited.
    kill(-process, SIGKILL)
    let status = ChildProcess.wait(for: process)
    guard case .failure(is FileStream.Broken) = result else { return try result.get() }
    let messages = String(decoding: (try? errorFile.readToEnd()) ?? Data(), as: UTF8.self)
    throw HeatsweepError("the copy was interrupted: \(BatchCommand.error(of: "kubectl", status, messages: messages))")
  }

  private static func target(_ pod: String) -> [String] {
    [pod, "--container=heatsweep", "--", "heatsweep"]
  }
}
