import Documents
import Foundation
import Images

/// The values of the field `masks` that name no folder.
package enum MaskSearch: String, Codable, Sendable {
  /// The masks that are recognized anywhere in the dataset's folder.
  case automatic = "auto"

  /// No masks, even if the dataset has some.
  case disabled = "none"
}

extension DatasetManifest {
  /// Recognizes the masks of the images among the files below a folder, which may also contain the images.
  func findMasks(in folder: String) throws -> FoundMasks {
    let url = URL(fileURLWithPath: folder)
    var sources: Set<PixelSource> = []
    let images = entries.filter { sources.insert($0.pixels).inserted }.map { entry in
      MaskFinder.File(path: entry.name, source: entry.pixels)
    }
    // The folder of a table may contain much else, which is not read.
    let keys = Set(images.map { PathWords($0.path).key })
    let paths = try FileTree(below: url, skipsUnreadable: true).files.filter { path in
      PathWords(path).imageKeys.contains(where: keys.contains)
    }
    let others = MaskFinder.files(paths, in: url).filter { !sources.contains($0.source) }
    return MaskFinder.masks(among: images + others)
  }
}

extension DatasetSettings {
  /// Gives the images of a table the masks that are recognized in its folder. Returns whether there are any.
  /// `FolderLayout` does the same for folders, since it must tell masks from images anyway.
  package func addRecognizedMasks(to manifest: inout DatasetManifest) throws -> Bool {
    guard let folder = source.tableFolder else { return false }
    return try manifest.findMasks(in: folder).add(to: &manifest)
  }
}

extension DatasetSource {
  /// The folder in which the paths of a table, or patterns without masks, begin; `nil` for other sources.
  fileprivate var tableFolder: String? {
    switch self {
    case .table(let path, let format): format.root ?? URL(fileURLWithPath: path).deletingLastPathComponent().path
    case .patterns(let source): source.masks == nil ? source.root : nil
    case .folder, .archive, .arrays, .acdc: nil
    }
  }
}
