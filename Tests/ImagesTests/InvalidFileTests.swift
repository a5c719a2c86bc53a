import Foundation
import Images
import Testing

/// Small files that claim to be large, or are large after decompression.
@Suite struct BombTests {
  private let array = NumPyWriter.npy(shape: [2, 3], floats: [1, 2, 3, 4, 5, 6])

  @Test func `archives that claim gigabytes are rejected`() throws {
    for (size, reason) in [(2_000_000_000, "claims to contain 2000000000 bytes"), (4_000_000_000, "expected at most")] {
      var zip = BuiltZip(contents: array + Data(count: 10_000_000))
      zip.size = UInt32(size)
      let file = try zip.file()
      #expect(file.count < 20_000)
      let archive = try NumPyArchive(FileBytes(file, file: "file"))
      expectError(reason, file: "file: a") { _ = try archive.array("a") }
    }
    var wide = BuiltZip(contents: array)
    wide.size = .max
    wide.extra = Data([1, 0, 8, 0]) + UInt64(1 << 50).littleEndianBytes
    let archive = try NumPyArchive(FileBytes(wide.file(), file: "file"))
    expectError("expected at most 2147483648 bytes of compressed contents", file: "file: a") {
      _ = try archive.array("a")
    }
  }

  @Test func `archives with more data than stated are rejected`() throws {
    var zip = BuiltZip(contents: array + Data(count: 10_000_000))
    zip.size = UInt32(array.count)
    let file = try zip.file()
    let archive = try NumPyArchive(FileBytes(file, file: "file"))
    expectError("found more bytes than stated in the header", file: "file: a") { _ = try archive.array("a") }
    zip.size = nil
    let honest = try NumPyArchive(FileBytes(zip.file(), file: "file"))
    expectError("expected 24 bytes for the shape (2, 3), found 10000024", file: "file: a") {
      _ = try honest.array("a")
    }
  }

  @Test func `arrays that claim gigabytes are rejected`() throws {
    let claim = builtNPY(type: "<f8", shape: "(1000000, 1000, 1000)", body: 1000)
    expectError("expected 8000000000000 bytes") { _ = try NumPyArray(FileBytes(claim, file: "file")) }
    let archive = try NumPyArchive(FileBytes(BuiltZip(contents: claim).file(), file: "file"))
    expectError("expected 8000000000000 bytes", file: "file: a") { _ = try archive.array("a") }
  }

  @Test func `volumes that claim gigabytes are rejected`() throws {
    let claim = BuiltNIfTI(dimensions: [3, 16384, 16384, 1, 1, 1, 1, 1], type: 64)
    let file = claim.file()
    expectError("expected 2147484000 bytes, found 400") { _ = try Volume(FileBytes(file, file: "file")) }
    let zipped = try compressed(file, window: 31)
    expectError("claims to contain 2147483648 bytes") { _ = try Volume(FileBytes(zipped, file: "file")) }
    let more = try compressed(BuiltNIfTI().file() + Data(count: 10_000_000), window: 31)
    #expect(more.count < 12_000)
    expectError("found more bytes than stated in the header") { _ = try Volume(FileBytes(more, file: "file")) }
    let late = try compressed(BuiltNIfTI(offset: 0x1p24).file(), window: 31)
    expectError("claims to contain 16776868 bytes") { _ = try Volume(FileBytes(late, file: "file")) }
  }

  @Test func `images with more data than stated are rejected`() throws {
    var png = BuiltPNG()
    png.rows += Data(count: 10_000_000)
    let file = try png.file()
    #expect(file.count < 12_000)
    expectError("damaged") { _ = try ImageDecoder.read(file, file: "file") }
    var text = BuiltPNG()
    let bomb = try compressed(Data(count: 10_000_000), window: 15)
    text.before = [("zTXt", Data("Comment\0\0".utf8) + bomb), ("iCCP", Data("x\0\0".utf8) + bomb)]
    // Chunks that the samples do not need are not decompressed.
    #expect(try ImageDecoder.read(text.file(), file: "file").values == [1, 2, 3, 4, 5, 6])
  }

  @Test func `damaged gzip files are rejected`() throws {
    let whole = try compressed(BuiltNIfTI().file(), window: 31)
    // The size, the checksum, the method.
    for position in [whole.count - 1, whole.count - 5, 2] {
      var file = whole
      file[position] ^= 0x55
      expectError("the compressed data are damaged") { _ = try Volume(FileBytes(file, file: "file")) }
    }
    expectError("3 bytes after the compressed data") {
      _ = try Volume(FileBytes(whole + Data([1, 2, 3]), file: "file"))
    }
    #expect(try Volume(FileBytes(whole + Data(count: 100), file: "file")).sliceCount == 2)
    // The start of another member, and nothing else.
    expectError("truncated") { _ = try Volume(FileBytes(whole + Data([0x1F, 0x8B]), file: "file")) }
  }
}

/// Paths without a regular file.
@Suite struct PathTests {
  /// A reader per format.
  static let readers: [@Sendable (URL) throws -> Void] = [
    { _ = try ImageDecoder.read($0) }, { _ = try ImageDecoder.readMask(FileBytes(contentsOf: $0)) },
    { _ = try NumPyArray(contentsOf: $0) },
    { _ = try NumPyArchive(contentsOf: $0) }, { _ = try Volume(contentsOf: $0) },
  ]

  private func expectRejection(_ reason: String, _ url: URL) {
    for reader in Self.readers {
      expectError(reason, file: url.path) { try reader(url) }
    }
  }

  @Test func `missing files and directories are rejected`() throws {
    let folder = FileManager.default.temporaryDirectory
    expectRejection(
      "cannot be opened: No such file or directory", folder.appending(path: "missing-\(UUID().uuidString)"))
    expectRejection("expected a file, found a directory", folder)
    try withFile(Data()) { file in
      expectRejection("the file is empty", file)
      expectRejection("cannot be opened: Not a directory", file.appending(path: "below"))
    }
  }

  @Test func `pipes are rejected without waiting`() throws {
    let pipe = FileManager.default.temporaryDirectory.appending(path: "pipe-\(UUID().uuidString)")
    try #require(mkfifo(pipe.path, 0o600) == 0)
    defer { unlink(pipe.path) }
    expectRejection("expected a file, found something else", pipe)
  }

  @Test func `each reader accepts only its format`() throws {
    let names = ["L.png", "words.npy", "wide.npz", "big-u1.nii", "little-u1.nii.gz", "png.json"]
    for name in names {
      let url = try Golden.url(name)
      let readable = Self.readers.indices.filter { (try? Self.readers[$0](url)) != nil }
      let expected = [
        "L.png": [0, 1], "words.npy": [2], "wide.npz": [3], "big-u1.nii": [4], "little-u1.nii.gz": [4],
      ]
      #expect(readable == expected[name] ?? [], "\(name)")
    }
  }

  @Test func `links are followed`() throws {
    let link = FileManager.default.temporaryDirectory.appending(path: "link-\(UUID().uuidString)")
    try FileManager.default.createSymbolicLink(at: link, withDestinationURL: Golden.url("L.png"))
    defer { try? FileManager.default.removeItem(at: link) }
    #expect(try ImageDecoder.read(link).height == 5)
  }

  @Test func `errors have one line`() {
    let error = ImageFileError(file: "a\nb\u{1B}", reason: "c\r\u{2028}d")
    #expect("\(error)" == "a\u{FFFD}b\u{FFFD}: c\u{FFFD}\u{FFFD}d")
    #expect(error == ImageFileError(file: error.file, reason: error.reason))
    #expect("\(ImageFileError(file: "x.png", reason: "expected y, found z"))" == "x.png: expected y, found z")
  }
}
