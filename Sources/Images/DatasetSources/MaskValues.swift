import Images

extension Region {
  /// The irrelevant region: artifacts that a model should ignore, such as rulers or timestamps. `marker` is its name in
  /// study files and metrics. The relevant region is `inside`.
  package static let marker = Region.named("marker")
}

/// The meaning of the pixel values in masks: the region that each value belongs to, and its name and color.
/// For the relevant region, `marksIrrelevantRegion` overrides `areSoft`, which overrides `relevant`.
package struct MaskValues: Codable, Sendable, Equatable {
  /// The relevant region, where a model should look; `nil` for all values except 0 and the values of other regions.
  package var relevant: [UInt8]?

  /// The values of each region other than the relevant and the irrelevant one, by its name.
  package var valuesByRegionName: [String: [UInt8]] = [:]

  /// The values of the irrelevant region.
  package var irrelevant: [UInt8] = []

  /// Whether masks mark only the irrelevant region, so that everything else is relevant.
  package var marksIrrelevantRegion = false

  /// The names that stand for mask values in the study file or the annotations.
  package var labels: [MaskLabel] = []

  /// The color of each name in RGB masks, such as `#ff0000`; `nil` unless a `labelmap.txt` has been read.
  package var colors: [String: String]?

  /// The mask value of `DatasetSettings.irrelevantBoxes`; `nil` without boxes, or before `assignMasks(in:)` chooses it.
  package var irrelevantBoxValue: UInt8?

  /// Whether mask values are weights, as in eye-gaze maps: the field `soft_masks`. `nil` to infer it from the masks.
  package var areSoft: Bool?

  private enum CodingKeys: String, CodingKey {
    case relevant, valuesByRegionName, marksIrrelevantRegion, labels, colors, areSoft
    case irrelevant = "marker"
    case irrelevantBoxValue = "ignoredValue"
  }

  /// Creates the default: every value except 0 stands for the relevant region.
  package init() {}

  /// The entries of `valuesByRegionName`, sorted by name.
  var namedRegions: [(name: String, values: [UInt8])] {
    valuesByRegionName.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }

  /// The values of all regions except the relevant one.
  var valuesOfOtherRegions: [UInt8] { namedRegions.flatMap(\.values) + irrelevant }

  private var relevantValues: [UInt8] {
    if marksIrrelevantRegion { return Array(0...UInt8.max) }
    if areSoft == true { return Array(ImageFormat.minSoftMaskValue...UInt8.max) }
    return relevant ?? Array(1...UInt8.max)
  }

  /// The region of each of the 256 mask values; `nil` for values without a region, such as the background.
  package var regions: [Region?] {
    var regions = [Region?](repeating: nil, count: 256)
    // Later regions take precedence.
    let named = namedRegions.map { ($0.values, Region.named($0.name)) }
    for (values, region) in [(relevantValues, .inside), (irrelevant, .marker)] + named {
      for value in values {
        regions[Int(value)] = region
      }
    }
    if let irrelevantBoxValue { regions[Int(irrelevantBoxValue)] = .marker }
    return regions
  }

  package static func defaults(for source: DatasetSource) -> MaskValues {
    var values = MaskValues()
    if source.layout?.isACDC == true { values.relevant = ACDC.segmentNames.keys.sorted() }
    return values
  }

  /// Returns the name that stands for a mask value in the study file or the annotations; `nil` if it has none.
  package func name(of value: UInt8) -> String? {
    value == irrelevantBoxValue ? "ignored box" : labels.first { $0.value == value }?.name
  }

  /// The values that the study file or the defaults of the dataset's layout assign to a region.
  package var regionValues: [UInt8] { (relevant ?? []) + valuesOfOtherRegions }

  /// Whether masks need only the values 0 and 255. Compression noise can then be removed by a threshold.
  package var areBinary: Bool { regionValues.allSatisfy { $0 == 255 } }

  /// Returns the fields of the study file that list mask values, except those that equal `defaults`.
  package func explicitValues(except defaults: MaskValues) -> [(field: String, values: [UInt8])] {
    var fields = [(field: "relevant", values: relevant == defaults.relevant ? [] : relevant ?? [])]
    fields += namedRegions.map { (field: "regions.\($0.name)", values: $0.values) }
    fields.append((field: marksIrrelevantRegion ? "irrelevant" : "regions.marker", values: irrelevant))
    return fields.filter { !$0.values.isEmpty }
  }
}

/// A name for a mask value: a category of annotations or masks, such as `ruler`, or a color, such as `#ff0000`.
package struct MaskLabel: Codable, Sendable, Equatable {
  package var name: String
  package var value: UInt8

  var isColor: Bool { name.hasPrefix("#") }
}
