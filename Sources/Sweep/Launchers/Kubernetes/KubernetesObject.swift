import Coordination
import Foundation

/// A Job, pod, volume claim or event from the Kubernetes API, with the fields that heatsweep reads.
package struct KubernetesObject: Decodable {
  struct Metadata: Decodable {
    let name: String?
    let uid: String?
    let labels: [String: String]?
    let annotations: [String: String]?
    let creationTimestamp: String?
    let deletionTimestamp: String?
  }

  struct Spec: Decodable {
    let nodeName: String?
    let parallelism: Int?
    let suspend: Bool?
  }

  struct Condition: Decodable {
    let type: String?
    let status: String?
    let message: String?
  }

  struct ContainerState: Decodable {
    let reason: String?
    let message: String?
    let exitCode: Int?
    let finishedAt: String?
  }

  struct ContainerStatus: Decodable {
    /// The only key is `waiting`, `running` or `terminated`.
    let state: [String: ContainerState]?
  }

  struct Status: Decodable {
    let phase: String?
    let message: String?
    let conditions: [Condition]?
    let containerStatuses: [ContainerStatus]?
  }

  let kind: String
  let metadata: Metadata
  let spec: Spec?
  let status: Status?

  // The fields of an event, which is about `involvedObject`.
  let involvedObject: Metadata?
  let type: String?
  let reason: String?
  let message: String?
  let lastTimestamp: String?

  /// Reads the output of `kubectl get --output=json`. Throws `KubernetesError`.
  package static func list(json: String) throws -> [KubernetesObject] {
    struct List: Decodable {
      let items: [KubernetesObject]
    }

    guard let list = try? JSONDecoder().decode(List.self, from: Data(json.utf8)) else {
      throw KubernetesError("kubectl: expected a list of objects, found '\(json.firstLine)'")
    }
    return list.items
  }

  var name: String { metadata.name ?? "" }
  var isTerminating: Bool { metadata.deletionTimestamp != nil }

  // The phases of a pod. A volume claim may be pending, too.
  var isPending: Bool { status?.phase == "Pending" && !isTerminating }
  var isRunning: Bool { status?.phase == "Running" && !isTerminating }
  var hasFailed: Bool { status?.phase == "Failed" }
  var hasSucceeded: Bool { status?.phase == "Succeeded" }

  func condition(_ type: String, is value: String = "True") -> Condition? {
    status?.conditions?.first { $0.type == type && $0.status == value }
  }

  func containerState(named state: String) -> ContainerState? {
    status?.containerStatuses?.lazy.compactMap { $0.state?[state] }.first
  }

  /// The reason why a pod has failed, with any known remedy; `nil` if it has not failed, or was only interrupted.
  var failure: String? {
    guard hasFailed else { return nil }
    guard let termination = containerState(named: "terminated"), let code = termination.exitCode else {
      return status?.message
    }
    if termination.reason == "OOMKilled" { return "out of memory; raise the limit with --patch" }
    guard code != 0, !KubernetesManifests.interruptionCodes.contains(code) else { return nil }
    let lines = (termination.message ?? "").split(separator: "\n")
    let line = lines.last { $0.hasPrefix("Error: ") }?.trimmingPrefix("Error: ") ?? lines.last
    let isBinaryMissingOrIncompatible = termination.reason == "StartError" || code == Int(EX_USAGE)
    return "exit code \(code)" + (line.map { ": \($0)" } ?? "")
      + (isBinaryMissingOrIncompatible ? "; --image needs this build of heatsweep on its PATH" : "")
  }
}
