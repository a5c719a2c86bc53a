import Documents
import Mitigations
import Search

/// What a trial can sample for a setting: one item of a `{choice: [...]}`, or a range such as `{low: 1, high: 10}`.
struct SampledValue: SweepValue {
  /// The location of the distribution in the study file, as a `DocumentField.path`. Distributions that are nested in
  /// different items of a choice can have the same `dimension.name`, but never the same location.
  let location: String?

  let dimension: SearchDimension

  /// The name of the item of the choice; `nil` for a range.
  let choice: SettingValue?

  var settingName: String { SettingPath(dimension.name).root }

  /// Returns whether a field looks like a distribution, valid or not.
  static func isDistribution(_ node: YAMLNode, at path: String) -> Bool {
    if node[entry: "choice"] != nil { return true }
    return node.fields != nil && node[entry: "grid"] == nil && NumericSetting(named: path) != nil
  }

  /// Returns one expansion per item of a choice, such as `adam` and `sgd` for `{choice: [adam, sgd]}`. A range gives a
  /// single expansion, whose field is the upper bound, as a valid placeholder until a trial samples the value.
  /// - Precondition: all grids in the field have already been expanded; see `GridValue`.
  static func expand(_ field: DocumentField, at path: String) throws -> [Expansion<Self>]? {
    if field.node[entry: "choice"] != nil { return try expand(choice: field, at: path) }
    if let expansion = try expand(range: field, at: path) { return [expansion] }
    // In a mitigation such as `{type: {choice: [...]}, fill: noise}`, a field may suit only some of the types.
    guard field.node[entry: "type"]?[entry: "choice"] != nil else { return nil }
    return try SweepExpander<Self>.expandChildren(of: field, at: path).map { removingUnusedFields(of: $0, at: path) }
  }

  /// Returns a mitigation without the fields that have no effect on its sampled type.
  private static func removingUnusedFields(of mitigation: Expansion<Self>, at path: String) -> Expansion<Self> {
    let typeName = mitigation.field.node[entry: "type"]?.text
    guard let type = typeName.flatMap(MitigationKind.init(rawValue:)) else { return mitigation }
    let unused = MitigationField.allCases.filter { !type.fields.contains($0) }.map(\.rawValue)
    let unusedPaths = unused.map { "\(path).\($0)" }
    return Expansion(
      field: mitigation.field.removingEntries(named: unused),
      values: mitigation.values.filter { !unusedPaths.contains($0.dimension.name) })
  }

  /// Expands a range `{low: ..., high: ...}`. Returns `nil` unless the field is a mapping and its setting is numeric.
  private static func expand(range field: DocumentField, at path: String) throws -> Expansion<Self>? {
    guard field.node.fields != nil, let setting = NumericSetting(named: path) else { return nil }
    if field.node[entry: "values"] != nil {
      throw field.error("write the values as a list, for one arm per value, or as `{choice: [...]}`, to sample them")
    }
    if let sampler = field.node[entry: "sampler"] {
      throw field.error("`sampler` is a setting of arms; write `sampler: \(sampler.flowText)` beside this field")
    }
    let fields = try field.fields(known: ["low", "high"])
    let lowField = try fields.required("low")
    let highField = try fields.required("high")
    let low = try setting.parseBound(lowField)
    let high = try setting.parseBound(highField)
    guard low <= high else { throw highField.error(expected: "a number of at least `low`, \(low)") }
    guard low < high else { return Expansion(field: highField) }
    let range: Distribution =
      setting.isInteger ? .integer(low: Int(low), high: Int(high)) : .float(low: low, high: high)
    let value = SampledValue(location: field.path, dimension: SearchDimension(path, range), choice: nil)
    return Expansion(field: highField, values: [value])
  }

  private static func expand(choice field: DocumentField, at path: String) throws -> [Expansion<Self>] {
    guard path != "sampler", path != "pruner" else {
      throw field.error("applies to all trials of an arm, and cannot be sampled; set one value")
    }
    let items = try field.fields(known: ["choice"]).required("choice").items(expected: "values")
    let names = try names(of: items, at: path)
    let dimension = SearchDimension(path, Distribution(choices: names))
    return try zip(items, names).flatMap { item, name in
      let itemValue = items.count > 1 ? [SampledValue(location: field.path, dimension: dimension, choice: name)] : []
      return try SweepExpander<Self>.expand(item, at: path).map {
        Expansion(field: $0.field, values: itemValue + $0.values)
      }
    }
  }

  /// Returns the names of the items of a choice, such as `{type: dice}` for `{type: dice, weight: {low: 1, high: 5}}`.
  /// A name includes nested distributions only if some name would otherwise be empty or ambiguous.
  private static func names(of items: [DocumentField], at path: String) throws -> [SettingValue] {
    if let item = items.first(where: { isDistribution($0.node, at: path) }) {
      throw item.error("an item of a choice cannot be a range or another choice; write single values")
    }
    try items.checkValuesAreDistinct()
    let shortened = items.map { item in
      let entries = item.node.fields ?? []
      let nested = entries.filter { isDistribution($0.value, at: "\(path).\($0.name.text ?? "")") }
      return item.removingEntries(named: nested.compactMap(\.name.text)).node
    }
    let shortNames = shortened.map { SettingValue(parsing: $0.valueText) }
    let isAnyEmpty = shortened.contains { $0.fields?.isEmpty == true }
    guard isAnyEmpty || Set(shortNames).count < shortNames.count else { return shortNames }
    return items.map { SettingValue(parsing: $0.node.valueText) }
  }
}
