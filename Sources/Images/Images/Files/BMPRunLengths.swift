/// Decodes the run lengths of a BMP file with 4 or 8 bits per pixel.
///
/// The file has pairs of bytes: a number of pixels and their index or, after a 0, a command.
struct BMPRunLengths {
  private static let endOfRow = 0
  private static let endOfImage = 1
  private static let jump = 2

  /// The palette index of each pixel, from the top row. Pixels that the file skips have the index 0.
  private(set) var indices: [UInt8]

  private let bytes: FileBytes
  private let header: BMPHeader
  private var position: Int

  /// The current row, in the order of the file.
  private var row = 0

  private var column = 0

  init(_ bytes: FileBytes, _ header: BMPHeader) throws(ImageFileError) {
    self.bytes = bytes
    self.header = header
    indices = [UInt8](repeating: 0, count: header.height * header.width)
    position = header.pixelStart
    while row < header.height {
      let count = try nextByte()
      let value = try nextByte()
      guard count == 0 else {
        append(value, count: count)
        continue
      }
      switch value {
      case Self.endOfRow:
        row += 1
        column = 0
      case Self.endOfImage: return
      case Self.jump:
        column += try nextByte()
        row += try nextByte()
      default: try copyPixels(count: value)
      }
    }
  }

  private mutating func nextByte() throws(ImageFileError) -> Int {
    let byte = try bytes.integer(UInt8.self, at: position)
    position += 1
    return Int(byte)
  }

  /// Reads pixels that are not compressed. They are padded to an even number of bytes.
  private mutating func copyPixels(count: Int) throws(ImageFileError) {
    let pixelsPerByte = 8 / header.bitsPerPixel
    let start = position
    for first in stride(from: 0, to: count, by: pixelsPerByte) {
      let byte = try nextByte()
      append(byte, count: min(pixelsPerByte, count - first))
    }
    position += (position - start) % 2
  }

  /// Repeats the index in a byte or, with 4 bits per pixel, its two indices. Pixels beyond the row are padding.
  private mutating func append(_ byte: Int, count: Int) {
    let rowStart = header.storedRow(row) * header.width
    for offset in 0..<count where column + offset < header.width {
      let half = offset.isMultiple(of: 2) ? byte >> 4 : byte & 0x0F
      indices[rowStart + column + offset] = UInt8(header.bitsPerPixel == 8 ? byte : half)
    }
    column += count
  }
}
