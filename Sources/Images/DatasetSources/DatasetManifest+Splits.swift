import Documents
import Images

/// Decides which images keep the split that the dataset defines. The others get `split == nil`, which means that they
/// are assigned later, at random, to one of `randomSplits`.
extension DatasetManifest {
  /// Leaves out the images without a split if others have one, such as those in a folder next to `train` and `test`.
  mutating func removeImagesOutsideSplits() {
    let outside = entries.filter { $0.split == nil }
    guard outside.count < entries.count else { return }
    entries.removeAll { $0.split == nil }
    notes.add(
      .omission, "Left out images outside the splits", files: outside.map(\.name), classes: outside.map(\.classes))
  }

  /// Marks the images from which the splits that the dataset lacks will be sampled.
  mutating func markSplitsForRandomAssignment() {
    switch Set(entries.compactMap(\.split)) {
    case [.training, .validation, .test]: break
    case [.training, .test]: markImages(of: .training, asSourceOf: .validation)
    case [.training, .validation]: markImages(of: .validation, asSourceOf: .test)
    case [.validation, .test]:
      // Training images are never taken from these. `requireTrainingAndTestImages` reports their absence.
      break
    default:
      // A single split, such as a lone folder `test`, is treated like none.
      entries.set(\.split, to: nil)
      randomSplits = DatasetSplit.allCases
    }
  }

  private mutating func markImages(of source: DatasetSplit, asSourceOf missing: DatasetSplit) {
    entries.set(\.split, to: nil) { $0.split == source }
    randomSplits = [source, missing]
    notes.append("The dataset has no \(missing.rawValue) images: they are taken from the \(source.rawValue) images.")
  }

  /// Marks the training and validation images for random assignment if the dataset's validation split lacks a class.
  /// The test images never change, since results on them are compared with published results.
  package mutating func discardValidationSplit(ifLackingAnyOf classes: [String]) {
    guard randomSplits.isEmpty, let name = missingClasses(classes, in: .validation).first else { return }
    entries.set(\.split, to: nil) { $0.split != .test }
    randomSplits = [.training, .validation]
    notes.append(
      "The dataset's validation images lack the class \(quoted(name)): training and validation images are split again.")
  }

  /// - Throws: `DatasetError` if the training or test split is not among `randomSplits`, and lacks a class.
  package func requireTrainingAndTestImages(of classes: [String], location: String) throws {
    var missing: [String] = []
    var causes: [String] = []
    for split in [DatasetSplit.training, .test] where !randomSplits.contains(split) {
      let names = missingClasses(classes, in: split)
      missing += names
      if !names.isEmpty { causes.append("no images of \(ClassName.phrase(names)) in \(split.rawValue)") }
    }
    guard !missing.isEmpty else { return }
    // The `classes` setting that the error suggests must also omit classes with too few images, or the next run fails.
    let unassigned = Dictionary(grouping: entries.filter { $0.split == nil }, by: \.label)
    let rare = classes.filter { !missing.contains($0) && unassigned[$0, default: []].count < randomSplits.count }
    if !rare.isEmpty {
      causes.append("too few images of \(ClassName.phrase(rare)) for \(randomSplits.map(\.rawValue).list("and"))")
    }
    let advice = ClassName.advice(omitting: missing + rare, of: classes)
    throw DatasetError(location, "\(causes.joined(separator: "; ")); every split needs every class\(advice)")
  }

  private func missingClasses(_ classes: [String], in split: DatasetSplit) -> [String] {
    let found = Set(entries.lazy.filter { $0.split == split }.map(\.label))
    return classes.filter { !found.contains($0) }
  }
}
