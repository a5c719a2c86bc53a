import DatasetSources
import Foundation

extension ImageSource {
  /// Returns the file of each image; see `DatasetSettings.imageFiles`.
  package func imageFiles() throws -> [String: URL]? {
    guard case .custom(let dataset) = self else { return nil }
    return try dataset.settings.imageFiles()
  }
}
