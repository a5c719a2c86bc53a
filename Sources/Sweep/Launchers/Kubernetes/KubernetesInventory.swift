import Coordination
import Documents
import Files
import Foundation
import Logging
import Terminal

/// The studies that the user has on clusters, even those whose output directories are gone.
///
/// They are found by an annotation with the user's name. Files in the user's home only list the namespaces to search.
package struct KubernetesInventory {
  package struct Entry: Encodable {
    package enum State: String, Encodable {
      /// The pod that uploads the study to the volume, or downloads it, is running or pending.
      case copying

      /// No worker is running at the moment.
      case waiting

      case running

      /// No more trials will be trained, and the volume may have results.
      case ended
    }

    package let submission: KubernetesSubmission
    package let state: State

    /// The path that the output directory had at the submission, perhaps on another machine.
    package let directory: String

    /// Omits `directory`, since `heatsweep list --json` already has it in the enclosing object.
    package func encode(to encoder: any Encoder) throws {
      let target = submission.kubectl.target
      try ["name": submission.name, "context": target.context, "namespace": target.namespace, "state": state.rawValue]
        .encode(to: encoder)
    }
  }

  /// The timeout for the current context if the user has submitted nothing there, since it may be unreachable.
  private static let defaultContextTimeout = Duration.seconds(5)

  private let folder = UserDirectory.state.appending(path: "kubernetes")

  package init() {}

  /// Records the namespace of a submission. Errors are ignored, since a study does not need a home directory.
  func add(_ submission: KubernetesSubmission.Reference) {
    try? folder.makeDirectory()
    try? DurableFile.write(JSONEncoder.stable.encode(submission), to: folder.appending(path: submission.name).path)
  }

  func remove(_ submission: KubernetesSubmission) {
    try? FileManager.default.removeItem(at: folder.appending(path: submission.name))
  }

  private var recordedSubmissions: [KubernetesSubmission.Reference] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
    return names.sorted().filter(KubernetesSubmission.isName).compactMap {
      try? JSONDecoder().decode(KubernetesSubmission.Reference.self, from: Data(contentsOf: folder.appending(path: $0)))
    }
  }

  /// Returns the user's studies in the recorded namespaces and the current one. Warns of unreachable recorded ones.
  package func entries() -> [Entry] {
    let known = recordedSubmissions
    var entries: [Entry] = []
    for (target, submissions) in Dictionary(grouping: known, by: \.kubectl).sorted(by: { "\($0.key)" < "\($1.key)" }) {
      do {
        entries += try Self.entries(in: Kubectl(target: target))
      } catch {
        let files = submissions.map { folder.appending(path: $0.name).path.shellWord }.joined(separator: " ")
        Logger.console.warning(
          "cannot list your studies in \(target): \(error); if that cluster is gone, run: rm \(files)")
      }
    }
    if var current = try? Kubectl(context: nil, namespace: nil), !known.map(\.kubectl).contains(current.target) {
      current.timeout = Self.defaultContextTimeout
      entries += (try? Self.entries(in: current)) ?? []
    }
    // Two contexts may lead to the same namespace.
    return entries.uniqued(by: \.submission.name)
  }

  private static func entries(in kubectl: Kubectl) throws -> [Entry] {
    let all = try kubectl.list([KubernetesSubmission.resourceTypes, "--selector=app.kubernetes.io/name=heatsweep"])
    guard !all.isEmpty else { return [] }
    let user = try kubectl.user()
    let groups = Dictionary(grouping: all) { $0.metadata.labels?[KubernetesManifests.instanceLabel] ?? "" }
    return groups.sorted { $0.key < $1.key }.compactMap { name, members in
      let objects = SubmissionObjects(members)
      guard KubernetesSubmission.isName(name), objects.owner == user else { return nil }
      let state: Entry.State =
        if objects.hasTrainingEnded {
          objects.hasEnded(.transfer) ? .ended : .copying
        } else {
          objects.runningPod(of: .workers) == nil ? .waiting : .running
        }
      return Entry(
        submission: KubernetesSubmission(kubectl: kubectl, name: name), state: state,
        directory: objects.directory?.firstLine ?? "")
    }
  }

  /// Returns the submission with the given name, in the current namespace unless another one is known.
  package func submission(named name: String) throws -> KubernetesSubmission {
    let known = recordedSubmissions.first { $0.name == name }.map { Kubectl(target: $0.kubectl) }
    return try KubernetesSubmission(kubectl: known ?? Kubectl(context: nil, namespace: nil), name: name)
  }
}
