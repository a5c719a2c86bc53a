import Columns
import DatasetSources
import Images
import PixelProcessing

/// Balances and orders the prepared images of each split, and describes the dataset.
struct DatasetBuilder {
  /// The images of each class before and after balancing, as indices in `images.samples`.
  private typealias Split = (all: [[Int]], balanced: [[Int]])

  var settings: DatasetSettings
  var classes: [String]

  /// The manifest, with only the entries of these classes.
  var manifest: DatasetManifest

  let excludedCount: Int

  /// The images, each of which has been assigned to a split.
  var images: StoredImages

  let pixels: StoredPixels
  var related: RelatedImages
  let leaks: Leaks

  /// The images whose value for the selected label is unknown. They stay in the dataset file's image list, so that all
  /// labels have the same images and can share computed features.
  var unlabeled: [Sample] = []

  let measurements = PropertyTest.Measurements()

  /// Whether the dataset or its DICOM headers name patients.
  var hasPatients: Bool { related.usesHeaders || manifest.entries.contains(where: \.patient.isNamed) }

  /// Whether the dataset or its headers name the patients of all but a tenth of each class, apart from counterexamples.
  private var areNamesComplete: Bool {
    let extra = CounterexampleGroup.counterexamples.name
    guard related.joinsHeaders else {
      return !manifest.entries.filter { $0.group != extra }.exceedsTenth(ofClass: \.label) { !$0.patient.isNamed }
    }
    return !images.samples.filter { $0.group != extra }.exceedsTenth(ofClass: \.classIndex) {
      !related.knowsPatient(of: $0)
    }
  }

  /// Returns the builder for one label of a multi-label dataset.
  func selecting(_ label: String, by policy: LabelPolicy) -> DatasetBuilder {
    func isKnown(_ sample: Sample) -> Bool {
      policy.classIndex(of: sample.labels[label]) != nil
    }
    var builder = self
    builder.settings.label = label
    builder.classes = MultiLabel.classes(of: label)
    builder.manifest = manifest.selecting(label, by: policy)
    builder.images = images.selecting(label, by: policy)
    builder.related = related.subset(images.samples.indices.filter { isKnown(images.samples[$0]) })
    let unlabeled = images.samples.filter { !isKnown($0) }
    builder.unlabeled = unlabeled + unselectedSlices(besides: unlabeled)
    return builder
  }

  /// Returns the splits in which a sample may be used. An image with an uncertain label may be used for training, but
  /// never for validation or testing. One from which the pseudo-masks were learned is never used for testing.
  private func uses(of sample: Sample) -> ImageUses {
    guard settings.label.map({ sample.labels[$0] }) != .uncertain else { return .training }
    return manifest.maskExamples.contains(sample.fileName) ? [.training, .validation] : .all
  }

  private func requireTestImages() throws {
    let tested = Dictionary(grouping: images.samples.filter { $0.fold != nil || $0.split == .test }, by: \.fold).values
    guard tested.contains(where: { $0.allSatisfy { manifest.maskExamples.contains($0.fileName) } }) else { return }
    throw DatasetError(
      settings.source.path,
      "the masks were learned from all test images of a model; add images, or use fewer folds or fewer clicks")
  }

  /// See `ImageFormat.backgroundClass`.
  private var backgroundClass: Int? {
    guard let label = settings.label,
      let negative = classes.firstIndex(where: { $0 != label }),
      !images.masksByLabel.isEmpty || images.samples.contains(where: { $0.mask.position != nil })
    else { return nil }
    return images.samples.contains { $0.classIndex == negative && $0.mask.position != nil } ? nil : negative
  }

  func metadata(of draft: DatasetDraft, seed: UInt64) throws -> DatasetMetadata {
    try checkGroupCount()
    try requireTestImages()
    let stored = images.format
    var format = ImageFormat(
      height: stored.size.rows, width: stored.size.columns, channels: stored.channels, bits: stored.bits,
      classes: classes, segments: segments)
    format.areClassesOrdered = settings.areClassesOrdered
    if settings.areClassesOrdered == true, settings.classes != classes { format.scale = settings.classes }
    format.hasSoftMasks = images.maskEncoding == .weights
    format.patients = PatientFormat(manifest.entries, settings)
    format.backgroundClass = backgroundClass
    format.ctWindow = settings.ctWindow
    format.hasVolumes = settings.slices != .middle && images.files.contains(where: \.stack.isVolume)
    // All images without a mask share a mask of zeros.
    let emptyMaskPosition = try [UInt8](repeating: 0, count: format.pixelsPerImage).withUnsafeBytes(draft.add)
    let splits = splits(seed: seed)
    let firstByPatient = Dictionary(zip(images.samples.map(\.patient), 0...), uniquingKeysWith: min)
    // The patients of DICOM headers are not named, since their IDs must not be displayed.
    let namesPatients = manifest.entries.contains(where: \.patient.isNamed)
    // The slices of a volume are classified together, even if nothing names their patient.
    let volumeNames = format.hasVolumes ? images.samples.patientNames : [:]
    let hasViews = images.samples.contains { $0.view != nil }
    let stamper = try stamper(for: draft, seed: seed)
    let hasOtherUses =
      !images.unselectedSlices.isEmpty || stamper != nil || images.samples.contains { uses(of: $0) != .all }
    let selections = splits.map { ImageOrder.interleaved($0.balanced) }
    let omitted = Set(images.samples.indices).subtracting(selections.joined()).sorted()
    var versionsBySplit = try (selections + [omitted]).map { indices in
      let selected = indices.map { images.samples[$0] }
      var versions: [(sample: Sample, uses: ImageUses)] =
        selected.map { ($0, uses(of: $0)) }
        + unselectedSlices(besides: selected).map { ($0, uses(of: $0).subtracting(.training)) }
      if let stamper { versions = try versions.flatMap { try stamper.versions(of: $0.sample, uses: $0.uses) } }
      return versions
    }
    versionsBySplit[selections.count] += (unlabeled + leaks.leftOut).map { ($0, .all) }
    let metadata = versionsBySplit.map { versions in
      let samples = versions.map(\.sample)
      let patientNames = samples.map { (namesPatients ? $0.patient.name : nil) ?? volumeNames[$0.patient] ?? "" }
      let sharesPatients = firstByPatient.count < images.samples.count + images.unselectedSlices.count
      let patientIndices: [Int] = sharesPatients ? samples.map { firstByPatient[$0.patient] ?? 0 } : []
      return SplitMetadata(
        intensityPositions: samples.map(\.pixelPosition),
        maskPositions: samples.map { $0.mask.position ?? emptyMaskPosition },
        classIndices: samples.map(\.classIndex), hasMask: samples.map { $0.mask.position != nil },
        names: samples.map(\.name), groupIndices: [], foldIndices: samples.compactMap(\.fold),
        patientIndices: patientIndices, patientNames: namesPatients || !volumeNames.isEmpty ? patientNames : nil,
        viewNames: hasViews ? samples.map { $0.view ?? "" } : nil, uses: hasOtherUses ? versions.map(\.uses) : nil,
        isForValidation: settings.folds == .sites ? samples.compactMap(\.isForValidation) : nil,
        hashes: samples.map(\.hashes), patientHashes: samples.map(related.patientHashes))
    }
    let properties = PropertyTest(
      samples: images.samples, randomSplits: manifest.randomSplits, pixels: pixels,
      maskValues: settings.maskValues.resolving(images.maskEncoding), measurements: measurements)
    var summary = summary(splits, format, properties)
    let codings = screenColumns(into: &summary, properties)
    summary.warnings = DatasetChecks(self, summary).run()
    let used = versionsBySplit.dropLast().joined().map(\.sample)
    return DatasetMetadata(
      format: format, splits: metadata, columns: ColumnCoding.columns(of: used, by: codings), summary: summary)
  }

  /// Screens the columns of the dataset and the properties that reveal the class, and returns their codings.
  private func screenColumns(into summary: inout DatasetSummary, _ properties: PropertyTest) -> [ColumnCoding] {
    // A slice with a row of its own may have values that no selected slice has.
    let rows = images.samples + images.unselectedSlices.filter(\.file.stack.hasEntryPerSlice)
    var (codings, unscreened) = ColumnCoding.all(of: rows, classes: rows.map(\.classIndex), names: manifest.columnNames)
    let all = images.samples + images.unselectedSlices
    for result in RevealingProperties(in: summary, of: images.samples, settings)?.all ?? [] {
      guard !codings.contains(where: { $0.name == result.property }) else { continue }
      let values = properties.likeliestClasses(of: all, by: result).map { "as in \(classes[$0])" }
      codings.append(ColumnCoding(property: result.property, of: all, values: values))
    }
    summary.screening = ColumnScreening(
      codings, unscreened: unscreened, samples: images.samples, classCount: classes.count)
    return codings
  }

  private func stamper(for draft: DatasetDraft, seed: UInt64) throws -> LetterStamper? {
    guard let name = settings.stampedClass else { return nil }
    guard let index = classes.firstIndex(of: name) else {
      throw DatasetError(
        "stamp", expected: "one of the classes \(classes.prefix(20).joined(separator: ", "))", found: "'\(name)'")
    }
    return LetterStamper(classIndex: index, pixels: pixels, draft: draft, seed: seed)
  }

  /// Returns the unselected slices of the volumes to which `samples` belong. Each gets the patient, split and fold of
  /// its volume's selected slices.
  func unselectedSlices(besides samples: [Sample]) -> [Sample] {
    let byFile = Dictionary(samples.map { (ObjectIdentifier($0.file), $0) }) { first, _ in first }
    return images.unselectedSlices.compactMap { slice in
      guard let selected = byFile[ObjectIdentifier(slice.file)] else { return nil }
      var slice = slice
      slice.patient = selected.patient
      slice.split = selected.split
      slice.fold = selected.fold
      slice.isForValidation = selected.isForValidation
      return slice
    }
  }

  private func splits(seed: UInt64) -> [Split] {
    DatasetSplit.allCases.map { split in
      let members = images.samples.indices.filter { images.samples[$0].split == split }
      let byClass = Dictionary(grouping: members) { images.samples[$0].classIndex }
      let all = ImageOrder.shuffled(classes.indices.map { byClass[$0] ?? [] }, split: split, seed: seed)
      return (all: all, balanced: split == .training ? settings.balance.apply(to: all) : all)
    }
  }

  private func checkGroupCount() throws {
    let count = Set(images.samples.compactMap { $0.group.flatMap(TextNormalization.normalizedValue) }).count
    guard count > ColumnCoding.maxGroupCount else { return }
    throw DatasetError(
      settings.source.path, expected: "at most \(ColumnCoding.maxGroupCount) groups", found: "\(count)")
  }

  private var segments: [Segment] {
    let regions = settings.maskValues.regionByValue
    // Value 0 has a region only if masks mark the irrelevant region. It is then included even if no pixel has it, since
    // `ImageFormat.masksMarkIrrelevantRegion` looks for it.
    let values = images.masks.preparedValues.union([0])
    // If mask values are weights, only the largest weight (255) becomes a named segment.
    let named = images.maskEncoding == .weights ? values.filter { $0 == 255 || regions[Int($0)] == .marker } : values
    return named.sorted().compactMap { value in
      guard let region = regions[Int(value)] else { return nil }
      let builtIn = settings.source.layout?.isACDC == true ? ACDC.segmentNames[value] : nil
      let name = settings.maskValues.name(of: value) ?? builtIn ?? (value == 0 ? "background" : "value \(value)")
      return Segment(value: value, name: name, region: region)
    }
  }

  private func summary(_ splits: [Split], _ format: ImageFormat, _ properties: PropertyTest) -> DatasetSummary {
    var summary = DatasetSummary(
      classes: classes, splits: zip(DatasetSplit.allCases, splits).map(splitSummary), excludedCount: excludedCount,
      sourceSizes: sourceSizes, insideFractions: insideFractions, minIntensity: Double(images.minIntensity),
      maxIntensity: Double(images.maxIntensity), rows: format.height, columns: format.width,
      channels: format.channels, bits: format.bits,
      duplicates: duplicates, grouping: related.grouping,
      foldCount: images.samples.lazy.compactMap(\.fold).max().map { $0 + 1 },
      properties: properties.results,
      fingerprint: DatasetFingerprint(images, settings), warnings: [])
    if properties.classCount < classes.count { summary.propertyClassCount = properties.classCount }
    summary.unusableFiles = images.unusableFiles
    summary.arePatientsStated = settings.patients == .eachFile || areNamesComplete
    summary.leakObstacle = leaks.obstacle
    summary.layout = manifest.layoutDescription
    summary.labels = manifest.rawLabels
    summary.maskValues = MaskValueArea.all(in: images, settings)
    summary.hasPatients = format.hasVolumes || manifest.entries.contains(where: \.patient.isNamed)
    summary.backgroundClass = format.backgroundClass
    summary.areFoldsSites = settings.folds == .sites
    return summary
  }

  /// The sizes of the original images, sorted by frequency, most frequent first, then by size.
  private var sourceSizes: [DatasetSummary.SourceSize] {
    Dictionary(grouping: images.samples.map(\.file)) { file in
      [file.stack.fullSize.rows, file.stack.fullSize.columns, file.stack.channels]
    }
    .map { DatasetSummary.SourceSize(rows: $0[0], columns: $0[1], channels: $0[2], imageCount: $1.count) }
    .sorted {
      (-$0.imageCount, $0.rows, $0.columns, $0.channels) < (-$1.imageCount, $1.rows, $1.columns, $1.channels)
    }
  }

  private func splitSummary(_ split: DatasetSplit, _ stored: Split) -> DatasetSummary.Split {
    func used(_ indices: [Int]) -> [Int] { indices.filter { uses(of: images.samples[$0]).contains(ImageUses(split)) } }
    let indices = (all: stored.all.map(used), balanced: stored.balanced.map(used))
    let samples = indices.all.joined().map { images.samples[$0] }
    return DatasetSummary.Split(
      split: split, imageCounts: indices.balanced.map(\.count), imageCountsBeforeBalancing: indices.all.map(\.count),
      patientCount: Set(samples.map(\.patient)).count,
      withoutMaskCount: samples.count { $0.mask.content == .missing },
      emptyMaskCount: samples.count { [.nothing, .unmappedValues].contains($0.mask.content) })
  }

  private var insideFractions: [DatasetSummary.Spread?] {
    let byClass = Dictionary(grouping: images.samples.filter { $0.mask.position != nil }, by: \.classIndex)
    return classes.indices.map { classIndex in
      let sorted = byClass[classIndex, default: []].map(\.mask.insideFraction).sorted()
      guard let minimum = sorted.first, let maximum = sorted.last else { return nil }
      let median = (sorted[(sorted.count - 1) / 2] + sorted[sorted.count / 2]) / 2
      return DatasetSummary.Spread(minimum: minimum, median: median, maximum: maximum)
    }
  }

  private var duplicates: [DatasetSummary.Duplicate] {
    let together = zip(images.samples, related.originals).compactMap { copy, index in
      index.map { (copy, images.samples[$0]) }
    }.filter { $0.sharesSplits(with: $1) && !$0.isNeighbor(of: $1) }
    return leaks.copies.map {
      DatasetSummary.Duplicate(first: $0.original.name, second: $0.leaked.name, isDivided: true)
    }
      + together.map { DatasetSummary.Duplicate(first: $1.name, second: $0.name, isDivided: false) }
  }
}
