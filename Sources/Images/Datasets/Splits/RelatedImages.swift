import DatasetSources
import Documents
import Files
import Images
import PixelProcessing

/// Images of a dataset that are not independent: copies, neighboring frames, and files of one patient.
struct RelatedImages {
  /// For each sample, the index of an earlier sample that it duplicates, or `nil` if it is not a duplicate.
  private(set) var originals: [Int?]

  /// Whether the DICOM headers tell patients apart, and the user has not denied it. Their IDs must not be displayed.
  private let hasHeaders: Bool

  /// Whether the headers join images, and whether they are the only source of the patients.
  let joinsHeaders: Bool
  let usesHeaders: Bool

  /// The patients of the samples as they were read, before copies join several of them.
  private let joined: JoinedPatients

  /// For each sample as it was read, the index of the first sample of its patient or file.
  var owners: [Int] { joined.owners }

  /// For each sample, the index of the first sample in its group of directly or indirectly related samples.
  private(set) var groups: [Int]

  /// The same for copies alone.
  private(set) var copyGroups: [Int]

  /// A description of how related images were recognized and kept in one split; `nil` if there are none.
  private(set) var grouping: String?

  /// Warnings about patients or related images that could not be kept in one split.
  private(set) var warnings: [DatasetWarning] = []

  init(_ samples: [Sample], settings: DatasetSettings, pixels: StoredPixels) {
    let finder = SimilarImageFinder(pixels: pixels, samples: samples, settings: settings)
    let rotatedPairs = finder.rotatedPairs()
    let (byDetails, byPixels) = finder.pairs()
    let augmentedPairs = settings.predatesVersion6 ? [] : finder.augmentedPairs()
    // The edges of a common padding can make whole images similar, while their centers still tell them apart.
    let similarPairs = [
      byDetails + rotatedPairs, rotatedPairs, augmentedPairs, settings.predatesVersion5 ? [] : byPixels,
    ]
    .flatMap { Self.distinctive($0, samples, settings) }.sorted { $0 < $1 }
    var originals = pixels.originals(of: samples, settings)
    // The outer slices of unrelated volumes are often blank.
    for (index, sample) in samples.enumerated() where originals[index] != nil && sample.file.stack.isVolume {
      if pixels.isBlank(sample) { originals[index] = nil }
    }
    for (first, second) in similarPairs where originals[second] == nil {
      originals[second] = first
    }
    self.originals = originals
    hasHeaders = settings.headerPatients != .ignored && Set(samples.compactMap(\.headerPatient)).count > 1
    let areNamed = samples.contains(where: \.patient.isNamed)
    let isCurrent = settings.headerPatients != nil
    let joins = hasHeaders && (isCurrent || settings.patients == .unstated && !areNamed)
    joinsHeaders = joins
    usesHeaders = joins && !areNamed
    joined = JoinedPatients(
      samples.map { ($0.patient, $0.fileName, isCurrent ? $0.site : nil, joins ? $0.file.stack.origin.patient : "") })
    // Some files may have a placeholder such as ANON.
    let mostJoined = Dictionary(grouping: zip(joined.owners, samples), by: \.0).values
      .map { Set($0.compactMap(\.1.patient.statedName)).count }.max()
    if let count = mostJoined, count >= 10, 5 * count > Set(samples.map(\.patient)).count {
      warnings.append(
        DatasetWarning("The DICOM headers join \(count) patients into one.", details: "\(DatasetWriter.headerAdvice)"))
    }

    func pairs(_ relatives: [Int?]) -> [(Int, Int)] { relatives.enumerated().map { ($0, $1 ?? $0) } }

    let ofCopies = pairs(originals) + similarPairs
    groups = connectedComponents(count: samples.count, pairs: pairs(joined.owners) + ofCopies)
    copyGroups = connectedComponents(count: samples.count, pairs: ofCopies)
  }

  /// Returns the hashes by which the patient of a sample is recognized in another dataset.
  func patientHashes(of sample: Sample) -> [UInt64] { sample.patientHashes(withHeader: hasHeaders) }

  /// Returns whether the dataset or a header says whom a sample shows.
  func knowsPatient(of sample: Sample) -> Bool {
    !sample.statedNames.isEmpty || joinsHeaders && sample.headerPatient != nil
  }

  /// Filters pairs of similar images. Pairs are dropped if they connect most images of a class, since similarity then
  /// does not indicate duplicates in that class.
  private static func distinctive(_ pairs: [(Int, Int)], _ samples: [Sample], _ settings: DatasetSettings) -> [(
    Int, Int
  )] {
    let groups = connectedComponents(count: samples.count, pairs: pairs)
    let counts = Dictionary(grouping: groups, by: \.self).mapValues(\.count)
    let classSizes = Dictionary(grouping: samples, by: \.classIndex).mapValues(\.count)
    let common = counts.filter { representative, count in
      2 * count > classSizes[samples[representative].classIndex, default: 0]
    }
    let others = pairs.filter { common[groups[$0.0]] == nil }
    // Groups of under 10 % of the images say nothing about the other pairs.
    guard 10 * common.values.reduce(0, +) >= samples.count else { return others }
    guard !settings.predatesVersion5 else { return [] }
    let alike = Dictionary(grouping: samples.indices.filter { common[groups[$0]] != nil }) { samples[$0].classIndex }
      .filter { 2 * $1.count > classSizes[$0, default: 0] }
    return others.filter { alike[samples[$0.0].classIndex] == nil && alike[samples[$0.1].classIndex] == nil }
  }

  /// Assigns related images to a common patient. Copies are not joined if the dataset names the patients, or if too few
  /// groups would remain for `splitCount` random splits.
  mutating func group(_ samples: inout [Sample], splitCount: Int, classes: [String]) {
    guard !samples.contains(where: \.patient.isNamed) else {
      for (index, patient) in joined.patients.enumerated() { samples[index].patient = patient }
      return
    }
    let sizes = Dictionary(grouping: groups, by: \.self).mapValues(\.count)
    let patients = zip(samples, groups).map { sample, group -> Patient in
      sizes[group] == 1 && !usesHeaders ? sample.patient : .related(samples[group].name)
    }
    for classIndex in classes.indices {
      let unassigned = samples.indices.filter { samples[$0].split == nil && samples[$0].classIndex == classIndex }
      let count = Set(unassigned.map { patients[$0] }).count
      guard !unassigned.isEmpty, count < splitCount else { continue }
      // Copies that end up in several splits get a warning. Too few patients are an error of the split.
      if usesHeaders { break }
      return
    }
    for (index, patient) in patients.enumerated() {
      samples[index].patient = patient
    }
  }

  /// Splits the samples again, so that linked patients stay together, or else warns that they cannot.
  mutating func keepTogether(
    _ linked: LinkedPatients, in samples: inout [Sample], assign: (inout [Sample]) throws -> Void
  ) {
    guard let together = linked.split(by: assign) else {
      warnings.append(
        DatasetWarning(
          "Too many patients share duplicates to keep them together: the patients alone decide the splits.",
          details: "Unless the duplicates are blank images, remove them, or correct their patients."))
      return
    }
    samples = together
    grouping = "Patients who share a duplicate or near-duplicate are in the same random split."
  }

  /// Returns the relations among some of the samples, after all were split.
  func subset(_ indices: [Int]) -> RelatedImages {
    let positions = Dictionary(uniqueKeysWithValues: zip(indices, 0...))
    var subset = self
    subset.originals = indices.map { originals[$0].flatMap { positions[$0] } }
    for path in [\RelatedImages.groups, \.copyGroups] {
      subset[keyPath: path] = indices.map { self[keyPath: path][$0] }.firstIndices
    }
    return subset
  }

  /// Describes how images were grouped, after all of them were assigned to splits, at random if `isRandom` is set.
  mutating func describe(_ samples: [Sample], isRandom: Bool, settings: DatasetSettings) {
    checkPatients(of: samples, settings)
    guard isRandom else { return }
    let copyCount = zip(samples, originals).count { sample, original in
      original.map { !sample.isNeighbor(of: samples[$0]) } ?? false
    }
    // `Leaks` reports copies in several splits.
    let isDivided = zip(samples, copyGroups).contains { !$0.sharesSplits(with: samples[$1]) }
    guard Double(copyCount) > Self.minCopies * Double(samples.count), !isDivided else { return }
    grouping =
      copyCount == 1
      ? "1 image is a duplicate or near-duplicate. It is in the same split as its original."
      : "\(copyCount) images are duplicates or near-duplicates. Each is in the same split as its original."
  }

  /// Warns if only some images have a patient, or if a study from before version 6 divides those of the headers.
  private mutating func checkPatients(of samples: [Sample], _ settings: DatasetSettings) {
    let own = samples.filter { $0.group != CounterexampleGroup.counterexamples.name }.uniqued(by: \.fileName)
    let unknown = own.filter { !knowsPatient(of: $0) }
    if let first = unknown.first, unknown.count < own.count, settings.patients != .eachFile {
      let text = "Images without a patient count as separate patients: \(unknown.count)"
      warnings.append(DatasetWarning(DatasetMessage(text, suchAs: quoted(first.fileName)), canOverturnConclusion: true))
    }
    guard hasHeaders, !joinsHeaders else { return }
    let known = samples.compactMap { sample in sample.headerPatient.map { ($0, Set([sample.splitOrFold])) } }
    let splits = Dictionary(known) { $0.union($1) }.values
    let count = splits.count { $0.count > 1 }
    guard count > 0 else { return }
    warnings.append(
      DatasetWarning(
        "\(count) of \(splits.count) patients in the DICOM headers are in several splits.",
        details: "A new study keeps them together.", canOverturnConclusion: true, topic: .leak))
  }

  private static let minCopies = 0.01
}

extension Sample {
  fileprivate var headerPatient: String? { TextNormalization.normalizedPatient(file.stack.origin.patient) }

  /// Returns a hash of each stated name of the patient, and on request one of the ID in the DICOM header.
  func patientHashes(withHeader: Bool) -> [UInt64] {
    let names = statedNames + (withHeader ? [file.stack.origin.patient] : [])
    return names.compactMap(TextNormalization.normalizedPatient).uniqued().map { name in
      Array("patient \(name)".utf8).withUnsafeBytes { BLAKE2b($0).shortDigest }
    }
  }

  /// Whether two different images are slices of one volume, or show a patient whom the dataset names.
  func isNeighbor(of other: Sample) -> Bool {
    guard case .named = patient else { return file === other.file }
    return patient == other.patient && (file === other.file || pixelPosition != other.pixelPosition)
  }
}
