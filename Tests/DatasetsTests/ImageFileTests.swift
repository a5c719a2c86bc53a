import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Six images of two classes in a table, with masks. Images and masks have 32 x 40 pixels by default.
private struct FormatFolder {
  static let (rows, columns) = (32, 40)
  let url: URL

  /// - Parameters:
  ///   - image: the name and contents of an image file; `nil` for gray PNG files.
  ///   - masks: the contents of mask files in PNG format, which the images use in turn.
  init(_ url: URL, image: ((Int) throws -> (name: String, data: Data))? = nil, masks: [Data]) throws {
    self.url = url
    var table = "image,label,mask\n"
    for number in 0..<6 {
      let file: (name: String, data: Data) =
        try image?(number)
        ?? ("i\(number).png", PNGWriter.encode(Self.gray(number), width: Self.columns, height: Self.rows, as: .gray))
      try file.data.write(to: url.appending(path: file.name))
      try masks[number % masks.count].write(to: url.appending(path: "m\(number).png"))
      table += "\(file.name),\(number % 2 == 0 ? "a" : "b"),m\(number).png\n"
    }
    try Data(table.utf8).write(to: url.appending(path: "images.csv"))
  }

  /// The pixels of an image.
  static func gray(_ number: Int) -> [UInt8] {
    speckles(rows * columns).map { $0 &+ UInt8(number) }
  }

  func prepare(_ yaml: String = "") throws -> PreparedDataset {
    try settings("table: images.csv\n\(yaml)", in: url).prepare(seed: 1)
  }

  /// The error of preparing the images, without the folder.
  func message(_ yaml: String = "") -> String? {
    DatasetsTests.message { _ = try prepare(yaml) }?
      .replacingOccurrences(of: url.standardizedFileURL.path + "/", with: "")
  }
}

/// Regions of a mask of 32 x 40 pixels: 1 in the upper left corner, 2 in the lower right one, otherwise 0.
private let regions = (0..<32 * 40).map { pixel in
  let (row, column) = (pixel / 40, pixel % 40)
  return row < 8 && column < 20 ? 1 : row >= 24 && column >= 30 ? 2 : 0
}

/// An RGB mask with a color for each of the three regions.
private func colorMask(_ colors: [[UInt8]], noise: Bool = false) throws -> Data {
  let pixels: [UInt8] = regions.enumerated().flatMap { index, region in
    colors[region].enumerated().map { channel, value in
      let change = noise ? UInt8((index * 7 + channel * 5) % 23) : 0
      return value > 128 ? value - change : value + change
    }
  }
  return try PNGWriter.encode(pixels, width: 40, height: 32, as: .rgb)
}

@Suite struct MaskFileTests {
  private func inFolder(_ masks: Data..., body: (FormatFolder) throws -> Void) throws {
    try inTemporaryDirectory { url in try body(try FormatFolder(url, masks: masks)) }
  }

  private func expectMask(_ values: [UInt8], _ prepared: PreparedDataset) {
    for (name, image) in prepared.byName {
      #expect(image.mask == regions.map { values[$0] }, "\(name)")
    }
  }

  @Test func `RGB masks with equal channels are gray`() throws {
    try inFolder(colorMask([[0, 0, 0], [1, 1, 1], [2, 2, 2]])) { folder in
      expectMask([0, 1, 2], try folder.prepare())
      expectMask([0, 1, 0], try folder.prepare("relevant: [1]"))
    }
  }

  @Test func `colors in the study file are distinguished`() throws {
    try inFolder(colorMask([[0, 0, 0], [255, 0, 0], [0, 128, 0]])) { folder in
      let all = try folder.prepare()
      expectMask([0, 255, 255], all)
      #expect(
        all.summary.warnings.map(\.text).contains(
          """
          Masks have the colors #008000 and #ff0000: all of them are relevant. To make only some colors relevant, list \
          them, such as `relevant: ["#008000"]`.
          """
        ))
      expectMask([0, 1, 0], try folder.prepare("relevant: [\"#ff0000\"]"))
      let artifacts = try folder.prepare("irrelevant: [\"#FF0000\"]")
      expectMask([0, 1, 255], artifacts)
      #expect(artifacts.training.format.masksMarkIrrelevantRegion)
      #expect(!artifacts.summary.warnings.contains { $0.text.contains("colors") })
      #expect(
        folder.message("relevant: [\"#0000ff\"]")
          == """
          images.csv: no mask has `#0000ff`; masks contain black, #008000 and #ff0000. Change `relevant` in the study \
          file, for example to ["#008000"]
          """)
      #expect(
        folder.message("irrelevant: [1]")
          == """
          images.csv: no mask has the value 1; masks contain black, #008000 and #ff0000. Change `irrelevant` in the \
          study file, for example to ["#008000"]
          """)
    }
  }

  @Test func `colors that compression has changed are restored`() throws {
    try inFolder(colorMask([[0, 0, 0], [255, 0, 0], [0, 0, 255]], noise: true)) { folder in
      let prepared = try folder.prepare("irrelevant: [\"#ff0000\"]")
      expectMask([0, 1, 255], prepared)
      #expect(
        prepared.summary.warnings.map(\.text).contains(
          """
          6 masks have colors that lossy compression has changed: each pixel counts as the nearest color, which is \
          either black or a color in the study file.
          """
        ))
      expectMask([0, 255, 255], try folder.prepare())
    }
  }

  @Test func `gray masks can be listed as colors`() throws {
    let mask = try PNGWriter.encode(regions.map { [0, 255, 7][$0] }, width: 40, height: 32, as: .gray)
    try inFolder(mask, colorMask([[0, 0, 0], [255, 255, 255], [7, 7, 7]])) { folder in
      expectMask([0, 1, 0], try folder.prepare("relevant: [\"#ffffff\"]"))
      expectMask([0, 1, 7], try folder.prepare("relevant: [\"#ffffff\", 7]"))
    }
  }

  @Test func `masks of another size are scaled with a warning`() throws {
    let half = (0..<16 * 20).map { pixel in UInt8(regions[2 * (pixel / 20) * 40 + 2 * (pixel % 20)]) }
    try inFolder(PNGWriter.encode(half, width: 20, height: 16, as: .gray)) { folder in
      let prepared = try folder.prepare()
      expectMask([0, 1, 2], prepared)
      #expect(
        prepared.summary.warnings.map(\.text).contains(
          "6 masks have a different size than the image: resized by nearest neighbor."))
    }
  }

  @Test func `masks of another shape are rejected`() throws {
    func message(_ rows: Int, _ columns: Int) throws -> String? {
      var message: String?
      let mask = [UInt8](repeating: 1, count: rows * columns)
      try inFolder(PNGWriter.encode(mask, width: columns, height: rows, as: .gray)) {
        message = $0.message()
      }
      return message
    }

    let start = "images.csv line 2: mask `m0.png`: expected a mask of the image's size, 32 x 40, found "
    #expect(try message(16, 21)?.hasPrefix(start + "16 x 21. If masks are cropped to their objects, set") == true)
    #expect(try message(40, 32) == start + "40 x 32. Rotate the mask like the image, as it is displayed")
    #expect(try message(320, 404) == nil)
  }

  /// Also if the study file lists the value of the marked region.
  @Test(arguments: ["irrelevant: [255]", "relevant: [255]", ""])
  func `JPEG noise is removed from masks of 0 and 255`(_ yaml: String) throws {
    let noisy = regions.enumerated().map { index, region in
      let noise = UInt8(index % 13 > 6 && index % 40 < 24 ? index % 13 : 0)
      return region == 1 ? 255 - noise : noise
    }
    try inFolder(PNGWriter.encode(noisy, width: 40, height: 32, as: .gray)) { folder in
      let prepared = try folder.prepare(yaml)
      expectMask([0, 255, 0], prepared)
      #expect(prepared.summary.warnings.contains { $0.text.hasSuffix("values from 128 count as 255, others as 0.") })
    }
  }
}

@Suite struct ImageFormatTests {
  private let mask = try? PNGWriter.encode(regions.map { UInt8($0) }, width: 40, height: 32, as: .gray)

  /// A PNG file whose EXIF metadata state that it must be rotated by 90 degrees to the right.
  private func rotatedPNG(_ displayed: [UInt8], rows: Int, columns: Int) throws -> Data {
    let stored = (0..<columns * rows).map { pixel in
      displayed[pixel % rows * columns + columns - 1 - pixel / rows]
    }
    var file = try PNGWriter.encode(stored, width: rows, height: columns, as: .gray)
    // The chunk `eXIf` with the field 274 (orientation) of value 6, after the signature and the header.
    let metadata: [UInt8] = [
      0, 0, 0, 26, 101, 88, 73, 102, 73, 73, 42, 0, 8, 0, 0, 0, 1, 0, 18, 1, 3, 0, 1, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0,
      183, 72, 17, 41,
    ]
    file.insert(contentsOf: metadata, at: 33)
    return file
  }

  @Test func `photographs are rotated as their metadata state`() throws {
    let mask = try #require(mask)
    try inTemporaryDirectory { url in
      let folder = try FormatFolder(
        url, image: { ("i\($0).png", try rotatedPNG(FormatFolder.gray($0), rows: 32, columns: 40)) }, masks: [mask]
      )
      let prepared = try folder.prepare()
      for number in 0..<6 {
        let image = try #require(prepared.byName["i\(number).png"])
        #expect(image.intensities == .uint8(FormatFolder.gray(number)))
        #expect(image.mask == regions.map { UInt8($0) })
      }
    }
  }

  @Test func `DICOM images have the contrast that they state`() throws {
    let mask = try #require(mask)

    func stored(_ number: Int) -> [UInt16] {
      FormatFolder.gray(number).map { 16 * UInt16($0) }
    }

    try inTemporaryDirectory { url in
      // Scanners often write names without an extension.
      let folder = try FormatFolder(
        url, image: { ("IM0\($0)", invertedDICOM(stored($0), rows: 32, columns: 40)) }, masks: [mask])
      let prepared = try folder.prepare()
      let preprocessing = Preprocessing(try settings("table: images.csv", in: url), format: prepared.training.format)
      for number in 0..<6 {
        let image = try #require(prepared.byName["IM0\(number)"])
        guard case .uint16(let found) = image.intensities else {
          Issue.record("expected 16 bits")
          return
        }
        let expected = stored(number).map { value in
          (min(max(Double(3071 - Int(value)) / 2047, 0), 1) * 65_535).rounded()
        }
        #expect(zip(found, expected).allSatisfy { abs(Double($0) - $1) <= 1 })
        #expect(image.mask == regions.map { UInt8($0) })
        // `explain` prepares files in the same way.
        let single = try preprocessing.images(files: [url.appending(path: "IM0\(number)")], masks: [])
        #expect(single.intensities.slice(single.valueRange(of: 0)) == image.intensities)
      }
      // A range in the study file is in the unit of the file.
      let full = try folder.prepare("intensities: {range: [0, 4095]}")
      guard case .uint16(let found)? = full.byName["IM00"]?.intensities else {
        Issue.record("expected 16 bits")
        return
      }
      #expect(zip(found, stored(0)).allSatisfy { abs(Int($0) - (4095 - Int($1)) * 65_535 / 4095) <= 1 })
    }
  }

  @Test func `frames of a DICOM file are the slices of a volume`() throws {
    func file(_ frames: [[UInt16]]) -> Data {
      invertedDICOM(frames.flatMap(\.self), frames: frames.count, rows: 32, columns: 40)
    }

    try inTemporaryDirectory { url in
      var table = "image,label,mask\n"
      for number in 0..<6 {
        let frames = (0..<3).map { frame in FormatFolder.gray(number).map { 16 * UInt16($0) + UInt16(frame) } }
        // Only the last slice has a mask. The value 4095 is displayed as 0.
        let masks = (0..<3).map { frame in regions.map { UInt16(frame == 2 ? 4095 - $0 : 4095) } }
        try file(frames).write(to: url.appending(path: "i\(number).dcm"))
        try file(masks).write(to: url.appending(path: "m\(number).dcm"))
        table += "i\(number).dcm,\(number % 2 == 0 ? "a" : "b"),m\(number).dcm\n"
      }
      try Data(table.utf8).write(to: url.appending(path: "images.csv"))
      let masked = try settings("table: images.csv", in: url).prepare(seed: 1).byName
      // The other slices are there for the test, without a mask.
      #expect(
        masked.filter { $0.value.mask?.contains { $0 != 0 } == true }.keys.sorted()
          == (0..<6).map { "i\($0).dcm slice 2" })
      #expect(masked["i3.dcm slice 2"]?.mask == regions.map { UInt8($0) })
      let all = try settings("table: images.csv\nslices: all", in: url).prepare(seed: 1).byName
      #expect(all.count == 18 && Set(all.values.map { "\($0.intensities)" }).count == 18)

      try file([regions.map { UInt16(4095 - $0) }]).write(to: url.appending(path: "m0.dcm"))
      let error = message { _ = try settings("table: images.csv", in: url).prepare(seed: 1) }
      #expect(error?.hasSuffix("images.csv line 2: expected 3 masks, one per slice, found 1") == true, "\(error ?? "")")
    }
  }

  @Test func `panoramas are reduced while they are decoded`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<8).map { "\($0 % 2 == 0 ? "a" : "b")/\($0).png" })
      let pixels = (0..<120 * 20_000).map { UInt8(20 + $0 / 20_000) }
      let panorama = try PNGWriter.encode(pixels, width: 20_000, height: 120, as: .gray)
      try folder.write(panorama, to: "a/panorama.png")
      let prepared = try folder.prepare("folder: .\nsize: [30, 40]")
      #expect(prepared.summary.sourceSizes.contains { $0.rows == 120 && $0.columns == 20_000 })
      // Row 15 of the prepared image is around row 62 of the panorama, whose rows have the values 20 to 139.
      let values = prepared.byName["a/panorama.png"]?.intensities.bytes(in: 600..<640)
      #expect(values?.allSatisfy { [81, 82].contains($0) } == true)
    }
  }

  @Test func `arrays of several images can be explained`() throws {
    let format = ImageFormat(height: 32, width: 40, classes: ["a", "b"], segments: [])
    try inTemporaryDirectory { folder in
      let stack = folder.appending(path: "stack.npy")
      let archive = folder.appending(path: "all.npz")
      let array = NumPyWriter.npy(shape: [2, 32, 40], uint8: FormatFolder.gray(0) + FormatFolder.gray(1))
      try array.write(to: stack)
      try NumPyWriter.npz([("images", array)]).write(to: archive)
      let images = try Preprocessing(nil, format: format).images(files: [stack, archive], masks: [])
      #expect(images.count == 4)
      #expect(images.names.first?.hasSuffix("stack.npy[0]") == true)
      let missing = message {
        _ = try Preprocessing(nil, format: format).images(files: [folder.appending(path: "none.png")], masks: [])
      }
      #expect(missing?.hasSuffix("none.png: cannot be opened: No such file or directory") == true, "\(missing ?? "")")
    }
  }
}
