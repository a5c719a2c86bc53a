import DatasetSources

/// Reads, crops, resizes, normalizes, splits and balances the images of a dataset. Equal files, settings and seeds give
/// equal bytes on every machine. Each split is interleaved by class.
package struct DatasetPreparer {
  private let settings: DatasetSettings
  private let manifest: DatasetManifest
  private let seed: UInt64

  /// Lists the images and assigns their masks.
  /// - Throws: `DatasetError`, or `UnusableFiles` if no file can be used.
  package init(_ settings: DatasetSettings, seed: UInt64) throws {
    var manifest = try settings.manifest()
    if manifest.entries.isEmpty { try UnusableFiles(manifest.unusableFiles).check(skipping: false) }
    var settings = settings
    try settings.assignMasks(in: &manifest)
    self.settings = settings
    self.manifest = manifest
    self.seed = seed
  }

  /// Returns the images, from the cache of the store if it has them. Errors of `progress` stop the preparation.
  package func prepare(
    in store: DatasetStore = DatasetStore(), progress: (String) throws -> Void = { _ in }
  ) throws -> PreparedDataset {
    let dataset = try store.dataset(
      location: settings.source.path, key: { datasetKey(settings, manifest, seed: seed, build: $0) },
      progress: progress,
      write: { try DatasetWriter(manifest, settings: settings, seed: seed).write(to: $0, progress: progress) })
    return try dataset.selectingMetadataColumns(of: settings)
  }
}
