import DatasetSources
import Foundation
import Images
import PixelProcessing
import Randomness

/// Reads, crops, resizes, normalizes, splits and balances the images of a dataset. Equal files, settings and seeds give
/// equal bytes on every machine. Each split is interleaved by class.
package struct DatasetPreparer {
  private let settings: DatasetSettings
  private let manifest: DatasetManifest
  private let seed: UInt64

  /// Lists the images and assigns their masks.
  /// - Throws: `DatasetError`, or `UnusableFiles` if no file can be used.
  package init(_ settings: DatasetSettings, seed: UInt64) throws {
    var manifest = try DatasetLister(settings: settings).manifest()
    if manifest.entries.isEmpty { try UnusableFiles(manifest.unusableFiles).check(skipping: false) }
    var assigner = MaskAssigner(settings: settings)
    try assigner.assignMasks(in: &manifest)
    self.settings = assigner.settings
    self.manifest = manifest
    self.seed = seed
  }

  /// Returns the images, from the cache of the store if it has them. Errors of `progress` stop the preparation.
  package func prepare(
    in store: DatasetStore = DatasetStore(), progress: (String) throws -> Void = { _ in }
  ) throws -> PreparedDataset {
    let dataset = try store.dataset(
      location: settings.source.path, key: { datasetKey(settings, manifest, seed: seed, build: $0) },
      progress: progress, write: { try write(to: $0, progress: progress) })
    return try dataset.choosingColumns(of: settings)
  }

  private func write(to draft: DatasetDraft, progress: (String) throws -> Void) throws {
    let manifest = try MaskClassReader(settings: settings).addingClasses(to: manifest)
    let classes: [String]
    var selected = manifest
    do {
      classes = try ClassFinder(settings: settings).classNames(manifest)
      selected.entries.removeAll { !classes.contains($0.label) }
      try selected.completeSplits(classes: classes, location: settings.source.path)
    } catch let error as DatasetError {
      // The images of a class may be lacking because they are unusable.
      let unusable = UnusableFiles(manifest.unusableFiles, usableCount: manifest.entries.count)
      try unusable.check(skipping: settings.skipsDamagedFiles)
      throw error.adding(details: [unusable.summary].compactMap(\.self))
    }
    selected.groupAugmentedCopies()
    let entries = selected.entries
    let windows = CTWindows(settings.intensities == nil ? entries : [])
    if let note = windows.note { selected.notes.append(ManifestNote(note)) }
    var settings = settings
    settings.ctWindow = windows.common
    var images = try ImageDecoder.withReusedMemory {
      try DatasetReader(
        settings: settings, classes: classes, entries: entries, unusable: manifest.unusableFiles, draft: draft
      ).read(progress: progress)
    }
    try progress("Looking for related images among \(images.samples.count)")
    try MaskValidator(settings: settings).validate(images)
    try checkRange(images)
    let pixels = StoredPixels(file: try draft.data(), format: images.format)
    var related = RelatedImages(images.samples, usesHeaders: settings.patients == .unstated, pixels: pixels)
    related.group(&images.samples, splitCount: selected.randomSplits.count, classes: classes)
    let seed = RandomGenerator.derive(seed, "dataset")
    do {
      try SplitAssigner(settings: settings, classes: classes)
        .assign(&images.samples, randomSplits: selected.randomSplits, seed: seed)
    } catch let error as DatasetError {
      // The cause may be a wrong pattern, the files that were left out, or names that were taken for one patient.
      let causes = [manifest.layout, images.unusableFiles.summary].compactMap(\.self) + manifest.spellingNotes
      throw error.adding(details: causes.flatMap { $0.components(separatedBy: "\n") })
    }
    related.describe(images.samples, isRandom: !selected.randomSplits.isEmpty)
    let properties = PropertyTest(
      samples: images.samples, pixels: pixels,
      maskValues: settings.resolving(images.maskEncoding).maskValues)
    let builder = DatasetBuilder(
      settings: settings, classes: classes, manifest: selected, excludedCount: manifest.entries.count - entries.count,
      images: images, related: related, properties: properties)
    try draft.finish(builder.metadata(of: draft, seed: seed))
  }

  /// Rejects a range of intensities in which all images would be black or white.
  private func checkRange(_ images: StoredImages) throws {
    guard case .range(let low, let high)? = settings.intensities,
      Double(images.maxIntensity) <= low || Double(images.minIntensity) >= high
    else { return }
    throw DatasetError(
      settings.source.path, expected: "intensities within the `range` \(low) to \(high) of the study file",
      found: "\(images.minIntensity) to \(images.maxIntensity)")
  }
}
