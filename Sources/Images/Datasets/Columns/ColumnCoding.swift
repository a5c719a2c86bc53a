import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing

/// An image with the metadata from its table row and its path.
protocol DescribedImage {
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
  var patientNumbers: [Int] { map(\.patient).firstIndices }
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
struct ColumnCoding: Sendable {
  private enum Source {
    case group, site, view, name

    /// An index in `DescribedImage.cells`.
    case cell(Int)

    func text(of image: some DescribedImage) -> String {
      switch self {
      case .group: image.group ?? ""
      case .site: image.site ?? ""
      case .view: image.view ?? ""
      case .name: image.name
      case .cell(let index): image.cells.indices.contains(index) ? Self.shortened(image.cells[index]) : ""
      }
    }

    /// Only free text is longer, such as a report, and parsing it would take long.
    private static func shortened(_ cell: String) -> String { cell.utf8.count > 500 ? String(cell.prefix(500)) : cell }
  }

  /// The maximum number of distinct groups, and also of distinct sites. Rarer ones are merged into
  /// `ColumnValues.other`.
  static let maxGroupCount = 100

  let name: String
  let kind: ImageColumn.Kind
  private let source: Source
  private let values: ColumnValues

  /// Returns the codings of all columns that can be screened, and the names of the columns that cannot.
  /// - Parameter classes: for each image, a number that identifies its class.
  static func all(
    of images: [some DescribedImage], classes: [Int], names: ColumnNames
  ) -> (codings: [ColumnCoding], unscreened: [String]) {
    let roles: [(String, Source)] = [(names.group, .group), (names.site, .site), (names.view, .view)]
    let present = roles.filter { _, source in images.contains { !source.text(of: $0).isEmpty } }
    let patients = images.patientNumbers
    var codings: [ColumnCoding] = []
    var unscreened: [String] = []
    var taken: Set<String> = []
    let sources = present + names.others.enumerated().map { ($1, Source.cell($0)) }
    let titles = sources.map { $0.0.trimmingCharacters(in: .whitespaces) }
    for (name, (_, source)) in zip(titles.distinctlyTruncated, sources) {
      // The same column can serve as both the site and the group.
      let isRole = if case .cell = source { false } else { true }
      guard taken.insert(name).inserted || isRole else { continue }
      let texts = ColumnTexts(images.map { source.text(of: $0) }, classes: classes, patients: patients)
      let hasFileNames = !isRole && texts.known.allSatisfy { ImageFileName.isVisibleImage($0.text) }
      if !hasFileNames, let coding = ColumnCoding(name, source, texts) {
        codings.append(coding)
      } else {
        unscreened.append(name)
      }
    }
    return (codings, unscreened)
  }

  /// Returns the site of each image as a column, with the same site names that the screening and the tables use.
  static func sites(of samples: [Sample]) -> ImageColumn {
    let texts = samples.map(Source.site.text)
    let values = ColumnTexts(texts, classes: samples.map(\.classIndex), patients: samples.patientNumbers).allCategories
    return ImageColumn(name: "", kind: .site, values: values.names, indices: texts.map { values.indexByText[$0] ?? 0 })
  }

  /// Creates the coding of a property that was measured in each image.
  init(property: String, of images: [Sample], values: [String]) {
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

  /// Applies the coding to images. They must be among the images from which the coding was created, or be other slices
  /// of the same volumes.
  func column(of images: [some DescribedImage]) -> ImageColumn {
    let indices = images.map { values.indexByText[source.text(of: $0)] ?? 0 }
    return ImageColumn(name: name, kind: kind, values: values.names, indices: indices)
  }
}

/// The categorical values of a column, and the index of the value to which each raw text maps.
struct ColumnValues: Sendable {
  /// The value into which rare categories are merged.
  static let other = "other"

  let names: [String]
  let indexByText: [String: Int]

  /// - Parameters:
  ///   - nameByText: the name of the value for each text.
  ///   - order: the names in their order, apart from `other` and `unknown`; `nil` to sort them.
  init(_ nameByText: [String: String], order: [String]? = nil) {
    let all = Set(nameByText.values)
    let last = [Self.other, ImageColumn.unknown].filter(all.contains)
    names = (order ?? Self.sorted(all.subtracting(last))) + last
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
