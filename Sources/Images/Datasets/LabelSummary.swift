import DatasetSources
import Documents
import Images
import PixelProcessing

/// The numbers of images with each value of one label in a multi-label dataset.
package struct LabelSummary: Codable, Sendable, Equatable {
  package let name: String

  /// Whether the field `labels` includes it; see `DatasetManifest.findings`.
  package let isFinding: Bool

  /// The numbers of images in which the label is positive, negative, uncertain and missing, in this order.
  private let counts: [Int]

  var maskCount = 0

  /// The reason why no model can be trained and tested for the label; `nil` if one can.
  let omission: String?

  /// - Parameter samples: the images, with their splits.
  static func all(in manifest: DatasetManifest, samples: [Sample]) -> [LabelSummary] {
    let findings = Set(manifest.findings)
    return manifest.labels.map { label in
      let values = samples.map { $0.labels[label] }
      let byClass = [1, 0].map { index in zip(samples, values).filter { $1.classIndex == index }.map(\.0) }
      let shortage = zip(byClass, ["with it", "without it"]).compactMap { members, phrase in
        Self.shortage(of: members, among: samples).map { "\($0.count) \(phrase)\($0.place)" }
      }
      let isValid = MultiLabel.classes(of: label).allSatisfy(ClassName.isValid)
      return LabelSummary(
        name: label, isFinding: findings.contains(label),
        counts: [.positive, .negative, .uncertain, .missing].map { value in values.count { $0 == value } },
        omission: isValid ? shortage.first : "not a valid name of a class")
    }
  }

  private static func shortage(of members: [Sample], among all: [Sample]) -> (count: String, place: String)? {
    let count = Set(members.map(\.patient)).count
    guard count >= MultiLabel.minPatientCount else {
      let noun = all.contains(where: \.patient.isNamed) ? "patient" : "image"
      return (count.counted(noun), ", but at least \(MultiLabel.minPatientCount) are needed")
    }
    let foldCount = (all.compactMap(\.fold).max() ?? 0) + 1
    // If the folds are sites, a site is tested even if it has only one class, so the test split may lack this class.
    let needed = DatasetSplit.allCases.filter { $0 != .test || all[0].isForValidation == nil }
    for tested in 0..<foldCount {
      let splits = members.map { sample in
        sample.fold.map {
          DatasetSplit(fold: ($0 - tested + foldCount) % foldCount, isForValidation: sample.isForValidation)
        } ?? sample.split
      }
      if let empty = needed.first(where: { !splits.contains($0) }) {
        return ("no \(empty.rawValue) image", foldCount > 1 ? " for fold \(tested + 1)" : "")
      }
    }
    return nil
  }

  /// The sentence that says why the label has no experiment; `nil` if it can have one.
  package var omissionSentence: String? { omission.map { "The label \(quoted(name)) is left out: \($0)." } }

  /// Returns the table for the page of `heatsweep check`.
  package static func table(of labels: [LabelSummary]) -> TextTable {
    let titles = ["Label", "positive", "negative", "uncertain", "missing", "masks"]
    let rows = labels.map {
      [$0.name] + $0.counts.map(String.init) + [$0.omission == nil ? "\($0.maskCount)" : "left out"]
    }
    return TextTable([titles] + rows)
  }
}
