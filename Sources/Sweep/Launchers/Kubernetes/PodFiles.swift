import Cluster
import Foundation

/// The paths of a study's files in its pods.
package enum PodFiles {
  /// The persistent volume, which only the coordinator's pod and the pod for uploads and downloads mount.
  package static let volume = URL(filePath: "/volume")

  /// The study's output directory.
  package static let study = volume.appending(path: "study")

  /// The directory on the volume that contains the preprocessed images; a `DatasetCache`.
  package static let imageDirectoryName = "images"

  /// The directory on the volume that contains the pretrained weights; the pod's `UserDirectory.data`.
  package static let dataDirectoryName = "heatsweep"

  /// The files of the Secret that the pod may read.
  static let keys = URL(filePath: "/keys")

  /// Returns a private copy of the pod's keys, since the files of a Secret are owned by root and group-readable.
  /// Hidden entries, such as `..data`, are the kubelet's own links and directories.
  package static func copyKeys() throws -> PrivateDirectory {
    let copy = try PrivateDirectory()
    for name in try FileManager.default.contentsOfDirectory(atPath: keys.path) where !name.hasPrefix(".") {
      try SecretFile.write(String(contentsOf: keys.appending(path: name), encoding: .utf8), to: "\(copy.path)/\(name)")
    }
    return copy
  }
}
