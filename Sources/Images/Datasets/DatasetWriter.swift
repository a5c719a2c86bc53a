import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing
import Randomness

/// Turns the files that a manifest lists into a stored dataset.
struct DatasetWriter {
  static let headerAdvice = """
    Images with one patient ID in their DICOM headers are one patient. If these IDs mean nothing, set \
    `\(HeaderPatients.field): true` in `data` or, for a folder, add --ignore-dicom-patients.
    """

  private let classes: [String]
  private let excludedCount: Int
  private let seed: UInt64
  private var settings: DatasetSettings
  private var manifest: DatasetManifest

  /// Determines the classes, leaves out the images of other classes, and chooses a common display window for all CT
  /// files.
  init(_ listed: DatasetManifest, settings: DatasetSettings, seed: UInt64) throws {
    let labeled = try MaskLabeler(settings)?.labeled(listed) ?? listed
    manifest = labeled
    do {
      // A multi-label dataset is read and split as if all images had a single class with an empty name.
      let chosen = settings.labelPolicy == nil ? try DatasetClasses(in: labeled, settings).names : [""]
      manifest.entries.removeAll { !chosen.contains($0.label) }
      try manifest.requireTrainingAndTestImages(of: chosen, location: settings.source.path)
      manifest.discardValidationSplit(ifLackingAnyOf: chosen)
      classes = chosen
    } catch let error as DatasetError {
      // The images of a class may be lacking because they are unusable.
      let unusable = UnusableFiles(labeled.unusableFiles, usableCount: labeled.entries.count)
      try unusable.check(skipping: settings.skipsDamagedFiles)
      throw error.adding(details: [unusable.summary?.text].compactMap(\.self))
    }
    excludedCount = labeled.entries.count - manifest.entries.count
    let windows = CTWindows(settings.intensities == nil ? manifest.entries : [])
    if let note = windows.note { manifest.notes.append("\(note)") }
    self.settings = settings
    self.settings.label = nil
    self.settings.ctWindow = windows.common
    self.seed = RandomGenerator.derive(seed, "dataset")
    guard settings.rules != nil else { return }
    if manifest.entries.hasMasks || settings.maskValues.marksIrrelevantRegion { self.settings.rules?.region = .objects }
    let usualValues = settings.rules?.usualValues ?? UsualValues(surveying: manifest.entries, self.settings)
    self.settings.rules?.usualValues = usualValues
  }

  func write(to draft: DatasetDraft, progress: (String) throws -> Void) throws {
    var images = try DatasetReader(
      settings: settings, classes: classes, entries: manifest.entries, unusable: manifest.unusableFiles, draft: draft
    ).read(progress: progress)
    try progress("Looking for related images among \(images.samples.count)")
    if images.masksByLabel.isEmpty { try PreparedMasks(images: images, settings: settings).validate() }
    try checkRange(images)
    let pixels = StoredPixels(file: try draft.data(), format: images.format)
    var described = manifest
    if let policy = settings.labelPolicy { described.settleMaskedNegatives(in: &images, by: policy) }
    let related = try assignSplits(to: &images, pixels: pixels)
    if settings.headerPatients != nil { described.adoptPatients(of: images.samples) }
    try assignMasksToLabels(in: &images, notes: &described.notes)
    described.accountForLosses(
      in: images, originals: related.originals, classes: classes, areSelected: settings.classes != nil)
    described.countImagesInOtherFolders(of: settings)
    let all = images.samples
    let leaks = Leaks(
      among: all, related, classes: classes, areKept: settings.predatesVersion5, isBlank: pixels.isBlank)
    images.samples = leaks.keptIndices.map { all[$0] }
    let builder = DatasetBuilder(
      settings: settings, classes: classes, manifest: described, excludedCount: excludedCount, images: images,
      pixels: pixels, related: related.subset(leaks.keptIndices), leaks: leaks)
    var labels: [LabelSummary] = []
    if let policy = settings.labelPolicy {
      labels = try addLabels(of: builder, by: policy, to: draft, progress: progress)
    } else {
      try draft.add(builder.metadata(of: draft, seed: seed))
    }
    let table = splitTable(all + builder.unselectedSlices(besides: all))
    try draft.finish(labels: labels, account: DatasetAccount(builder, labels: labels), splitTable: table)
  }

  private func splitTable(_ samples: [Sample]) -> String {
    let own = samples.filter {
      settings.counterexampleFolder == nil || $0.group != CounterexampleGroup.counterexamples.name
    }
    let rows = own.uniqued(by: \.fileName).map {
      [$0.fileName, $0.fold.map { "\($0 + 1)" } ?? $0.split?.rawValue ?? ""]
    }
    return ([["image", settings.folds == nil ? "split" : "fold"]] + rows).map(CSVWriter.line).joined()
  }

  /// Adds the binary dataset of each label that has enough images.
  private func addLabels(
    of builder: DatasetBuilder, by policy: LabelPolicy, to draft: DatasetDraft, progress: (String) throws -> Void
  ) throws -> [LabelSummary] {
    var labels = LabelSummary.all(in: manifest, samples: builder.images.samples)
    for (index, label) in labels.enumerated() where label.omission == nil {
      try progress("Checking labels: \(index) of \(labels.count)")
      let metadata = try builder.selecting(label.name, by: policy).metadata(of: draft, seed: seed)
      labels[index].maskCount = metadata.splits.flatMap(\.hasMask).count { $0 }
      try draft.add(metadata, of: label.name)
    }
    guard labels.contains(where: { $0.omission == nil }) else {
      throw DatasetError(settings.source.path, "`labels`: no label has enough images")
        .adding(details: labels.prefix(10).compactMap(\.omissionSentence))
    }
    return labels
  }

  /// If only images with findings have masks, assigns each mask to its image's finding. Such lesion masks cannot be
  /// shared by all labels, since the presence of a mask would reveal a finding.
  private func assignMasksToLabels(in images: inout StoredImages, notes: inout [ManifestNote]) throws {
    let findings = Set(manifest.findings)
    guard settings.labelPolicy != nil, !settings.maskValues.marksIrrelevantRegion, images.haveMasks(onlyWith: findings)
    else { return }
    try settings.rejectCropAtMasksOfLabels()
    let maskCount = images.samples.count { $0.mask.position != nil }
    let unused = images.assignMasks(to: findings)
    notes.add(
      ManifestNote.kind(ofUnused: unused.count, among: maskCount),
      "Unless `{label}` in `masks` names their label, masks are not used for images with several findings or none",
      files: unused)
  }

  /// Assigns a split to each image that has none yet, keeping related images in the same split.
  private func assignSplits(to images: inout StoredImages, pixels: StoredPixels) throws -> RelatedImages {
    var related = RelatedImages(images.samples, settings: settings, pixels: pixels)
    related.group(&images.samples, splitCount: manifest.randomSplits.count, classes: classes)
    let unsplit = images.samples
    do {
      try assign(&images.samples)
    } catch let error as DatasetError {
      // The cause may be a wrong pattern, the files that were left out, or names that were taken for one patient.
      let causes =
        [manifest.layoutDescription, images.unusableFiles.summary?.text].compactMap(\.self)
        + manifest.notes(ofKinds: .mergedPatients).map(\.text) + (related.joinsHeaders ? [Self.headerAdvice] : [])
      throw error.adding(details: causes.flatMap { $0.components(separatedBy: "\n") })
    }
    let canMove = if case .column = settings.folds { false } else { true }
    if canMove,
      let linked = LinkedPatients(
        unsplit, splitByPatients: images.samples, groups: related.groups, areFoldsSites: settings.folds == .sites)
    {
      related.keepTogether(linked, in: &images.samples, assign: assign)
    }
    related.describe(images.samples, isRandom: !manifest.randomSplits.isEmpty, settings: settings)
    return related
  }

  private func assign(_ samples: inout [Sample]) throws {
    let assigner = SplitAssigner(
      settings: settings, classes: classes, columnNames: manifest.columnNames, labels: manifest.labels)
    try assigner.assign(&samples, randomSplits: manifest.randomSplits, seed: seed)
  }

  /// Throws if the intensity `range` of the study file would make all images entirely black or entirely white.
  private func checkRange(_ images: StoredImages) throws {
    guard case .range(let low, let high)? = settings.intensities,
      Double(images.maxIntensity) <= low || Double(images.minIntensity) >= high
    else { return }
    throw DatasetError(
      settings.source.path, expected: "intensities within the `range` \(low) to \(high) of the study file",
      found: "\(images.minIntensity) to \(images.maxIntensity)")
  }
}

extension DatasetManifest {
  /// Takes over the patients that the headers have joined.
  fileprivate mutating func adoptPatients(of samples: [Sample]) {
    let examples = Set(samples.filter { maskExamples.contains($0.fileName) }.map(\.patient))
    maskExamples.formUnion(samples.filter { examples.contains($0.patient) }.map(\.fileName))
    guard entries.contains(where: \.patient.isNamed) else { return }
    entries.set(\.patient, byName: Dictionary(samples.map { ($0.fileName, $0.patient) }) { first, _ in first })
  }
}
