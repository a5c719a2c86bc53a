import Foundation

extension KubernetesManifests {
  /// The annotation of the PVC that stores the manifest of the transfer Job. It is not kept in the output directory,
  /// which may come from someone else.
  static let transferAnnotation = "heatsweep/transfer"

  /// Stores the manifest of the transfer Job in an annotation of the claim. That Job is the coordinator's with another
  /// command, so that it gets the same patches, and shows whether the coordinator can start.
  func addingTransfer(to rendered: Rendered) throws -> Rendered {
    let labels = #""labels": {"\#(Self.componentLabel)": "transfer"}"#
    let transfer = try Self.applying(
      """
      {"metadata": {"name": "\(name)-transfer", \(labels)},
       "spec": {"backoffLimit": 0, "activeDeadlineSeconds": 86400, "ttlSecondsAfterFinished": 60, "template": {
         "metadata": {\(labels)}, "spec": {"containers": [{"name": "heatsweep", "args": ["pod", "wait"]}]}}}}
      """, to: rendered.coordinatorJob, format: "json")
    let annotation = ["metadata": ["annotations": [Self.transferAnnotation: transfer]]].asYAML
    let claim = try Self.applying(annotation, to: rendered.claim, format: "yaml")
    return Rendered(resources: [claim] + rendered.resources.dropFirst(), jobs: rendered.jobs)
  }

  /// Returns the Job of a claim's annotation; `nil` if it is any other object. Users who edit PVCs in the
  /// namespace can change the annotation, and must not get other kinds of objects created with this user's rights.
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
}
