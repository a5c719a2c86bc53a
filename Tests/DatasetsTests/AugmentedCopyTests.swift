import DatasetSources
import Datasets
import Foundation
import Images
import PixelProcessing
import Randomness
import TestKit
import Testing

/// Augmented copies are one case, and different plots on one grid are not.
@Suite struct AugmentedCopyTests {
  private static let side = 64

  private func write(_ pixels: [Double], side: Int = side, to path: String, in folder: ImageFolder) throws {
    let bytes = pixels.map { UInt8(min(max($0, 0), 255)) }
    try folder.write(PNGWriter.encode(bytes, width: side, height: side, as: .gray), to: path)
  }

  /// Returns a view of a random texture. The shift is in pixels of the view.
  private func view(of number: Int, angle: Double, zoom: Double, shift: Double, mirrors: Bool) -> [Double] {
    var random = RandomGenerator(seed: UInt64(number))
    let waves = (0..<24).map { _ in (x: 2 * random.uniform() - 1, y: random.uniform(), phase: 6 * random.uniform()) }
    return (0..<Self.side * Self.side).map { (pixel: Int) -> Double in
      let x = (Double(pixel % Self.side) - 31.5 + shift) / zoom
      let y = (mirrors ? -1 : 1) * (Double(pixel / Self.side) - 31.5) / zoom
      let column = x * cos(angle) - y * sin(angle)
      let row = x * sin(angle) + y * cos(angle)
      var value = 128.0
      for wave in waves { value += 9 * sin(wave.x * column + wave.y * row + wave.phase) }
      return value
    }
  }

  @Test(arguments: [(0.4, 1.3, 0, true), (0, 1.5, 10, false), (2, 1, -9, true)] as [(Double, Double, Double, Bool)])
  func `augmented copies are one case, also among new images`(angle: Double, zoom: Double, shift: Double, mirrors: Bool)
    throws
  {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<10 {
        let name = "\(["a", "b"][number % 2])/\(number)"
        try write(view(of: number, angle: 0, zoom: 1, shift: 0, mirrors: false), to: "\(name).png", in: folder)
        let copy = view(of: number, angle: angle, zoom: zoom, shift: shift, mirrors: mirrors)
        try write(copy, to: "\(name)x.png", in: folder)
      }
      let prepared = try folder.prepare("folder: .")
      // Images this small have few landmarks, and the search misses one of the 30 copies.
      let pairs = prepared.summary.duplicates
      #expect(pairs.count >= 9 && pairs.allSatisfy { !$0.isDivided && $0.first.prefix(3) == $0.second.prefix(3) })
      let all = prepared.sets.all
      let originals = all.subset(all.names.indices.filter { all.names[$0].wholeMatch(of: /a.\d.png/) != nil })
      let found = all.copies(of: originals).map { $0.map { originals.names[$0] } }
      #expect(found == all.names.map { $0.hasPrefix("a") ? "\($0.prefix(3)).png" : nil })
    }
  }

  /// Returns a plot of 128 x 128 pixels, with black axes, and a peak whose place and height depend on the number.
  private func plot(_ number: Int, gridStep: Int, height: Double) -> [Double] {
    let curve = (0..<128).map { (column: Int) -> Double in
      let distance = Double(column - 24 - 16 * (number % 6)) / 3
      return 90 - height * Double(1 + number / 6) * exp(-distance * distance)
    }
    return (0..<128 * 128).map { (pixel: Int) -> Double in
      let (row, column) = pixel.quotientAndRemainder(dividingBy: 128)
      guard (8...120).contains(row), (8...120).contains(column) else { return 255 }
      if [8, 120].contains(row) || [8, 120].contains(column) { return 0 }
      let (start, end) = (curve[column - 1], curve[column])
      if (min(start, end) - 1...max(start, end) + 1).contains(Double(row)) { return 60 }
      return row % gridStep == 0 || column % gridStep == 0 ? 170 : 255
    }
  }

  @Test func `smaller copies of plots are found, each with its own original`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      let sizes = [128, 56].map { PixelSize(rows: $0, columns: $0) }
      for number in 0..<12 {
        let pixels = plot(number, gridStep: 12, height: 18)
        try write(pixels, side: 128, to: "\(["a", "b"][number % 2])/\(number).png", in: folder)
        let small = BilinearResize.resize(pixels.map { Float($0) }, from: sizes[0], channels: 1, to: sizes[1])
        try write(small.map { Double($0) }, side: 56, to: "\(["a", "b"][number % 2])/\(number)x.png", in: folder)
      }
      let prepared = try folder.prepare("folder: .\nsize: [128, 128]")
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 12)
      #expect(prepared.dividedCount { $0.replacing("x", with: "") } == 0)
    }
  }

  /// The second grid leaves no plain ground. The third plots differ in less than 1 % of their pixels.
  @Test(arguments: [(12, 18), (3, 18), (12, 6)] as [(Int, Double)])
  func `different plots on one grid are no copies, and have no bars`(gridStep: Int, height: Double) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<24 {
        let path = "\(number < 18 ? "train" : "test")/\(["a", "b"][number % 2])/\(number).png"
        try write(plot(number, gridStep: gridStep, height: height), side: 128, to: path, in: folder)
      }
      let noise = speckles(128 * 128).map { Double($0 % 5) - 2 }
      try write(
        zip(plot(0, gridStep: gridStep, height: height), noise).map(+), side: 128, to: "test/a/x.png", in: folder)
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.summary.duplicates.map { [$0.first, $0.second] } == [["train/a/0.png", "test/a/x.png"]])
      #expect(!prepared.hasWarning("has black bars"))
      let all = prepared.sets.all
      #expect(all.subset(0..<6).copies(of: all.subset(6..<all.count)).allSatisfy { $0 == nil })
    }
  }
}
