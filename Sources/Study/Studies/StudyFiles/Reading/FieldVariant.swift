import Documents

/// One value of a field that has several, in itself or in the fields within it.
///
/// `Origin` tells the variants of a field apart: `ListedValue` for lists, and `SampledField` for distributions.
struct FieldVariant<Origin> {
  /// Returns the variants of a field with a `SettingPath`; `nil` to look for them in the fields within it.
  typealias Expansion = (DocumentField, String) throws -> [FieldVariant]?

  /// The field with this value in place of the several ones.
  var field: DocumentField

  var origins: [Origin] = []

  /// The maximum number of combinations. More are probably a mistake.
  static var maxCount: Int { 1000 }

  /// Returns all variants of a field.
  static func all(of field: DocumentField, setting: String, expanding expand: Expansion) throws -> [FieldVariant] {
    try expand(field, setting) ?? ofParts(of: field, setting: setting, expanding: expand)
  }

  /// Returns a variant for each combination of the variants of the fields within a field.
  static func ofParts(of field: DocumentField, setting: String, expanding expand: Expansion) throws -> [FieldVariant] {
    let parts = try parts(of: field, setting: setting)
    guard !parts.isEmpty else { return [FieldVariant(field: field)] }
    let variants = try parts.map { try all(of: $0.field, setting: $0.setting, expanding: expand) }
    return try combinations(of: variants, at: field).map { chosen in
      FieldVariant(field: field.replacingValues(by: chosen.map(\.field)), origins: chosen.flatMap(\.origins))
    }
  }

  /// Returns the fields of an arm with each combination of the variants of its settings.
  /// - Returns: the fields, and the origins of their values with the names of the arm's settings.
  static func ofArm(
    _ fields: DocumentFields, expanding expand: Expansion
  ) throws -> [(fields: DocumentFields, origins: [(name: String, origin: Origin)])] {
    let present = Arm.fields.names.compactMap { name in fields[name].map { (name: name, field: $0) } }
    let variants = try present.map { try all(of: $0.field, setting: $0.name, expanding: expand) }
    return try combinations(of: variants, at: fields.mapping).map { combination in
      let chosen = zip(present.map(\.name), combination)
      let origins = chosen.flatMap { name, variant in variant.origins.map { (name: name, origin: $0) } }
      return (chosen.reduce(fields) { $0.setting($1.0, to: $1.1.field) }, origins)
    }
  }

  /// Returns all ways to choose one variant of each field. The last field varies fastest.
  private static func combinations(of fields: [[FieldVariant]], at field: DocumentField) throws -> [[FieldVariant]] {
    try fields.reduce([[]]) { combinations, variants in
      guard combinations.count * variants.count <= maxCount else {
        throw field.error("the lists of values have more than \(maxCount) combinations; sample from ranges instead")
      }
      return combinations.flatMap { chosen in variants.map { chosen + [$0] } }
    }
  }

  /// Returns the entries of a mapping, or the mitigations of a list; empty for other fields.
  private static func parts(of field: DocumentField, setting: String) throws -> [(
    field: DocumentField, setting: String
  )] {
    if field.node.fields != nil {
      return try field.entries(expected: "fields").map { ($0.value, "\(setting).\($0.name.node.text ?? "")") }
    }
    guard setting == "mitigation", field.node.list?.isEmpty == false else { return [] }
    let items = try field.items(expected: "mitigations")
    return items.enumerated().map { index, item in (item, items.count == 1 ? setting : "\(setting)\(index + 1)") }
  }
}

extension DocumentField {
  /// Returns the error for a value of a list that equals an earlier one, in whatever spelling.
  func duplicateError(_ text: String, of earlier: String) -> DocumentError {
    let spelling = text == earlier ? "" : ", which equals \(Self.quoted(earlier))"
    return error("duplicate value \(Self.quoted(text))\(spelling); remove it")
  }
}

extension YAMLNode {
  /// The value of an entry of a mapping; `nil` if there is none.
  subscript(entry name: String) -> YAMLNode? {
    fields?.first { $0.name.text == name }?.value
  }
}
