import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Nothing outside the region of an image changes the pixels in it, and black bars are no part of an image.
@Suite struct HiddenPixelsTests {
  /// Returns an array with a texture, in which `edit` may replace pixels.
  private static func scan(rows: Int, columns: Int, scale: UInt16, edit: (Int, Int) -> UInt16? = { _, _ in nil })
    -> Data
  {
    let values = speckles(rows * columns).enumerated().map { pixel, value in
      edit(pixel / columns, pixel % columns) ?? scale * UInt16(40 + value / 2)
    }
    return NumPyWriter.npy(shape: [rows, columns], uint16: values)
  }

  private func center(of new: NewImages) throws -> [Float] {
    try #require(new.images.count == 1, "\(new.unusableFiles)")
    return zip(new.images.pixels(of: 0, channels: 1), CenterBox.standard.mask(in: new.images.format)).filter(\.1).map(
      \.0)
  }

  @Test(
    arguments: [
      "", "size: [28, 30]", "size: [128, 100]", "size: [56, 56]\nmax_resolution: 20", "intensities: full",
      "intensities: {percentiles: [2, 98]}",
    ], [1, 10] as [UInt16])
  func `border does not change the center`(yaml: String, scale: UInt16) throws {
    let plain = Self.scan(rows: 64, columns: 80, scale: scale)
    let marked = Self.scan(rows: 64, columns: 80, scale: scale) {
      (8..<56).contains($0) && (10..<70).contains($1) ? nil : 400 * scale
    }
    try withModel(trainedOn: [plain], "npy", yaml) { model in
      let images = try [plain, marked].map { try model.read($0, "npy", allowsMismatch: true) }
      #expect(try center(of: images[0]) == center(of: images[1]))
      #expect(images[0].slices != images[1].slices)
    }
  }

  @Test func `with masks, scans in arbitrary units are not left black`() throws {
    let scans = [3, 10, 30, 100].map { Self.scan(rows: 64, columns: 64, scale: $0) }
    try withModel(trainedOn: scans, "npy", "irrelevant_boxes: [24, 24, 36, 36]") { model in
      let peaks = try scans.map { try model.read($0, "npy").images.pixels(of: 0, channels: 1).max() ?? 0 }
      #expect(peaks.allSatisfy { $0 > 0.5 }, "\(peaks)")
    }
  }

  @Test func `with masks, no pixel changes another, and resizing leaves no trace outside a box`() throws {
    let plain = Self.scan(rows: 64, columns: 64, scale: 10)
    let marked = Self.scan(rows: 64, columns: 64, scale: 10) {
      (24..<36).contains($0) && (24..<36).contains($1) ? 4095 : nil
    }
    try withModel(trainedOn: [plain], "npy", "irrelevant_boxes: [24, 24, 36, 36]\nsize: [32, 32]") { model in
      let pixels = try [plain, marked].map { try model.read($0, "npy").images.pixels(of: 0, channels: 1) }
      #expect(zip(pixels[0], pixels[1]).map(!=) == model.prepared.training.irrelevantPixels(of: 0))
      #expect(Set(model.prepared.training.bytes(of: 0)).count > 50)
    }
  }

  @Test(arguments: [[12, 12, 0, 0], [0, 0, 3, 20], [0, 9, 0, 0], [5, 6, 7, 8]], [1, 10] as [UInt16])
  func `scan between black bars is the plain scan, also with a mark in a bar`(bars: [Int], scale: UInt16) throws {
    let texture = speckles(40 * 48)
    let plain = Self.scan(rows: 40, columns: 48, scale: scale)
    let rows = 40 + bars[0] + bars[1]
    let padded = Self.scan(rows: rows, columns: 48 + bars[2] + bars[3], scale: scale) { row, column in
      let (y, x) = (row - bars[0], column - bars[2])
      if (0..<40).contains(y), (0..<48).contains(x) { return scale * UInt16(40 + texture[y * 48 + x] / 2) }
      return row >= rows - 4 && column < 30 ? 200 * scale : 0
    }
    try withModel(trainedOn: [padded], "npy", "size: [32, 32]") { model in
      let slices = try [plain, padded].map { try model.read($0, "npy").slices }
      #expect(slices[0] == slices[1] && slices[0].count == 1)
      #expect(model.prepared.summary.warnings.contains { $0.text.contains("has black bars") })
    }
  }

  @Test func `black strip in some of the files does not change the center`() throws {
    let plain = Self.scan(rows: 64, columns: 64, scale: 1)
    let redacted = Self.scan(rows: 64, columns: 64, scale: 1) { row, _ in row < 6 ? 0 : nil }
    try withModel(trainedOn: [plain, redacted], "npy") { model in
      let centers = try [plain, redacted].map { try center(of: model.read($0, "npy")) }
      #expect(centers[0] == centers[1])
    }
  }

  @Test(arguments: [([2, 6], false), ([6, 6, 2, 2, 6, 6, 2, 2, 0, 0], true), ([6, 6, 0, 0, 0, 0], false)])
  func `bars are cut off if most files have them, unless they reveal the class`(widths: [Int], areCut: Bool) throws {
    let files = widths.map { width in Self.scan(rows: 64, columns: 64, scale: 1) { row, _ in row < width ? 0 : nil } }
    try withModel(trainedOn: files, "npy", count: 30) { model in
      let centers = try Set(files.map { try center(of: model.read($0, "npy")) })
      #expect((centers.count > 1) == areCut)
    }
  }

  @Test func `line that spans a bar does not move the center`() throws {
    let files = [[], [3, 4], [0, 58], [10, 53]].map { lines in
      Self.scan(rows: 64, columns: 64, scale: 1) { row, _ in
        lines.contains(row) ? 255 : (12..<52).contains(row) ? nil : 0
      }
    }
    try withModel(trainedOn: [files[0]], "npy") { model in
      let centers = try Set(files.map { try center(of: model.read($0, "npy")) })
      #expect(centers.count == 1)
    }
  }

  @Test(arguments: [[], [10], [10, 250], [0, 255]], [false, true])
  func `lines and frames that are wider than the scan do not move it`(lines: [Int], isFramed: Bool) {
    let isLit = (0..<256 * 256).map { pixel in
      let (row, column) = pixel.quotientAndRemainder(dividingBy: 256)
      return [row, column].allSatisfy((40..<216).contains) || lines.contains(row) || isFramed && lines.contains(column)
    }
    #expect(PixelRectangle(scanIn: isLit, width: 256) == PixelRectangle(rows: 40..<216, columns: 40..<216))
  }

  @Test func `panel beside a black gap is no mark`() {
    let isLit = (0..<64 * 64).map { (4..<16).contains($0 / 64) || (20..<60).contains($0 / 64) }
    #expect(PixelRectangle(scanIn: isLit, width: 64) == PixelRectangle(rows: 4..<60, columns: 0..<64))
  }

  @Test func `bars that reveal a rare class stay`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<312 {
        let width = number < 300 ? 1 + number % 3 : 6 + number % 2
        let file = Self.scan(rows: 32, columns: 32, scale: 1) { row, _ in row < width ? 0 : nil }
        try folder.write(file, to: "\(number < 300 ? "a" : "b")/\(number).npy")
      }
      #expect(try !folder.prepare("folder: .").hasWarning("has black bars"))
    }
  }

  @Test func `brighter file of a dim dataset keeps its units`() throws {
    let dim = Self.scan(rows: 64, columns: 64, scale: 1)
    let bright = Self.scan(rows: 64, columns: 64, scale: 1) { row, _ in (30..<34).contains(row) ? 356 : nil }
    try withModel(trainedOn: [dim], "npy") { model in
      let slices = try [dim, bright].flatMap { try model.read($0, "npy").slices }
      #expect(slices.count == 2 && slices[0].prefix(64 * 30) == slices[1].prefix(64 * 30))
    }
  }

  @Test func `padding of a crop is no border`() throws {
    let plain = Self.scan(rows: 40, columns: 48, scale: 1)
    let pixels = try ["", "crop: {size: [64, 64]}"].map { crop in
      var pixels: [UInt8] = []
      try withModel(trainedOn: [plain], "npy", "size: [32, 32]\n\(crop)") { pixels = $0.prepared.training.bytes(of: 0) }
      return pixels
    }
    #expect(pixels[0] == pixels[1])
  }

  @Test func `black around a disc or a small square is no padding`() {
    let shapes: [(Int, Int) -> Bool] = [
      { $0 * $0 + $1 * $1 < 26 * 26 }, { max(abs($0), abs($1)) < 12 }, { _, _ in false },
    ]
    for isLit in shapes {
      let scan = PixelRectangle(scanIn: (0..<64 * 64).map { isLit($0 / 64 - 32, $0 % 64 - 32) }, width: 64)
      #expect(scan == PixelRectangle(rows: 0..<64, columns: 0..<64))
    }
  }
}
