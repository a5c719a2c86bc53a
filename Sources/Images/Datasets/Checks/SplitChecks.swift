import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing

/// Checks of classes, patients and splits.
extension DatasetChecks {
  /// A warning is issued if the largest class has more than this many times as many training images as the smallest.
  private static let maxImbalance = 3

  /// The number of patients that each class should have in a split. Results on fewer patients say little about others.
  private static let minPatients = 5

  func checkClassSizes() {
    guard settings.balance == .none, let counts = summary.splits.first?.imageCounts, let maxCount = counts.max(),
      let minCount = counts.min(), maxCount > Self.maxImbalance * minCount
    else { return }
    var warning = DatasetWarning(
      """
      Training classes are imbalanced: \(maxCount) images of \(className(maxCount, in: counts)), \(minCount) of \
      \(className(minCount, in: counts)). Arms that do not weight them may need `class_weights: balanced`.
      """)
    warning.isRemediedByClassWeights = true
    warn(warning)
  }

  func checkFoldCount() {
    guard case .random(let requested)? = settings.folds, let count = summary.foldCount, count < requested else {
      return
    }
    let groupsByClass = Dictionary(grouping: zip(samples, related.groups), by: \.0.classIndex)
    let groupCounts = summary.classes.indices.map { Set(groupsByClass[$0, default: []].map(\.1)).count }
    // If neither patients nor groups of related images explain the fold count, it was limited by the number of
    // counterexamples of a class.
    guard let counts = [patientCounts(samples), groupCounts].first(where: { $0.min() == count }) else { return }
    warn(
      """
      There are \(count) folds instead of \(requested), since the class \(className(count, in: counts)) \
      has only \(count) patients or distinct images. To leave it out, list the others in `classes`.
      """)
  }

  func checkDuplicates() {
    guard let first = summary.duplicates.first else { return }
    // In a cross-validation, the split of an image depends on the model.
    let examples = [(first.second, first.secondSplit), (first.first, first.firstSplit)].map {
      name, split -> SensitiveText in
      summary.foldCount == nil ? "\(names: name) (\(split.rawValue))" : "\(names: name)"
    }
    // Most datasets have a few duplicates, which hardly change a result unless the test set is small.
    let divided = Set(related.dividedPairs(among: samples).flatMap { [$0.original, $0.copy] })
    let tested = samples.indices.filter { samples[$0].fold != nil || samples[$0].split == .test }
    let affectsTest = 20 * divided.intersection(tested).count > tested.count
    warn(
      isSerious: affectsTest || 100 * summary.duplicateCount > samples.count, summary.duplicateCount, "image has",
      "images have",
      "a duplicate in another split, such as \(examples[0]) and \(examples[1]): the splits are not independent.")
  }

  func checkPatients() {
    let isNamed = samples.contains(where: \.patient.isNamed)
    // In a cross-validation, all images are tested.
    let isDivided = summary.foldCount == nil
    for split in summary.splits.map(\.split) where isDivided {
      let counts = patientCounts(samples.filter { $0.split == split })
      guard let fewest = counts.min(), fewest < Self.minPatients else { continue }
      let noun = isNamed ? "patients" : "images"
      let count = isNamed ? fewest.counted("patient") : "\(fewest)"
      warn("Few \(noun) in \(split.rawValue): \(count) of \(className(fewest, in: counts)).")
    }
    // Images of a patient resemble each other, so that many images of few patients say little about others.
    let test = isDivided ? samples.filter { $0.split == .test } : samples
    let counts = patientCounts(test)
    guard isNamed, let fewest = counts.min(), fewest < Self.minPatients, test.count > 2 * counts.reduce(0, +) else {
      return
    }
    let patients = "\(fewest.counted("patient")) of \(className(fewest, in: counts))"
    warn(
      isSerious: true,
      "The \(test.count) test images show only \(patients): accuracy on other patients may be far lower or higher.",
      testSetBias: "the test images show only \(patients)")
  }

  /// Warns of images without a view, which a classifier of patients ignores if it tells views apart.
  func checkViews() {
    let entries = images.entries
    let count = entries.count { $0.view ?? "" == "" }
    guard count < entries.count, !PatientFormat(entries, settings).views.isEmpty else { return }
    warn(
      isSerious: ManifestNote.kind(ofUnused: count, among: entries.count) == .warning, count, "image has",
      "images have", "no view. Such an image does not count for its patient, unless none of their images has a view.",
      details: "To use these images, give them a view, such as `other`.")
  }

  /// Warns if a component of the paths seems to identify the patient, the study file does not declare it, and some of
  /// these presumed patients have images in several splits.
  ///
  /// A pattern in `patients` is often a guess, which may have taken the angle in `30_ALWI.png` or the date in
  /// `20211212_ALWI.png` for the patient. Any other such component of the file names therefore causes the warning.
  /// Folders may be mere batches of an upload. They cause it only if they outnumber the pattern's patients, or divide
  /// most of those that have several images.
  func checkPatientFields() {
    let entries = images.entries.filter { $0.group != CounterexampleGroup.counterexamples.name }
    let known = Identifier(name: "", cells: entries.map { $0.patient.name ?? "" })
    let hasPattern = !settings.patients.patterns.isEmpty
    guard settings.source.layout != nil, hasPattern || (settings.patients == .unstated && known.count == 0) else {
      return
    }
    let parts = parts(of: entries)
    // If each image is a part of its own, the divided patients are those with several images.
    let divisibleCount = known.dividedCount(Array(entries.indices))
    let folders = Identifier(name: "", cells: entries.map { NSString(string: $0.path).deletingLastPathComponent })
    let finders = PatientFinder.all(in: entries).filter { finder in
      let field = finder.identifier
      let isFolder = folders.count > 0 && field.contains(folders)
      return !isFolder || field.count > known.count || 2 * known.dividedCount(field.values) > divisibleCount
    }
    guard let finder = finders.first(where: { $0.identifier.dividedCount(parts) > 0 }) else { return }
    let count = finder.identifier.dividedCount(parts)
    let line = [YAMLEntry.field("patients", finder.patterns.yamlValue)].yaml.dropLast()
    let dismissal = hasPattern ? "replace `patients` by `{patient}` in the pattern of `images`" : "set `patients: none`"
    let gap: SensitiveText =
      """
      This pattern does not match \(finder.unmatchedCount.counted("file")); without a further pattern, each such file \
      counts as a separate patient.
      """
    let areSplitsGiven = entries.contains { $0.split != nil }
    warn(
      isSerious: true,
      """
      A part of the paths seems to be the patient: it has \(finder.description). \(count) of them are in several \
      splits, so that accuracy on new patients may be far lower. If it is the patient, set `\(line)` in `data`\
      \(areSplitsGiven ? ", and describe the images without their splits" : ""); otherwise, \(dismissal).
      """, details: finder.unmatchedCount > 0 ? gap : nil,
      testSetBias: "test images seem to show patients that models were trained on")
  }

  /// Returns the number of the fold or split of each entry.
  private func parts(of entries: [ManifestEntry]) -> [Int?] {
    let byFile = Dictionary(samples.map { ($0.fileName, $0.splitOrFold) }) { first, _ in first }
    return entries.map { byFile[$0.name] }
  }

  /// Returns the number of patients of each class.
  private func patientCounts(_ samples: [Sample]) -> [Int] {
    let byClass = Dictionary(grouping: samples, by: \.classIndex)
    return summary.classes.indices.map { Set(byClass[$0, default: []].map(\.patient)).count }
  }

  /// Returns the name of the first class whose element in `counts`, which is indexed by class, equals `count`.
  private func className(_ count: Int, in counts: [Int]) -> String {
    summary.classes[counts.firstIndex(of: count) ?? 0]
  }
}
