import DatasetSources
import Documents
import Foundation
import Parallelism
import PixelProcessing
import Processes
import Randomness

/// Splits the paths of images into fields, and tests whether each field with repeated values identifies the patient.
/// The result is only proposed for the study file or mentioned in a warning. It never changes a dataset.
struct PatientFinder: Sendable {
  /// The reason for which a field seems to be the patient, from the weakest to the strongest.
  enum Evidence: Comparable, Sendable {
    /// Images with the same value look alike, but the values are words rather than identifiers, so they may also be
    /// breeds or places.
    case similarKinds

    /// The field is at the start of the file names, and each value has so few images that keeping them in one split
    /// costs nothing.
    case smallGroups

    case counter
    case similarity
    case word
  }

  /// The patterns for the field `patients`. There are several if paths have several forms.
  private(set) var patterns: [WildcardPattern] = []

  /// The weakest evidence among the fields that `patterns` extract.
  private(set) var evidence = Evidence.word

  /// The patient of each image; `nil` if no pattern matches.
  private(set) var patients: [String?]

  /// The fraction of images that must share their patient with another image of their class.
  private static let minSharedFraction = 0.05

  private static let minPatients = Identifier.minCount

  /// The maximum number of presumed patients, and of images per patient, that are read to test a field.
  private static let sampleSize = (patients: 24, images: 6)

  /// The z-score that the similarity within patients must exceed, relative to random groupings of the same images.
  private static let minScore = 5.0

  /// Returns the finders that a study file may start with: that of the field after a keyword such as `patient` or
  /// `video`, or else one for each field that seems to be the patient, the outermost first.
  static func proposals(in entries: [ManifestEntry]) -> [PatientFinder] {
    finders(for: candidates(in: entries), in: entries)
  }

  /// Returns a finder for each field that may be the patient, even if another field follows a keyword: a patient may
  /// have several videos or cases.
  static func all(in entries: [ManifestEntry]) -> [PatientFinder] {
    let fields = repeatedFields(in: entries)
    let named = keywordField(among: fields).map { [($0, Evidence.word)] } ?? []
    return finders(for: named + withEvidence(fields, in: entries), in: entries)
  }

  private static func finders(for candidates: [(PathField, Evidence)], in entries: [ManifestEntry]) -> [PatientFinder] {
    candidates.map { PatientFinder(entries, startingWith: $0) }.uniqued(by: \.patients.firstIndices)
  }

  /// Adds patterns for the paths that the first field does not match.
  private init(_ entries: [ManifestEntry], startingWith first: (PathField, Evidence)) {
    patients = entries.map { _ in nil }
    while patterns.count < 3 {
      let indices = entries.indices.filter { patients[$0] == nil }
      let next = patterns.isEmpty ? first : Self.candidates(in: indices.map { entries[$0] }).first
      guard let (field, evidence) = next else { break }
      patterns.append(field.pattern)
      self.evidence = min(self.evidence, evidence)
      for (index, value) in zip(indices, field.values) {
        patients[index] = value
      }
    }
  }

  /// A description of the finding, such as ``38 values such as `ALWI`, whose images look alike``.
  var description: DatasetMessage {
    let names = Set(patients.compactMap(\.self))
    let reason =
      switch evidence {
      case .similarKinds, .similarity: "whose images look alike"
      case .smallGroups: "of which some have several images"
      case .counter: "whose images are numbered from the start"
      case .word: "which the paths call patients or series"
      }
    return DatasetMessage(
      "\(names.count) values such as \(quoted(names.min() ?? "")), \(reason)",
      withoutNames: "\(names.count) values, \(reason)")
  }

  /// The number of images that no pattern matches.
  var unmatchedCount: Int { patients.count { $0 == nil } }

  var identifier: Identifier { Identifier(name: "", cells: patients.map { $0 ?? "" }) }

  /// Returns the field that follows a keyword. If there is none, returns all fields that seem to be the patient.
  private static func candidates(in entries: [ManifestEntry]) -> [(PathField, Evidence)] {
    let fields = repeatedFields(in: entries)
    return keywordField(among: fields).map { [($0, .word)] } ?? withEvidence(fields, in: entries)
  }

  private static func repeatedFields(in entries: [ManifestEntry]) -> [PathField] {
    PathField.all(in: entries.map(\.path)).filter { isRepeated($0, in: entries) }
  }

  /// Returns the outermost field that follows a keyword such as `patient` or `video`.
  private static func keywordField(among fields: [PathField]) -> PathField? {
    fields.enumerated().first { index, field in
      // A number such as the 1 in `video1` may restart for each value of an earlier field, and is then not unique.
      field.hasPatientKeyword && fields[..<index].allSatisfy { $0.distinctValues.count <= field.distinctValues.count }
    }?.element
  }

  /// Returns the fields whose images look alike, are numbered per value, or form small groups.
  private static func withEvidence(_ fields: [PathField], in entries: [ManifestEntry]) -> [(PathField, Evidence)] {
    fields.filter { $0.distinctValues.count >= minPatients && !$0.hasOtherMeaning }.compactMap { field in
      let groups = Dictionary(grouping: zip(field.values, entries).filter { $0.0 != nil }, by: \.0)
        .sorted { $0.key ?? "" < $1.key ?? "" }.map { $0.value.map(\.1) }
      let matchedCount = field.values.count { $0 != nil }
      // A value that occurs in a third of the images or more is a prefix such as `IMG`, not a patient.
      guard groups.allSatisfy({ 3 * $0.count < matchedCount }) else { return nil }
      if lookAlike(groups) { return (field, field.hasIdentifiers ? .similarity : .similarKinds) }
      guard field.hasIdentifiers else { return nil }
      if areCounted(groups) { return (field, .counter) }
      return areSmallAndLeading(field, in: entries) ? (field, .smallGroups) : nil
    }
  }

  /// Returns whether the field's values repeat within classes, and are not determined by the class, split, site, view
  /// and group.
  private static func isRepeated(_ field: PathField, in entries: [ManifestEntry]) -> Bool {
    // A volume may have an entry per slice.
    let matched = zip(field.values, entries).filter { $0.0 != nil }.uniqued(by: \.1.path)
    let sizes = Dictionary(grouping: matched) { [$0, $1.label] }.values.map(\.count)
    let sharedCount = sizes.filter { $0 > 1 }.reduce(0, +)
    guard sharedCount > 0, Double(sharedCount) >= minSharedFraction * Double(matched.count) else { return false }
    let known = Dictionary(grouping: matched) { [$1.label, $1.split?.rawValue, $1.site, $1.view, $1.group] }
    return known.values.contains { Set($0.map(\.0)).count > 1 }
  }

  /// Returns whether the field is in the common prefix of the file names that share a value, and has at most two images
  /// per value on average. Later parts of names, such as parts of hashes, can be equal by chance.
  private static func areSmallAndLeading(_ field: PathField, in entries: [ManifestEntry]) -> Bool {
    let groups = Dictionary(grouping: zip(field.values, entries), by: \.0)
    let shared = groups.filter { $1.count > 1 }
    guard groups[nil] == nil, 2 * groups.count >= entries.count, shared.count >= minPatients else { return false }
    return shared.allSatisfy { value, members in
      let names = members.map { NSString(string: $1.path).lastPathComponent }
      return names.reduce(names[0]) { $0.commonPrefix(with: $1) }.contains(value ?? "")
    }
  }

  /// Returns whether, in at least 90 % of the groups with several images, the last number in the file names is a
  /// counter that starts at 0 or 1.
  private static func areCounted(_ groups: [[ManifestEntry]]) -> Bool {
    let several = groups.filter { $0.count > 1 }
    let countedCount = several.count { group in
      let numbers = group.compactMap { ImageFileName($0.path).stem.split { !$0.isNumber }.last.flatMap { Int($0) } }
      return Set(numbers).count == group.count && numbers.allSatisfy { $0 <= group.count }
    }
    return several.count >= 2 * minPatients && 10 * countedCount >= 9 * several.count
  }

  /// Returns whether images in the same group look more alike than random images of the same class, using a permutation
  /// test.
  private static func lookAlike(_ groups: [[ManifestEntry]]) -> Bool {
    let sampled = groups.filter { $0.count > 1 }.evenlySpacedSample(of: sampleSize.patients)
    let all = sampled.enumerated().flatMap { group, entries in
      entries.evenlySpacedSample(of: sampleSize.images).map { (group: group, entry: $0) }
    }
    let entries = all.map(\.entry)
    let descriptors = concurrentMap(entries.count, threads: AvailableCores.count) { descriptor(of: entries[$0]) }
    let images = zip(all, descriptors).compactMap { image, descriptor in
      descriptor.map { (group: image.group, label: image.entry.label, descriptor: $0) }
    }
    let classes = Dictionary(grouping: images, by: \.label).sorted { $0.key < $1.key }.map { _, images in
      let mean = images.map(\.descriptor).reduce(.zero, +) / Float(images.count)
      return (groups: images.map(\.group), descriptors: images.map { normalized($0.descriptor - mean) })
    }

    // The test statistic: the sum of the correlations within groups, after the images of each class are permuted by
    // `order`.
    func similarity(order: (Int) -> [Int]) -> Double {
      classes.reduce(0) { total, images in
        var sums = [SIMD64<Float>](repeating: .zero, count: sampled.count)
        for (group, index) in zip(images.groups, order(images.groups.count)) {
          sums[group] += images.descriptors[index]
        }
        return sums.reduce(total) { $0 + Double(($1 * $1).sum()) }
      }
    }

    var random = RandomGenerator(seed: 1)
    let chance = (0..<50).map { _ in similarity { random.permutation(of: $0) } }
    let mean = chance.reduce(0, +) / Double(chance.count)
    let deviation = (chance.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(chance.count - 1)).squareRoot()
    // The lower bound of 0.1 prevents rounding errors from deciding the test if all permutations give the same
    // similarity.
    return similarity { Array(0..<$0) } > mean + minScore * max(deviation, 0.1)
  }

  /// Returns an 8 x 8 grayscale thumbnail of an image, or of a volume's middle slice, normalized to mean 0 and L2 norm
  /// 1. Returns `nil` if the file cannot be read; the study reports such files later.
  private static func descriptor(of entry: ManifestEntry) -> SIMD64<Float>? {
    var entry = entry
    entry.mask = nil
    if case .series(let files) = entry.pixels { entry.pixels = .image(files[files.count / 2]) }
    guard let stack = try? StackReader.read(entry, reducingTo: PixelSize(rows: 32, columns: 32)), !stack.slices.isEmpty
    else { return nil }
    let slice = stack.slices[stack.slices.count / 2]
    let rowLength = stack.size.columns * stack.channels
    var sums = SIMD64<Float>.zero
    var counts = SIMD64<Float>.zero
    for row in 0..<stack.size.rows {
      for column in 0..<8 {
        let values = slice[
          (row * rowLength + column * rowLength / 8)..<(row * rowLength + (column + 1) * rowLength / 8)]
        sums[8 * row / stack.size.rows * 8 + column] += values.reduce(0, +)
        counts[8 * row / stack.size.rows * 8 + column] += Float(values.count)
      }
    }
    let means = sums / pointwiseMax(counts, .one)
    return normalized(means - means.sum() / 64)
  }

  private static func normalized(_ vector: SIMD64<Float>) -> SIMD64<Float> {
    vector / max((vector * vector).sum().squareRoot(), 1e-6)
  }
}
