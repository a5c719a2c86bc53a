import Documents
import Mitigations
import Search

/// A field with a distribution: a range such as `{low: 1, high: 10}`, or a categorical `{choice: [...]}`.
///
/// A choice expands to a `FieldVariant` for each of its values, and a range to one, with its upper bound as the value.
struct SampledField: SweptValue {
  /// The path in the study file. It distinguishes ranges of the same setting in different items of a choice.
  let path: String?

  let dimension: SearchDimension

  /// The categorical value that was selected from a `{choice: [...]}`; `nil` for a range.
  let choice: SettingValue?

  var settingName: String { SettingPath(dimension.name).root }

  /// Returns whether the field at a `SettingPath` looks like a distribution, valid or not.
  static func isDistribution(_ node: YAMLNode, setting: String) -> Bool {
    if node[entry: "choice"] != nil { return true }
    return node.fields != nil && node[entry: "grid"] == nil && NumericSetting(named: setting) != nil
  }

  /// - Precondition: the field has no grids; see `GridValue`.
  static func expand(_ field: DocumentField, setting: String) throws -> [FieldVariant<SampledField>]? {
    if field.node[entry: "choice"] != nil { return try variants(ofChoice: field, setting: setting) }
    if field.node.fields != nil, let number = NumericSetting(named: setting) {
      return [try variant(ofRange: field, of: number, setting: setting)]
    }
    let samplesMitigationType = field.node[entry: "type"]?[entry: "choice"] != nil
    guard samplesMitigationType else { return nil }
    return try variants(ofChildrenOf: field, setting: setting).map { removingUnusedFields(of: $0, setting: setting) }
  }

  /// Returns a mitigation without the fields that have no effect on its sampled type. They are for the other types.
  private static func removingUnusedFields(
    of mitigation: FieldVariant<SampledField>, setting: String
  ) -> FieldVariant<SampledField> {
    guard let type = mitigation.field.node[entry: "type"]?.text.flatMap(MitigationKind.init(rawValue:)) else {
      return mitigation
    }
    let unused = MitigationSettings.Field.allCases.filter { $0.reasonForNoEffect(on: type) != nil }.map(\.rawValue)
    let unusedPaths = unused.map { "\(setting).\($0)" }
    return FieldVariant(
      field: mitigation.field.removingEntries(named: unused),
      selections: mitigation.selections.filter { !unusedPaths.contains($0.dimension.name) })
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
    let lowField = try fields.required("low")
    let highField = try fields.required("high")
    let low = try number.read(lowField)
    let high = try number.read(highField)
    guard low <= high else { throw highField.error(expected: "a number of at least `low`, \(low)") }
    guard low < high else { return FieldVariant(field: highField) }
    let range: Distribution = number.isInteger ? .integer(low: Int(low), high: Int(high)) : .float(low: low, high: high)
    let selection = SampledField(path: field.path, dimension: SearchDimension(setting, range), choice: nil)
    return FieldVariant(field: highField, selections: [selection])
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
      return try variants(of: item, setting: setting).map {
        FieldVariant(field: $0.field, selections: own + $0.selections)
      }
    }
  }

  /// Returns the labels of the items of a choice, such as `{type: dice}` for `{type: dice, weight: {low: 1, high: 5}}`.
  /// Nested distributions are kept only if the labels would otherwise be empty or ambiguous.
  private static func values(of items: [DocumentField], setting: String) throws -> [SettingValue] {
    if let item = items.first(where: { isDistribution($0.node, setting: setting) }) {
      throw item.error("a choice cannot be a range or another choice; write single values")
    }
    try items.checkValuesAreDistinct()
    let shortened = items.map { item in
      let entries = item.node.fields ?? []
      let nested = entries.filter { isDistribution($0.value, setting: "\(setting).\($0.name.text ?? "")") }
      return item.removingEntries(named: nested.compactMap(\.name.text)).node
    }
    let shortValues = shortened.map { SettingValue(parsing: $0.valueText) }
    let isAnyEmpty = shortened.contains { $0.fields?.isEmpty == true }
    guard isAnyEmpty || Set(shortValues).count < shortValues.count else { return shortValues }
    return items.map { SettingValue(parsing: $0.node.valueText) }
  }
}
