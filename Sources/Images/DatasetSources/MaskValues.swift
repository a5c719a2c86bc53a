import Images

extension Region {
  /// The irrelevant region: artifacts that a model should ignore, such as rulers or timestamps. `marker` is its name in
  /// study files and metrics. The relevant region is `inside`.
  package static let marker = Region.named("marker")
}

/// The meaning of the pixel values in masks: the region that each value belongs to, and its name and color.
///
/// The properties record what the study file says; `regionByValue` combines them. They are stored with studies and
/// models, which fixes their types and coding keys.
package struct MaskValues: Codable, Sendable, Equatable {
  /// The values that are listed for the relevant region, where a model should look; `nil` if none are listed.
  package var relevant: [UInt8]?

  /// The values that are listed for the irrelevant region.
  package var irrelevant: [UInt8] = []

  /// The values that are listed for each custom region, such as `hair`.
  package var valuesByRegionName: [String: [UInt8]] = [:]

  /// Whether masks mark only the irrelevant region, so that everything else is relevant.
  package var marksIrrelevantRegion = false

  /// The category names and colors that the study file or the annotations use for mask values.
  package var labels: [MaskLabel] = []

  /// The color of each name in RGB masks, such as `#ff0000`; `nil` unless a `labelmap.txt` has been read.
  package var colors: [String: String]?

  /// The mask value of `DatasetSettings.irrelevantBoxes`; `nil` without boxes, or before `MaskAssignment` chooses it.
  package var irrelevantBoxValue: UInt8?

  /// Whether mask values are weights, as in eye-gaze maps: the field `soft_masks`. `nil` to infer it from the masks.
  package var areSoft: Bool?

  /// Creates the default: every value except 0 stands for the relevant region.
  package init() {}

  /// The entries of `valuesByRegionName`, sorted by name.
  var customRegions: [(name: String, values: [UInt8])] {
    valuesByRegionName.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }

  /// All values that are listed for a region, by the study file or by `defaults(for:)`.
  package var configuredValues: [UInt8] { (relevant ?? []) + customRegions.flatMap(\.values) + irrelevant }

  /// Whether no value other than 255 is listed, so that thresholding a noisy binary mask loses no region.
  package var allowsThresholding: Bool { configuredValues.allSatisfy { $0 == 255 } }

  /// The region of each of the 256 mask values; `nil` for values without a region, such as the background.
  package var regionByValue: [Region?] {
    var regions: [Region?] = (0...UInt8.max).map { isRelevant($0) ? .inside : nil }
    // Later rules take precedence.
    for value in irrelevant {
      regions[Int(value)] = .marker
    }
    for (name, values) in customRegions {
      for value in values {
        regions[Int(value)] = .named(name)
      }
    }
    if let irrelevantBoxValue { regions[Int(irrelevantBoxValue)] = .marker }
    return regions
  }

  /// Whether a value that no other region lists belongs to the relevant region.
  private func isRelevant(_ value: UInt8) -> Bool {
    if marksIrrelevantRegion { return true }
    if areSoft == true { return value >= ImageFormat.minSoftMaskValue }
    return relevant?.contains(value) ?? (value != 0)
  }

  package static func defaults(for source: DatasetSource) -> MaskValues {
    var values = MaskValues()
    if source.layout?.isACDC == true { values.relevant = ACDC.segmentNames.keys.sorted() }
    return values
  }

  /// Returns the name that stands for a mask value in the study file or the annotations; `nil` if it has none.
  package func name(of value: UInt8) -> String? {
    // Stored datasets and reports use this name for `DatasetSettings.irrelevantBoxes`.
    value == irrelevantBoxValue ? "ignored box" : labels.first { $0.value == value }?.name
  }
}

/// A name for a mask value: a category of annotations or masks, such as `ruler`, or a color, such as `#ff0000`.
package struct MaskLabel: Codable, Sendable, Equatable {
  package var name: String
  package var value: UInt8

  package init(name: String, value: UInt8) {
    self.name = name
    self.value = value
  }

  var isColor: Bool { name.hasPrefix("#") }
}
