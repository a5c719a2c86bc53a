import Foundation

/// A program in the Executable and Linkable Format, with 64 bits and little-endian numbers.
struct ELFFile {
  /// The contents of the file, which may be anything.
  let bytes: Data

  /// The hash of the program that the linker has stored in it, as `readelf --notes` shows it; `nil` if there is none.
  var buildID: [UInt8]? {
    guard bytes.starts(with: [0x7F] + Array("ELF".utf8) + [2, 1]), let table = number(UInt64.self, at: 0x20),
      let entrySize = number(UInt16.self, at: 0x36), let count = number(UInt16.self, at: 0x38)
    else { return nil }
    let noteSegment = 4
    for entry in (0..<count).map({ table + $0 * entrySize }) where number(UInt32.self, at: entry) == noteSegment {
      guard let start = number(UInt64.self, at: entry + 0x08), let size = number(UInt64.self, at: entry + 0x20) else {
        return nil
      }
      if let buildID = buildID(inNotes: start..<start + size) { return buildID }
    }
    return nil
  }

  /// A note consists of two sizes, its type, its owner's name and its value. The last two are padded to 4 bytes.
  private func buildID(inNotes notes: Range<Int>) -> [UInt8]? {
    func padded(_ size: Int) -> Int {
      (size + 3) / 4 * 4
    }

    let buildIDType = 3
    var note = notes.lowerBound
    while notes.contains(note), let nameSize = number(UInt32.self, at: note),
      let valueSize = number(UInt32.self, at: note + 4), let type = number(UInt32.self, at: note + 8)
    {
      let value = note + 12 + padded(nameSize)
      if type == buildIDType, valueSize > 0, slice(at: note + 12, count: nameSize) == Array("GNU\0".utf8) {
        return slice(at: value, count: valueSize)
      }
      note = value + padded(valueSize)
    }
    return nil
  }

  /// Returns `nil` beyond the end of the file, and for numbers that no offset or size in the file can have.
  private func number<Number: FixedWidthInteger>(_: Number.Type, at offset: Int) -> Int? {
    guard let digits = slice(at: offset, count: MemoryLayout<Number>.size) else { return nil }
    let value = digits.reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    return value <= bytes.count ? Int(value) : nil
  }

  private func slice(at offset: Int, count: Int) -> [UInt8]? {
    offset + count <= bytes.count ? Array(bytes.dropFirst(offset).prefix(count)) : nil
  }
}
