import Cluster
import Foundation

/// The paths of a study's files in its pods.
package enum PodFiles {
  /// The persistent volume, which only the coordinator's pod and the pod for uploads and downloads mount.
  package static let volume = URL(filePath: "/volume")

  /// The output directory.
  package static let study = volume.appending(path: "study")

  /// The folder of the volume with the preprocessed images, which is a `DatasetCache`.
  package static let imageFolder = "images"

  /// The folder of the volume with the pretrained weights, which is `UserDirectory.data`.
  package static let dataFolder = "heatsweep"

  /// The files of the Secret that the pod may read.
  static let keys = URL(filePath: "/keys")

  /// Returns a private copy of the pod's keys, since the files of a Secret are owned by root and group-readable.
  /// Hidden entries, such as `..data`, are the kubelet's own links and folders.
  package static func copyKeys() throws -> PrivateDirectory {
    let copy = try PrivateDirectory()
    for name in try FileManager.default.contentsOfDirectory(atPath: keys.path) where !name.hasPrefix(".") {
      try SecretFile.write(String(contentsOf: keys.appending(path: name), encoding: .utf8), to: "\(copy.path)/\(name)")
    }
    return copy
  }
}
