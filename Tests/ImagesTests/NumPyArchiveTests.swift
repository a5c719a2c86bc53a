import Foundation
import Images
import Testing

@Suite struct NumPyArchiveTests {
  private let contents = NumPyWriter.npy(shape: [2, 3], floats: [1, 2, 3, 4, 5, 6])

  private func read(_ zip: BuiltZip) throws -> [Double] {
    try NumPyArchive(FileBytes(zip.file(), file: "file")).array("a").numbers()
  }

  @Test(arguments: [0, 8] as [UInt16]) func `unmodified test file is valid`(_ method: UInt16) throws {
    #expect(try read(BuiltZip(method: method, contents: contents)) == [1, 2, 3, 4, 5, 6])
  }

  @Test func `array names are in file order, without extension`() throws {
    let archive = try NumPyArchive(contentsOf: Golden.url("wide.npz"))
    #expect(archive.names == ["first", "second"])
    let other = try NumPyArchive(FileBytes(BuiltZip(name: "notes.txt", contents: contents).file(), file: "file"))
    #expect(other.names.isEmpty)
    expectError("no array 'a'; the archive contains none") { _ = try other.array("a") }
    #expect(try NumPyArchive(FileBytes(BuiltZip.end(count: 0, size: 0, start: 0), file: "file")).names.isEmpty)
  }

  @Test func `errors name the array`() throws {
    let url = try Golden.url("wide.npz")
    let archive = try NumPyArchive(contentsOf: url)
    expectError("no array 'x\u{FFFD}y'; the archive contains 'first', 'second'", file: url.path) {
      _ = try archive.array("x\ny")
    }
    let invalid = try NumPyArchive(FileBytes(BuiltZip(contents: Data("text".utf8)).file(), file: "file"))
    expectError("expected a NumPy array", file: "file: a") { _ = try invalid.array("a") }
    expectError("expected numbers, found strings", file: "\(try Golden.url("stored.npz").path): bytes") {
      _ = try NumPyArchive(contentsOf: Golden.url("stored.npz")).array("bytes").numbers()
    }
  }

  @Test func `invalid entry fields are rejected`() throws {
    func expectRejection(_ reason: String, file: String = "file: a", _ change: (inout BuiltZip) -> Void) {
      for method in [0, 8] as [UInt16] {
        var zip = BuiltZip(method: method, contents: contents)
        change(&zip)
        expectError(reason, file: file) { _ = try read(zip) }
      }
    }

    expectRejection("the checksum does not match") { $0.checksum = 7 }
    expectRejection("unsupported compression method 12") { $0.method = 12 }
    expectRejection("expected ") { $0.size = 10 }
    expectRejection("expected ") { $0.size = 1000 }
    expectRejection("'a.npy' claims to contain 4000000000 bytes, more than the file has", file: "file") {
      $0.compressedSize = 4_000_000_000
    }
    expectRejection("'a.npy' is encrypted, which is not supported", file: "file") { $0.flags = 1 }
    expectRejection(
      "expected 'a.npy' at the position given by the zip file's directory, found other bytes", file: "file"
    ) {
      $0.start = 2
    }
    expectRejection(
      "expected 'a.npy' at the position given by the zip file's directory, found other bytes", file: "file"
    ) {
      $0.start = 4_000_000_000
    }
    expectRejection("found 'b.npy'", file: "file") { $0.localName = "b.npy" }
    expectRejection("duplicate array 'a'", file: "file") { $0.copies = 2 }
    expectRejection("missing 64-bit size", file: "file") { $0.size = .max }
    expectRejection("expected a size, found 18446744073709551615", file: "file") {
      $0.size = .max
      $0.extra = Data([1, 0, 8, 0]) + Data(repeating: 255, count: 8)
    }
    expectRejection("the file ends too early", file: "file") { $0.extra = Data([1, 0, 99, 0]) }
    expectRejection("missing 64-bit size", file: "file") {
      $0.size = .max
      $0.extra = Data([1, 0, 4, 0, 0, 0, 0, 0])
    }
  }

  @Test func `invalid directories are rejected`() throws {
    let whole = try BuiltZip(contents: contents).file()
    let body = whole.dropLast(22)
    let start = body.count - 51

    func expectRejection(_ reason: String, _ end: Data) {
      expectError(reason) { _ = try NumPyArchive(FileBytes(body + end, file: "file")) }
    }

    #expect(
      try NumPyArchive(FileBytes(body + BuiltZip.end(count: 1, size: 51, start: start), file: "x")).names == ["a"])
    expectRejection("does not fit before its end", BuiltZip.end(count: 65534, size: 51, start: start))
    expectRejection("does not fit before its end", BuiltZip.end(count: 1, size: 4_000_000_000, start: start))
    expectRejection("does not fit before its end", BuiltZip.end(count: 1, size: 51, start: 4_000_000_000))
    expectRejection("found more", BuiltZip.end(count: 0, size: 51, start: start))
    expectRejection("the zip file's directory is damaged", BuiltZip.end(count: 1, size: 51, start: 0))
    expectRejection("the file ends too early", BuiltZip.end(count: 1, size: 46, start: start))
    expectRejection("missing zip64 directory", BuiltZip.end(count: 65535, size: 51, start: start))
    expectRejection("found no end record", BuiltZip.end(count: 1, size: 51, start: start) + Data([0]))
    var second = BuiltZip.end(count: 1, size: 51, start: start)
    second[4] = 1
    expectRejection("multi-part zip files are not supported", second)
    expectError("expected a zip file, found other contents") { _ = try NumPyArchive(FileBytes(Data(), file: "file")) }
  }

  @Test func `archive may end with a comment`() throws {
    var file = try BuiltZip(contents: contents).file()
    file.replaceSubrange(file.count - 2..<file.count, with: Data([4, 0]) + Data("PK\u{5}\u{6}".utf8))
    #expect(try NumPyArchive(FileBytes(file, file: "file")).array("a").numbers() == [1, 2, 3, 4, 5, 6])
  }
}

@Suite struct NumPyWriterTests {
  @Test func `arrays are written byte for byte like NumPy's`() throws {
    let array = try NumPyArray(contentsOf: Golden.url("version1.npy"))
    let floats = try array.numbers().map { Float($0) }
    #expect(try NumPyWriter.npy(shape: array.shape, floats: floats) == Golden.data("version1.npy"))
  }

  @Test func `written arrays of any shape are read back`() throws {
    for shape in [[], [0], [4], [2, 3], [0, 7], [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2]] {
      let numbers = (0..<shape.reduce(1, *)).map { Double($0) }
      let data = NumPyWriter.npy(shape: shape, floats: numbers.map { Float($0) })
      #expect((data.count - 4 * numbers.count) % 64 == 0)
      let array = try NumPyArray(FileBytes(data, file: "file"))
      #expect(array.shape == shape)
      #expect(try array.numbers() == numbers)
    }
  }
}
