import Documents
import Foundation

/// The values of the field `masks` that are neither a folder nor a pattern.
package enum MaskSearch: String, Codable, Sendable {
  /// The masks that are recognized anywhere in the dataset's folder.
  case automatic = "auto"

  /// No masks, even if the dataset has some.
  case disabled = "none"
}

extension DocumentField {
  /// Whether this value of the field `masks` is the path of a folder.
  var isMaskFolder: Bool { !isPattern && node.text.flatMap(MaskSearch.init) == nil }
}

extension DatasetManifest {
  /// Recognizes the masks of the images among the files below a folder, which may also contain the images.
  func findMasks(in folder: String) throws -> FoundMasks {
    let url = URL(fileURLWithPath: folder)
    var sources: Set<PixelSource> = []
    let images = entries.filter { sources.insert($0.pixels).inserted }.map { Scan(path: $0.name, pixels: $0.pixels) }
    // The folder of a table may contain many unrelated files, which are not read.
    let keys = Set(images.map { PathWords($0.path).key })
    let paths = try FileTree(below: url, skipsUnreadable: true).files.filter { path in
      ImageFileName.isVisibleImage(path) && PathWords(path).imageKeys.contains(where: keys.contains)
    }
    let others = Scan.files(among: paths, in: url).filter { !sources.contains($0.pixels) }
    return MaskFinder.masks(among: images + others)
  }
}
