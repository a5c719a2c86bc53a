import Documents
import Foundation
import Images

/// Lists the images of a dataset, from files or from arrays, without reading pixels.
package struct DatasetLister {
  private let settings: DatasetSettings

  package init(_ settings: DatasetSettings) {
    self.settings = settings
  }

  /// Lists the images of a study, with their classes and the splits that the dataset defines.
  package func manifest() throws -> DatasetManifest {
    var manifest = try labeledImages(countsUnlisted: true)
    manifest.namedLabels = settings.labelPolicy?.names ?? []
    try validatePatients(in: manifest)
    let foldCount: Int? = if case .random(let count) = settings.folds { count } else { nil }
    try settings.splitFiles?.apply(
      to: &manifest, foldCount: foldCount, imageColumn: settings.source.layout?.table?.columns[FieldName.image])
    // The folds of sites or of a column replace the splits of the dataset.
    if settings.folds?.areGiven == true {
      if let held = manifest.entries.first(where: { $0.split == .test }) {
        let column = manifest.columnNames.split
        let fix =
          column == nil ? "these files, or use `*` for their folder in `images`" : "these rows, or rename the column"
        let text = """
          \(column.map(quoted) ?? "The dataset") keeps images for the test, but with `split.folds`, models would learn \
          from them. Remove \(fix).
          """
        manifest.notes.append(
          ManifestNote(DatasetMessage("\(held.location): \(text)", withoutNames: text), kind: .contradiction))
      }
      manifest.entries.set(\.split, to: nil)
    }
    manifest.removeImagesOutsideSplits()
    manifest.markSplitsForRandomAssignment()
    if let folder = settings.counterexampleFolder { try addCounterexamples(in: folder, to: &manifest) }
    return manifest
  }

  /// Lists the images that have a label. If labels are derived from masks, which are not read yet, it lists all images.
  /// - Parameters:
  ///   - defaultPatterns: capture `{patient}` at the end of a path, if nothing else states the patients.
  ///   - knownLabels: the labels of the models that are tested on the images.
  ///   - countsUnlisted: whether to note the images that lie beside those of a table, but have no row.
  package func labeledImages(
    defaultPatterns: [WildcardPattern] = [], knownLabels: [String] = [],
    countsUnlisted: Bool = false
  ) throws -> DatasetManifest {
    switch settings.source {
    case .files(let layout):
      let listing = try ImageListing(layout, of: settings, needsLabels: true, knownLabels: knownLabels)
      var all = try listing.manifest(patients: settings.patients, defaultPatterns: defaultPatterns)
      all.searchedFolders = layout.searchedFolders.map { layout.rootFolder.url(of: $0).standardizedFileURL.path }
      if countsUnlisted { all.countUnlistedImages(of: listing) }
      return try labeledFiles(all, of: listing)
    case .archive(let path, let names): return try labeledArrays(NumPyLister.entries(archive: path, names: names))
    case .arrays(let names): return try labeledArrays(NumPyLister.entries(files: names))
    }
  }

  private func labeledArrays(_ entries: [ManifestEntry]) throws -> DatasetManifest {
    if entries.contains(where: \.patient.isNamed) {
      try settings.patients.requireAgreement(with: "the array `patients`", at: settings.source.path)
    }
    var manifest = DatasetManifest(entries: entries)
    manifest.notes += manifest.entries.mergePatients()
    if settings.labelPolicy == nil { resolveMissingLabels(in: &manifest) }
    return manifest
  }

  private func labeledFiles(_ all: DatasetManifest, of listing: ImageListing) throws -> DatasetManifest {
    let layout = listing.layout
    var manifest = all
    // In the ACDC cardiac MRI dataset, the views are cardiac phases, of which the study selects some.
    if layout.isACDC { manifest.entries.removeAll { entry in !settings.phases.contains { $0.rawValue == entry.view } } }
    manifest = try ensuringLabels(in: manifest, of: listing)

    guard settings.labelPolicy == nil else { return manifest }
    let labelsComeFromMasks = layout.maskClass != nil
    // The name of a class folder is never a missing value, even if it is `NA`.
    let labelsAreFolderNames = layout.hasClassFolders && layout.labelRule == .name
    if !labelsComeFromMasks, !labelsAreFolderNames { resolveMissingLabels(in: &manifest) }
    return manifest
  }

  /// Takes the labels from the annotations if the layout has none, and rejects annotations that would be unused.
  private func ensuringLabels(in manifest: DatasetManifest, of listing: ImageListing) throws -> DatasetManifest {
    let path = listing.layout.path
    guard listing.lacksLabels else {
      guard settings.annotations != nil, settings.maskFolder != nil else { return manifest }
      throw DatasetError(
        path, "`label` defines the classes, and `masks` the masks. Remove `annotations`, which has no effect")
    }
    let labels = try settings.annotations.map { try AnnotationLabels(of: manifest, annotatedIn: $0, settings) }
    if let labels, let policy = settings.labelPolicy { return labels.manifest(labeledBy: policy) }
    if let labeled = try labels?.manifestWithClasses() { return labeled }
    try listing.table?.requireColumns(for: [FieldName.label])
    guard settings.labelPolicy == nil else {
      throw DatasetError(path, "`labels` needs a `table` or `annotations` that has them")
    }
    let fix = "Add `{label}` to `images`, or a `table` with the labels, or `label_from_mask`"
    throw DatasetError(path, "the images have no labels. \(fix)").adding(details: listing.summaryLines)
  }

  /// Rejects patterns in `patients` that match no image.
  private func validatePatients(in manifest: DatasetManifest) throws {
    let patterns = settings.patients.patterns
    guard let first = manifest.entries.first, let pattern = patterns.first,
      patterns.firstMatches(in: manifest.entries.map(\.path), atEnd: true).allSatisfy({ $0 == nil })
    else { return }
    throw DatasetError(
      settings.source.path,
      "`patients`: \(quoted(pattern.text)) does not match the end of \(quoted(first.path)), nor of any other path")
  }

  /// Adds the counterexamples, images in which the shortcut conflicts with the label, as a group of their own.
  private func addCounterexamples(in folder: String, to manifest: inout DatasetManifest) throws {
    guard settings.group == nil, manifest.entries.allSatisfy({ $0.group == nil }) else {
      throw DatasetError(settings.source.path, "the dataset has groups of its own; remove them, or `counterexamples`")
    }
    let names = Set(settings.classes ?? manifest.entries.map(\.label))
    let listed = try ImageListing(.folder(folder)).manifest(defaultPatterns: settings.patients.patterns)
    let added = listed.entries.filter { settings.classes == nil || names.contains($0.label) }
    let counts = Dictionary(grouping: added, by: \.label).mapValues(\.count)
    // The counterexamples are cross-validated, so every fold needs an image of each class.
    guard Set(counts.keys) == names, counts.values.allSatisfy({ $0 >= SplitFractions.minFolds }) else {
      let found = counts.sorted { $0.key < $1.key }.map { "\($0.value) of \(quoted($0.key))" }
      throw DatasetError(
        folder,
        expected: "at least \(SplitFractions.minFolds) images of each class: \(names.sorted().map(quoted).list("and"))",
        found: found.list("and"))
    }
    manifest.entries.set(\.group, to: CounterexampleGroup.original.name)
    for var entry in added {
      entry.name = "\(CounterexampleGroup.counterexamples.name)/\(entry.name)"
      entry.group = CounterexampleGroup.counterexamples.name
      entry.split = nil
      if !entry.patient.isNamed { entry.patient = .unknown(file: entry.name) }
      manifest.entries.append(entry)
    }
    // A patient may be spelled differently in the two folders, such as `P01` and `p1`.
    manifest.notes += manifest.entries.mergePatients()
  }

  /// Leaves out images whose label means "missing" and is no listed class, and records the spellings of all labels.
  private func resolveMissingLabels(in manifest: inout DatasetManifest) {
    let labels = Set(manifest.entries.map(\.label))
    let missing = labels.subtracting(settings.classes ?? []).filter(ClassName.isMissing)
    manifest.rawLabels = RawLabel.all(in: manifest.entries, missing: missing, classes: settings.classes)
    let names = manifest.entries.filter { missing.contains($0.label) }.map(\.name)
    guard let first = names.first else { return }
    manifest.entries.removeAll { missing.contains($0.label) }
    let text = DatasetMessage("Left out \(names.count.counted("image")) without a label", suchAs: quoted(first))
    manifest.notes.append(ManifestNote(text, kind: .omission, affectedImages: names.map { _ in [] }))
  }
}
