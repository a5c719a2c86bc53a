import Files
import Foundation
import Synchronization
import Testing

@Suite final class CacheDirectoryTests: Sendable {
  private let root = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
  private let warnings = Mutex<[String]>([])

  deinit {
    try? FileManager.default.removeItem(at: root)
  }

  private func cache(_ folder: String = "a", limit: Int = .max) -> CacheDirectory {
    let folders = ["a", "b"].map { root.appending(path: $0) }
    return CacheDirectory(url: root.appending(path: folder), kind: .data, maxBytes: limit, otherFolders: folders) {
      [self] line in warnings.withLock { $0.append(line) }
    }
  }

  @discardableResult private func write(_ key: String, _ bytes: [UInt8], in cache: CacheDirectory) throws -> CacheEntry
  {
    try cache.entry(key) { _ in
      throw CancellationError()
    } write: { draft in
      try bytes.withUnsafeBytes { try draft.write($0, at: 0) }
    }
  }

  private func names(_ cache: CacheDirectory) throws -> [String] {
    try FileManager.default.contentsOfDirectory(atPath: cache.url.path).sorted()
  }

  private func setTime(of path: String, to seconds: Int) throws {
    let date = Date(timeIntervalSince1970: Double(seconds))
    try FileManager.default.setAttributes([.modificationDate: date], ofItemAtPath: path)
  }

  @Test func `draft has one holder and disappears with it`() throws {
    let cache = cache()
    var draft = try cache.acquire("a")
    #expect(draft != nil)
    #expect(try cache.acquire("a") == nil)
    #expect(try cache.acquire("b") != nil)
    draft = nil
    #expect(try draft == nil && names(cache) == [])
    #expect(try cache.acquire("a") != nil)
  }

  @Test func `file contains nothing that a killed process has written`() throws {
    let cache = cache()
    try FileManager.default.createDirectory(at: cache.url, withIntermediateDirectories: true)
    try Data(repeating: 7, count: 5).write(to: cache.url.appending(path: "a.partial"))
    #expect(try write("a", [1, 2], in: cache).contents() == Data([1, 2]))
    #expect(try names(cache) == ["a.key", "\(blake2b(Data([1, 2]))).data"].sorted())
  }

  @Test func `draft can be read before it is published`() throws {
    let cache = cache()
    let draft = try #require(try cache.acquire("a"))
    try [UInt8](repeating: 1, count: 3).withUnsafeBytes { try draft.write($0, at: 0) }
    try [UInt8](repeating: 9, count: 5).withUnsafeBytes { try draft.write($0, at: 2) }
    try draft.truncate(to: 4)
    #expect(try draft.contents() == Data([1, 1, 9, 9]))
    #expect(try names(cache) == ["a.partial"])
  }

  @Test func `holder of a draft is waited for only while it makes progress`() throws {
    let cache = cache()
    let suspended = try #require(try cache.acquire("a"))
    let path = cache.url.appending(path: "a.partial").path
    try setTime(of: path, to: 0)
    try [UInt8]([1, 2]).withUnsafeBytes { try suspended.write($0, at: 0) }
    #expect(throws: CancellationError.self) { try self.write("a", [1, 2], in: cache) }
    try setTime(of: path, to: 0)
    #expect(try write("a", [1, 2], in: cache).contents() == Data([1, 2]))
    _ = try cache.publish(suspended, key: "a")
    #expect(try cache.entry("a")?.contents() == Data([1, 2]))
  }

  @Test(arguments: [true, false]) func `truncated, changed and swapped files are reported and replaced`(
    isKey: Bool
  ) throws {
    let cache = cache()
    let entries = [try write("a", [1, 2], in: cache).path, try write("b", [3, 4], in: cache).path]
    let files = isKey ? ["a.key", "b.key"].map { cache.url.appending(path: $0) } : entries.map { URL(filePath: $0) }
    let contents = try files.map { try Data(contentsOf: $0) }
    let damages = [Data(), contents[0].prefix(1), Data(count: contents[0].count), contents[1]]
    for damaged in damages {
      try damaged.write(to: files[0])
      #expect(try cache.entry("a") == nil)
      #expect(try write("a", [1, 2], in: cache).contents() == Data([1, 2]))
    }
    #expect(warnings.withLock { $0.map { $0.hasPrefix(files[0].path) } } == damages.map { _ in true })
  }

  @Test func `unused files of all folders are removed in the order of their last use`() throws {
    let caches = [cache("a", limit: 250), cache("b", limit: 250)]
    for (number, key) in ["x", "y", "z"].enumerated() {
      let entry = try write(key, [UInt8](repeating: UInt8(number), count: 100), in: caches[number % 2])
      try setTime(of: entry.path, to: 1000 * (3 - number))
    }
    try caches[1].makeRoom(for: 50)
    #expect(try names(caches[0]).count == 2 && names(caches[0]).contains("x.key"))
    #expect(try caches[1].entry("y") != nil)
    try caches[1].makeRoom(for: 150)
    #expect(try names(caches[0]) == [] && names(caches[1]).count == 2)
  }

  @Test func `file stays while its contents are used, and files of others stay always`() throws {
    let cache = cache(limit: 0)
    var contents: Data? = try write("a", Array(0..<100), in: cache).contents()
    try Data([1]).write(to: cache.url.appending(path: "thesis.data"))
    try cache.makeRoom(for: 0)
    #expect(try names(cache).count == 3)
    #expect(contents?.elementsEqual(0..<100) == true)
    contents = nil
    #expect(contents == nil)
    try cache.makeRoom(for: 0)
    #expect(try names(cache) == ["thesis.data"])
  }

  @Test func `datasets and other entries do not evict each other`() throws {
    let weights = cache("a", limit: 150)
    var datasets = cache("b", limit: 150)
    datasets.kind = .images
    try write("x", Array(0..<200), in: datasets)
    try write("y", Array(0..<100), in: weights)
    try weights.makeRoom(for: 50)
    try datasets.makeRoom(for: 200)
    #expect(try names(weights).count == 2 && names(datasets).count == 2)
    #expect(try datasets.entry("x") != nil)
  }

  @Test func `entry that cannot fit on the disk evicts nothing`() throws {
    let cache = cache()
    try write("a", [1, 2], in: cache)
    #expect(throws: FileError.self) { try cache.makeRoom(for: 1 << 62) }
    #expect(try cache.entry("a") != nil)
  }

  @Test func `download into memory is verified`() {
    let remote = RemoteData(digest: blake2b(Data([1])), size: 1) { _, receive in receive(Data([2])) }
    #expect(throws: WorkerFault.self) { try remote.contents() }
  }

  @Test func `download starts anew if its kept part is damaged`() throws {
    let cache = cache()
    try FileManager.default.createDirectory(at: cache.url, withIntermediateDirectories: true)
    try Data([9]).write(to: cache.url.appending(path: "a.partial"))
    let data = Data([1, 2, 3])
    var offsets: [Int] = []
    let remote = RemoteData(digest: blake2b(data), size: data.count) { offset, receive in
      offsets.append(offset)
      receive(data.dropFirst(offset))
    }
    #expect(try remote.entry("a", in: cache) { _ in }.contents() == data)
    #expect(offsets == [1, 0])
  }

  @Test(arguments: [1, 2]) func `download that is damaged on the disk is repeated once`(damageCount: Int) throws {
    let cache = cache()
    let data = Data([1, 2, 3])
    var count = 0
    let remote = RemoteData(digest: blake2b(data), size: data.count) { _, receive in
      receive(data)
      count += 1
      if count <= damageCount { try Data(count: 3).write(to: cache.url.appending(path: "a.partial")) }
    }
    #expect((try? remote.entry("a", in: cache) { _ in }.contents()) == (damageCount == 1 ? data : nil))
    #expect(try names(cache).count == (damageCount == 1 ? 2 : 0))
    #expect(count == 2 && warnings.withLock { $0.count } == 1)
  }

  @Test func `files for another machine make up an entry`() throws {
    let cache = cache()
    try FileManager.default.createDirectory(at: cache.url, withIntermediateDirectories: true)
    for (name, contents) in cache.files(of: Data([5]), key: "a") {
      try contents.write(to: cache.url.appending(path: name))
    }
    #expect(try cache.entry("a")?.contents() == Data([5]))
  }

  @Test func `missing file cannot be mapped`() {
    let error = #expect(throws: FileError.self) { try Data(mapping: -1, path: "missing") }
    #expect(error?.path == "missing")
  }
}
