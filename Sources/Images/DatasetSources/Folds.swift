import Documents
import Processes

/// The division of the images for a cross-validation: the field `split.folds`.
package enum Folds: Sendable, Equatable {
  /// A number of random folds.
  case random(Int)

  /// Each site is one fold.
  case sites

  /// Each value of a column, or of a path placeholder, is one fold.
  case column(String)

  /// Whether the dataset says to which fold an image belongs.
  package var areGiven: Bool { if case .random = self { false } else { true } }

  package static let maxCount = InputLimit.folds.value

  init(_ field: DocumentField) throws {
    if field.node.text == "site" {
      self = .sites
    } else if let count = try? field.integer(in: SplitFractions.minFolds...Self.maxCount) {
      self = .random(count)
    } else if let name = field.node.text, name.contains(where: \.isLetter) {
      self = .column(name)
    } else {
      throw field.error(expected: "an integer from \(SplitFractions.minFolds) to \(Self.maxCount), `site`, or a column")
    }
  }

  /// Returns a warning if one of the folds that a dataset defines is named -1; otherwise nothing.
  package static func notes(onNames names: [String]) -> [ManifestNote] {
    guard names.contains(where: { decimalNumber($0) == -1 }) else { return [] }
    let text: DatasetMessage = """
      One fold is named -1, and is tested like the others. In scikit-learn, -1 marks images that are never tested. If \
      yours are, describe the splits instead of the folds.
      """
    return [ManifestNote(text, kind: .warning)]
  }
}

/// Folds are encoded in the same form as in study files.
extension Folds: Codable {
  package init(from decoder: any Decoder) throws {
    switch try? String(from: decoder) {
    case "site": self = .sites
    case let name?: self = .column(name)
    case nil: self = .random(try Int(from: decoder))
    }
  }

  package func encode(to encoder: any Encoder) throws {
    switch self {
    case .random(let count): try count.encode(to: encoder)
    case .column(let name): try name.encode(to: encoder)
    case .sites: try "site".encode(to: encoder)
    }
  }
}
