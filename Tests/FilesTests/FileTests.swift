import Files
import Foundation
import Testing

@Suite struct FileTests {
  /// Examples from FIPS 180-2.
  @Test(arguments: [
    ("", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
    ("abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
    (
      "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
      "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1"
    ),
  ])
  func `SHA-256 digests match the standard`(text: String, digest: String) {
    let bytes = Array(text.utf8)
    #expect(sha256(bytes) == digest)
    #expect(sha256([Array(bytes.prefix(2)), [], Array(bytes.dropFirst(2))]) == digest)
  }

  /// Expected digests are from Python's hashlib.
  @Test func `BLAKE2b digests match another implementation`() {
    #expect(blake2b(Data()) == "0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8")
    #expect(blake2b(Data("abc".utf8)) == "bddd813c634239723171ef3fee98579b94964e3bb1cb3e427262c8c068d52319")
  }

  @Test func `writing removes the temporary files of killed processes, and no others`() throws {
    try inTemporaryDirectory { directory in
      let abandoned = TemporaryFile.path(for: directory.appending(path: "model").path)
      try URL(filePath: "\(abandoned).d/weights").makeDirectory()
      for path in [abandoned, directory.path + "/.mine.partial"] { try Data().write(to: URL(filePath: path)) }
      try DurableFile.write(to: directory.path + "/slow") { _ in
        try DurableFiles().write(Data(), to: directory.path + "/quick")
        try DurableFile.write(Data(), to: directory.path + "/quick")
      }
      let names = try FileManager.default.contentsOfDirectory(atPath: directory.path)
      #expect(names.sorted() == [".mine.partial", "quick", "slow"])
    }
  }

  @Test func `threads that write into one directory keep each other's files`() throws {
    try inTemporaryDirectory { directory in
      DispatchQueue.concurrentPerform(iterations: 400) { number in
        #expect(throws: Never.self) { try DurableFile.write(Data(), to: "\(directory.path)/\(number % 8)") }
      }
    }
  }

  @Test func `writing replaces the whole file`() throws {
    try inTemporaryDirectory { directory in
      let file = directory.appendingPathComponent("file")
      for text in ["first", "", "a longer third"] {
        try DurableFile.write(Data(text.utf8), to: file.path)
        #expect(try Data(contentsOf: file) == Data(text.utf8))
      }
      #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["file"])
    }
  }

  @Test func `file written in parts has all of them, or its old content after an error`() throws {
    try inTemporaryDirectory { directory in
      let file = directory.appendingPathComponent("file")
      try DurableFile.write(to: file.path) { append in
        for part in ["a", "", "bc"] {
          try append(Data(part.utf8))
        }
      }
      #expect(try Data(contentsOf: file) == Data("abc".utf8))
      #expect(throws: CancellationError.self) {
        try DurableFile.write(to: file.path) { append in
          try append(Data([1]))
          throw CancellationError()
        }
      }
      #expect(try Data(contentsOf: file) == Data("abc".utf8))
      #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["file"])
    }
  }

  @Test func `a failed write is reported and leaves no temporary file`() throws {
    try inTemporaryDirectory { directory in
      let missing = directory.appendingPathComponent("missing/file").path
      let error = #expect(throws: FileError.self) { try DurableFile.write(Data([1]), to: missing) }
      #expect(error == FileError(path: missing, action: "create", code: ENOENT))
      #expect(error?.description == "\(missing): cannot create the file: No such file or directory")

      let taken = directory.appendingPathComponent("taken")
      try FileManager.default.createDirectory(at: taken, withIntermediateDirectories: true)
      #expect(throws: FileError.self) { try DurableFile.write(Data([1]), to: taken.path) }
      #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["taken"])
    }
  }

  /// Processes in containers that share a directory may have the same ID.
  @Test func `temporary files of other processes do not interfere`() throws {
    try inTemporaryDirectory { directory in
      let file = directory.appendingPathComponent("file")
      let otherFile = directory.appendingPathComponent(".file.\(getpid()).partial")
      try FileManager.default.createDirectory(at: otherFile, withIntermediateDirectories: true)
      try DurableFile.write(Data([1]), to: file.path)
      #expect(try Data(contentsOf: file) == Data([1]))
    }
  }

  @Test func `a full disk is recognized`() {
    let error = FileError(path: "p", action: "write", code: ENOSPC)
    #expect(error.isDiskFull)
    #expect(error.description.hasPrefix("p: no space left on the disk; "))
    #expect(!FileError(path: "p", action: "write", code: ENOENT).isDiskFull)
  }

  @Test func `a full disk is recognized by the kind of an error, not by its text`() {
    let wrapped = HeatsweepError(FileError(path: "p/file", action: "write", code: EDQUOT), at: "p")
    #expect(wrapped == HeatsweepError.diskFull(at: "p"))
    #expect(HeatsweepError(wrapped, at: "other").isDiskFull)
    #expect(!HeatsweepError("a worker says: \(wrapped)").isDiskFull)
  }

  @Test func `a missing JSON file is absent, and a damaged one is an error`() throws {
    try inTemporaryDirectory { directory in
      let file = directory.appendingPathComponent("file.json")

      func read() throws -> [Int]? {
        try JSONDecoder().decodeIfPresent([Int].self, at: file, fix: "delete it")
      }

      #expect(try read() == nil)
      try Data("[1, 2]".utf8).write(to: file)
      #expect(try read() == [1, 2])
      try Data("[1, ".utf8).write(to: file)
      #expect(throws: HeatsweepError("\(file.path): the file is damaged; delete it")) { try read() }
    }
  }

  private func inTemporaryDirectory(_ body: (URL) throws -> Void) throws {
    let directory = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    try body(directory)
  }
}
