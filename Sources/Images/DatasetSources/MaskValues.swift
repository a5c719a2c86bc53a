import Documents
import Images

extension Region {
  /// The region of the artifacts that a model should ignore, such as rulers or timestamps. The fields `irrelevant` and
  /// `irrelevant_boxes` of a study file give their masks this name.
  package static let marker = Region.named("marker")
}

/// The mask values of each region.
package struct MaskValues: Codable, Sendable, Equatable {
  /// The relevant region, where a model should look; `nil` for all values except 0 and the values of other regions.
  package var relevant: [UInt8]?

  /// The values of each `Region.named` except `marker`, by its name.
  package var valuesByRegionName: [String: [UInt8]] = [:]

  /// A marker that correlates with the class.
  package var marker: [UInt8] = []

  /// Whether masks mark only what models should ignore, with the values in `marker`, and everything else is relevant.
  package var marksIrrelevantRegion = false

  /// The names that stand for mask values in the study file or the annotations.
  package var labels: [MaskLabel] = []

  /// The color of each name in RGB masks, such as `#ff0000`; `nil` until the masks of images are known.
  package var colors: [String: String]?

  /// The value of `DatasetSettings.irrelevantBoxes`, in the region `marker`; `nil` until the masks of images are known.
  package var ignoredValue: UInt8?

  /// Whether mask values are weights, as in eye-gaze maps: the field `soft_masks`. `nil` to tell by the masks.
  package var areSoft: Bool?

  /// Creates the default: every value except 0 stands for the relevant region.
  package init() {}

  /// The entries of `valuesByRegionName` in alphabetical order.
  var namedRegions: [(name: String, values: [UInt8])] {
    valuesByRegionName.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }

  /// The values of all regions except the relevant one.
  var valuesOfOtherRegions: [UInt8] { namedRegions.flatMap(\.values) + marker }

  /// The region of each of the 256 mask values; `nil` for values without a region, such as the background.
  package var regions: [Region?] {
    let firstRelevant = marksIrrelevantRegion ? 0 : areSoft == true ? Int(ImageFormat.minSoftMaskValue) : 1
    let listed = marksIrrelevantRegion || areSoft == true ? nil : relevant
    var regions = [Region?](repeating: nil, count: listed == nil ? firstRelevant : 256)
    regions += [Region?](repeating: .inside, count: 256 - regions.count)
    // Later regions take precedence.
    let named = namedRegions.map { ($0.values, Region.named($0.name)) }
    for (values, region) in [(listed ?? [], .inside), (marker, .marker)] + named {
      for value in values {
        regions[Int(value)] = region
      }
    }
    if let ignoredValue { regions[Int(ignoredValue)] = .marker }
    return regions
  }

  package static func defaults(for source: DatasetSource) -> MaskValues {
    var values = MaskValues()
    if source.layout?.isACDC == true { values.relevant = ACDC.segmentNames.keys.sorted() }
    return values
  }

  package init(_ fields: DocumentFields, defaults: MaskValues) throws {
    self = defaults
    areSoft = try fields["soft_masks"]?.bool()
    if areSoft == true {
      let regionFields = ["relevant", "irrelevant", "regions", "annotations", "acdc"]
      try fields.reject(regionFields, "the values of `soft_masks` are weights, and stand for no regions")
    }
    var parser = MaskValueParser(fields)
    if let field = fields["irrelevant"] {
      try fields.reject(
        ["relevant", "regions"], "`irrelevant` already defines the irrelevant region, and everything else is relevant")
      relevant = nil
      marker = try parser.values(field)
      marksIrrelevantRegion = true
    }
    if let field = fields["relevant"] { relevant = try parser.values(field) }
    if let field = fields["regions"] { try readRegions(field, with: &parser) }
    labels = parser.labels
    let all = assignedValues
    guard let field = fields["regions"] ?? fields["relevant"],
      let duplicate = all.first(where: { value in all.count { $0 == value } > 1 })
    else { return }
    let subject = name(of: duplicate).map(quoted) ?? "mask value \(duplicate)"
    throw field.error("\(subject) is in two regions")
  }

  private mutating func readRegions(_ field: DocumentField, with parser: inout MaskValueParser) throws {
    for (key, list) in try field.entries(expected: "the mask values of each region, such as `{marker: [16]}`") {
      let name = try key.text(expected: "a name of one lowercase word, such as `hair`") {
        $0.wholeMatch(of: /[a-z][a-z0-9]{0,29}/) != nil
      }
      if name == Region.marker.name {
        marker = try parser.values(list)
      } else if [Region.inside.name, "relevant", "irrelevant"].contains(name) {
        throw list.error("this name is reserved; use the field `relevant` or `irrelevant`, or the region `marker`")
      } else {
        valuesByRegionName[name] = try parser.values(list)
      }
    }
  }

  /// The name that stands for a mask value in the study file or the annotations; `nil` if it has none.
  package func name(of value: UInt8) -> String? {
    value == ignoredValue ? "ignored box" : labels.first { $0.value == value }?.name
  }

  /// The values that the study file or the source's defaults assign to a region.
  package var assignedValues: [UInt8] { (relevant ?? []) + valuesOfOtherRegions }

  /// Whether masks need no other values than 0 and 255. Compression noise can then be removed by a threshold.
  package var areBinary: Bool { assignedValues.allSatisfy { $0 == 255 } }

  /// The fields of the study file that name mask values, except those that equal the source's defaults.
  package func explicitValues(except defaults: MaskValues) -> [(field: String, values: [UInt8])] {
    var fields = [(field: "relevant", values: relevant == defaults.relevant ? [] : relevant ?? [])]
    fields += namedRegions.map { (field: "regions.\($0.name)", values: $0.values) }
    fields.append((field: marksIrrelevantRegion ? "irrelevant" : "regions.marker", values: marker))
    return fields.filter { !$0.values.isEmpty }
  }
}

/// A name for a mask value: a category of annotations or masks, such as `ruler`, or a color, such as `#ff0000`.
package struct MaskLabel: Codable, Sendable, Equatable {
  package var name: String
  package var value: UInt8
}

/// Parses the lists of mask values in a study file. They can contain names, each of which gets an unused value.
struct MaskValueParser {
  /// Whether masks are drawn from annotations. The lists then contain only categories, even `1`.
  private let hasAnnotations: Bool

  /// Whether the masks are files in a folder, whose colors can have names.
  private let hasMaskFolder: Bool

  private var unusedValues: [UInt8]
  private(set) var labels: [MaskLabel] = []

  init(_ fields: DocumentFields) {
    let hasAnnotations = fields["annotations"] != nil && fields["masks"] == nil
    let lists =
      [fields["relevant"]?.node, fields["irrelevant"]?.node].compactMap { $0 }
      + (fields["regions"]?.node.fields ?? []).map(\.value)
    let listedValues = Set(lists.flatMap { $0.list ?? [$0] }.compactMap { $0.text.flatMap { UInt8($0) } })
    unusedValues = (1...255).filter { hasAnnotations || !listedValues.contains($0) }
    self.hasAnnotations = hasAnnotations
    hasMaskFolder = fields["masks"]?.isMaskFolder == true
  }

  mutating func values(_ field: DocumentField) throws -> [UInt8] {
    var values: [UInt8] = []
    let expected = hasAnnotations ? "categories of the annotations" : "mask values from 1 to 255"
    let items = field.node.text?.isEmpty == false ? [field] : try field.items(expected: expected)
    for item in items {
      let value = try value(item)
      guard !values.contains(value) else {
        let isNamed = labels.contains { $0.value == value }
        throw item.error(isNamed ? "duplicate name" : "duplicate mask value \(value)")
      }
      values.append(value)
    }
    return values
  }

  private mutating func value(_ item: DocumentField) throws -> UInt8 {
    if hasAnnotations {
      return try value(of: item.text(expected: "a category of the annotations") { !$0.isEmpty }, item)
    }
    guard let text = item.node.text, Int(text) == nil else {
      // `integer(in:)` has checked the range.
      return UInt8(try item.integer(in: 1...255))
    }
    let isColor = text.wholeMatch(of: /#[0-9a-fA-F]{6}/) != nil
    guard isColor || (hasMaskFolder && !text.isEmpty) else {
      throw item.error(
        expected: "a mask value from 1 to 255, a color such as \"#ff0000\" or, with `annotations`, a category")
    }
    return try value(of: isColor ? text.lowercased() : text, item)
  }

  private mutating func value(of name: String, _ item: DocumentField) throws -> UInt8 {
    if let label = labels.first(where: { $0.name == name }) { return label.value }
    guard let value = unusedValues.first else { throw item.error("more than 255 mask values") }
    unusedValues.removeFirst()
    labels.append(MaskLabel(name: name, value: value))
    return value
  }
}
