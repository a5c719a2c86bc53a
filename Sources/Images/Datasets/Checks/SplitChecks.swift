import DatasetSources
import Documents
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

  func checkFoldNames() {
    guard case .column(let name)? = settings.folds,
      let column = TableColumns.index(of: name, among: manifest.columnNames.others)
    else { return }
    for note in Folds.notes(onNames: samples.compactMap { $0.cells.dropFirst(column).first }.uniqued()) {
      warn(DatasetWarning(note: note))
    }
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
      "The \(test.count) test images show only \(patients): accuracy on other patients may be far lower or higher.")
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

  private func patientCounts(_ samples: [Sample]) -> [Int] {
    let byClass = Dictionary(grouping: samples, by: \.classIndex)
    return summary.classes.indices.map { Set(byClass[$0, default: []].map(\.patient)).count }
  }

  /// Returns the name of the first class whose element in `counts`, which is indexed by class, equals `count`.
  private func className(_ count: Int, in counts: [Int]) -> String {
    summary.classes[counts.firstIndex(of: count) ?? 0]
  }
}
