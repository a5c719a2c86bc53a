import DatasetSources
import Documents
import Images
import PixelProcessing

/// Images of a dataset that are not independent: copies, neighboring frames, and files of one patient.
struct RelatedImages {
  /// For each sample, the index of an earlier sample that it duplicates, or `nil` if it is not a duplicate.
  private(set) var originals: [Int?]

  /// The columns and DICOM attributes that may identify patients. Their values must not be displayed.
  private let identifiers: [Identifier]

  /// The `identifiers` that are used to group the samples into patients. Empty if the study file names the patients.
  private(set) var patientSources: [Identifier] = []

  /// For each sample, the index of the first sample in its group of directly or indirectly related samples.
  private(set) var groups: [Int]

  /// A description of how related images were recognized and kept in one split; `nil` if there are none.
  private(set) var grouping: String?

  /// Warnings about patients or related images that could not be kept in one split.
  private(set) var warnings: [DatasetWarning] = []

  /// - Parameter columns: the columns that may identify patients, with a value per sample.
  init(_ samples: [Sample], columns: [Identifier], settings: DatasetSettings, pixels: StoredPixels) {
    let finder = SimilarImageFinder(pixels: pixels, samples: samples)
    let rotatedPairs = finder.rotatedPairs()
    // The edges of a common padding can make whole images similar, while their centers still tell them apart.
    let similarPairs = [finder.pairs() + rotatedPairs, rotatedPairs].flatMap { Self.distinctive($0, samples) }
      .sorted { $0 < $1 }
    var originals = pixels.originals(of: samples)
    // The outer slices of unrelated volumes are often blank.
    for (index, sample) in samples.enumerated() where originals[index] != nil && sample.file.stack.isVolume {
      if pixels.isBlank(sample) { originals[index] = nil }
    }
    for (first, second) in similarPairs where originals[second] == nil {
      originals[second] = first
    }
    self.originals = originals
    let areUnnamed = settings.patients == .unstated && !samples.contains(where: \.patient.isNamed)
    identifiers =
      (areUnnamed ? Self.identifiers(of: samples) : []) + columns.filter(\.repeats)
    func pairs(_ relatives: [Int?]) -> [(Int, Int)] { relatives.enumerated().map { ($0, $1 ?? $0) } }
    var ofPatients = pairs(samples.patientNumbers)
    // Identifiers with too few values to fill the splits are not used for grouping if there are others. They only get a
    // warning.
    let splittable = identifiers.filter { $0.canBeSplit(classes: samples.map(\.classIndex)) }
    for identifier in splittable.isEmpty ? identifiers : splittable where areUnnamed {
      let joined =
        ofPatients + pairs(zip(identifier.values, identifier.values.firstIndices).map { $0 == nil ? nil : $1 })
      // Two unrelated columns would chain nearly all images together.
      let components = connectedComponents(count: samples.count, pairs: joined).map(String.init)
      guard patientSources.isEmpty || Identifier(name: "", cells: components).repeatsLikePatients,
        settings.folds != .sites || identifier.dividedCount(samples.map(\.site)) == 0
      else { continue }
      ofPatients = joined
      patientSources.append(identifier)
    }
    groups = connectedComponents(count: samples.count, pairs: ofPatients + pairs(originals) + similarPairs)
  }

  /// Returns the patient IDs in the DICOM files as an identifier, or else the study IDs, provided that they vary and
  /// some have several images. Anonymized files may all have the same patient ID, or none.
  private static func identifiers(of samples: [Sample]) -> [Identifier] {
    let all = [\FileOrigin.patient, \.study].map { attribute in
      Identifier(name: "the DICOM files", cells: samples.map { $0.file.stack.origin[keyPath: attribute] })
    }
    return Array(all.filter { $0.count > 1 && $0.repeats }.prefix(1))
  }

  /// Filters pairs of similar images. Pairs are dropped if they connect most images of a class, since similarity then
  /// does not indicate duplicates.
  private static func distinctive(_ pairs: [(Int, Int)], _ samples: [Sample]) -> [(Int, Int)] {
    let groups = connectedComponents(count: samples.count, pairs: pairs)
    let counts = Dictionary(grouping: groups, by: \.self).mapValues(\.count)
    let classSizes = Dictionary(grouping: samples, by: \.classIndex).mapValues(\.count)
    let common = counts.filter { representative, count in
      2 * count > classSizes[samples[representative].classIndex, default: 0]
    }
    // If the affected classes are rare (under 10 % of the images), the pairs in the other classes are kept.
    guard 10 * common.values.reduce(0, +) < samples.count else { return [] }
    return pairs.filter { common[groups[$0.0]] == nil }
  }

  /// Assigns related images to a common patient, unless the dataset names the patients, or there are too few groups for
  /// `splitCount` random splits.
  mutating func group(_ samples: inout [Sample], splitCount: Int, classes: [String]) {
    guard !samples.contains(where: \.patient.isNamed) else { return }
    let sizes = Dictionary(grouping: groups, by: \.self).mapValues(\.count)
    let patients = zip(samples, groups).map { sample, group -> Patient in
      sizes[group] == 1 && patientSources.isEmpty ? sample.patient : .related(samples[group].name)
    }
    for classIndex in classes.indices {
      let unassigned = samples.indices.filter { samples[$0].split == nil && samples[$0].classIndex == classIndex }
      let count = Set(unassigned.map { patients[$0] }).count
      guard !unassigned.isEmpty, count < splitCount else { continue }
      // Patients and copies that end up in several splits get a warning.
      patientSources = []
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
    subset.groups = indices.map { groups[$0] }.firstIndices
    return subset
  }

  /// Returns the pairs of duplicates that are in different splits for at least one model, as indices in `samples`.
  func dividedPairs(among samples: [Sample]) -> [(original: Int, copy: Int)] {
    originals.enumerated().compactMap { copy, original in
      guard let original, !samples[original].sharesSplits(with: samples[copy]) else { return nil }
      return (original, copy)
    }
  }

  /// Describes how images were grouped, after all of them were assigned to splits, at random if `isRandom` is set.
  mutating func describe(_ samples: [Sample], isRandom: Bool) {
    for identifier in identifiers {
      let dividedCount = identifier.dividedCount(samples.map(\.splitOrFold))
      let unknownCount = identifier.values.count { $0 == nil }
      if dividedCount > 0 {
        warn(
          """
          \(dividedCount) of \(identifier.count) patients are in several splits, according to \(identifier.name): \
          models are tested on patients that they were trained on, and accuracy on new patients may be far lower.
          """)
      } else if unknownCount > 0, isRandom {
        let text = "Images without a patient in \(identifier.name) count as separate patients: \(unknownCount)."
        warnings.append(DatasetWarning("\(text)", canOverturnConclusion: true))
      }
    }
    guard isRandom else { return }
    if !patientSources.isEmpty, identifiers.allSatisfy({ $0.dividedCount(samples.map(\.splitOrFold)) == 0 }) {
      grouping = """
        heatsweep guesses that there are \(Set(samples.map(\.patient)).count) patients, by \
        \(patientSources.map(\.name).list("and")). If that is wrong, the images of a real patient may be in several \
        splits. \(Self.remedy)
        """
      return
    }
    let copyCount = zip(samples, originals).count { sample, original in
      original.map { !sample.isNeighbor(of: samples[$0]) } ?? false
    }
    // Another check reports copies in several splits.
    guard Double(copyCount) > Self.minCopies * Double(samples.count), dividedPairs(among: samples).isEmpty else {
      return
    }
    grouping =
      copyCount == 1
      ? "1 image is a duplicate or near-duplicate. It is in the same split as its original."
      : "\(copyCount) images are duplicates or near-duplicates. Each is in the same split as its original."
  }

  private mutating func warn(_ text: String) {
    warnings.append(
      DatasetWarning(
        "\(text) \(Self.remedy)", canOverturnConclusion: true,
        testSetBias: "test images show patients that models were trained on"))
  }

  private static let minCopies = 0.01

  private static let remedy =
    "To change the guess, name the `patient` in `columns` or in a pattern, or set `patients: none`."
}

extension Sample {
  /// Whether two different images are slices of one volume, or show a patient whom the dataset names.
  func isNeighbor(of other: Sample) -> Bool {
    guard case .named = patient else { return file === other.file }
    return patient == other.patient && (file === other.file || pixelPosition != other.pixelPosition)
  }
}

/// Returns, for each node in `0..<count`, the smallest node of its connected component in the graph whose edges are
/// `pairs`.
private func connectedComponents(count: Int, pairs: [(Int, Int)]) -> [Int] {
  var parents = Array(0..<count)

  func root(of number: Int) -> Int {
    var node = number
    while parents[node] != node {
      // Skipping a parent keeps later searches short.
      parents[node] = parents[parents[node]]
      node = parents[node]
    }
    return node
  }

  for (first, second) in pairs {
    let a = root(of: first)
    let b = root(of: second)
    parents[max(a, b)] = min(a, b)
  }
  return (0..<count).map(root)
}
