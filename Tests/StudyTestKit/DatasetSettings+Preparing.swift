import DatasetSources
import Datasets

extension DatasetSettings {
  /// Lists and prepares the images.
  package func prepare(
    seed: UInt64, in store: DatasetStore = DatasetStore(), progress: (String) throws -> Void = { _ in }
  ) throws -> PreparedDataset {
    try store.prepare(self, seed: seed, progress: progress)
  }
}
