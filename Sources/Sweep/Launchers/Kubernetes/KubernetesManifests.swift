import Cluster
import Files
import Foundation

/// The objects of a study on Kubernetes. Kustomize, which is a part of `kubectl`, applies the user's patches to them.
package struct KubernetesManifests {
  /// The manifests in YAML or JSON, with their patches and their final names.
  package struct Rendered {
    var claim: String
    let secret: String
    let service: String

    /// The Job of the coordinator, and then that of the workers.
    let jobs: [String]

    package var text: String { ([claim, secret, service] + jobs).joined(separator: KubernetesManifests.separator) }
  }

  package static let port = 5555

  /// The time without a heartbeat after which workers exit, to free CPUs that a restarting coordinator may need.
  package static let coordinatorTimeout = Duration.seconds(60)

  static let separator = "\n---\n"
  static let instanceLabel = "app.kubernetes.io/instance"
  static let componentLabel = "app.kubernetes.io/component"

  /// The annotations by which `heatsweep list` identifies a study without its directory.
  static let ownerAnnotation = "heatsweep/owner"

  static let directoryAnnotation = "heatsweep/directory"

  /// The annotation of the volume claim that stores the manifest of the transfer Job. It is not kept in the output
  /// directory, which may come from someone else.
  static let transferAnnotation = "heatsweep/transfer"

  /// The volume's space for checkpoints, models and logs, in addition to `inputBytes`.
  private static let spareGibibytes = 20

  /// The prefix of the names of all objects. It is random, since users of a namespace may use the same output path.
  let name = "heatsweep-" + UUID().uuidString.prefix(8).lowercased()

  let image: String
  let workerCount: Int
  private let directory: URL

  /// The submitting user, as named by `Kubectl.user`; `nil` if the manifests are only printed.
  package var owner: String?

  /// The CPUs of a worker; `nil` for one, or as many as a patch requests.
  package var threads: Int?

  /// The size in bytes of the files that are uploaded to the volume.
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
  /// - Throws: `HeatsweepError` if a patch is missing or does not apply.
  package func render(keys: [String: String] = [:]) throws -> Rendered {
    let originals = [claim, secret(keys), service, coordinator.text, workers.text]
    let documents = try patched(originals)
    let jobs = documents.filter { $0.contains("\nkind: Job\n") }
    guard documents.count == originals.count, jobs.count == 2 else {
      throw HeatsweepError(
        patches.isEmpty ? "kubectl kustomize: its output is incomplete; try again" : "--patch: cannot delete an object")
    }
    // Kustomize keeps the order of `originals`.
    let others = documents.filter { !jobs.contains($0) }
    return Rendered(claim: others[0], secret: others[1], service: others[2], jobs: jobs)
  }

  /// Returns the documents with their final names, labels and patches, in the same order.
  private func patched(_ documents: [String]) throws -> [String] {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    for path in patches where access(path, R_OK) != 0 {
      throw HeatsweepError("--patch: \(FileError(path: path, action: "read", code: errno))")
    }
    let kustomization = """
      resources: [study.yaml]
      sortOptions: {order: fifo}
      namePrefix: \(name)-
      labels: [{pairs: {app.kubernetes.io/name: heatsweep, \(Self.instanceLabel): \(name)}, includeTemplates: true}]
      patches: \(patches.map { ["path": URL(filePath: $0).absoluteURL.path] }.asYAML)
      """
    try DurableFile.write(Data(kustomization.utf8), to: "\(scratch.path)/kustomization.yaml")
    try DurableFile.write(Data(documents.joined(separator: Self.separator).utf8), to: "\(scratch.path)/study.yaml")
    let kustomize = try Kubectl.start(["kustomize", "--load-restrictor=LoadRestrictionsNone", scratch.path])
    do {
      return try kustomize.wait().trimmingCharacters(in: .newlines).components(separatedBy: Self.separator)
    } catch let error where !patches.isEmpty {
      throw HeatsweepError(
        """
        --patch \(patches.joined(separator: ", ")): \(error); expected patches of the Job `workers` or `coordinator`, \
        or of the PersistentVolumeClaim `volume`
        """)
    }
  }

  /// Stores the manifest of the transfer Job in an annotation of the claim. That Job mounts the volume for uploads and
  /// downloads. It is the coordinator's Job with another command, so that it gets the same patches.
  func addingTransfer(to rendered: Rendered) throws -> Rendered {
    let labels = #""labels": {"\#(Self.componentLabel)": "transfer"}"#
    let transfer = try Self.applying(
      """
      {"metadata": {"name": "\(name)-transfer", \(labels)},
       "spec": {"backoffLimit": 0, "activeDeadlineSeconds": 86400, "ttlSecondsAfterFinished": 60, "template": {
         "metadata": {\(labels)}, "spec": {"containers": [{"name": "heatsweep", "args": ["pod", "wait"]}]}}}}
      """, to: rendered.jobs[0], format: "json")
    let annotation = ["metadata": ["annotations": [Self.transferAnnotation: transfer]]].asYAML
    var annotated = rendered
    annotated.claim = try Self.applying(annotation, to: rendered.claim, format: "yaml")
    return annotated
  }

  /// Returns the Job of a claim's annotation; `nil` if it is any other object. Users who edit claims in the
  /// namespace can change the annotation, and must not get other kinds of objects created with this user's permissions.
  package static func transferJob(in annotation: String) -> String? {
    guard let object = try? JSONSerialization.jsonObject(with: Data(annotation.utf8)) as? [String: Any],
      object["apiVersion"] as? String == "batch/v1", object["kind"] as? String == "Job"
    else { return nil }
    // Other fields are dropped, since `kubectl` would read an object with `items` as a list of any objects.
    let job = object.filter { ["apiVersion", "kind", "metadata", "spec"].contains($0.key) }
    let json = try? JSONSerialization.data(withJSONObject: job, options: .withoutEscapingSlashes)
    return json.map { String(decoding: $0, as: UTF8.self) }
  }

  private static func applying(_ patch: String, to manifest: String, format: String) throws -> String {
    try Kubectl.withFile(of: [manifest]) {
      try Kubectl.start(["patch", "--local", $0, "--patch=\(patch)", "--output=\(format)"]).wait()
    }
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
      keyFiles: ["coordinator.key", "allowed"], annotations: annotations, errorAction: "FailJob",
      specFields: ["backoffLimit: 6", "ttlSecondsAfterFinished: 10"],
      environmentVariable: "{name: XDG_DATA_HOME, value: \(PodFiles.volume.path)}",
      volumeSource: "persistentVolumeClaim: {claimName: volume}", affinity: "{}")
  }

  /// The Job is suspended until the coordinator runs. In the completion mode `Indexed`, each worker has its own failure
  /// count and backoff.
  ///
  /// The affinity matches any node, but only while the coordinator is scheduled. So a pending worker cannot take the
  /// capacity that a restarting coordinator needs. A priority class would require cluster-wide permissions.
  private var workers: JobManifest {
    let connection = ["worker", "--pod", "--connect", "tcp://\(name)-coordinator:\(Self.port)"]
    let term = "{topologyKey: kubernetes.io/os, labelSelector: {matchLabels: \(coordinatorLabels)}}"
    let files = ["--directory", PodFiles.volume.path, "--cache", PodFiles.volume.appending(path: "cache").path]
    let arguments = connection + files + ["--threads", threads.map(String.init) ?? "$(CPUS)"] + workerOptions
    return JobManifest(
      component: .workers, image: image, arguments: arguments, cpus: threads ?? 1, keyFiles: ["worker.key"],
      annotations: annotations, errorAction: "FailIndex",
      specFields: [
        "suspend: true", "completionMode: Indexed", "completions: \(workerCount)", "parallelism: \(workerCount)",
        "backoffLimitPerIndex: \(WorkerSlot.maxConsecutiveFailures - 1)", "ttlSecondsAfterFinished: 60",
      ],
      environmentVariable: "{name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu}}}",
      volumeSource: "emptyDir: {}",
      affinity: "{podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [\(term)]}}")
  }
}

extension Encodable {
  /// The value as JSON, which is valid YAML in which all strings are quoted.
  var asYAML: String {
    String(decoding: (try? JSONEncoder.stable.encode(self)) ?? Data(), as: UTF8.self)
  }
}
