import Datasets
import Dispatch
import Files
import Foundation
import Images
import Synchronization
import Testing

/// Twelve images of two classes, and a cache beside them.
private struct CachedFolder {
  let folder: ImageFolder
  let cache: URL

  init(_ url: URL) throws {
    cache = url.appending(path: "cache/datasets")
    folder = try ImageFolder(
      url.appending(path: "images"), (0..<12).map { "\($0.isMultiple(of: 2) ? "a" : "b")/\($0).png" })
  }

  /// Prepares the images as another process would.
  /// - Returns: the dataset, and the lines about its progress, none if it was in the cache.
  func prepare(
    _ yaml: String = "", build: String = "1", in cache: URL? = nil,
    warn: @escaping @Sendable (String) -> Void = { _ in }
  ) throws -> (dataset: PreparedDataset, progress: [String]) {
    var lines: [String] = []
    let store = DatasetStore(cache: DatasetCache(url: cache ?? self.cache) { build }, warn: warn)
    let dataset = try settings("folder: images\n\(yaml)", in: folder.url.deletingLastPathComponent())
      .prepare(seed: 1, in: store) { lines.append($0) }
    return (dataset, lines)
  }

  /// The cached files, without their keys.
  var files: [URL] {
    let urls = (try? FileManager.default.contentsOfDirectory(at: cache, includingPropertiesForKeys: nil)) ?? []
    return urls.filter { $0.pathExtension != "key" }
  }
}

private func expectEqual(
  _ first: PreparedDataset, _ second: PreparedDataset, sourceLocation: SourceLocation = #_sourceLocation
) {
  #expect(first.digest == second.digest, sourceLocation: sourceLocation)
  #expect(first.byName == second.byName, sourceLocation: sourceLocation)
  #expect(first.summary == second.summary, sourceLocation: sourceLocation)
}

@Suite struct DatasetCacheTests {
  @Test func `images are read once`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let first = try folder.prepare()
      #expect(first.progress.last == "Writing the images to the disk")
      let second = try folder.prepare()
      #expect(second.progress == [])
      expectEqual(second.dataset, first.dataset)
      let inMemory = try settings("folder: images", in: url).prepare(seed: 1)
      expectEqual(inMemory, first.dataset)
      #expect(inMemory.path == nil && second.dataset.path != nil)
      #expect(folder.files.count == 1)
      let attributes = try FileManager.default.attributesOfItem(atPath: folder.cache.path)
      #expect(attributes[.posixPermissions] as? Int == 0o700)
    }
  }

  @Test func `changed files and settings are noticed`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let digest = try folder.prepare().dataset.digest
      // An image of the same size, with the same modification time.
      let file = folder.folder.url.appending(path: "a/0.png")
      let date = try FileManager.default.attributesOfItem(atPath: file.path)[.modificationDate]
      let bytes = try Data(contentsOf: folder.folder.url.appending(path: "a/2.png"))
      try bytes.write(to: file)
      try FileManager.default.setAttributes([.modificationDate: try #require(date)], ofItemAtPath: file.path)
      let changed = try folder.prepare()
      #expect(!changed.progress.isEmpty && changed.dataset.digest != digest)
      #expect(!(try folder.prepare("size: [30, 30]").progress.isEmpty))
      #expect(!(try folder.prepare(build: "2").progress.isEmpty))
      #expect(try folder.prepare().progress == [])
    }
  }

  @Test func `change at the end of a long patient name is noticed`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<12).map { "\($0).png" })
      let store = DatasetStore(cache: DatasetCache(url: url.appending(path: ".cache")) { "1" })
      let prefix = String(repeating: "p", count: 50)
      for patientCount in [12, 6] {
        let rows = (0..<12).map { "\($0).png,\($0 % 2),\(prefix)\($0 % patientCount)\n" }
        try folder.write("image,label,patient\n" + rows.joined(), to: "images.csv")
        let prepared = try settings("table: images.csv", in: url).prepare(seed: 1, in: store) { _ in }
        #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == patientCount)
      }
    }
  }

  @Test func `dataset is found by its digest after its files were deleted`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let dataset = try folder.prepare().dataset
      try FileManager.default.removeItem(at: folder.folder.url)
      let store = DatasetStore(cache: DatasetCache(url: folder.cache) { "2" })
      expectEqual(try #require(store.dataset(digest: dataset.digest)), dataset)
      #expect(store.dataset(digest: "0") == nil)
    }
  }

  @Test func `processes that start simultaneously prepare the images once`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let results = Mutex<[(digest: String?, hasRead: Bool)]>([])
      DispatchQueue.concurrentPerform(iterations: 4) { _ in
        let result = try? folder.prepare()
        let hasRead = result?.progress.contains("Reading images: 12 of 12") ?? false
        results.withLock { $0.append((result?.dataset.digest, hasRead)) }
      }
      let all = results.withLock { $0 }
      #expect(all.count { $0.hasRead } == 1)
      #expect(Set(all.map(\.digest)).count == 1 && all[0].digest != nil)
    }
  }

  @Test func `damaged file is written again`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let digest = try folder.prepare().dataset.digest
      let file = try #require(folder.files.first)
      let contents = try Data(contentsOf: file)
      for damaged in [
        Data(), contents.prefix(100), contents.prefix(contents.count - 1), Data(repeating: 0, count: 500),
        contents.prefix(200) + Data(count: 100) + contents.dropFirst(300),
      ] {
        try damaged.write(to: try #require(folder.files.first))
        let again = try folder.prepare()
        #expect(again.dataset.digest == digest && !again.progress.isEmpty, "\(damaged.count)")
      }
    }
  }

  @Test func `key that leads to other images is removed`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      _ = try folder.prepare()
      let digest = String(repeating: "0", count: 64)
      let copy = folder.cache.appending(path: "\(digest).key")
      try CacheDirectory(url: folder.cache, kind: .images).setKey(digest, to: try #require(folder.files.first).path)
      let store = DatasetStore(cache: DatasetCache(url: folder.cache) { "1" })
      #expect(store.dataset(digest: digest) == nil)
      #expect(!FileManager.default.fileExists(atPath: copy.path))
    }
  }

  /// A directory can be neither read nor replaced by a file, not even by root.
  @Test func `if a cached file is unusable, images are kept in memory`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let digest = try folder.prepare().dataset.digest
      let file = try #require(folder.files.first)
      try FileManager.default.removeItem(at: file)
      try FileManager.default.createDirectory(at: file, withIntermediateDirectories: false)
      let warnings = Mutex<[String]>([])
      let result = try folder.prepare { line in warnings.withLock { $0.append(line) } }
      #expect(result.dataset.path == nil && result.dataset.digest == digest)
      let lines = warnings.withLock { $0 }
      #expect(lines.count == 1 && lines[0].contains(file.lastPathComponent), "\(lines)")
    }
  }

  /// A directory below a file cannot be created, not even by root.
  @Test func `without a usable cache, images are kept in memory`() throws {
    try inTemporaryDirectory { url in
      let folder = try CachedFolder(url)
      let warnings = Mutex<[String]>([])
      let cache = folder.folder.url.appending(path: "a/0.png/datasets")
      let result = try folder.prepare(in: cache) { line in warnings.withLock { $0.append(line) } }
      expectEqual(result.dataset, try folder.prepare().dataset)
      #expect(result.dataset.path == nil)
      let lines = warnings.withLock { $0 }
      #expect(lines.count == 1 && lines[0].hasPrefix("\(cache.path): cannot create the file: "), "\(lines)")
    }
  }
}

@Suite struct DatasetDownloadTests {
  /// Sends a file in parts of 1000 bytes.
  private func remote(_ file: Data, count: @escaping () -> Void = {}) -> RemoteData {
    RemoteData(digest: blake2b(file), size: file.count) { offset, receive in
      count()
      for start in stride(from: offset, to: file.count, by: 1000) {
        receive(file.subdata(in: start..<min(start + 1000, file.count)))
      }
    }
  }

  @Test func `dataset of another machine is copied once`() throws {
    try inTemporaryDirectory { url in
      let dataset = try CachedFolder(url).prepare().dataset
      let store = DatasetStore(cache: DatasetCache(url: url.appending(path: "other")) { "1" })
      var count = 0
      for _ in 0..<2 {
        let copy = try store.dataset(
          digest: dataset.digest, progress: { _ in }, remote: remote(dataset.file) { count += 1 })
        expectEqual(try #require(copy), dataset)
        #expect(copy?.path?.hasPrefix(url.appending(path: "other").path) == true)
      }
      #expect(count == 1)
    }
  }

  @Test func `without a cache, the copy is in memory`() throws {
    try inTemporaryDirectory { url in
      let dataset = try CachedFolder(url).prepare().dataset
      let copy = try DatasetStore().dataset(
        digest: dataset.digest, progress: { _ in }, remote: remote(dataset.file))
      expectEqual(try #require(copy), dataset)
      let other = try DatasetStore().dataset(
        digest: dataset.digest, progress: { _ in }, remote: remote(dataset.file.dropLast()))
      #expect(other == nil)
    }
  }

  @Test func `interrupted transfer is continued, and a damaged one starts anew`() throws {
    struct Interruption: Error {}
    try inTemporaryDirectory { url in
      let dataset = try CachedFolder(url).prepare().dataset
      let cache = url.appending(path: "other")
      let store = DatasetStore(cache: DatasetCache(url: cache) { "1" })

      /// Transfers up to `end`, then fails. Returns the position at which the transfer began.
      func start(upTo end: Int) throws -> Int? {
        var start: Int?
        #expect(throws: Interruption.self) {
          try store.dataset(
            digest: dataset.digest, progress: { _ in },
            remote: RemoteData(digest: blake2b(dataset.file), size: dataset.file.count) { offset, receive in
              start = offset
              receive(dataset.file.subdata(in: offset..<end))
              throw Interruption()
            })
        }
        return start
      }

      #expect(try start(upTo: 10) == 0)
      #expect(try start(upTo: 25) == 10)
      // All bytes have arrived, but are rejected.
      #expect(try start(upTo: dataset.file.count) == 25)
      #expect(try FileManager.default.contentsOfDirectory(atPath: cache.path).isEmpty)
      #expect(try start(upTo: 10) == 0)
      let copy = try store.dataset(
        digest: dataset.digest, progress: { _ in }, remote: remote(dataset.file))
      expectEqual(try #require(copy), dataset)
    }
  }
}
