import Columns
import DatasetSources
import Documents
import Images
import PixelProcessing
import Randomness

/// Assigns every sample to a split.
struct SplitAssigner {
  let settings: DatasetSettings
  let classes: [String]
  let columnNames: ColumnNames

  /// The labels of a multi-label dataset. The split is stratified by all of them.
  let labels: [String]

  private var location: String { settings.source.path }

  /// - Parameter randomSplits: the splits to which samples without a split are randomly assigned.
  func assign(_ samples: inout [Sample], randomSplits: [DatasetSplit], seed: UInt64) throws {
    try checkPatients(samples, randomSplits)
    if let folds = settings.folds {
      guard randomSplits.count == DatasetSplit.allCases.count else {
        throw DatasetError(location, "remove `split.folds` from the study file: the dataset defines the splits")
      }
      switch folds {
      case .sites: return try assignSites(&samples, seed: seed)
      case .random(let count): try assignFolds(&samples, maxCount: count, seed: seed)
      case .column(let name): try assignFolds(&samples, column: name)
      }
    } else {
      try assignCounterexamples(&samples, seed: seed)
      let fractions = try fractions(randomSplits)
      if !randomSplits.isEmpty {
        let names = randomSplits.map(\.rawValue)
        let assignment = try randomAssignment(samples, fractions, names: names, seed: seed)
        for (index, split) in assignment {
          samples[index].split = randomSplits[split]
        }
      }
      // Counterexamples of a patient who also has other images get the split of those images, so that no patient is in
      // two splits.
      let others = samples.filter { stratum(of: $0) < classes.count }
      let splits = Dictionary(others.map { ($0.patient, $0.split) }) { first, _ in first }
      for index in samples.indices where stratum(of: samples[index]) >= classes.count {
        if let split = splits[samples[index].patient] { samples[index].split = split }
      }
    }
    for split in DatasetSplit.allCases {
      let found = Set(samples.lazy.filter { $0.split == split }.map(\.classIndex))
      let missing = classes.indices.filter { !found.contains($0) }.map { classes[$0] }
      guard !missing.isEmpty else { continue }
      throw DatasetError(
        location,
        "no images of \(ClassName.phrase(missing)) in \(split.rawValue); every split needs every class"
          + ClassName.advice(omitting: missing, of: classes))
    }
  }

  /// The fraction of each random split, normalized to a sum of 1.
  private func fractions(_ randomSplits: [DatasetSplit]) throws -> [Double] {
    if randomSplits.isEmpty, settings.splitFractions != nil {
      throw DatasetError(location, "remove `split` from the study file: the dataset defines the splits")
    }
    let fractions = settings.splitFractions ?? .standard
    if randomSplits.contains(.test), fractions.test == nil {
      throw DatasetError(location, "missing `split.test`: the dataset does not define a test set")
    }
    if !randomSplits.contains(.test), let fractions = settings.splitFractions, fractions.test != nil {
      throw DatasetError(location, "remove `split.test` from the study file: the dataset defines the test set")
    }
    let all = [fractions.training, fractions.validation, fractions.test ?? 0]
    let selected = randomSplits.map { all[$0.index] }
    let sum = selected.reduce(0, +)
    return selected.map { $0 / sum }
  }

  /// Checks that the files assign all images of a patient to the same split, or leave all of them unassigned.
  private func checkPatients(_ samples: [Sample], _ randomSplits: [DatasetSplit]) throws {
    let firsts = samples.patientNumbers
    let divided = samples.indices.filter { index in
      // Files that only seem to be of the same patient cause a warning instead.
      if case .related = samples[index].patient { false } else { samples[index].split != samples[firsts[index]].split }
    }
    guard let first = divided.first else { return }
    let undecided = randomSplits.map(\.rawValue).joined(separator: " or ")
    let names = [firsts[first], first].map { samples[$0].split?.rawValue ?? undecided }
    let others = divided.map { samples[$0].patient }.uniqued().dropFirst().map(\.description)
    let listed = others.count > 20 ? Array(others.prefix(20)) + ["others"] : others
    throw DatasetError(
      location,
      "images of \(samples[first].patient.description) are in several splits: \(names.list("and"))"
        + (others.isEmpty ? "" : ". So are the images of \(others.count) more: \(listed.list("and"))")
        + ". Keep each patient in one split, or describe the images without their splits: use `*` for their folders in "
        + "`images`, or rename the column")
  }

  /// Assigns all samples to folds, fewer than `maxCount` if a class has fewer patients. A patient who
  /// already has a fold keeps it.
  private func assignFolds(_ samples: inout [Sample], maxCount: Int, seed: UInt64) throws {
    let patientCounts = Dictionary(grouping: samples, by: stratum(of:)).values.map { Set($0.map(\.patient)).count }
    let given = Dictionary(
      samples.compactMap { sample in sample.fold.map { (sample.patient, $0) } }, uniquingKeysWith: min)
    let count =
      given.values.max().map { $0 + 1 } ?? max(min(maxCount, patientCounts.min() ?? 0), SplitFractions.minFolds)
    let fractions = [Double](repeating: 1 / Double(count), count: count)
    let names = (1...count).map { "fold \($0)" }
    for (index, random) in try randomAssignment(samples, fractions, names: names, seed: seed) {
      let fold = given[samples[index].patient] ?? random
      samples[index].fold = fold
      samples[index].split = DatasetSplit(fold: fold)
    }
  }

  private func assignFolds(_ samples: inout [Sample], column: String) throws {
    let folds = try ColumnFolds(
      column, of: samples, classes: samples.map { classes[$0.classIndex] }, names: columnNames, location: location)
    for (index, fold) in folds.indices.enumerated() {
      samples[index].fold = fold
      samples[index].split = DatasetSplit(fold: fold)
    }
  }

  /// Returns one stratum number for each label that is known to be positive or negative in an image. The numbers are
  /// negative, to distinguish them from class indices.
  private func labelStrata(of sample: Sample) -> [Int] {
    labels.enumerated().compactMap { index, label in
      sample.labels[label].classIndex.map { -1 - 2 * index - $0 }
    }
  }

  /// Makes each site a fold (leave-one-site-out). One fifth of each site's patients are used for validation whenever
  /// another site is tested. No site is needed just for validation, so two sites suffice.
  private func assignSites(_ samples: inout [Sample], seed: UInt64) throws {
    if let sample = samples.first(where: { $0.site == nil }) {
      throw DatasetError(
        location,
        "`split.folds`: \(quoted(sample.name)) has no site. Name it by `{site}` in `images`, or by a column `site`")
    }
    let sites = ColumnCoding.sites(of: samples)
    let names = sites.values
    let folds = sites.indices
    guard (2...Folds.maxCount).contains(names.count) else {
      throw DatasetError(location, expected: "2 to \(Folds.maxCount) sites for `split.folds`", found: "\(names.count)")
    }
    let firsts = samples.patientNumbers
    if let index = samples.indices.first(where: { folds[$0] != folds[firsts[$0]] }) {
      throw DatasetError(
        location,
        """
        `split.folds`: \(quoted(samples[index].name)) and \(quoted(samples[firsts[index]].name)) are from different \
        sites, but show one patient or are copies. If each site numbers its own patients, make the site a part of the \
        patient's name
        """)
    }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "sites"))
    var isForValidation: [Patient: Bool] = [:]
    var counts: [[Int]: Int] = [:]
    for index in random.permutation(of: samples.count) where isForValidation[samples[index].patient] == nil {
      let sample = samples[index]
      let stratum = [folds[index], sample.classIndex]
      // The first patient is for training.
      isForValidation[sample.patient] = counts[stratum, default: 0] % 5 == 1
      counts[stratum, default: 0] += 1
    }
    for (index, fold) in folds.enumerated() {
      samples[index].fold = fold
      samples[index].isForValidation = isForValidation[samples[index].patient]
      samples[index].split = DatasetSplit(fold: fold, isForValidation: samples[index].isForValidation)
    }
    for (fold, isValidation) in names.indices.flatMap({ [($0, false), ($0, true)] }) {
      let found = Set(samples.lazy.filter { $0.fold != fold && $0.isForValidation == isValidation }.map(\.classIndex))
      guard let missing = classes.indices.first(where: { !found.contains($0) }) else { continue }
      throw DatasetError(
        location,
        """
        `split.folds`: without the site \(quoted(names[fold])), too few patients of class \(quoted(classes[missing])) \
        remain for training and validation. Use random folds, such as `folds: 5`
        """)
    }
  }

  /// Assigns half of the counterexamples to the training images, and the others to the test images.
  private func assignCounterexamples(_ samples: inout [Sample], seed: UInt64) throws {
    let indices = samples.indices.filter { stratum(of: samples[$0]) >= classes.count }
    guard !indices.isEmpty else { return }
    let counterexamples = indices.map { samples[$0] }
    let assignment = try randomAssignment(counterexamples, [0.5, 0.5], names: ["training", "test"], seed: seed)
    for (index, part) in assignment {
      samples[indices[index]].split = part == 0 ? .training : .test
    }
  }

  /// Returns the stratum of a sample: its class index, plus the number of classes if it is a counterexample. Each split
  /// thus gets both ordinary images and counterexamples.
  private func stratum(of sample: Sample) -> Int {
    let isCounterexample =
      settings.counterexampleFolder != nil && sample.group == CounterexampleGroup.counterexamples.name
    return sample.classIndex + (isCounterexample ? classes.count : 0)
  }

  /// Randomly assigns the samples that have no split to parts (splits or folds), by patient and stratified by class.
  /// `fractions` and `names` have one element per part, and the result has an index in `samples` and a part index for
  /// each assigned sample.
  private func randomAssignment(
    _ samples: [Sample], _ fractions: [Double], names: [String], seed: UInt64
  ) throws -> [(sample: Int, part: Int)] {
    let unassigned = samples.indices.filter { samples[$0].split == nil }
    let distinct = unassigned.map { samples[$0].patient }.uniqued()
    let patientIndices = Dictionary(uniqueKeysWithValues: zip(distinct, distinct.indices))
    let patients = unassigned.map { patientIndices[samples[$0].patient] ?? 0 }
    var counts = [[Int: Int]](repeating: [:], count: patientIndices.count)
    for (index, patient) in zip(unassigned, patients) {
      for stratum in [stratum(of: samples[index])] + labelStrata(of: samples[index]) {
        counts[patient][stratum, default: 0] += 1
      }
    }
    var patientCounts = [Int](repeating: 0, count: classes.count)
    for stratum in counts.flatMap(\.keys) where stratum >= 0 {
      patientCounts[stratum % classes.count] += 1
    }
    let rare = zip(classes, patientCounts).filter { $1 < names.count }
    if let (name, count) = rare.first {
      let noun = samples.contains { $0.patient.isNamed } ? "patients" : "images"
      let problem =
        rare.count == 1
        ? "class \(quoted(name)) has too few \(noun): \(count)"
        : "\(rare.count) classes have too few \(noun): \(rare.map { "\(quoted($0)) (\($1))" }.list("and"))"
      throw DatasetError(
        location,
        "\(problem). At least \(names.count) are needed, one each for \(names.joined(separator: ", "))"
          + ClassName.advice(omitting: rare.map(\.0), of: classes))
    }
    guard let assignment = StratifiedPatientSplit.splits(counts: counts, fractions: fractions, seed: seed) else {
      throw DatasetError(
        location,
        "the patients cannot be split so that every split has every class: too many have images of several classes")
    }
    return zip(unassigned, patients).map { (sample: $0, part: assignment[$1]) }
  }
}

/// Assigns patients to splits at random, so that each split gets its fraction of every class, by iterative
/// stratification (Sechidis et al., "On the Stratification of Multi-label Data", 2011). Classes are processed from the
/// rarest to the most frequent. Each patient goes to a split that has no image of the class yet, or else to the split
/// that is furthest below its target count for the class.
package enum StratifiedPatientSplit {
  /// An attempt can leave a split without images of some class if patients have images of several classes.
  private static let maxAttempts = 100

  /// Returns each patient's split as an index in `fractions`, or `nil` if no attempt gave every split every class.
  /// - Parameter counts: for each patient, the number of images keyed by class. Negative keys are used for
  ///   stratification, but a split is allowed to lack them.
  package static func splits(counts: [[Int: Int]], fractions: [Double], seed: UInt64) -> [Int]? {
    for attempt in 0..<maxAttempts {
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "split", "\(attempt)"))
      let order = random.permutation(of: counts.count)
      if let splits = splits(counts: counts, fractions: fractions, order: order) { return splits }
    }
    return nil
  }

  private static func splits(counts: [[Int: Int]], fractions: [Double], order: [Int]) -> [Int]? {
    var splits = [Int?](repeating: nil, count: counts.count)
    // For each split, the number of images per class.
    var imageCounts = [[Int: Int]](repeating: [:], count: fractions.count)
    var totalImageCounts: [Int: Int] = [:]
    var patientsByClass: [Int: [Int]] = [:]
    for patient in order {
      for (classIndex, count) in counts[patient] {
        totalImageCounts[classIndex, default: 0] += count
        patientsByClass[classIndex, default: []].append(patient)
      }
    }
    for (classIndex, patients) in patientsByClass.sorted(by: { ($0.value.count, $0.key) < ($1.value.count, $1.key) }) {
      for patient in patients where splits[patient] == nil {
        let lacking = fractions.indices.filter { imageCounts[$0][classIndex] == nil }
        let candidates = lacking.isEmpty ? Array(fractions.indices) : lacking

        func deficit(_ split: Int) -> Double {
          fractions[split] * Double(totalImageCounts[classIndex, default: 0])
            - Double(imageCounts[split][classIndex, default: 0])
        }

        // There is at least one split; ties go to the first.
        let split = candidates.dropFirst().reduce(candidates[0]) { deficit($1) > deficit($0) ? $1 : $0 }
        splits[patient] = split
        imageCounts[split].merge(counts[patient], uniquingKeysWith: +)
      }
    }
    // Patients without images are in the first split.
    let required = patientsByClass.keys.filter { $0 >= 0 }
    return imageCounts.allSatisfy { required.allSatisfy($0.keys.contains) } ? splits.map { $0 ?? 0 } : nil
  }
}
