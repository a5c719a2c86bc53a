import DatasetSources
import Documents
import Foundation
import Images

/// An overview of how a dataset was interpreted and what was left out. `heatsweep check` and `heatsweep run` print it
/// first.
package struct DatasetAccount: Codable, Sendable, Equatable {
  package struct Row: Codable, Sendable, Equatable {
    /// What the row is about, such as `patient`.
    package let topic: String

    package let text: String

    package init(_ topic: String, _ text: String) {
      self.topic = topic
      self.text = text
    }
  }

  /// The size of the dataset, such as `299 images of 158 patients`.
  package let size: String

  package var rows: [Row]

  /// A sentence for each reason why images, rows, masks or values are not used, with their number.
  package let omissions: [String]

  /// The names of the columns that are used for something other than screening: as placeholders in paths, or as
  /// folds.
  package let otherUses: [String]

  init(_ dataset: DatasetBuilder, labels: [LabelSummary]) {
    otherUses = dataset.manifest.columnNames.others.filter { name in
      dataset.settings.source.layout?.pathFields.contains(name) == true || dataset.settings.folds == .column(name)
    }
    let samples = dataset.images.samples
    let hasPatients = dataset.hasPatients
    size =
      samples.count.counted("image")
      + (hasPatients ? " of \(Set(samples.map(\.patient)).count.counted("patient"))" : "")
    rows = dataset.sourceRows + dataset.volumeRows + dataset.patientRows + dataset.labelRows(labels)
    rows += [Row("masks", dataset.maskText), Row("split", dataset.splitText + (hasPatients ? ", by patient" : ""))]
    let excluded =
      dataset.excludedCount > 0 ? ["Left out images whose class is not in `classes`: \(dataset.excludedCount)."] : []
    omissions = dataset.manifest.notes(ofKinds: .omission, .missingImages, .unused).map(\.text) + excluded
  }
}

extension DatasetBuilder {
  fileprivate typealias Row = DatasetAccount.Row

  private var layout: DatasetLayout? { settings.source.layout }

  private func fileName(_ path: String) -> String { URL(filePath: path).lastPathComponent }

  /// Returns where a field comes from: its column, the paths, or an array.
  private func origin(column: String?) -> String {
    column.map { "column \($0)" } ?? (layout == nil ? "an array" : "the paths")
  }

  fileprivate var sourceRows: [Row] {
    guard let layout else { return [Row("images", fileName(settings.source.path))] }
    let patterns = layout.images.map(\.text).joined(separator: ", ")
    let images = layout.isFolder ? "a folder per class" : "\(patterns) in \(fileName(layout.root))"
    let row = Row("images", layout.isTableOnly ? "column \(layout.table?.columns["image"] ?? "image")" : images)
    guard let paths = layout.table?.paths, !paths.isEmpty else { return [row] }
    let (all, used) = manifest.rowCounts
    return [
      row, Row("table", "\(paths.map(fileName).list("and")): \(used < all ? "\(used) of " : "")\(all.counted("row"))"),
    ]
  }

  fileprivate var volumeRows: [Row] {
    let count = images.files.count(where: \.stack.isVolume)
    let learned = images.samples.count(where: \.file.stack.isVolume).counted("slice")
    let others = images.unselectedSlices.isEmpty ? "" : ", and \(images.unselectedSlices.count) more for tests only"
    return count == 0 ? [] : [Row("volumes", "\(count), with \(learned)\(others)")]
  }

  /// The source of the patients, followed by some patients with their files.
  fileprivate var patientRows: [Row] {
    guard hasPatients else {
      return [
        Row("patient", "\(settings.patients == .eachFile ? "none" : "not stated"): each file counts as one patient")
      ]
    }
    let patterns = settings.patients.patterns.map(\.text)
    let hasField = layout?.pathFields.contains(FieldName.patient) == true
    let hasOrigin = manifest.columnNames.patient != nil || hasField || patterns.isEmpty && !related.usesHeaders
    let sources =
      (hasOrigin ? [origin(column: manifest.columnNames.patient)] : []) + patterns
      + (related.joinsHeaders ? ["the DICOM headers"] : [])
    let examples = PatientExamples(images.samples.map { ($0.patient, $0.fileName) })
    return [Row("patient", sources.list("and"))] + examples.lines.map { Row("", $0) }
  }

  fileprivate func labelRows(_ labels: [LabelSummary]) -> [Row] {
    let source =
      if !manifest.labelColumns.isEmpty {
        labels.count { $0.isFinding } == 1 ? "its own column" : "their own columns"
      } else if let layout, manifest.columnNames.label == nil, !layout.hasLabelField {
        layout.maskClass == nil ? "the annotations" : "the masks"
      } else {
        origin(column: manifest.columnNames.label)
      }
    guard let policy = settings.labelPolicy else {
      let counts = Dictionary(images.samples.map { ($0.classIndex, 1) }, uniquingKeysWith: +)
      let names = classes.enumerated().map { "\($1) (\(counts[$0, default: 0]))" }
      let order = settings.areClassesOrdered == true ? ", in ascending order" : ""
      return [Row("classes", "\(names.shortList(maxCount: 6))\(order), from \(source)")]
    }
    let names = labels.filter { $0.isFinding && $0.omission == nil }.map { label in
      "\(label.name) (\(images.samples.count { $0.labels[label.name] == .positive }))"
    }
    let meanings = ImageLabels.Value.allCases.reversed().compactMap { meaning in
      let values = manifest.labelValues.filter { policy.value(of: $0) == meaning }.map { $0.isEmpty ? "blank" : $0 }
      let use = meaning == .uncertain && policy.uncertain != .ignore ? " (\(policy.uncertain) in training)" : ""
      return values.isEmpty ? nil : "\(values.shortList(maxCount: 3)) = \(meaning)\(use)"
    }
    return [Row("labels", "\(names.shortList(maxCount: 8)), from \(source)")]
      + (meanings.isEmpty ? [] : [Row("values", meanings.joined(separator: "; "))])
  }

  fileprivate var maskText: String {
    let count = images.samples.count { ([$0.mask] + $0.masksByLabel.values).contains { $0.position != nil } }
    guard count > 0 else { return "none" }
    let source = (settings.maskFolder ?? settings.annotations).map(fileName) ?? layout?.masks?.text
    let owner = settings.labelPolicy == nil ? "" : images.masksByLabel.isEmpty ? ", shared by all labels" : ", by label"
    return "\(source.map { "\($0): " } ?? "")\(count.counted("image"))\(owner)"
  }

  fileprivate var splitText: String {
    let files = settings.splitFiles?.entries.map { fileName($0.path) }.list("and")
    if let folds = settings.folds {
      let count = Set(images.samples.map(\.fold)).count
      return switch folds {
      case .random: files.map { "\(count) folds from \($0)" } ?? "\(count) random folds"
      case .sites: "\(count) folds, one per site"
      case .column(let name): "\(count) folds from column \(name)"
      }
    }
    let counts = DatasetSplit.allCases.map { split in "\(images.samples.count { $0.split == split }) \(split.rawValue)"
    }.joined(separator: ", ")
    guard manifest.randomSplits.count < DatasetSplit.allCases.count else { return "\(counts), at random" }
    let sampled = manifest.randomSplits.last.map {
      "; \($0.rawValue) is taken from \(manifest.randomSplits[0].rawValue)"
    }
    return "\(counts), from \(files ?? origin(column: manifest.columnNames.split))\(sampled ?? "")"
  }
}
