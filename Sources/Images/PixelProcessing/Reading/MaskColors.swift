import DatasetSources
import Foundation
import Images

/// A color in RGB masks, or in the palette of a mask.
package struct MaskColor: Hashable, Sendable {
  var red: UInt8
  var green: UInt8
  var blue: UInt8
}

extension MaskColor {
  static let black = MaskColor(gray: 0)

  init(gray: UInt8) {
    self.init(red: gray, green: gray, blue: gray)
  }

  /// Parses a color such as `#ff0000`.
  init?(name: String) {
    guard name.hasPrefix("#"), name.utf8.count == 7, let number = UInt32(name.dropFirst(), radix: 16) else {
      return nil
    }
    self.init(
      red: UInt8(truncatingIfNeeded: number >> 16), green: UInt8(truncatingIfNeeded: number >> 8),
      blue: UInt8(truncatingIfNeeded: number))
  }

  package var name: String { String(format: "#%02x%02x%02x", Int(red), Int(green), Int(blue)) }

  var isGray: Bool { red == green && green == blue }
  var brightness: Int { Int(max(red, max(green, blue))) }

  func distance(to other: MaskColor) -> Int {
    max(abs(Int(red) - Int(other.red)), abs(Int(green) - Int(other.green)), abs(Int(blue) - Int(other.blue)))
  }
}

/// Converts mask files to mask values: gray values and palette indices, unless the study file lists colors. In that
/// case, and in color masks, black is 0, listed colors and grays have their values, and other colors are 255.
package struct MaskColors {
  private static let otherValue: UInt8 = 255

  /// A mask with more colors than this was probably compressed with loss.
  private static let maxColors = 64

  /// The distance between a color before and after lossy compression.
  private static let maxNoise = 64

  private let listed: [MaskColor: UInt8]

  /// The mask values that the study file lists as numbers.
  private let numbers: Set<UInt8>

  /// Whether the study file states that the values are weights, which can then have any scale.
  private let areSoft: Bool

  init(_ settings: DatasetSettings?) {
    let maskValues = settings?.maskValues ?? MaskValues()
    areSoft = maskValues.areSoft == true
    let colorsAndValues = maskValues.labels.compactMap { label in
      MaskColor(name: maskValues.colors?[label.name] ?? label.name).map { ($0, label.value) }
    }
    listed = Dictionary(colorsAndValues, uniquingKeysWith: { first, _ in first })
    numbers = Set(maskValues.configuredValues).subtracting(listed.values)
  }

  /// The mask values of a file, height x width. `remarks` receives what was changed.
  func values(of mask: DecodedImage, location: String, remarks: inout Set<MaskRemark>) throws -> [UInt8] {
    if let palette = mask.palette {
      // `ImageDecoder` has checked that the palette has a color for each index in the mask.
      let colors = stride(from: 0, to: palette.count - 2, by: 3).map {
        MaskColor(red: palette[$0], green: palette[$0 + 1], blue: palette[$0 + 2])
      }
      // Programs that optimize files reorder palettes, so that the background can have any index.
      let isReordered = colors.first != .black && mask.values.contains { colors[Int($0)] == .black }
      guard isReordered || !listed.isEmpty else {
        return try PixelStack.maskValues(mask.values, width: mask.width, location: location)
      }
      return values(of: mask.values.map { colors[Int($0)] }, isCompressed: false, remarks: &remarks)
    }
    if mask.channels == 3 {
      let colors = Self.colors(of: mask)
      guard !areSoft || colors.allSatisfy(\.isGray) else {
        throw DatasetError(location, expected: "gray values, since `soft_masks` is set", found: "colors")
          .caused(by: .unsupportedMask)
      }
      return values(of: colors, isCompressed: mask.isJPEG, remarks: &remarks)
    }
    let values = try self.values(of: [Self.eightBits(mask.values)], width: mask.width) { _ in location }[0]
    guard !listed.isEmpty else { return values }
    return self.values(of: values.map(MaskColor.init(gray:)), isCompressed: mask.isJPEG, remarks: &remarks)
  }

  /// The mask values of the numbers in a file, such as the slices of a volume.
  /// - Parameter location: returns the location of a slice, for errors.
  func values(of slices: [[Float]], width: Int, location: (_ slice: Int) -> String) throws -> [[UInt8]] {
    let maximum = areSoft ? slices.joined().filter(\.isFinite).max() ?? 0 : 0
    return try slices.enumerated().map { index, numbers in
      var values = numbers
      if maximum > 0 { values = numbers.map { $0 >= 0 ? ($0 / maximum * 255).rounded() : $0 } }
      return try PixelStack.maskValues(values, width: width, location: location(index))
    }
  }

  private static func colors(of mask: DecodedImage) -> [MaskColor] {
    // The floating-point numbers of some TIFF files can have any value, also NaN.
    func byte(_ value: Float) -> UInt8 {
      value > 0 ? UInt8(min(value, 255)) : 0
    }

    return stride(from: 0, to: mask.values.count, by: 3).map { pixel in
      MaskColor(red: byte(mask.values[pixel]), green: byte(mask.values[pixel + 1]), blue: byte(mask.values[pixel + 2]))
    }
  }

  /// Reverts the conversion of a mask from 8 to 16 bits, which multiplies all values by 257.
  private static func eightBits(_ values: [Float]) -> [Float] {
    guard values.contains(where: { $0 > 255 }), values.allSatisfy({ $0.remainder(dividingBy: 257) == 0 }) else {
      return values
    }
    return values.map { $0 / 257 }
  }

  /// - Parameter isCompressed: whether compression may have changed colors, as is assumed for masks with many colors.
  private func values(of colors: [MaskColor], isCompressed: Bool, remarks: inout Set<MaskRemark>) -> [UInt8] {
    if listed.isEmpty, colors.allSatisfy(\.isGray) { return colors.map(\.red) }
    let peak = isCompressed ? colors.reduce(0) { max($0, $1.brightness) } : 0
    var valuesByColor: [MaskColor: UInt8] = [:]
    var last = MaskColor.black
    var value = UInt8(0)
    let values = colors.map { color in
      // Neighbors usually have the same color.
      if color != last {
        value = valuesByColor[color] ?? (isCompressed ? nearestValue(to: color, peak: peak) : self.value(of: color))
        valuesByColor[color] = value
        last = color
      }
      return value
    }
    guard isCompressed || valuesByColor.count <= Self.maxColors else {
      return self.values(of: colors, isCompressed: true, remarks: &remarks)
    }
    if isCompressed {
      if valuesByColor.count > listed.count + 1 { remarks.insert(.noisyColors) }
    } else {
      let others = valuesByColor.keys.filter { listed[$0] == nil && $0 != .black }
      remarks.formUnion(others.map(MaskRemark.otherColor))
    }
    return values
  }

  private func value(of color: MaskColor) -> UInt8 {
    if color == .black { return 0 }
    return listed[color] ?? (color.isGray && numbers.contains(color.red) ? color.red : Self.otherValue)
  }

  /// The value of the color before compression: black or the nearest listed color.
  /// - Parameter peak: the highest brightness in the mask.
  private func nearestValue(to color: MaskColor, peak: Int) -> UInt8 {
    var nearest = (distance: color.distance(to: .black), value: UInt8(0))
    for (other, value) in listed {
      let distance = color.distance(to: other)
      // If two colors are equally near, the value decides, since the order of a dictionary is random.
      if (distance, value) < nearest { nearest = (distance, value) }
    }
    guard nearest.distance > Self.maxNoise else { return nearest.value }
    // No listed color is near: dark colors count as black, bright colors as colors that are not listed.
    return 2 * color.brightness < (listed.isEmpty ? peak : 255) ? 0 : Self.otherValue
  }
}
