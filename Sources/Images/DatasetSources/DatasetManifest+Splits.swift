import Documents
import Images

extension DatasetManifest {
  /// Leaves out the images without a split if others have one, such as those in a folder next to `train` and `test`.
  mutating func removeImagesOutsideSplits() {
    let outside = entries.filter { $0.split == nil }
    guard outside.count < entries.count else { return }
    entries.removeAll { $0.split == nil }
    notes.add(.omission, "Left out images outside the splits", files: outside.map(\.name))
  }

  /// Randomly assigns images to the splits that the files do not define. Missing test images are taken from the
  /// validation images, on which models are not trained. If several splits are missing, all images are reassigned.
  mutating func assignMissingSplits() {
    let defined = Set(entries.compactMap(\.split))
    let missing = DatasetSplit.allCases.filter { !defined.contains($0) }
    // Without training images, the dataset is not split again; `ensureSplitsContain` rejects it later.
    guard !missing.isEmpty, defined != [.validation, .test] else { return }
    guard missing.count == 1 else {
      entries.set(\.split, to: nil)
      randomSplits = DatasetSplit.allCases
      return
    }
    let source: DatasetSplit = missing == [.test] ? .validation : .training
    entries.set(\.split, to: nil) { $0.split == source }
    randomSplits = [source] + missing
    notes.append("The dataset has no \(missing[0].rawValue) images: they are taken from the \(source.rawValue) images.")
  }

  /// Splits the training and validation images again if the latter lack a class. The test images never change, since
  /// results on them are compared with published results.
  /// - Throws: `DatasetError` if the training or test images lack a class.
  package mutating func ensureSplitsContain(classes: [String], location: String) throws {
    try requireTrainingAndTestImages(of: classes, location: location)
    guard randomSplits.isEmpty, let name = missingClasses(classes, in: .validation).first else { return }
    entries.set(\.split, to: nil) { $0.split != .test }
    randomSplits = [.training, .validation]
    notes.append(
      "The dataset's validation images lack the class \(quoted(name)): training and validation images are split again.")
  }

  private func requireTrainingAndTestImages(of classes: [String], location: String) throws {
    var missing: [String] = []
    var causes: [String] = []
    for split in [DatasetSplit.training, .test] where !randomSplits.contains(split) {
      let names = missingClasses(classes, in: split)
      missing += names
      if !names.isEmpty { causes.append("no images of \(ClassName.phrase(names)) in \(split.rawValue)") }
    }
    guard !missing.isEmpty else { return }
    // The suggested `classes` also excludes those that are too small for the random splits, or it would fail too.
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

  /// Keeps the augmented copies of an image in one random split, and adds a note if predefined splits separate them.
  /// Roboflow names copies of `1.jpg` like `1_jpg.rf.0a1b.jpg`.
  package mutating func groupAugmentedCopies() {
    // The splits of each original's copies; `nil` for those that are assigned later.
    var splits: [String: Set<DatasetSplit?>] = [:]
    for index in entries.indices {
      let entry = entries[index]
      guard case .unknown(let file) = entry.patient, file.contains(".rf."), let name = file.split(separator: "/").last,
        let suffix = name.firstMatch(of: /\.rf\.\w+\.\w+$/)
      else { continue }
      let original = "\(entry.label)/\(name[..<suffix.range.lowerBound])"
      splits[original, default: []].insert(entry.split)
      // Treating the copies of an original as one patient keeps them in the same random split.
      if entry.split == nil { entries[index].patient = .unknown(file: original) }
    }
    let count = splits.values.count { $0.count > 1 }
    guard count > 0 else { return }
    let copies = "Augmented copies of \(count.counted("photograph"))"
    notes.append("\(copies) are in several splits, according to their file names: the splits are not independent.")
  }
}
