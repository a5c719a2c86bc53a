import DatasetSources
import Datasets
import Foundation
import Images
import Randomness

/// Square images `iN.png` of two classes with masks `mN.png`, in a table whose rows and files a test may change.
struct SquareTable {
  struct Row {
    var image: String
    var label: String
    var mask: String
    var slice = ""
  }

  let folder: ImageFolder
  var rows: [Row] = []

  /// - Parameter side: a multiple of 8.
  init(_ url: URL, count: Int, side: Int = 32) throws {
    folder = try ImageFolder(url, [])
    for number in 0..<count {
      // Large tiles keep the images different at any size.
      var random = RandomGenerator(seed: UInt64(number))
      let tiles = (0..<64).map { _ in UInt8(random.uniform(below: 256)) }
      let tileSide = side / 8
      let pixels = (0..<side * side).map { (pixel: Int) -> UInt8 in
        let (row, column) = pixel.quotientAndRemainder(dividingBy: side)
        return tiles[row / tileSide * 8 + column / tileSide]
      }
      try folder.write(PNGWriter.encode(pixels, width: side, height: side, as: .gray), to: "i\(number).png")
      try writeMask(number, rows: side, columns: side, marking: 8..<20)
      rows.append(Row(image: "i\(number).png", label: number.isMultiple(of: 2) ? "a" : "b", mask: "m\(number).png"))
    }
  }

  /// Writes a mask with the value 255 in a square, which covers these rows and columns.
  func writeMask(_ number: Int, rows: Int, columns: Int, marking square: Range<Int>) throws {
    let values = (0..<rows * columns).map { (pixel: Int) -> UInt8 in
      square.contains(pixel / columns) && square.contains(pixel % columns) ? 255 : 0
    }
    try folder.write(PNGWriter.encode(values, width: columns, height: rows, as: .gray), to: "m\(number).png")
  }

  /// Writes the table, and returns the settings that read it.
  func settings(_ yaml: String = "") throws -> DatasetSettings {
    let lines = rows.map { "\($0.image),\($0.label),\($0.mask),\($0.slice)\n" }
    try folder.write("image,label,mask,slice\n" + lines.joined(), to: "images.csv")
    return try DatasetsTests.settings("table: images.csv\n\(yaml)", in: folder.url)
  }

  func prepare(_ yaml: String = "", skipping: Bool = false) throws -> PreparedDataset {
    var settings = try settings(yaml)
    settings.skipsDamagedFiles = skipping
    return try settings.prepare(seed: 1)
  }
}
