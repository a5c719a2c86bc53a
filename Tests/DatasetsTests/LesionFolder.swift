import Datasets
import Foundation
import Images
import Randomness
import Testing

/// A folder to which a test adds noisy images of a round lesion and their masks, in the layout of a public dataset.
struct LesionFolder {
  static let side = 32
  static let numbers = 0..<12

  let folder: ImageFolder

  var url: URL { folder.url }

  /// Runs `body` with an empty folder.
  static func with(_ body: (LesionFolder) throws -> Void) throws {
    try inTemporaryDirectory { try body(LesionFolder(folder: ImageFolder($0.appending(path: "set"), []))) }
  }

  static func label(_ number: Int) -> String {
    number.isMultiple(of: 2) ? "benign" : "malignant"
  }

  /// The distance of each pixel from the center of a lesion, which differs for each number.
  static func distances(_ number: Int) -> [Double] {
    let centerRow: Int = 8 + number % 4 * 4
    let centerColumn: Int = 8 + number / 4 * 4
    return (0..<side * side).map { (pixel: Int) in
      let (row, column) = pixel.quotientAndRemainder(dividingBy: side)
      return hypot(Double(row - centerRow), Double(column - centerColumn))
    }
  }

  static func mask(_ number: Int, value: UInt8 = 255) -> [UInt8] {
    distances(number).map { $0 < 6 ? value : 0 }
  }

  func writeImage(_ number: Int, to path: String) throws {
    var random = RandomGenerator(seed: UInt64(number))
    let noise = random.permutation(of: Self.side * Self.side).map { (index: Int) in UInt8(40 + index % 100) }
    try write(zip(Self.mask(number, value: 100), noise).map { $0 + $1 }, to: path)
  }

  func writeMask(_ number: Int, to path: String, value: UInt8 = 255) throws {
    try write(Self.mask(number, value: value), to: path)
  }

  /// Writes a BMP file if the path ends with `.bmp`, and otherwise a PNG file.
  func write(_ pixels: [UInt8], to path: String) throws {
    guard path.hasSuffix(".bmp") else { return try folder.write(pixels, to: path) }
    let side = Int32(Self.side)
    // One plane and 24 bits per pixel share a number. A negative height means that the top row is the first.
    let numbers: [Int32] = [0, 0, 54, 40, side, -side, 0x18_0001, 0, 0, 0, 0, 0, 0]
    let header = Data("BM".utf8) + numbers.map(\.littleEndian).withUnsafeBytes { Data($0) }
    let colors: [UInt8] = pixels.flatMap { [$0, $0, $0] }
    try folder.write(header + Data(colors), to: path)
  }

  /// Writes all images and their masks. In the paths, `N` stands for the number, `C` for the class, and `D` for a digit
  /// for the class.
  func write(images: String, masks: String? = nil) throws {
    for number in Self.numbers {
      try writeImage(number, to: Self.path(images, number))
      if let masks { try writeMask(number, to: Self.path(masks, number)) }
    }
  }

  /// Writes a table with a row per image, with the same placeholders, and further lines.
  func writeTable(header: String?, row: String, more: [String] = [], to path: String) throws {
    var lines = Self.numbers.map { Self.path(row, $0) } + more
    if let header { lines.insert(header, at: 0) }
    try folder.write(lines.joined(separator: "\n") + "\n", to: path)
  }

  static func path(_ template: String, _ number: Int) -> String {
    template.replacing("N", with: "\(100 + number)").replacing("D", with: "\(number % 2)")
      .replacing("C", with: label(number))
  }
}

/// Expects that a dataset has the images of a `LesionFolder`, each with its own mask and class.
/// - Parameter count: the number of all its images.
func expectLesions(
  _ prepared: PreparedDataset, images: String, label: String = "C", count: Int = LesionFolder.numbers.count,
  sourceLocation: SourceLocation = #_sourceLocation
) {
  let found = prepared.byName
  #expect(found.count == count, "\(found.keys.sorted())", sourceLocation: sourceLocation)
  for number in LesionFolder.numbers {
    let image = found[LesionFolder.path(images, number)]
    let hasOwnMask = image?.mask == LesionFolder.mask(number)
    #expect(hasOwnMask, "\(number)", sourceLocation: sourceLocation)
    #expect(image?.label == LesionFolder.path(label, number), sourceLocation: sourceLocation)
  }
}
