import Cluster
import Coordination
import Files
import Foundation
import Testing

/// Files that are received in chunks, by several transfers.
final class PartialFileTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "partial-\(UUID().uuidString)")
  private let contents = Data("the first part, the second part".utf8)

  private var path: String { directory.appending(path: "weights").path }

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func open(_ contents: Data? = nil, name: String = "weights") throws -> PartialFile {
    let contents = contents ?? self.contents
    return try PartialFile(
      path: directory.appending(path: name).path, digest: blake2b(contents), maxSize: contents.count)
  }

  private var names: [String] { (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? [] }

  @Test func `interrupted transfer is continued`() throws {
    try open().append(contents.prefix(10))
    let second = try open()
    #expect(second.size == 10)
    try second.append(contents.dropFirst(10))
    #expect(try second.finish())
    #expect(names == ["weights"])
    #expect(FileManager.default.contents(atPath: path) == contents)
  }

  @Test func `damaged part is discarded`() throws {
    try open().append(Data("something else".utf8))
    do {
      let second = try open()
      try second.append(contents.dropFirst(second.size))
      #expect(try !second.finish())
    }
    try open().append(contents.prefix(3))
    #expect(try open().size == 3)
    // A part that is longer than the file cannot belong to it.
    try open().append(contents + contents)
    #expect(try open().size == 0)
  }

  @Test func `simultaneous transfers of the same file do not disturb each other`() throws {
    let first = try open()
    let second = try open()
    for part in [contents.prefix(7), contents.dropFirst(7)] {
      try first.append(part)
      try second.append(part)
    }
    #expect(try first.finish() && second.finish())
    #expect(FileManager.default.contents(atPath: path) == contents)
  }

  @Test func `only the latest interrupted files are kept`() throws {
    for number in 0..<5 {
      try open(Data("file \(number)".utf8), name: "\(number)").append(Data("file".utf8))
    }
    #expect(names.count <= 3)
    let active = try open()
    try active.append(contents.prefix(1))
    PartialFile.removeInterrupted(in: directory.path, keeping: 0)
    #expect(names.count == 1, "a file that is being received is not removed")
  }

  @Test func `contents of a complete file are kept`() throws {
    do {
      let received = try open()
      try received.append(contents.prefix(10))
      #expect(try received.contents() == nil, "it is incomplete")
    }
    #expect(names.isEmpty)
    try open().append(contents)
    for _ in 0..<2 {
      #expect(try open().contents() == contents)
    }
  }
}
