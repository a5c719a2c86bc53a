import Cluster
import Files
import Foundation

/// The objects of a study on Kubernetes. Kustomize, which is a part of `kubectl`, applies the user's patches to them.
package struct KubernetesManifests {
  /// The manifests in YAML or JSON, with their patches and their final names.
  package struct Rendered {
    /// The claim of the volume, the Secret and the Service.
    let resources: [String]

    /// The Jobs of the coordinator and the workers.
    let jobs: [String]

    var claim: String { resources[0] }
    var coordinatorJob: String { jobs[0] }
    package var text: String { (resources + jobs).joined(separator: KubernetesManifests.separator) }
  }

  package static let port = 5555

  /// Workers exit after this long without a heartbeat, since they may hold the capacity that the coordinator needs.
  package static let coordinatorTimeout = Duration.seconds(60)

  static let separator = "\n---\n"
  static let instanceLabel = "app.kubernetes.io/instance"
  static let componentLabel = "app.kubernetes.io/component"

  /// The annotations by which `heatsweep list` knows a study without its directory.
  static let ownerAnnotation = "heatsweep/owner"

  static let directoryAnnotation = "heatsweep/directory"

  /// The space that the volume has beyond `inputBytes`.
  private static let spareGibibytes = 20

  /// The beginning of the names of all objects. It is random, since users of a namespace may have equal paths.
  let name = "heatsweep-" + UUID().uuidString.prefix(8).lowercased()

  let image: String
  let workerCount: Int
  private let directory: URL

  /// See `Kubectl.user`; `nil` if the cluster is not contacted.
  package var owner: String?

  /// The CPUs of a worker; `nil` for one, or as many as a patch requests.
  package var threads: Int?

  /// The size of the files that are copied to the volume.
  package var inputBytes = 0

  package var coordinatorOptions: [String] = []
  package var workerOptions: [String] = []

  /// The paths of files with strategic merge patches.
  package var patches: [String] = []

  package init(directory: URL, image: String, workerCount: Int) {
    self.directory = directory.absoluteURL
    self.image = image
    self.workerCount = workerCount
  }

  /// - Parameter keys: the contents of the Secret's files, by name.
  /// - Throws: `HeatsweepError` if a patch is missing or does not fit.
  package func render(keys: [String: String] = [:]) throws -> Rendered {
    let originalJobs = [coordinator.text, workers.text]
    let originals = [claim, secret(keys), service] + originalJobs
    let documents = try patched(originals)
    let jobs = documents.filter { $0.contains("\nkind: Job\n") }
    guard documents.count == originals.count, jobs.count == originalJobs.count else {
      throw HeatsweepError(
        patches.isEmpty ? "kubectl kustomize: its output is incomplete; try again" : "--patch: cannot delete an object")
    }
    return Rendered(resources: documents.filter { !jobs.contains($0) }, jobs: jobs)
  }

  private var coordinatorLabels: String { "{\(Self.instanceLabel): \(name), \(Self.componentLabel): coordinator}" }

  private var annotations: String {
    var values = [Self.directoryAnnotation: directory.resolvingSymlinksInPath().path]
    values[Self.ownerAnnotation] = owner
    return "annotations: \(values.asYAML)"
  }

  private var claim: String {
    """
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: volume, \(annotations)}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: \(Self.spareGibibytes + inputBytes / (1 << 30))Gi}}
    """
  }

  private func secret(_ keys: [String: String]) -> String {
    """
    apiVersion: v1
    kind: Secret
    metadata: {name: keys}
    data: \(keys.mapValues { Data($0.utf8) }.asYAML)
    """
  }

  private var service: String {
    """
    apiVersion: v1
    kind: Service
    metadata: {name: coordinator, \(annotations)}
    spec:
      selector: \(coordinatorLabels)
      ports: [{port: \(Self.port)}]
    """
  }

  private var coordinator: JobManifest {
    JobManifest(
      component: .coordinator, image: image, arguments: ["pod", "coordinator"] + coordinatorOptions, cpus: 1,
      keyFiles: ["coordinator.key", "allowed"], annotations: annotations, onError: "FailJob",
      specFields: ["backoffLimit: 6", "ttlSecondsAfterFinished: 10"],
      environmentVariable: "{name: XDG_DATA_HOME, value: \(PodFiles.volume.path)}",
      volumeSource: "persistentVolumeClaim: {claimName: volume}", affinity: "{}")
  }

  /// The Job is suspended until the coordinator runs. With indices, each worker has its own count of failures, and its
  /// own delay before it is replaced.
  ///
  /// The affinity matches any node, but only while the coordinator is scheduled. So a pending worker cannot take the
  /// place of a coordinator that is being replaced. A priority class would do that too, but needs cluster-wide rights.
  private var workers: JobManifest {
    let connection = ["worker", "--pod", "--connect", "tcp://\(name)-coordinator:\(Self.port)"]
    let term = "{topologyKey: kubernetes.io/os, labelSelector: {matchLabels: \(coordinatorLabels)}}"
    let files = ["--directory", PodFiles.volume.path, "--cache", PodFiles.volume.appending(path: "cache").path]
    let arguments = connection + files + ["--threads", threads.map(String.init) ?? "$(CPUS)"] + workerOptions
    return JobManifest(
      component: .workers, image: image, arguments: arguments, cpus: threads ?? 1, keyFiles: ["worker.key"],
      annotations: annotations, onError: "FailIndex",
      specFields: [
        "suspend: true", "completionMode: Indexed", "completions: \(workerCount)", "parallelism: \(workerCount)",
        "backoffLimitPerIndex: \(WorkerSlot.maxConsecutiveFailures - 1)", "ttlSecondsAfterFinished: 60",
      ],
      environmentVariable: "{name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu}}}",
      volumeSource: "emptyDir: {}",
      affinity: "{podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [\(term)]}}")
  }
}
