import Documents
import Mitigations

/// An item of the field `mitigation`, as it is written.
enum MitigationChoice: Equatable {
  /// The mitigation that suits the masks and the network, which are not known when the field is read.
  case recommended

  case stated(MitigationSettings)

  /// Reads the field `mitigation`: one mitigation, a list, or `none`, which overrides an outer setting.
  static func list(_ field: DocumentField) throws -> [MitigationChoice] {
    guard field.node.list != nil else { return field.node.text == "none" ? [] : [try MitigationChoice(field)] }
    var list: [MitigationChoice] = []
    for item in try field.items(expected: "mitigations") {
      guard item.node.text != "none" else {
        throw item.error(
          "all mitigations of a list are applied together; remove `none`, and add an arm with `mitigation: none`")
      }
      let choice = try MitigationChoice(item)
      guard !list.contains(where: { $0.name == choice.name }) else {
        throw item.error("duplicate mitigation `\(choice.name)`; to compare its settings, add an arm for each")
      }
      list.append(choice)
    }
    return list
  }

  private init(_ field: DocumentField) throws {
    if field.node.fields != nil {
      self = .stated(try MitigationSettings(field))
      return
    }
    let text = field.node.text ?? ""
    if text == "recommended" {
      self = .recommended
    } else if let type = MitigationKind(rawValue: text) {
      self = .stated(MitigationSettings(type))
    } else {
      let names = ["recommended", "none"] + MitigationKind.allCases.map(\.name)
      throw field.error(
        expected: "`recommended`, `none`, or the name or the fields of a mitigation",
        suggestion: SpellingSuggestion.text(for: text, among: names))
    }
  }

  /// Returns the settings of the mitigation.
  /// - Parameter type: the mitigation that `recommended` stands for.
  func settings(recommending type: MitigationKind) -> MitigationSettings {
    switch self {
    case .recommended: MitigationSettings(type)
    case .stated(let settings): settings
    }
  }

  var penalizesHead: Bool {
    switch self {
    case .recommended: false
    case .stated(let settings): settings.type.penalizesHead
    }
  }

  private var name: String {
    switch self {
    case .recommended: "recommended"
    case .stated(let settings): settings.type.name
    }
  }
}
