import DatasetSources
import Datasets
import Foundation
import Images

extension Preprocessing {
  /// Reads files as `heatsweep predict` does.
  /// - Throws: `UnusableFiles`.
  func images(files: [URL], masks: [URL]) throws -> ImageDataset {
    let new = try read(ImageList(paths: files.map(\.path), masks: masks.map(\.path), for: self))
    try new.unusableFiles.check(skipping: false)
    return new.images
  }

  /// Reads an external test set as `heatsweep test --skip-damaged` does.
  func labeledImages(of dataset: ExternalDataset, warn: (String) -> Void = { _ in }) throws -> ImageDataset {
    let list = try ImageList(dataset, for: self, warn: warn)
    let new = try read(list)
    for line in list.omissions.map(\.text) + new.unusableFiles.lines + new.warnings {
      warn(line)
    }
    return new.images
  }

  func labeledImages(at path: String, warn: (String) -> Void = { _ in }) throws -> ImageDataset {
    try labeledImages(of: ExternalDataset(path: path), warn: warn)
  }
}
