import Foundation

/// A DICOM file of signed 16-bit pixels, with a functional group per frame.
package struct SmallDICOM {
  package struct Frame {
    package var values: [Int16]

    /// The position of the first pixel, in DICOM's coordinates.
    package var position: SIMD3<Double>?

    /// The directions from a column and from a row to the next one.
    package var right: SIMD3<Double>
    package var down: SIMD3<Double>

    package var stack: String
    package var time: Int?
    package var intercept: Int

    package init(
      values: [Int16], position: SIMD3<Double>? = nil, right: SIMD3<Double> = [1, 0, 0],
      down: SIMD3<Double> = [0, 1, 0], stack: String = "1", time: Int? = nil, intercept: Int = 0
    ) {
      self.values = values
      self.position = position
      self.right = right
      self.down = down
      self.stack = stack
      self.time = time
      self.intercept = intercept
    }
  }

  package var frames: [Frame]
  package var rows: Int
  package var columns: Int
  package var spacing: (rows: Double, columns: Double)
  package var colors: String

  /// Further elements, by their tags.
  package var others: [Int: (type: String, value: Data)]

  package init(
    frames: [Frame], rows: Int = 32, columns: Int = 32, spacing: (rows: Double, columns: Double) = (1, 1),
    colors: String = "MONOCHROME2", others: [Int: (type: String, value: Data)] = [:]
  ) {
    self.frames = frames
    self.rows = rows
    self.columns = columns
    self.spacing = spacing
    self.colors = colors
    self.others = others
  }

  package static func word(_ number: Int) -> Data {
    Data([UInt8(number & 255), UInt8(number >> 8 & 255)])
  }

  package static func element(_ group: Int, _ element: Int, _ type: String, _ value: Data) -> Data {
    // Values have an even length.
    var padded = value
    if value.count % 2 == 1 { padded.append(type == "UI" ? 0 : 32) }
    let length = ["OW", "SQ"].contains(type) ? word(0) + long(padded.count) : word(padded.count)
    return word(group) + word(element) + Data(type.utf8) + length + padded
  }

  /// The beginning of a file, up to its first element of group 8.
  package static var preamble: Data {
    let meta =
      element(2, 2, "UI", Data("1.2.840.10008.5.1.4.1.1.7".utf8))
      + element(2, 16, "UI", Data("1.2.840.10008.1.2.1".utf8))
    return Data(count: 128) + Data("DICM".utf8) + element(2, 0, "UL", long(meta.count)) + meta
  }

  private static func long(_ number: Int) -> Data {
    word(number) + word(number >> 16)
  }

  private static func items(_ contents: [Data]) -> Data {
    contents.reduce(Data()) { $0 + word(0xFFFE) + word(0xE000) + long($1.count) + $1 }
  }

  private static func decimals(_ group: Int, _ number: Int, _ values: [Double]) -> Data {
    element(group, number, "DS", Data(values.map { String(format: "%.6f", $0) }.joined(separator: "\\").utf8))
  }

  private func groups(of frame: Frame) -> Data {
    var content = Self.element(0x20, 0x9056, "SH", Data(frame.stack.utf8))
    if let time = frame.time { content += Self.element(0x20, 0x9128, "UL", Self.long(time)) }
    var groups = [(0x20, 0x9111, content)]
    if let position = frame.position {
      groups.append((0x20, 0x9113, Self.decimals(0x20, 0x32, [position.x, position.y, position.z])))
    }
    let cosines = [frame.right, frame.down].flatMap { [$0.x, $0.y, $0.z] }
    groups.append((0x20, 0x9116, Self.decimals(0x20, 0x37, cosines)))
    groups.append((0x28, 0x9110, Self.decimals(0x28, 0x30, [spacing.rows, spacing.columns])))
    let rescale = Self.decimals(0x28, 0x1052, [Double(frame.intercept)]) + Self.decimals(0x28, 0x1053, [1])
    groups.append((0x28, 0x9145, rescale))
    return groups.reduce(Data()) { $0 + Self.element($1.0, $1.1, "SQ", Self.items([$1.2])) }
  }

  package var file: Data {
    var all = others
    all[0x0008_0016] = ("UI", Data("1.2.840.10008.5.1.4.1.1.7".utf8))
    all[0x0020_000E] = ("UI", Data("1.2.3".utf8))
    all[0x0028_0004] = ("CS", Data(colors.utf8))
    all[0x0028_0008] = ("IS", Data("\(frames.count)".utf8))
    for (number, value) in [(2, 1), (0x10, rows), (0x11, columns), (0x100, 16), (0x101, 16), (0x102, 15), (0x103, 1)] {
      all[0x0028_0000 + number] = ("US", Self.word(value))
    }
    all[0x5200_9230] = ("SQ", Self.items(frames.map(groups)))
    all[0x7FE0_0010] = ("OW", frames.flatMap(\.values).withUnsafeBytes { Data($0) })
    return all.sorted { $0.key < $1.key }.reduce(Self.preamble) { file, element in
      file + Self.element(element.key >> 16, element.key & 0xFFFF, element.value.type, element.value.value)
    }
  }

  /// The same frames in a file each.
  package var series: [Data] {
    frames.map { frame in
      var single = self
      single.frames = [frame]
      return single.file
    }
  }
}
