import Foundation
import Images
import Randomness
import Testing

/// A file format with a sample and a reader.
enum Format: String, CaseIterable {
  case png, pngPalette, npy, npyTexts, npzStored, npzDeflated, npzWide, nii, niiGzip

  var sample: String {
    switch self {
    case .png: "I16-interlaced.png"
    case .pngPalette: "P-transparent.png"
    case .npy: "words.npy"
    case .npyTexts: "texts.npy"
    // Built by the test.
    case .npzStored, .npzDeflated: ""
    case .npzWide: "wide.npz"
    case .nii: "scaled-u1.nii"
    case .niiGzip: "frames.nii.gz"
    }
  }

  func contents() throws -> Data {
    let array = NumPyWriter.npy(shape: [2, 3], floats: [1, 2, 3, 4, 5, 6])
    switch self {
    case .npzStored: return try BuiltZip(method: 0, contents: array).file()
    case .npzDeflated: return try BuiltZip(contents: array).file()
    default: return try Golden.data(sample)
    }
  }

  /// Reads the whole file; returns the number of elements.
  func read(_ data: Data) throws -> Int {
    func elements(_ array: NumPyArray) throws -> Int {
      if array.isString { return try array.strings().count }
      for index in 0..<(array.shape.first ?? 0) where index < 100 {
        _ = try array.numbers(at: index)
      }
      return try array.numbers().count
    }

    switch self {
    case .png: return try ImageDecoder.read(data, file: "file").values.count
    case .pngPalette:
      return try ImageDecoder.read(data, file: "file").values.count
        + ImageDecoder.readMask(FileBytes(data, file: "file")).values.count
    case .npy, .npyTexts: return try elements(NumPyArray(FileBytes(data, file: "file")))
    case .npzStored, .npzDeflated, .npzWide:
      let archive = try NumPyArchive(FileBytes(data, file: "file"))
      return try archive.names.reduce(0) { try $0 + elements(archive.array($1)) }
    case .nii, .niiGzip:
      let volume = try Volume(FileBytes(data, file: "file"))
      var count = 0
      for frame in 0..<volume.frameCount {
        for slice in 0..<volume.sliceCount {
          count += volume.slice(slice, frame: frame).count
        }
      }
      return count
    }
  }
}

@Suite struct TruncationTests {
  @Test(arguments: Format.allCases) func `truncated files are rejected`(_ format: Format) throws {
    let whole = try format.contents()
    #expect(try format.read(whole) > 0)
    for count in 0..<whole.count {
      // Errors in an archive's array also name the array.
      let error = #expect(throws: ImageFileError.self, "\(format), \(count) of \(whole.count) bytes") {
        try format.read(whole.prefix(count))
      }
      #expect(error?.file.hasPrefix("file") ?? false)
    }
  }

  @Test(arguments: Format.allCases) func `data slices are read like whole data`(_ format: Format) throws {
    let whole = try format.contents()
    let slice = (Data([1, 2, 3]) + whole + Data([4])).dropFirst(3).dropLast()
    #expect(try format.read(slice) == format.read(whole))
  }

  @Test(arguments: [
    "stored.npz", "deflated.npz", "members.nii.gz", "big-f8.nii", "P2.png", "RGBA16.png", "version3.npy",
  ])
  func `truncated files of other variants are rejected`(_ name: String) throws {
    let whole = try Golden.data(name)
    let format: Format =
      name.hasSuffix("npz") ? .npzStored : name.contains(".nii") ? .nii : name.hasSuffix("png") ? .png : .npy
    // Zeros after a gzip member are padding: the file is complete without them.
    let end = name == "members.nii.gz" ? whole.count - 32 : whole.count
    for count in stride(from: 0, to: end, by: max(1, end / 499)) {
      #expect(throws: ImageFileError.self, "\(name), \(count) of \(whole.count) bytes") {
        try format.read(whole.prefix(count))
      }
    }
  }
}

/// Files with a few changed bytes are read or rejected, without crashes and without more memory than the file
/// justifies.
@Suite struct MutationTests {
  /// Changes one to four bytes, and sometimes drops or repeats some.
  static func mutate(_ data: Data, _ random: inout SplitMix64) -> Data {
    var bytes = Array(data)
    for _ in 0..<Int.random(in: 1...4, using: &random) {
      let position = Int.random(in: 0..<bytes.count, using: &random)
      switch Int.random(in: 0..<4, using: &random) {
      case 0: bytes[position] ^= 1 << UInt8.random(in: 0..<8, using: &random)
      case 1: bytes[position] = UInt8.random(in: 0...255, using: &random)
      case 2: bytes[position] = [0, 1, 0x7F, 0x80, 0xFF].randomElement(using: &random) ?? 0
      default: bytes[position] = bytes[Int.random(in: 0..<bytes.count, using: &random)]
      }
    }
    switch Int.random(in: 0..<20, using: &random) {
    case 0: bytes.removeLast(Int.random(in: 0..<bytes.count, using: &random))
    case 1:
      let start = Int.random(in: 0..<bytes.count, using: &random)
      bytes += bytes[start...]
    default: break
    }
    return Data(bytes)
  }

  private func check(_ name: String, _ format: Format, seed: UInt64, _ next: (inout SplitMix64) throws -> Data) rethrows
  {
    var random = SplitMix64(seed: seed)
    var read = 0
    var rejected = 0
    for number in 0..<2000 {
      let file = try next(&random)
      do {
        // The maximum number of elements that a file of this size can have with compression.
        let count = try format.read(file)
        #expect(count <= 4 * 1032 * file.count, "\(name) \(number)")
        read += 1
      } catch let error as ImageFileError {
        let isOneLine = !"\(error)".contains { $0.isNewline }
        #expect(isOneLine, "\(name) \(number)")
        rejected += 1
      } catch {
        Issue.record("\(name) \(number): \(error)")
      }
    }
    #expect(read + rejected == 2000 && rejected > 100, "\(name): \(read) read, \(rejected) rejected")
  }

  @Test(arguments: Format.allCases) func `changed bytes never crash`(_ format: Format) throws {
    let whole = try format.contents()
    check(format.rawValue, format, seed: 1) { Self.mutate(whole, &$0) }
  }

  /// Checksums are updated, so that changes reach the code behind them.
  @Test func `changed PNG chunks with valid checksums never crash`() throws {
    var png = BuiltPNG(color: 3)
    png.before = [("PLTE", Data(repeating: 9, count: 3 * 7)), ("tRNS", Data([1, 2]))]
    let whole = Array(try png.file())
    check("chunks", .pngPalette, seed: 2) { random in
      var file = BuiltPNG.signature
      var position = 8
      while position < whole.count {
        let length = whole[position..<position + 4].reduce(0) { $0 << 8 | Int($1) }
        var body = Data(whole[position + 8..<position + 8 + length])
        var type = Data(whole[position + 4..<position + 8])
        if !body.isEmpty, Bool.random(using: &random) { body = Self.mutate(body, &random) }
        if Int.random(in: 0..<20, using: &random) == 0 { type = Self.mutate(type, &random) }
        let content = type + body
        file += UInt32(max(content.count - 4, 0)).bigEndianBytes + content + checksum(content).bigEndianBytes
        position += 12 + length
      }
      return file
    }
    try check("rows", .png, seed: 3) { random in
      var changed = BuiltPNG(depth: [1, 2, 4, 8, 16].randomElement(using: &random) ?? 8)
      changed.color = [0, 2, 3, 4, 6].randomElement(using: &random) ?? 0
      changed.before = [("PLTE", Data(repeating: 9, count: 3 * 7))]
      changed.rows = Self.mutate(changed.rows + Data(count: Int.random(in: 0..<20, using: &random)), &random)
      return try changed.file()
    }
  }

  @Test func `changed arrays in archives never crash`() throws {
    let array = NumPyWriter.npy(shape: [2, 3], floats: [1, 2, 3, 4, 5, 6])
    try check("deflated", .npzDeflated, seed: 4) { random in
      try BuiltZip(contents: Self.mutate(array, &random)).file()
    }
  }

  @Test func `changed volumes in gzip files never crash`() throws {
    let volume = BuiltNIfTI().file()
    try check("gzip", .niiGzip, seed: 5) { random in try compressed(Self.mutate(volume, &random), window: 31) }
  }

  /// Elements cannot be invalid, so that only headers are changed.
  @Test func `changed headers never crash`() throws {
    let numpy = NumPyWriter.npy(shape: [2, 3], floats: [1, 2, 3, 4, 5, 6])
    let start = numpy.count - 24
    check("NumPy", .npy, seed: 6) { Self.mutate(numpy.prefix(70), &$0) + numpy[70..<start] + numpy[start...] }
    let volume = BuiltNIfTI().file()
    let fields = [0..<4, 40..<56, 70..<74, 76..<124, 344..<348]
    check("NIfTI", .nii, seed: 7) { random in
      var changed = volume
      let field = fields.randomElement(using: &random) ?? 0..<4
      changed.replaceSubrange(field, with: Self.mutate(volume[field], &random).prefix(field.count))
      return changed
    }
  }
}
