import Documents
import Mitigations

/// A mitigation as it is written in the field `mitigation`, before `recommended` is resolved.
enum RequestedMitigation: Equatable {
  /// The mitigation that heatsweep recommends. It is resolved later, once the masks and the network are known.
  case recommended

  case explicit(MitigationSettings)

  /// Reads the field `mitigation`: one mitigation, a list, or `none`, which overrides an inherited setting.
  static func list(_ field: DocumentField) throws -> [RequestedMitigation] {
    if field.node.text == "none" { return [] }
    guard field.node.list != nil else { return [try RequestedMitigation(field)] }
    let items = try field.items(expected: "mitigations")
    if let none = items.first(where: { $0.node.text == "none" }) {
      throw none.error(
        "all mitigations of a list are applied together; remove `none`, and add an arm with `mitigation: none`")
    }
    let mitigations = try items.map(RequestedMitigation.init)
    if let (item, mitigation) = zip(items, mitigations).firstDuplicate(by: \.1.name) {
      throw item.error("duplicate mitigation `\(mitigation.name)`; to compare its settings, add an arm for each")
    }
    return mitigations
  }

  private init(_ field: DocumentField) throws {
    let text = field.node.text ?? ""
    if field.node.fields != nil {
      self = .explicit(try MitigationSettings(field))
    } else if text == "recommended" {
      self = .recommended
    } else if let type = MitigationKind(rawValue: text) {
      self = .explicit(MitigationSettings(type))
    } else {
      let names = ["recommended", "none"] + MitigationKind.allCases.map(\.name)
      throw field.error(
        expected: "`recommended`, `none`, or the name or the fields of a mitigation",
        suggestion: SpellingSuggestion.text(for: text, among: names))
    }
  }

  /// The settings; `nil` for `recommended`.
  var settings: MitigationSettings? { if case .explicit(let settings) = self { settings } else { nil } }

  private var name: String { settings?.type.name ?? "recommended" }
}
