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
    let coordinatorJob: String
    let workersJob: String

    var jobs: [String] { [coordinatorJob, workersJob] }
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

  /// The annotation of the volume claim that stores the manifest of the file-transfer Job. It is not kept in the
  /// output directory, which may come from someone else.
  static let transferAnnotation = "heatsweep/transfer"

  /// The volume's space for checkpoints, models and logs, in addition to the uploaded `inputBytes`.
  private static let spareGibibytes = 20

  /// The prefix of the names of all objects. It is random, since users of a namespace may use the same output path.
  let name = "heatsweep-" + UUID().uuidString.prefix(8).lowercased()

  let image: String
  let workerCount: Int
  private let directory: URL

  /// The submitting user, as named by `Kubectl.user`; `nil` if the manifests are only printed.
  package var owner: String?

  /// The CPUs of a worker; `nil` to use the CPU request of its pod, which is 1 unless it is patched.
  package var threads: Int?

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

  /// Returns the patched manifests. Throws `HeatsweepError` if a patch is missing or does not apply.
  /// - Parameter keys: the contents of the Secret's files, by name.
  package func render(keys: [String: String] = [:]) throws -> Rendered {
    // `supportingObjects` has three documents, and `order: fifo` makes Kustomize keep the order.
    let documents = try patched([supportingObjects(keys: keys), job(.coordinator), job(.workers)])
    guard documents.count == 5 else {
      let truncation = "kubectl kustomize: its output is incomplete; try again"
      throw HeatsweepError(patches.isEmpty ? truncation : "--patch: cannot delete an object")
    }
    return Rendered(
      claim: documents[0], secret: documents[1], service: documents[2], coordinatorJob: documents[3],
      workersJob: documents[4])
  }

  /// Returns one YAML document per object, with its final name, labels and patches, in the same order.
  private func patched(_ documents: [String]) throws -> [String] {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    for path in patches where access(path, R_OK) != 0 {
      throw HeatsweepError("--patch: \(FileError(path: path, action: "read", code: errno))")
    }
    let kustomization = try """
    resources: [study.yaml]
    sortOptions: {order: fifo}
    namePrefix: \(name)-
    labels: [{pairs: {app.kubernetes.io/name: heatsweep, \(Self.instanceLabel): \(name)}, includeTemplates: true}]
    patches: \(jsonLiteral(patches.map { ["path": URL(filePath: $0).absoluteURL.path] }))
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

  /// Returns the claim with the manifest of the file-transfer Job in an annotation. That Job mounts the volume for
  /// uploads and downloads. It is the coordinator's Job with another command, so that it gets the same patches.
  func claimWithTransferJob(of rendered: Rendered) throws -> String {
    let labels = try jsonLiteral([Self.componentLabel: "transfer"])
    let secondsPerDay = 24 * 60 * 60
    let podSpec = #"{"containers": [{"name": "heatsweep", "args": ["pod", "wait"]}]}"#
    let patch = """
      {"metadata": {"name": "\(name)-transfer", "labels": \(labels)},
       "spec": {"backoffLimit": 0, "activeDeadlineSeconds": \(secondsPerDay), "ttlSecondsAfterFinished": 60,
                "template": {"metadata": {"labels": \(labels)}, "spec": \(podSpec)}}}
      """
    let manifest = try Self.applying(patch, to: rendered.coordinatorJob, format: "json")
    let annotation = try jsonLiteral(["metadata": ["annotations": [Self.transferAnnotation: manifest]]])
    return try Self.applying(annotation, to: rendered.claim, format: "yaml")
  }

  /// Returns the Job of a claim's annotation; `nil` if it is another kind of object, such as a RoleBinding. The Job's
  /// `spec` is not checked: users who may edit claims are trusted to create Jobs, which the role `edit` allows anyway.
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
    try Kubectl.withFilenameOption(for: [manifest]) { option in
      try Kubectl.start(["patch", "--local", option, "--patch=\(patch)", "--output=\(format)"]).wait()
    }
  }

  var coordinatorLabels: [String: String] { [Self.instanceLabel: name, Self.componentLabel: "coordinator"] }

  var annotations: [String: String] {
    let path = directory.resolvingSymlinksInPath().path
    return [Self.directoryAnnotation: path, Self.ownerAnnotation: owner].compactMapValues(\.self)
  }

  /// Returns the YAML of the volume claim, the Secret and the Service.
  private func supportingObjects(keys: [String: String]) throws -> String {
    try """
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: volume, annotations: \(jsonLiteral(annotations))}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: \(Self.spareGibibytes + inputBytes / (1 << 30))Gi}}
    ---
    apiVersion: v1
    kind: Secret
    metadata: {name: keys}
    data: \(jsonLiteral(keys.mapValues { Data($0.utf8) }))
    ---
    apiVersion: v1
    kind: Service
    metadata: {name: coordinator, annotations: \(jsonLiteral(annotations))}
    spec:
      selector: \(jsonLiteral(coordinatorLabels))
      ports: [{port: \(Self.port)}]
    """
  }
}

/// Returns a value as JSON, which can be interpolated into YAML without further escaping.
func jsonLiteral(_ value: some Encodable) throws -> String {
  String(decoding: try JSONEncoder.stable.encode(value), as: UTF8.self)
}
