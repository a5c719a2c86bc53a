import DatasetSources
import Documents
import Images

/// Where the region of each image comes from: the part that should decide its class. This is the field `region`.
///
/// Predicted regions never become masks of the dataset: heatmaps would be scored against the regions that they were
/// trained for.
package enum RegionSource: Codable, Sendable, Equatable {
  case masks

  /// The objects that the attention of a pretrained transformer finds.
  case attention

  case center(CenterBox)

  /// No part of the images is known to be irrelevant: `none`.
  case nowhere

  private static let named: [RegionSource] = [.masks, .attention, .center(.standard), .nowhere]

  /// The rule for the default, as a clause.
  package static let defaultRule = "the default is `masks` if there are any, and otherwise `center`"

  package init(_ field: DocumentField) throws {
    guard field.node.text == nil else {
      let name = try field.choice(among: Self.named.map(\.text))
      self = Self.named.first { $0.text == name } ?? .nowhere
      return
    }
    let center = try field.fields(known: ["center"]).required("center")
    let expected = """
      left, top, right and bottom as fractions, such as \(CenterBox.standard.edges), that leave a center and a border \
      of at least \(CenterBox.minSide)
      """
    let edges = try center.items(expected: expected).map { try $0.number(in: 0...1) }
    let box = edges.count == 4 ? CenterBox(left: edges[0], top: edges[1], right: edges[2], bottom: edges[3]) : nil
    guard let box, box.isValid else { throw center.error(expected: expected, found: "\(edges)") }
    self = .center(box)
  }

  /// The value as a study file has it.
  package var text: String {
    switch self {
    case .masks: "masks"
    case .attention: "attention"
    case .center(let box): box == .standard ? "center" : "{center: \(box.edges)}"
    case .nowhere: "none"
    }
  }

  package var centerBox: CenterBox? { if case .center(let box) = self { box } else { nil } }

  /// What the preparation of the images knows of the region.
  var forPreparation: PreparationRules.Region {
    switch self {
    case .masks, .attention: .objects
    case .center(let box): .center(box)
    case .nowhere: .nowhere
    }
  }

  /// The word for what lies outside the region.
  package var backgroundNoun: String { centerBox == nil ? "background" : "border" }
}
