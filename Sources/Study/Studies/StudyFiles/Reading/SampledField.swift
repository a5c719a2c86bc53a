import Documents
import Mitigations
import Search

/// A field with a distribution: `{low: 1, high: 10}` or `{choice: [...]}`.
///
/// A field has a variant for each choice. The upper bound stands for a range.
struct SampledField {
  /// The path in the study file. It tells apart the fields that one setting has under several choices.
  let path: String?

  let dimension: SearchDimension

  /// The value in this variant; `nil` for a range.
  let choice: SettingValue?

  /// Returns whether a field with a `SettingPath` is a distribution, or is meant to be one.
  static func isDistribution(_ node: YAMLNode, setting: String) -> Bool {
    if node[entry: "choice"] != nil { return true }
    return node.fields != nil && node[entry: "grid"] == nil && NumericSetting(named: setting) != nil
  }

  /// Returns the variants of a field without lists of values; see `FieldVariant.Expansion`.
  static func expand(_ field: DocumentField, setting: String) throws -> [FieldVariant<SampledField>]? {
    if field.node[entry: "choice"] != nil { return try variants(ofChoice: field, setting: setting) }
    if field.node.fields != nil, let number = NumericSetting(named: setting) {
      return [try variant(ofRange: field, of: number, setting: setting)]
    }
    guard field.node[entry: "type"]?[entry: "choice"] != nil else { return nil }
    // The fields of a mitigation are meant for the chosen types to which they apply.
    return try FieldVariant.ofParts(of: field, setting: setting, expanding: expand).map { variant in
      let type = variant.field.node[entry: "type"]?.text.flatMap(MitigationKind.init(rawValue:))
      let names = MitigationSettings.Field.allCases.filter { type.flatMap($0.reasonForNoEffect) != nil }.map(\.rawValue)
      return FieldVariant(
        field: variant.field.removingEntries(named: names),
        origins: variant.origins.filter { origin in !names.contains { origin.dimension.name == "\(setting).\($0)" } })
    }
  }

  private static func variant(
    ofRange field: DocumentField, of number: NumericSetting, setting: String
  ) throws -> FieldVariant<SampledField> {
    if field.node[entry: "values"] != nil {
      throw field.error("write the values as a list, for an arm each, or as `{choice: [...]}`, for one per trial")
    }
    if let sampler = field.node[entry: "sampler"] {
      throw field.error("`sampler` is a setting of arms; write `sampler: \(sampler.flowText)` beside this setting")
    }
    let fields = try field.fields(known: ["low", "high"])
    let (lowField, highField) = (try fields.required("low"), try fields.required("high"))
    let (low, high) = (try number.read(lowField), try number.read(highField))
    guard low <= high else { throw highField.error(expected: "a number of at least `low`, \(low)") }
    guard low < high else { return FieldVariant(field: highField) }
    let range: Distribution = number.isInteger ? .integer(low: Int(low), high: Int(high)) : .float(low: low, high: high)
    let origin = SampledField(path: field.path, dimension: SearchDimension(setting, range), choice: nil)
    return FieldVariant(field: highField, origins: [origin])
  }

  private static func variants(ofChoice field: DocumentField, setting: String) throws -> [FieldVariant<SampledField>] {
    guard !["sampler", "pruner"].contains(setting) else {
      throw field.error("applies to all trials of an arm, and cannot be sampled; set one value")
    }
    let items = try field.fields(known: ["choice"]).required("choice").items(expected: "values")
    let values = try values(of: items, setting: setting)
    let dimension = SearchDimension(setting, Distribution(choices: values))
    return try zip(items, values).flatMap { item, value in
      let own = items.count > 1 ? [SampledField(path: field.path, dimension: dimension, choice: value)] : []
      return try FieldVariant.all(of: item, setting: setting, expanding: expand).map {
        FieldVariant(field: $0.field, origins: own + $0.origins)
      }
    }
  }

  /// Returns the values of the items of a choice. They are without the fields that are sampled in turn, unless only
  /// these tell two items apart.
  private static func values(of items: [DocumentField], setting: String) throws -> [SettingValue] {
    var values: [SettingValue] = []
    for item in items {
      guard !isDistribution(item.node, setting: setting) else {
        throw item.error("a choice cannot be a range or another choice; write single values")
      }
      let text = item.node.text ?? item.node.flowText
      let value = Double(text).flatMap { $0.isFinite ? SettingValue.number($0 + 0) : nil } ?? .text(text)
      if let index = values.firstIndex(of: value) { throw item.duplicateError(text, of: items[index].node.flowText) }
      values.append(value)
    }
    let short = zip(items, values).map { item, value -> SettingValue in
      guard let entries = item.node.fields else { return value }
      let names = entries.filter { isDistribution($0.value, setting: "\(setting).\($0.name.text ?? "")") }
      return .text(item.removingEntries(named: names.compactMap(\.name.text)).node.flowText)
    }
    return Set(short).count == short.count && !short.contains(.text("{}")) ? short : values
  }
}

extension NumericSetting {
  fileprivate func read(_ field: DocumentField) throws -> Double {
    guard isInteger else { return try field.number(in: limits) }
    return Double(try field.integer(in: Int(limits.lowerBound)...Int(limits.upperBound)))
  }
}
