import Columns
import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes
import Randomness
import Statistics

/// The results of testing a dataset's columns for association with the class, together with the study file's choices of
/// the group column and of columns that are not shortcuts.
package struct ColumnScreening: Codable, Sendable, Equatable {
  /// The screened columns, sorted by decreasing mutual information with the class.
  package var columns: [ScreenedColumn]

  /// The names of the columns that were not tested because they are constant or contain identifiers or free text.
  package var unscreened: [String] = []

  /// The name of the column that assigns the images to groups, or `nil` if the images have no groups.
  package var group: String?

  package init(columns: [ScreenedColumn] = [], group: String? = nil) {
    self.columns = columns
    self.group = group
  }

  /// Tests all columns, including those listed in `not_shortcuts`, so that listing a column there does not change the
  /// results for the other columns.
  /// - Parameter samples: all images, with their splits.
  init(_ codings: [ColumnCoding], unscreened: [String], samples: [Sample], classCount: Int) {
    let training = samples.filter { $0.fold != nil || $0.split == .training }
    let tested = samples.filter { $0.fold == nil && $0.split == .test }
    let classes = training.map(\.classIndex)
    let patients = training.patientNumbers
    let testPatients = tested.patientNumbers
    let trainingColumns = ColumnCoding.columns(of: training, by: codings)
    let testColumns = ColumnCoding.columns(of: tested, by: codings)
    let testClasses = tested.map(\.classIndex)
    let test = AssociationTest(
      classes: classes, patients: patients, columnCount: max(codings.count { $0.kind != .property }, 1))
    let screened = concurrentMap(codings.count, threads: AvailableCores.count) { index in
      let column = trainingColumns[index]
      var random = RandomGenerator(seed: 1)
      // The column that marks counterexamples is not tested, since the user has chosen how many each class has. Image
      // properties are not tested either, since they have already passed a stricter test.
      let isAssociated =
        column.kind == .property
        || (column.values != CounterexampleGroup.names
          && test.isAssociated(column.indices) { random.permutation(of: $0) })
      var screened = ScreenedColumn(
        column, classes: classes, classCount: classCount, patients: patients, isAssociated: isAssociated)
      screened.setTestImages(testColumns[index], classes: testClasses, patients: testPatients)
      return screened
    }
    columns = descendingOrder(of: screened.map(\.information)).map { screened[$0] }
    self.unscreened = unscreened
  }

  /// The column that `heatsweep run FOLDER` uses as the group, or `nil` if no column qualifies. Image properties, such
  /// as color, never qualify, since only the user knows whether they are true signs of the class.
  package var proposedGroup: ScreenedColumn? { columns.first { $0.canBecomeGroup && $0.kind != .property } }

  /// Returns whether the dataset has a column, whether it was screened or not.
  package func hasColumn(named name: String) -> Bool {
    !Set(columns.map(\.name) + unscreened).isDisjoint(with: [name, DocumentField.truncated(name)])
  }

  /// A copy with only the columns that reports show: suspected shortcuts, the group column and the site.
  package var reported: ColumnScreening {
    ColumnScreening(columns: columns.filter { $0.isNamed || $0.name == group || $0.kind == .site }, group: group)
  }

  /// Returns the message that only the user can decide whether a column is a shortcut.
  /// - Parameter name: the column to use in the message's example.
  package static func disclaimer(example name: String) -> String {
    """
    heatsweep cannot know whether a column is a shortcut: it may restate the class, be a true sign of the class, or be \
    invisible in the images. To declare that a column is not a shortcut, set `not_shortcuts: \
    [\(YAMLText.scalar(name))]` in `data`, and run the study with another `--output`.
    """
  }

  /// Returns a copy with the study file's `group` and `not_shortcuts` applied.
  /// - Throws: `DatasetError` if these fields name an unknown column, or if the group column could not be screened.
  func applying(_ settings: DatasetSettings) throws -> ColumnScreening {
    func name(_ text: String, in field: String) throws -> String {
      let names = (columns.map(\.name) + unscreened).uniqued()
      let short = DocumentField.truncated(text)
      let exact = [DocumentField.sanitized(text.unicodeScalars), short].first(where: names.contains)
      guard let name = exact ?? ClassName.matching(short, among: names) else {
        let found = names.isEmpty ? "no columns besides the usual ones" : names.quotedList()
        throw DatasetError(
          settings.source.path, "`\(field)`: no column or field \(quoted(text)); the dataset has \(found)")
      }
      return name
    }

    var screening = self
    // In a multi-label dataset, an image property is a column only for the labels that it predicts, so it may be absent
    // here.
    func isAbsentProperty(_ text: String) -> Bool {
      ImageProperty(rawValue: text) != nil && (try? name(text, in: "")) == nil
    }

    let named = settings.labelPolicy != nil && settings.group.map(isAbsentProperty) == true ? nil : settings.group
    screening.group = try named.map { try name($0, in: "group") } ?? columns.first { $0.kind == .group }?.name
    let edited = EditableProperty.allCases.map(\.rawValue) + ["framing"]
    let dismissed = try settings.dismissedColumns.filter {
      !isAbsentProperty($0) && ((try? name($0, in: "")) != nil || !edited.contains($0))
    }.map {
      try name($0, in: "not_shortcuts")
    }
    for index in columns.indices where !dismissed.isEmpty {
      screening.columns[index].isDismissed = dismissed.contains(columns[index].name)
    }
    guard let group = screening.group else { return screening }
    guard columns.contains(where: { $0.name == group }) else {
      throw DatasetError(
        settings.source.path,
        "`group`: \(quoted(group)) has a single value, or too many rare ones; name a column with a few frequent values")
    }
    return screening
  }
}

/// The text for `heatsweep check`.
extension ColumnScreening {
  private static let maxShownCount = 20

  /// - Parameters:
  ///   - hasFolds: whether all images were screened, since all are training images of a cross-validation.
  ///   - unit: the noun for images that count as one, such as `patient`.
  func text(classes: [String], hasFolds: Bool, unit: String) -> String {
    func table(of column: ScreenedColumn) -> String {
      self.table(of: column, classes: classes, title: hasFolds ? "Images" : "Training images", unit: unit)
    }

    func line(_ title: String, _ names: [String]) -> String {
      guard !names.isEmpty else { return "" }
      let more = names.count > Self.maxShownCount ? " and \(names.count - Self.maxShownCount) more" : ""
      return "\(title): \(names.quotedList())\(more)"
    }

    let testable = columns.filter { $0.isNamed && $0.variesWithinClass }
    let unrelated = columns.filter { !$0.isAssociated && !$0.isDismissed }
    let others = reported.columns.filter { !$0.isNamed }
    let lines = [
      line(
        "Columns with a single value per class, which cannot be tested as shortcuts",
        columns.filter { $0.isNamed && !$0.variesWithinClass }.map(\.name)),
      line("Dismissed", columns.filter(\.isDismissed).map(\.name)),
      line("Not shown to be associated with the class", unrelated.map(\.name)),
      line("Not screened (constant, identifiers or free text)", unscreened),
    ]
    let tables = testable.map { column in
      let bits = String(format: "%.3f", column.information)
      return "\(quoted(column.name)) is associated with the class (mutual information: \(bits) bits).\n"
        + table(of: column)
    }
    let blocks =
      tables + [testable.first.map { Self.disclaimer(example: $0.name) } ?? ""]
      + others.map(table) + [lines.filter { !$0.isEmpty }.joined(separator: "\n")]
    return blocks.filter { !$0.isEmpty }.joined(separator: "\n\n")
  }

  /// Returns a table with one row per value of the column and the image count of each class. With many classes, only
  /// the total count is shown.
  private func table(of column: ScreenedColumn, classes: [String], title: String, unit: String) -> String {
    let showsPatients = column.imageCounts != column.patientCounts
    let hasManyClasses = classes.count > Self.maxShownCount
    let rows = column.values.indices.map { value -> [String] in
      let images = column.imageCounts[value]
      guard !hasManyClasses else { return [column.values[value], "\(images.reduce(0, +))"] }
      return [column.values[value]]
        + zip(images, column.patientCounts[value]).map { showsPatients ? "\($0) (\($1))" : "\($0)" }
    }
    let title = "\(title)\(showsPatients && !hasManyClasses ? " (\(unit)s)" : "") by \(column.name)"
    let table = TextTable([[title] + (hasManyClasses ? ["all classes"] : classes)] + rows.prefix(Self.maxShownCount))
    let rest = rows.count > Self.maxShownCount ? ["  and \(rows.count - Self.maxShownCount) more"] : []
    return (table.lines + rest).joined(separator: "\n")
  }
}
