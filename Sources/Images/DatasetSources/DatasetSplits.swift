import Documents
import Images

extension DatasetSplit {
  /// The split names that tables and arrays may contain, for errors.
  static let expectedNames = "`training`, `validation` or `test`, or all of 0, 1 and 2"

  /// Parses the name of a split or of its folder; `nil` for other names.
  package init?(name: String) {
    switch name.lowercased() {
    case "training", "train": self = .training
    case "validation", "valid", "val": self = .validation
    case "testing", "test": self = .test
    default: return nil
    }
  }

  /// The splits that the values of a column or array stand for: names, or 0 for training, 1 for validation and 2 for
  /// test. Numbers are valid only if all three occur, since 0 and 1 alone can also mean no and yes.
  package static func splits(named values: Set<String>) -> [String: DatasetSplit] {
    var splits: [String: DatasetSplit] = [:]
    for value in values {
      splits[value] = DatasetSplit(name: value)
    }
    // pandas writes 1 as 1.0 if cells of the column were empty once.
    let numbers = values.compactMap { value in decimalNumber(value).map { (value, number: $0) } }
    guard Set(numbers.map(\.number)).isSuperset(of: [0, 1, 2]) else { return splits }
    for (value, number) in numbers {
      splits[value] = zip([0, 1, 2], allCases).first { $0.0 == number }?.1
    }
    return splits
  }

  package var index: Int { Self.allCases.firstIndex(of: self) ?? 0 }
}

extension DatasetManifest {
  /// Leaves out the images without a split if others have one, such as those in a folder beside `train` and `test`.
  mutating func removeImagesOutsideSplits() {
    let outside = entries.filter { $0.split == nil }
    guard outside.count < entries.count else { return }
    entries.removeAll { $0.split == nil }
    notes.add("Left out images outside the splits", outside.map(\.name))
  }

  /// Randomly assigns images to the splits that the files do not define. Missing test images are taken from the
  /// validation images, on which models are not trained. If several splits are missing, all images are reassigned.
  mutating func assignMissingSplits() {
    let defined = Set(entries.compactMap(\.split))
    let missing = DatasetSplit.allCases.filter { !defined.contains($0) }
    guard !missing.isEmpty, defined != [.validation, .test] else { return }
    guard missing.count == 1 else {
      entries.set(\.split, to: nil)
      randomSplits = DatasetSplit.allCases
      return
    }
    let divided: DatasetSplit = missing == [.test] ? .validation : .training
    entries.set(\.split, to: nil) { $0.split == divided }
    randomSplits = [divided] + missing
    notes.append(
      "The dataset has no \(missing[0].rawValue) images: they are taken from the \(divided.rawValue) images.")
  }

  /// Checks that every split has every class. If validation images lack one, they and the training images are divided
  /// again. The test images never change, since results on them are compared with other publications.
  package mutating func completeSplits(classes: [String], location: String) throws {
    func missingClasses(in split: DatasetSplit) -> [String] {
      guard !randomSplits.contains(split) else { return [] }
      let found = Set(entries.lazy.filter { $0.split == split }.map(\.label))
      return classes.filter { !found.contains($0) }
    }

    let gaps = [DatasetSplit.training, .test].map { ($0, missingClasses(in: $0)) }.filter { !$0.1.isEmpty }
    guard gaps.isEmpty else {
      var causes = gaps.map { "no images of \(ClassName.phrase($1)) in \($0.rawValue)" }
      let missing = gaps.flatMap(\.1)
      // These classes would be refused next.
      let unassigned = Dictionary(grouping: entries.filter { $0.split == nil }, by: \.label)
      let rare = classes.filter { !missing.contains($0) && unassigned[$0, default: []].count < randomSplits.count }
      if !rare.isEmpty {
        causes.append("too few images of \(ClassName.phrase(rare)) for \(randomSplits.map(\.rawValue).list("and"))")
      }
      let advice = ClassName.advice(omitting: missing + rare, of: classes)
      throw DatasetError(location, "\(causes.joined(separator: "; ")); every split needs every class\(advice)")
    }
    guard randomSplits.isEmpty, let name = missingClasses(in: .validation).first else { return }
    entries.set(\.split, to: nil) { $0.split != .test }
    randomSplits = [.training, .validation]
    notes.append(
      """
      The dataset's validation images lack the class \(quoted(name)): training and validation images are divided again.
      """
    )
  }

  /// Assigns augmented copies of a photograph to one split. Roboflow names copies of `1.jpg` like `1_jpg.rf.0a1b.jpg`.
  package mutating func groupAugmentedCopies() {
    // The splits of each photograph's copies; `nil` for those that are assigned later.
    var splits: [String: Set<DatasetSplit?>] = [:]
    for index in entries.indices {
      let entry = entries[index]
      guard case .unknown(let file) = entry.patient, file.contains(".rf."), let name = file.split(separator: "/").last,
        let suffix = name.firstMatch(of: /\.rf\.\w+\.\w+$/)
      else { continue }
      let photograph = "\(entry.label)/\(name[..<suffix.range.lowerBound])"
      splits[photograph, default: []].insert(entry.split)
      if entry.split == nil { entries[index].patient = .unknown(file: photograph) }
    }
    let count = splits.values.count { $0.count > 1 }
    guard count > 0 else { return }
    notes.append(
      """
      Augmented copies of \(count.counted("photograph")) are in several splits, as their names show: the splits are \
      not independent.
      """
    )
  }
}
