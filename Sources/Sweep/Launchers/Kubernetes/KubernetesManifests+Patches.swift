import Cluster
import Files
import Foundation

extension KubernetesManifests {
  /// Returns the documents with their final names, labels and patches, in the same order.
  func patched(_ documents: [String]) throws -> [String] {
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
}
