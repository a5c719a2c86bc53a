import DatasetSources
import Foundation

/// The image files of a dataset for which mask files can be written. Each image is a whole, uncropped file whose path
/// is unique without its extension, since masks are matched to images by that path.
package struct MaskableFiles {
  /// The file of each image, keyed by the image's name.
  package private(set) var byName: [String: URL] = [:]

  /// Fails if masks cannot be written for the files of the dataset.
  package init?(of settings: DatasetSettings) throws {
    guard let layout = settings.source.layout, !layout.isACDC, settings.crop == nil else { return nil }
    let entries = try DatasetLister(settings).manifest().entries
    if layout.masks != nil {
      // New masks replace the old ones, whose paths may define the classes.
      var unmasked = settings
      unmasked.source = .files(layout.withoutExplicitMasks)
      guard (try? DatasetLister(unmasked).manifest().entries.map(\.name)) == entries.map(\.name) else { return nil }
    }
    var stems: [String: URL] = [:]
    for entry in entries {
      guard case .image(let file) = entry.pixels, !entry.name.hasPrefix("/") else { return nil }
      // A mask is written under the name of its image, which must not lead out of the folder of masks.
      guard !entry.name.split(separator: "/").contains("..") else { return nil }
      let stem = String(ImageFileName(entry.name).stem)
      guard stems[stem, default: file] == file else { return nil }
      byName[entry.name] = file
      stems[stem] = file
    }
  }
}
