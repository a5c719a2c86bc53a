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

    package var text: String { (resources + jobs).joined(separator: KubernetesManifests.separator) }
  }

  package static let port = 5555

  /// Workers exit after this long without a heartbeat, since they may hold the capacity that the coordinator needs.
  package static let coordinatorTimeout = Duration.seconds(60)

  static let separator = "\n---\n"
  static let instanceLabel = "app.kubernetes.io/instance"
  static let componentLabel = "app.kubernetes.io/component"

  /// The annotation of the PVC that stores the manifest of the transfer Job. It is not kept in the output directory,
  /// which may come from someone else.
  static let transferAnnotation = "heatsweep/transfer"

  /// The annotations by which `heatsweep list` knows a study without its directory.
  static let ownerAnnotation = "heatsweep/owner"

  static let directoryAnnotation = "heatsweep/directory"

  /// The beginning of the names of all objects. It is random, since users of a namespace may have equal paths.
  let name = "heatsweep-" + UUID().uuidString.prefix(8).lowercased()

  let image: String
  let workerCount: Int
  private let directory: URL

  /// See `Kubectl.user`; `nil` if the cluster is not contacted.
  package var owner: String?

  /// The CPUs of a worker; `nil` for one, or as many as a patch requests.
  package var threads: Int?

  /// The bytes that are brought to the volume, which has 20 GiB more.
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
    let documents = try patched([claim, secret(keys), service, coordinator, workers])
    let jobs = documents.filter { $0.contains("\nkind: Job\n") }
    guard documents.count == 5, jobs.count == 2 else {
      throw HeatsweepError(
        patches.isEmpty ? "kubectl kustomize: its output is incomplete; try again" : "--patch: cannot delete an object")
    }
    return Rendered(resources: documents.filter { !jobs.contains($0) }, jobs: jobs)
  }

  /// Returns the manifests, in which the claim has the Job for transfers. That is the coordinator's with another
  /// command, so that it gets the same patches, and shows whether the coordinator can start.
  func addingTransfer(to rendered: Rendered) throws -> Rendered {
    let labels = #""labels": {"\#(Self.componentLabel)": "transfer"}"#
    let transfer = try Self.applying(
      """
      {"metadata": {"name": "\(name)-transfer", \(labels)},
       "spec": {"backoffLimit": 0, "activeDeadlineSeconds": 86400, "ttlSecondsAfterFinished": 60, "template": {
         "metadata": {\(labels)}, "spec": {"containers": [{"name": "heatsweep", "args": ["pod", "wait"]}]}}}}
      """, to: rendered.jobs[0], format: "json")
    let annotation = Self.json(["metadata": ["annotations": [Self.transferAnnotation: transfer]]])
    let claim = try Self.applying(annotation, to: rendered.resources[0], format: "yaml")
    return Rendered(resources: [claim] + rendered.resources.dropFirst(), jobs: rendered.jobs)
  }

  /// Returns the Job of a claim's annotation; `nil` if it is any other object. Whoever may edit PVCs in the
  /// namespace can change the annotation, and must not get other kinds of objects created with this user's rights.
  package static func transferJob(in annotation: String) -> String? {
    guard let object = try? JSONSerialization.jsonObject(with: Data(annotation.utf8)) as? [String: Any],
      object["apiVersion"] as? String == "batch/v1", object["kind"] as? String == "Job"
    else { return nil }
    // With a field `items`, it would be read as a list.
    let job = object.filter { ["apiVersion", "kind", "metadata", "spec"].contains($0.key) }
    let json = try? JSONSerialization.data(withJSONObject: job, options: .withoutEscapingSlashes)
    return json.map { String(decoding: $0, as: UTF8.self) }
  }

  private static func applying(_ patch: String, to manifest: String, format: String) throws -> String {
    try Kubectl.withFile(of: [manifest]) {
      try Kubectl.start(["patch", "--local", $0, "--patch=\(patch)", "--output=\(format)"]).wait()
    }
  }

  /// Returns the documents in the same order.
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
      patches: \(Self.json(patches.map { ["path": URL(filePath: $0).absoluteURL.path] }))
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

  /// JSON is YAML in which no text can be mistaken for anything else.
  private static func json(_ value: some Encodable) -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    return String(decoding: (try? encoder.encode(value)) ?? Data(), as: UTF8.self)
  }

  private var coordinatorLabels: String { "{\(Self.instanceLabel): \(name), \(Self.componentLabel): coordinator}" }

  private var annotations: String {
    var values = [Self.directoryAnnotation: directory.resolvingSymlinksInPath().path]
    values[Self.ownerAnnotation] = owner
    return "annotations: \(Self.json(values))"
  }

  private var claim: String {
    """
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: volume, \(annotations)}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: \(20 + inputBytes / (1 << 30))Gi}}
    """
  }

  private func secret(_ keys: [String: String]) -> String {
    """
    apiVersion: v1
    kind: Secret
    metadata: {name: keys}
    data: \(Self.json(keys.mapValues { Data($0.utf8) }))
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

  private var coordinator: String {
    job(
      .coordinator, onError: "FailJob", spec: "backoffLimit: 6, ttlSecondsAfterFinished: 10",
      arguments: ["pod", "coordinator"] + coordinatorOptions, cpus: 1, keys: ["coordinator.key", "allowed"],
      variable: "{name: XDG_DATA_HOME, value: \(PodFiles.volume.path)}",
      volume: "persistentVolumeClaim: {claimName: volume}", affinity: "{}")
  }

  /// The Job is suspended until the coordinator runs. With indices, each worker has its own count of failures, and its
  /// own delay before it is replaced.
  ///
  /// The affinity matches any node, but only while the coordinator is scheduled. So a pending worker cannot take the
  /// place of a coordinator that is being replaced. A priority class would do that too, but needs cluster-wide rights.
  private var workers: String {
    let connection = ["worker", "--pod", "--connect", "tcp://\(name)-coordinator:\(Self.port)"]
    let term = "{topologyKey: kubernetes.io/os, labelSelector: {matchLabels: \(coordinatorLabels)}}"
    let files = ["--directory", PodFiles.volume.path, "--cache", PodFiles.volume.appending(path: "cache").path]
    return job(
      .workers, onError: "FailIndex",
      spec: """
        suspend: true, completionMode: Indexed, completions: \(workerCount), parallelism: \(workerCount), \
        backoffLimitPerIndex: \(WorkerSlot.maxConsecutiveFailures - 1), ttlSecondsAfterFinished: 60
        """,
      arguments: connection + files + ["--threads", threads.map(String.init) ?? "$(CPUS)"] + workerOptions,
      cpus: threads ?? 1, keys: ["worker.key"],
      variable: "{name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu}}}", volume: "emptyDir: {}",
      affinity: "{podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [\(term)]}}")
  }

  /// The pods pass the Pod Security Standard `restricted`. They share their process namespace, since PID 1
  /// would ignore SIGTERM while it starts. After that signal, their exit code is 75 or 143.
  private func job(
    _ component: KubernetesObjects.Component, onError: String, spec: String, arguments: [String], cpus: Int,
    keys: [String], variable: String, volume: String, affinity: String
  ) -> String {
    """
    apiVersion: batch/v1
    kind: Job
    metadata: {name: \(component), labels: {\(Self.componentLabel): \(component)}, \(annotations)}
    spec:
      \(spec.replacing(", ", with: "\n  "))
      podFailurePolicy:
        rules:
          - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
          - {action: Ignore, onExitCodes: {containerName: heatsweep, operator: In, values: [75, 143]}}
          - {action: \(onError), onExitCodes: {containerName: heatsweep, operator: In, values: [1, 64]}}
      template:
        metadata: {labels: {\(Self.componentLabel): \(component)}}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 120
          automountServiceAccountToken: false
          enableServiceLinks: false
          shareProcessNamespace: true
          affinity: \(affinity)
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          volumes:
            - {name: volume, \(volume)}
            - {name: tmp, emptyDir: {}}
            - {name: keys, secret: {secretName: keys, items: \(Self.json(keys.map { ["key": $0, "path": $0] }))}}
          containers:
            - name: heatsweep
              image: \(Self.json(image))
              command: [heatsweep]
              args: \(Self.json(arguments))
              env: [{name: HOME, value: /tmp}, \(variable)]
              resources: {requests: {cpu: \(cpus), memory: 2Gi}, limits: {cpu: \(cpus), memory: 2Gi}}
              terminationMessagePolicy: FallbackToLogsOnError
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: volume, mountPath: \(PodFiles.volume.path)}
                - {name: tmp, mountPath: /tmp}
                - {name: keys, mountPath: \(PodFiles.keys.path), readOnly: true}
    """
  }
}
