import DatasetSources
import Documents
import Foundation
import Images
import Randomness

extension DatasetSettings {
  /// Reads, crops, resizes, normalizes, splits and balances the images. Equal files, settings and seeds give equal
  /// bytes on every machine. Classes alternate in each split. Errors of `progress` stop the preparation.
  package func prepare(
    seed: UInt64, in store: DatasetStore = DatasetStore(),
    progress: (String) throws -> Void = { _ in }
  ) throws -> PreparedDataset {
    var settings = self
    var manifest = try manifest()
    if manifest.entries.isEmpty { try UnusableFiles(manifest.unusableFiles).check(skipping: false) }
    try settings.applyAnnotations(to: &manifest)
    let dataset = try store.dataset(
      location: source.path, key: { settings.key(of: manifest, seed: seed, build: $0) }, progress: progress,
      write: { try settings.write(settings.addingMaskClasses(to: manifest), to: $0, seed: seed, progress: progress) })
    return try dataset.choosingColumns(of: self)
  }

  private func write(
    _ manifest: DatasetManifest, to draft: DatasetDraft, seed: UInt64, progress: (String) throws -> Void
  ) throws {
    let classes: [String]
    var selected = manifest
    do {
      classes = try classNames(manifest)
      selected.entries.removeAll { !classes.contains($0.label) }
      try selected.completeSplits(classes: classes, location: source.path)
    } catch let error as DatasetError {
      // The images of a class may be lacking because they are unusable.
      let unusable = UnusableFiles(manifest.unusableFiles, usableCount: manifest.entries.count)
      try unusable.check(skipping: skipsDamagedFiles)
      throw error.adding(details: [unusable.summary].compactMap(\.self))
    }
    selected.groupAugmentedCopies()
    let entries = selected.entries
    let windows = CTWindows(intensities == nil ? entries : [])
    if let note = windows.note { selected.notes.append(ManifestNote(note)) }
    var settings = self
    settings.ctWindow = windows.common
    var images = try ImageDecoder.withReusedMemory {
      try DatasetReader(
        settings: settings, classes: classes, entries: entries, unusable: manifest.unusableFiles, draft: draft
      ).read(progress: progress)
    }
    try progress("Looking for related images among \(images.samples.count)")
    try checkMasks(images)
    try checkRange(images)
    let pixels = StoredPixels(file: try draft.data(), format: images.format)
    var related = RelatedImages(images.samples, usesHeaders: patients == .unstated, pixels: pixels)
    related.group(&images.samples, splitCount: selected.randomSplits.count, classes: classes)
    let seed = RandomGenerator.derive(seed, "dataset")
    do {
      try SplitAssigner(settings: self, classes: classes)
        .assign(&images.samples, randomSplits: selected.randomSplits, seed: seed)
    } catch let error as DatasetError {
      // The cause may be a wrong pattern, the files that were left out, or names that were taken for one patient.
      let causes = [manifest.layout, images.unusableFiles.summary].compactMap(\.self) + manifest.spellingNotes
      throw error.adding(details: causes.flatMap { $0.components(separatedBy: "\n") })
    }
    related.describe(images.samples, isRandom: !selected.randomSplits.isEmpty)
    let properties = PropertyTest(
      samples: images.samples, pixels: pixels,
      maskValues: resolving(images.maskEncoding).maskValues)
    let builder = DatasetBuilder(
      settings: settings, classes: classes, manifest: selected, excludedCount: manifest.entries.count - entries.count,
      images: images, related: related, properties: properties)
    try draft.finish(builder.metadata(of: draft, seed: seed))
  }

  /// The class names. Each class has at least one image.
  func classNames(_ manifest: DatasetManifest) throws -> [String] {
    let labels = Set(manifest.entries.map(\.label))
    if classes == nil { try check(labels, manifest) }
    let availableClasses = manifest.classOrder.map { $0.filter(labels.contains) } ?? ClassName.sorted(labels)
    let classes = classes ?? availableClasses
    let missing = classes.filter { !labels.contains($0) }
    guard missing.isEmpty else {
      throw DatasetError(
        source.path,
        "no images of \(ClassName.phrase(missing)); the dataset has "
          + availableClasses.prefix(20).map(quoted).joined(separator: ", "))
    }
    guard ClassName.allowedCount.contains(classes.count) else {
      let names = classes.prefix(5).map(quoted).joined(separator: ", ")
      let absence = manifest.absenceNote.map { ". \($0.dropLast())" } ?? ""
      throw DatasetError(source.path, expected: "2 to 1000 classes", found: "\(classes.count): \(names)\(absence)")
    }
    return try withPositiveClassLast(classes)
  }

  /// Rejects a range of intensities in which all images would be black or white.
  private func checkRange(_ images: StoredImages) throws {
    guard case .range(let low, let high)? = intensities,
      Double(images.maxIntensity) <= low || Double(images.minIntensity) >= high
    else { return }
    throw DatasetError(
      source.path, expected: "intensities within the `range` \(low) to \(high) of the study file",
      found: "\(images.minIntensity) to \(images.maxIntensity)")
  }
}

extension DatasetSettings {
  /// The file of each image by its name, if masks can be written for them: each image must be a whole file, with a path
  /// that is unique without the extension, since masks are found by it. `nil` for other datasets.
  package func imageFiles() throws -> [String: URL]? {
    guard let layout = source.layout, !layout.isACDC else { return nil }
    if layout.masks != nil {
      // New masks replace the old ones, whose paths may define the classes.
      var unmasked = self
      unmasked.source = .files(layout.withoutMasks)
      guard (try? unmasked.manifest().entries.map(\.name)) == (try manifest().entries.map(\.name)) else { return nil }
    }
    guard crop == nil else { return nil }
    var files: [String: URL] = [:]
    var stems: [String: URL] = [:]
    for entry in try manifest().entries {
      guard case .image(let file) = entry.pixels, !entry.name.hasPrefix("/") else { return nil }
      let stem = String(ImageFileName(entry.name).stem)
      guard stems[stem, default: file] == file else { return nil }
      files[entry.name] = file
      stems[stem] = file
    }
    return files
  }
}
