import DatasetSources
import Foundation

extension ImageSource {
  /// Returns the file of each image; see `DatasetLister.imageFiles`.
  package func imageFiles() throws -> [String: URL]? {
    guard case .custom(let dataset) = self else { return nil }
    return try DatasetLister(settings: dataset.settings).imageFiles()
  }
}
