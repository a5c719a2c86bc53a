import Documents
import Images

extension MaskValues {
  package init(_ fields: DocumentFields, defaults: MaskValues) throws {
    self = defaults
    areSoft = try fields["soft_masks"]?.bool()
    if areSoft == true {
      // `acdc` is included, since the masks of that dataset always denote regions.
      let regionFields = ["relevant", "irrelevant", "regions", "annotations", "acdc"]
      try fields.reject(regionFields, "the values of `soft_masks` are weights, and do not denote regions")
    }
    var parser = MaskValueParser(fields)
    if let field = fields["irrelevant"] {
      try fields.reject(
        ["relevant", "regions"], "`irrelevant` already defines the irrelevant region, and everything else is relevant")
      relevant = nil
      irrelevant = try parser.parseList(field)
      marksIrrelevantRegion = true
    }
    if let field = fields["relevant"] { relevant = try parser.parseList(field) }
    if let field = fields["regions"] { try readRegions(field, with: &parser) }
    labels = parser.labels
    let duplicate = configuredValues.first { value in configuredValues.count { $0 == value } > 1 }
    if let duplicate, let field = fields["regions"] ?? fields["relevant"] {
      let subject = name(of: duplicate).map(quoted) ?? "mask value \(duplicate)"
      throw field.error("\(subject) is in two regions")
    }
  }

  private mutating func readRegions(_ field: DocumentField, with parser: inout MaskValueParser) throws {
    for (key, list) in try field.entries(expected: "the mask values of each region, such as `{marker: [16]}`") {
      let name = try key.text(expected: "a name of one lowercase word, such as `hair`") {
        $0.wholeMatch(of: /[a-z][a-z0-9]{0,29}/) != nil
      }
      // In `regions`, the irrelevant region is called `marker`.
      if name == Region.marker.name {
        irrelevant = try parser.parseList(list)
      } else if [Region.inside.name, "relevant", "irrelevant"].contains(name) {
        throw list.error("this name is reserved; use the field `relevant` or `irrelevant`, or the region `marker`")
      } else {
        valuesByRegionName[name] = try parser.parseList(list)
      }
    }
  }
}

/// Parses the lists of mask values in a study file. They can contain names, each of which gets an unused value.
private struct MaskValueParser {
  /// Whether masks are rasterized from annotations. Every item is then a category name, even a number such as `1`.
  private let hasAnnotations: Bool

  /// Whether the masks are files in a folder, whose colors can have names.
  private let hasMaskFolder: Bool

  private var unusedValues: ArraySlice<UInt8>
  private(set) var labels: [MaskLabel] = []

  init(_ fields: DocumentFields) {
    hasAnnotations = fields["annotations"] != nil && fields["masks"] == nil
    let regionLists = (fields["regions"]?.node.fields ?? []).map(\.value)
    let lists = ["relevant", "irrelevant"].compactMap { fields[$0]?.node } + regionLists
    let listedValues = lists.flatMap { $0.list ?? [$0] }.compactMap(\.text).compactMap { UInt8($0) }
    unusedValues = hasAnnotations ? ArraySlice(1...255) : ArraySlice(1...255).filter { !listedValues.contains($0) }
    hasMaskFolder = fields["masks"]?.isMaskFolder == true
  }

  mutating func parseList(_ field: DocumentField) throws -> [UInt8] {
    var values: [UInt8] = []
    let expected = hasAnnotations ? "categories of the annotations" : "mask values from 1 to 255"
    let items = field.node.text?.isEmpty == false ? [field] : try field.items(expected: expected)
    for item in items {
      let value = try parseItem(item)
      guard !values.contains(value) else {
        throw item.error(labels.contains { $0.value == value } ? "duplicate name" : "duplicate mask value \(value)")
      }
      values.append(value)
    }
    return values
  }

  private mutating func parseItem(_ item: DocumentField) throws -> UInt8 {
    if hasAnnotations {
      return try allocateValue(for: item.text(expected: "a category of the annotations") { !$0.isEmpty }, in: item)
    }
    guard let text = item.node.text, Int(text) == nil else { return UInt8(try item.integer(in: 1...255)) }
    let isColor = text.wholeMatch(of: /#[0-9a-fA-F]{6}/) != nil
    guard isColor || (hasMaskFolder && !text.isEmpty) else {
      throw item.error(
        expected: "a mask value from 1 to 255, a color such as \"#ff0000\" or, with `annotations`, a category")
    }
    return try allocateValue(for: isColor ? text.lowercased() : text, in: item)
  }

  private mutating func allocateValue(for name: String, in item: DocumentField) throws -> UInt8 {
    if let label = labels.first(where: { $0.name == name }) { return label.value }
    guard let value = unusedValues.popFirst() else { throw item.error("more than 255 mask values") }
    labels.append(MaskLabel(name: name, value: value))
    return value
  }
}
