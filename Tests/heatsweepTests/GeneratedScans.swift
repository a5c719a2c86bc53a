import Documents
import Foundation
import Images
import Networks
import Randomness
import TestKit
import Testing

/// Patients with a bright disc, which has stripes if they are ill.
struct GeneratedScans {
  static let side = 64

  /// Volumes have this many slices, of which two show the disc; `nil` for PNG files.
  var sliceCount: Int?

  /// Whether each patient has a second image, whose stripes say nothing.
  var hasViews = false

  /// The amplitude of the stripes, where that of the noise is 20.
  var contrast = 40.0

  var classes = ["benign", "malignant"]

  /// One patient in this many is ill.
  var period = 2

  /// Writes a folder per class, a folder `masks`, and the table `images.csv`.
  /// - Returns: the rows of the table.
  @discardableResult func write(_ patients: Range<Int>, to folder: URL, hasMasks: Bool = true) throws -> [[String]] {
    var rows: [[String]] = []
    for patient in patients {
      let isIll = patient % period == 1
      let label = classes[isIll ? 1 : 0]
      let views = hasViews ? ["side", "front"] : [""]
      for (index, view) in views.enumerated() {
        var random = RandomGenerator(seed: UInt64(2 * patient + index))
        let isStriped = index == 0 ? isIll : random.uniform() < 0.5
        let (pixels, mask) = scan(isStriped: isStriped, &random)
        let name = "patient\(patient)\(view).\(sliceCount == nil ? "png" : "nii")"
        try write(pixels, to: folder.appending(path: "\(label)/\(name)"))
        if hasMasks { try write(mask, to: folder.appending(path: "masks/\(name)")) }
        rows.append(["\(label)/\(name)", label, "patient\(patient)", view, hasMasks ? "masks/\(name)" : ""])
      }
    }
    try writeTable(rows, to: folder.appending(path: "images.csv"), hasMasks: hasMasks)
    return rows
  }

  func writeTable(_ rows: [[String]], to file: URL, hasMasks: Bool) throws {
    let header = ["image", "label", "patient", "view", "mask"]
    let columns = [0, 1, 2] + (hasViews ? [3] : []) + (hasMasks ? [4] : [])
    let lines = ([header] + rows).map { row in CSVWriter.line(columns.map { row[$0] }) }
    try Data(lines.joined().utf8).write(to: file)
  }

  /// Writes random weights of `compact`, which stand for pretrained ones.
  static func writeWeights(to file: URL) throws {
    let network = try #require(Architecture(named: "compact"))
      .network(imageHeight: side, imageWidth: side, imageChannels: 1, classCount: 2)
    try network.initialParameters(seed: 3).safetensors().write(to: file)
  }

  private func scan(isStriped: Bool, _ random: inout RandomGenerator) -> (pixels: [UInt8], mask: [UInt8]) {
    let center = (row: 20 + random.uniform(below: 24), column: 20 + random.uniform(below: 24))
    let amplitude = (isStriped ? contrast : 0) + 5 * random.normal()
    var pixels: [UInt8] = []
    var mask: [UInt8] = []
    for index in 0..<(sliceCount ?? 1) * Self.side * Self.side {
      let (slice, pixel) = index.quotientAndRemainder(dividingBy: Self.side * Self.side)
      let (row, column) = pixel.quotientAndRemainder(dividingBy: Self.side)
      let isInside =
        (sliceCount == nil || (1...2).contains(slice))
        && hypot(Double(row - center.row), Double(column - center.column)) < 17
      let disc = 110 + (column % 4 < 2 ? amplitude : -amplitude)
      pixels.append(UInt8(clamping: Int(20 + 40 * random.uniform() + (isInside ? disc : 0))))
      mask.append(isInside ? 255 : 0)
    }
    return (pixels, mask)
  }

  private func write(_ values: [UInt8], to file: URL) throws {
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    guard let sliceCount else {
      try PNGWriter.encode(values, width: Self.side, height: Self.side, as: .gray).write(to: file)
      return
    }
    try Self.volume(values, width: Self.side, height: Self.side, sliceCount: sliceCount).write(to: file)
  }

  /// Returns a NIfTI file.
  static func volume(_ values: [UInt8], width: Int, height: Int, sliceCount: Int) -> Data {
    var header = Data(count: 352)

    func set<Value: BitwiseCopyable>(_ fields: [Value], at offset: Int) {
      fields.withUnsafeBytes { header.replaceSubrange(offset..<offset + $0.count, with: $0) }
    }

    // The fields of NIfTI-1: sizeof_hdr, dim, datatype and bitpix, pixdim and vox_offset, magic.
    set([Int32(348)], at: 0)
    set([3, width, height, sliceCount, 1, 1, 1, 1].map { Int16($0) }, at: 40)
    set([2, 8] as [Int16], at: 70)
    set([1, 1, 1, 1, 1, 1, 1, 1, 352] as [Float], at: 76)
    set(Array("n+1".utf8), at: 344)
    return header + values
  }
}

extension StudySandbox {
  /// The rows of a CSV file, by the names of its columns.
  func rows(_ path: String) throws -> [[String: String]] {
    let table = try CSVTable(path: root.appending(path: path).path)
    return table.rows.map { Dictionary(uniqueKeysWithValues: zip(table.columns, $0.cells)) }
  }

  /// Runs the program, and requires that it succeeds.
  @discardableResult func succeed(
    _ arguments: String..., sourceLocation: SourceLocation = #_sourceLocation
  ) throws -> ProgramRun {
    let run = try start(arguments)
    try #require(try run.waitForExit() == 0, "\(arguments): \(run.errors)", sourceLocation: sourceLocation)
    return run
  }

  /// Trains the arms of a study with one experiment, `scans`.
  func runStudy(data: String, arms: String, settings: String, into output: String = "output") throws {
    try GeneratedScans.writeWeights(to: root.appending(path: "start.safetensors"))
    try write(
      """
      name: scans
      evaluation: {methods: [hirescam], robustness: false, concepts: false}
      \(settings)
      experiments: [{name: scans, data: {\(data)}, arms: [\(arms)]}]

      """, to: "scans.yaml")
    try succeed("run", "scans.yaml", "--workers", "1", "--output", output)
  }
}
