import DatasetSources
import Datasets

extension DatasetSettings {
  /// Lists and prepares the images.
  package func prepare(
    seed: UInt64, in store: DatasetStore = DatasetStore(), progress: (String) throws -> Void = { _ in }
  ) throws -> PreparedDataset {
    try DatasetPreparer(self, seed: seed).prepare(in: store, progress: progress)
  }
}
