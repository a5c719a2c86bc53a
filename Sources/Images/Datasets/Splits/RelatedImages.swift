import DatasetSources
import Documents
import Files
import Images
import PixelProcessing

/// Images of a dataset that are not independent: copies, neighboring frames, and files of one patient.
struct RelatedImages {
  /// For each sample, the index of an earlier sample that it duplicates, or `nil` if it is not a duplicate.
  private(set) var originals: [Int?]

  /// For each sample, the patient in its DICOM header, which must not be displayed. It is empty unless the headers tell
  /// patients apart: anonymized files may all have the same ID, or none.
  private let headerPatients: [String?]

  /// Whether the DICOM headers are the source of the patients, since the study file states none.
  let usesHeaders: Bool

  /// For each sample, the index of the first sample of its patient or file, before copies join several of them.
  let owners: [Int]

  /// For each sample, the index of the first sample in its group of directly or indirectly related samples.
  private(set) var groups: [Int]

  /// The same for copies alone, and for the patients in the headers if `usesHeaders`.
  private(set) var copyGroups: [Int]
  private(set) var headerGroups: [Int]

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
    let ids = samples.map { TextNormalization.normalizedPatient($0.file.stack.origin.patient) }
    headerPatients = Set(ids.compactMap(\.self)).count > 1 ? ids : []
    usesHeaders =
      !headerPatients.isEmpty && settings.patients == .unstated && !samples.contains(where: \.patient.isNamed)

    func pairs(_ relatives: [Int?]) -> [(Int, Int)] { relatives.enumerated().map { ($0, $1 ?? $0) } }

    let ofHeaders = usesHeaders ? pairs(zip(ids, ids.firstIndices).map { $0 == nil ? nil : $1 }) : []
    let ofCopies = pairs(originals) + similarPairs
    groups = connectedComponents(count: samples.count, pairs: pairs(samples.patientNumbers) + ofHeaders + ofCopies)
    copyGroups = connectedComponents(count: samples.count, pairs: ofCopies)
    headerGroups = connectedComponents(count: samples.count, pairs: ofHeaders)
    owners = usesHeaders ? headerGroups : samples.map(\.patient).firstIndices
  }

  /// Returns the number of patients in the headers whose images are in several splits.
  func dividedHeaderCount(in samples: [Sample]) -> Int {
    let known = zip(headerPatients, samples).compactMap { id, sample in id.map { ($0, Set([sample.splitOrFold])) } }
    return Dictionary(known) { $0.union($1) }.values.count { $0.count > 1 }
  }

  /// Returns whether the images of some patient have several IDs in their headers.
  func mixesHeaders(in samples: [Sample]) -> Bool {
    let known = zip(headerPatients, samples).compactMap { id, sample in id.map { (sample.patient, Set([$0])) } }
    return Dictionary(known) { $0.union($1) }.values.contains { $0.count > 1 }
  }

  /// Returns the hashes by which the patient of a sample is recognized in another dataset.
  func patientHashes(of sample: Sample) -> [UInt64] { sample.patientHashes(withHeader: !headerPatients.isEmpty) }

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

  /// Assigns related images to a common patient, unless the dataset names the patients, or copies leave too few groups
  /// for `splitCount` random splits.
  mutating func group(_ samples: inout [Sample], splitCount: Int, classes: [String]) {
    guard !samples.contains(where: \.patient.isNamed) else { return }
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
    for path in [\RelatedImages.groups, \.copyGroups, \.headerGroups] {
      subset[keyPath: path] = indices.map { self[keyPath: path][$0] }.firstIndices
    }
    return subset
  }

  /// Describes how images were grouped, after all of them were assigned to splits, at random if `isRandom` is set.
  mutating func describe(_ samples: [Sample], isRandom: Bool) {
    compareHeaders(with: samples)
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

  /// Warns if the patients in the DICOM headers are missing, or contradict the stated ones.
  private mutating func compareHeaders(with samples: [Sample]) {
    let known = zip(headerPatients, samples).compactMap { id, sample in id.map { (id: $0, sample: sample) } }
    let idCount = Set(known.map(\.id)).count
    let dividedCount = dividedHeaderCount(in: samples)
    if dividedCount > 0, !usesHeaders {
      let fix = "Correct the patients, or do not state them."
      warnings.append(
        DatasetWarning(
          "\(dividedCount) of \(idCount) patients in the DICOM headers are in several splits.", details: fix,
          canOverturnConclusion: true, topic: .leak))
    }
    let unknownCount = headerPatients.count - known.count
    if usesHeaders, unknownCount > 0 {
      let text = "Images without a patient in their DICOM headers count as separate patients: \(unknownCount)."
      warnings.append(DatasetWarning("\(text)", canOverturnConclusion: true))
    }
    guard !usesHeaders else { return }
    let patientCount = Set(known.map(\.sample.patient)).count
    let hasOneToOne = Set(known.map { [$0.id: $0.sample.patient] }).count == min(idCount, patientCount)
    guard !hasOneToOne else { return }
    warnings.append(
      DatasetWarning(
        """
        The DICOM headers contradict the stated patients: the images of \(patientCount.counted("patient")) have \
        \(idCount) patient IDs, and these do not correspond one to one.
        """, details: "To use the headers, do not state the patients.", canOverturnConclusion: true))
  }

  private static let minCopies = 0.01
}

extension Sample {
  /// Returns a hash of the patient's name if it is stated, and on request one of the ID in the DICOM header.
  func patientHashes(withHeader: Bool) -> [UInt64] {
    let names = [patient.statedName, withHeader ? file.stack.origin.patient : nil].compactMap(\.self)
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
