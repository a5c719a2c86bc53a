import DatasetSources
import Documents
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes

/// An image with the metadata from its table row and its path.
package protocol DescribedImage: SendableMetatype {
  var name: String { get }
  var patient: Patient { get }
  var group: String? { get }
  var site: String? { get }
  var view: String? { get }

  /// See `ManifestEntry.cells`.
  var cells: [String] { get }
}

extension ManifestEntry: DescribedImage {}

extension Sample: DescribedImage {}

extension Array where Element: DescribedImage {
  /// For each image, the index of the first image of its patient.
  package var patientNumbers: [Int] { map(\.patient).firstIndices }
}

extension [String] {
  /// The texts as users see them. Long ones are truncated, unless they would then look like another one.
  var distinctlyTruncated: [String] {
    let textsByTruncation = Dictionary(grouping: Set(self), by: DocumentField.truncated)
    return map { text in
      let short = DocumentField.truncated(text)
      return textsByTruncation[short]?.count == 1 ? short : DocumentField.sanitized(text.unicodeScalars)
    }
  }
}

/// A mapping from the raw texts in a table column to the few categorical values of an `ImageColumn`.
package struct ColumnCoding: Sendable {
  /// The texts of a `DescribedImage`, which are quicker to reach than through the protocol.
  private struct Texts {
    let group: String
    let site: String
    let view: String
    let name: String
    let cells: [String]

    init(_ image: some DescribedImage) {
      group = image.group ?? ""
      site = image.site ?? ""
      view = image.view ?? ""
      name = image.name
      cells = image.cells
    }
  }

  private enum Source {
    case group, site, view, name

    /// An index in `DescribedImage.cells`.
    case cell(Int)

    var isRole: Bool { if case .cell = self { false } else { true } }

    func text(of image: Texts) -> String {
      switch self {
      case .group: image.group
      case .site: image.site
      case .view: image.view
      case .name: image.name
      case .cell(let index): image.cells.indices.contains(index) ? Self.shortened(image.cells[index]) : ""
      }
    }

    /// Only free text is longer, such as a report, and parsing it would take long.
    private static func shortened(_ cell: String) -> String { cell.utf8.count > 500 ? String(cell.prefix(500)) : cell }
  }

  /// The maximum number of distinct groups, and also of distinct sites. Rarer ones are merged into
  /// `ColumnValues.other`.
  package static let maxGroupCount = 100

  package let name: String
  package let kind: ImageColumn.Kind
  private let source: Source
  private let values: ColumnValues

  /// Returns the codings of all columns that can be screened, and the names of the columns that cannot.
  /// - Parameter classes: for each image, a number that identifies its class.
  package static func all(
    of images: [some DescribedImage], classes: [Int], names: ColumnNames
  ) -> (codings: [ColumnCoding], unscreened: [String]) {
    let roles: [(String, Source)] = [(names.group, .group), (names.site, .site), (names.view, .view)]
    let patients = images.patientNumbers
    let images = images.map(Texts.init)
    let present = roles.filter { _, source in images.contains { !source.text(of: $0).isEmpty } }
    var taken: Set<String> = []
    let sources = present + names.others.enumerated().map { ($1, Source.cell($0)) }
    let titles = sources.map { $0.0.trimmingCharacters(in: .whitespaces) }
    // The same column can serve as both the site and the group.
    let columns = zip(titles.distinctlyTruncated, sources.map(\.1)).filter { taken.insert($0).inserted || $1.isRole }
    let codings = concurrentMap(columns.count, threads: AvailableCores.count) { index in
      let (name, source) = columns[index]
      let texts = ColumnTexts(images.map(source.text), classes: classes, patients: patients)
      let hasFileNames = !source.isRole && texts.known.allSatisfy { ImageFileName.isVisibleImage($0.text) }
      return hasFileNames ? nil : ColumnCoding(name, source, texts)
    }
    return (codings.compactMap(\.self), zip(columns, codings).filter { $1 == nil }.map(\.0.0))
  }

  /// Returns the site of each image as a column, with the same site names that the screening and the tables use.
  package static func sites(of samples: [Sample]) -> ImageColumn {
    let texts = samples.map { $0.site ?? "" }
    let values = ColumnTexts(texts, classes: samples.map(\.classIndex), patients: samples.patientNumbers).allCategories
    return ImageColumn(name: "", kind: .site, values: values.names, indices: texts.map { values.indexByText[$0] ?? 0 })
  }

  /// Creates the coding of a property that was measured in each image.
  package init(property: String, of images: [Sample], values: [String]) {
    name = property
    kind = .property
    source = .name
    self.values = ColumnValues(Dictionary(zip(images.map(\.name), values)) { first, _ in first })
  }

  private init?(_ name: String, _ source: Source, _ texts: ColumnTexts) {
    let meaning = ColumnMeaning(name: name)
    let found: (kind: ImageColumn.Kind, values: ColumnValues?) =
      switch source {
      case .group: (.group, texts.allCategories)
      case .site: (.site, texts.allCategories)
      case .view, .name: (.category, texts.categories())
      case .cell: texts.values(of: meaning)
      }
    guard let values = found.values else { return nil }
    let isDemographic = found.kind != .group && found.kind != .site && (meaning == .demographic || texts.areSexes)
    self.name = name
    self.source = source
    self.values = values
    kind = isDemographic ? .demographic : found.kind
  }

  /// Applies codings to images. They must be among the images from which the codings were created, or be other slices
  /// of the same volumes.
  package static func columns(of images: [Sample], by codings: [ColumnCoding]) -> [ImageColumn] {
    let images = images.map(Texts.init)
    return concurrentMap(codings.count, threads: AvailableCores.count) { index in
      let coding = codings[index]
      let indices = images.map { coding.values.indexByText[coding.source.text(of: $0)] ?? 0 }
      return ImageColumn(name: coding.name, kind: coding.kind, values: coding.values.names, indices: indices)
    }
  }
}

extension ImageColumn {
  /// Returns the number of distinct units, such as patients, indexed by `[value][class]`.
  /// - Parameter units: for each image, a number that identifies its unit; `nil` to count the images.
  package func counts(classes: [Int], classCount: Int, of units: [Int]? = nil) -> [[Int]] {
    var counts = values.map { _ in [Int](repeating: 0, count: classCount) }
    var seen = Set<Int>(minimumCapacity: units?.count ?? 0)
    for (image, value) in indices.enumerated() {
      let key = units.map { ($0[image] * values.count + value) * classCount + classes[image] }
      if key.map({ seen.insert($0).inserted }) ?? true { counts[value][classes[image]] += 1 }
    }
    return counts
  }
}

/// The categorical values of a column, and the index of the value to which each raw text maps.
package struct ColumnValues: Sendable {
  /// The value into which rare categories are merged.
  package static let other = "other"

  let names: [String]
  let indexByText: [String: Int]
}

extension ColumnValues {
  /// - Parameter nameByText: the name of the value for each text.
  init(_ nameByText: [String: String]) {
    let all = Set(nameByText.values)
    let last = [Self.other, ImageColumn.unknown].filter(all.contains)
    names = Self.sorted(all.subtracting(last)) + last
    let indexByName = Dictionary(uniqueKeysWithValues: zip(names, names.indices))
    indexByText = nameByText.compactMapValues { indexByName[$0] }
  }

  /// Sorts the names numerically if all of them are numbers, and otherwise as texts.
  private static func sorted(_ names: Set<String>) -> [String] {
    let texts = ClassName.sorted(names)
    let numbers = texts.compactMap(decimalNumber)
    return numbers.count == texts.count ? zip(numbers, texts).sorted { $0 < $1 }.map(\.1) : texts
  }
}
