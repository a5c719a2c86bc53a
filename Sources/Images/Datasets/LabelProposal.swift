import DatasetSources
import Documents
import Foundation

/// The reading of a folder as a multi-label dataset, from a table or from annotations.
struct LabelProposal {
  /// A few images with two labels are more likely mistakes, or strays in a dataset of classes.
  private static let minMultiLabelFraction = 0.05

  private static let maxTableCount = 20

  private(set) var settings: DatasetSettings
  private(set) var manifest: DatasetManifest

  /// Returns the reading that describes most images; `nil` if there is none.
  /// - Parameter replacesNumbers: whether the classes would otherwise be numbers in paths, to which any label is
  ///   preferred.
  static func best(in folder: String, tables: [String], replacesNumbers: Bool) -> LabelProposal? {
    let listed = layouts(of: tables).compactMap { LabelProposal($0, annotations: nil) }
    if var largest = listed.max(by: { $0.manifest.entries.count < $1.manifest.entries.count }),
      replacesNumbers || largest.hasSeveralLabelsPerImage
    {
      largest.addObjects(from: tables.filter(CSVTable.seemsToHaveBoxes) + annotations(in: folder))
      return largest
    }
    guard var layout = PatternProposer(folder: folder)?.proposal.layout.withoutExplicitMasks else { return nil }
    layout.images = layout.images.map { $0.renaming("label", to: "number") }
    // A table in a subfolder is joined to the patterns.
    if layout.table != nil, let joined = LabelProposal(layout, annotations: nil), joined.hasSeveralLabelsPerImage {
      return joined
    }
    layout.table = nil
    return annotations(in: folder).lazy.compactMap { LabelProposal(layout, annotations: $0) }
      .first { replacesNumbers || $0.hasSeveralLabelsPerImage || $0.manifest.labels.count == 1 }
  }

  /// Throws the error that keeps a table with a column per label from being read.
  static func validate(tables: [String]) throws {
    for var layout in layouts(of: tables) {
      layout.labelRule = .several(LabelPolicy())
      if let listing = try? ImageListing(layout), listing.hasLabelColumns { _ = try listing.manifest() }
    }
  }

  private static func layouts(of tables: [String]) -> [DatasetLayout] {
    tables.prefix(maxTableCount).compactMap { path in
      var detector = ColumnDetector(path: path)
      return (ColumnDetector.wellKnownColumns(in: path) ?? detector?.columns()).map { .table(path, columns: $0) }
    }
  }

  /// Fails unless some label has enough images.
  private init?(_ layout: DatasetLayout, annotations: String?) {
    var layout = layout
    layout.labelRule = .several(LabelPolicy())
    settings = DatasetSettings(source: .files(layout))
    settings.annotations = annotations
    guard let manifest = try? settings.manifest().withMasks(of: settings) else { return nil }
    self.manifest = manifest
    let counts = manifest.findings.map { label in manifest.entries.count { $0.labels[label] == .present } }
    guard counts.contains(where: { min($0, manifest.entries.count - $0) >= MultiLabel.minPatientCount }) else {
      return nil
    }
  }

  private var hasSeveralLabelsPerImage: Bool {
    let findings = Set(manifest.findings)
    let count = manifest.entries.count { findings.intersection($0.labels.present).count > 1 }
    return Double(count) >= Self.minMultiLabelFraction * Double(manifest.entries.count)
  }

  /// Returns the files and folders that may have the objects, the most likely first.
  static func annotations(in folder: String) -> [String] {
    let names = ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted()
    return names.filter { $0.lowercased().hasPrefix("annotations") }.map { "\(folder)/\($0)" } + [folder]
  }

  private mutating func addObjects(from paths: [String]) {
    for path in paths where manifest.entries.allSatisfy({ $0.mask == nil }) {
      var annotated = settings
      annotated.annotations = path
      guard let masked = try? manifest.withMasks(of: annotated) else { continue }
      settings = annotated
      manifest = masked
    }
  }

  /// Remarks for the user on this reading, and on others.
  var notes: [String] {
    let source = settings.source.layout?.table?.path.map { quoted(URL(filePath: $0).lastPathComponent) }
    let note = "each label in \(source ?? "the annotations") gets an experiment: \(manifest.findings.quotedList())"
    let others = manifest.columnNames.others.filter {
      !manifest.labelColumns.contains($0) && ColumnMeaning(name: $0) == .unknown
    }
    guard manifest.labelColumns.count == 1, let first = others.first else { return [note] }
    return [
      note,
      "if the class is in \(others.quotedList()), replace `labels` by `label: \(YAMLText.scalar(first))` in `columns`",
    ]
  }
}
