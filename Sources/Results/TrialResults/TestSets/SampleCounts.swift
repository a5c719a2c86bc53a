import Datasets
import Documents
import Images

/// The patients in each combination of fold, split, class and group. They are collected once, and then used to check
/// every `SampleRequirement`.
package struct SampleCounts {
  private struct Key: Hashable {
    let fold: Int
    let split: DatasetSplit
    let classIndex: Int
    let group: Int
    let hasMask: Bool
  }

  private let format: ImageFormat
  private let foldCount: Int
  private let hasPatients: Bool

  /// The set of patient numbers for each key. A patient may appear in several classes and groups.
  private var patients: [Key: Set<Int>] = [:]

  /// - Parameter folds: the images of each fold of a cross-validation, or of the only split.
  package init(_ folds: [ImageSets]) {
    format = folds[0].training.format
    foldCount = folds.count
    hasPatients = !folds[0].training.patientIndices.isEmpty
    var imageCount = 0
    for (fold, sets) in folds.enumerated() {
      for split in DatasetSplit.allCases {
        let images = sets[split]
        for image in 0..<images.count {
          let group = format.hasGroupColumn ? images.groupIndices[image] : 0
          let key = Key(
            fold: fold, split: split, classIndex: images.classIndices[image], group: group,
            hasMask: images.hasMask[image])
          patients[key, default: []].insert(hasPatients ? images.patientIndices[image] : imageCount + image)
        }
        imageCount += images.count
      }
    }
  }

  /// Returns the cells (such as classes or subgroups) that have fewer patients than a requirement needs, each with its
  /// number of patients in the fold where that number is smallest. For a requirement on the test split, the patients of
  /// all folds are counted together, since test results are pooled.
  package func shortfalls(of requirement: SampleRequirement) -> [(cell: String, count: Int)] {
    let isPooled = requirement.splits == [.test]
    var members: [String: [Int: Set<Int>]] = [:]
    for (key, numbers) in patients where requirement.splits.contains(key.split) {
      guard let name = name(ofClass: key.classIndex, group: key.group, hasMask: key.hasMask, in: requirement.cells)
      else { continue }
      members[name, default: [:]][isPooled ? 0 : key.fold, default: []].formUnion(numbers)
    }
    let names = format.classes.indices.flatMap { classIndex in
      (0..<(format.groups?.count ?? 1)).compactMap {
        name(ofClass: classIndex, group: $0, hasMask: true, in: requirement.cells)
      }
    }
    return names.uniqued().map { name in
      (name, (0..<(isPooled ? 1 : foldCount)).map { members[name]?[$0]?.count ?? 0 }.min() ?? 0)
    }
    .filter { $0.count < requirement.minPatientCount }
  }

  /// Returns a warning if a requirement is not met; otherwise `nil`.
  /// - Parameter subject: the method or the metric, with which the sentence begins.
  func warning(about requirement: SampleRequirement, of subject: String) -> DatasetWarning? {
    let found = shortfalls(of: requirement).map { "\($0.count) \($0.cell)" }
    guard !found.isEmpty else { return nil }
    let unit = "\(requirement.splits.map(\.rawValue).list("or")) \(hasPatients ? "patient" : "image")"
    let each =
      switch requirement.cells {
      case .subgroups: " of each class in each group"
      case .classes: " of each class"
      case .masksByClass: " of each class with a mask"
      case .positiveClass: " of the positive class"
      case .masks: " with a mask"
      case .all: ""
      }
    let place = foldCount > 1 && requirement.splits != [.test] ? "a fold has" : "there are"
    let problem =
      """
      \(subject) needs at least \(requirement.minPatientCount.counted(unit))\(each), but \(place) \
      \(found.shortList(maxCount: 3)).
      """
    return DatasetWarning(
      "\(problem) \(requirement.consequence)", details: "Add such images, or change the split.",
      canOverturnConclusion: true)
  }

  /// Returns the phrase that names the cell of images with this class, group and mask status, such as
  /// `of class benign`. A warning puts a count before the phrase. Returns `nil` if such images belong to none of the
  /// `cells`.
  private func name(ofClass classIndex: Int, group: Int, hasMask: Bool, in cells: SampleRequirement.Cells) -> String? {
    let ofClass = "of class \(format.classes[classIndex])"
    return switch cells {
    case .all: "in all"
    case .positiveClass: classIndex == format.positiveClass ? ofClass : nil
    case .classes: ofClass
    case .subgroups:
      format.hasGroupColumn && format.groups?[group] != ImageColumn.unknown
        ? format.groups.map { "\(ofClass) in group \($0[group])" } : nil
    case .masks: hasMask ? "with a mask" : nil
    case .masksByClass: hasMask && classIndex != format.backgroundClass ? "\(ofClass) with a mask" : nil
    }
  }
}
