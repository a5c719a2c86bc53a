import DatasetSources
import Foundation

extension DatasetSettings {
  /// Returns the file of each image, keyed by image name, or `nil` if masks cannot be written for this dataset. Writing
  /// masks requires that each image is a whole, uncropped file whose path is unique without its extension, since masks
  /// are matched to images by that path.
  package func imageFiles() throws -> [String: URL]? {
    guard let layout = source.layout, !layout.isACDC else { return nil }
    if layout.masks != nil {
      // New masks replace the old ones, whose paths may define the classes.
      var unmasked = self
      unmasked.source = .files(layout.withoutExplicitMasks)
      guard (try? unmasked.manifest().entries.map(\.name)) == (try manifest().entries.map(\.name))
      else { return nil }
    }
    guard crop == nil else { return nil }
    var files: [String: URL] = [:]
    var stems: [String: URL] = [:]
    for entry in try manifest().entries {
      guard case .image(let file) = entry.pixels, !entry.name.hasPrefix("/") else { return nil }
      // A mask is written under the name of its image, which must not lead out of the folder of masks.
      guard !entry.name.split(separator: "/").contains("..") else { return nil }
      let stem = String(ImageFileName(entry.name).stem)
      guard stems[stem, default: file] == file else { return nil }
      files[entry.name] = file
      stems[stem] = file
    }
    return files
  }
}
