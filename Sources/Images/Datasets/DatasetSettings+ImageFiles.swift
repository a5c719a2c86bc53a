import DatasetSources
import Foundation

extension DatasetSettings {
  /// The file of each image by its name, if masks can be written for them: each image must be a whole file, with a path
  /// that is unique without the extension, since masks are found by it. `nil` for other datasets.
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
