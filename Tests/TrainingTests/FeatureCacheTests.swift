import Autodiff
import Foundation
import Images
import Networks
import Studies
import Synchronization
import TestKit
import Testing
import Training
import TrialTestKit

/// Cached features are identical to computed ones.
@Suite struct FeatureCacheTests {
  private let sandbox = FeatureSandbox()
  private let request = FeatureRequest()

  /// The activations of the network, computed in the same batches.
  private var direct: [Float] {
    let images = request.images.training
    let indices = request.images.distinctImages.indices.prefix(32)
    let order = (0..<32).sorted { indices[$0] < indices[$1] }
    let activations = stride(from: 0, to: 32, by: 10).flatMap { first -> [Float] in
      let batch = (first..<first + 10).map { order[min($0, 31)] }
      return Network.compact(images.tensor(batch, channels: 1), request.parameters).attributionActivations[0].array
    }
    let size = 6 * 8 * 64
    return indices.flatMap { activations[$0 * size..<($0 + 1) * size] }
  }

  @Test func `features equal the network's activations`() throws {
    let direct = direct
    #expect(try request.values(from: FeatureCache(directory: nil)) == direct)
    #expect(try request.values(from: sandbox.cache()) == direct)
    #expect(direct.contains { $0 > 0 })
    // In any order, and one by one.
    let size = 6 * 8 * 64
    for cache in [FeatureCache(directory: nil), sandbox.cache()] {
      #expect(try request.values(from: cache, images: [31]) == Array(direct.suffix(size)))
      #expect(
        try request.values(from: cache, images: [10, 9, 10])
          == [10, 9, 10].flatMap { direct[$0 * size..<($0 + 1) * size] })
    }
  }

  @Test func `features are computed once`() throws {
    let first = sandbox.cache()
    #expect(try request.batchesComputed(by: first) == 4)
    #expect(try request.batchesComputed(by: first) == 0)
    // A new cache, as in another process.
    #expect(try request.batchesComputed(by: sandbox.cache()) == 0)
    #expect(sandbox.files().count == 1)
    #expect(sandbox.files(".partial") == [])
  }

  @Test func `other images or weights have other features`() throws {
    let cache = sandbox.cache()
    let values = try request.values(from: cache)
    var weights = request
    weights.parameters = Network.compact.initialParameters(seed: 6)
    #expect(try weights.values(from: cache) != values)
    // One of the images is replaced.
    var other = request
    let images = request.images.training.subset(1..<32)
    other.images = ImageSets(training: images, validation: images, test: TrainingSamples.images.test.subset([0]))
    #expect(try other.batchesComputed(by: cache) == 4)
    #expect(sandbox.files().count == 3)
    #expect(try request.values(from: cache) == values)
  }

  /// Only the weights of the convolutions matter.
  @Test func `features do not depend on the dense layers`() throws {
    _ = try request.values(from: sandbox.cache())
    var other = request
    for name in Network.compact.headParameterNames {
      other.parameters[name] = Tensor(repeating: 1, other.parameters[name].shape)
    }
    #expect(try other.batchesComputed(by: sandbox.cache()) == 0)
  }

  @Test func `features of randomly initialized convolutions are not stored in files`() throws {
    var own = request
    own.isShared = false
    let cache = sandbox.cache()
    #expect(try own.batchesComputed(by: cache) == 4)
    #expect(try own.batchesComputed(by: cache) == 0)
    #expect(try own.values(from: cache) == request.values(from: FeatureCache(directory: nil)))
    #expect(!FileManager.default.fileExists(atPath: sandbox.url.path))
  }

  @Test func `cancelled computation leaves no file`() throws {
    var left = 3
    var cancelled = request
    cancelled.isCancelled = {
      left -= 1
      return left < 0
    }
    #expect(throws: CancellationError.self) { try cancelled.features(from: sandbox.cache()) }
    #expect(sandbox.files("") == [])
    #expect(try request.batchesComputed(by: sandbox.cache()) == 4)
  }
}

/// Concurrent workers compute the same features once.
@Suite struct FeatureSharingTests {
  /// A worker on its own thread.
  private final class Worker: Sendable {
    private let result = Mutex<[Float]>([])
    private let isOver = DispatchSemaphore(value: 0)

    /// - Parameter report: called on the worker's thread.
    init(_ cache: FeatureCache, report: @escaping @Sendable (String) -> Void) {
      let thread = Thread { [self] in
        let values = try? FeatureRequest().features(from: cache, report: report).tensor(Array(0..<32)).array
        result.withLock { $0 = values ?? [] }
        isOver.signal()
      }
      thread.stackSize = 16 << 20
      thread.start()
    }

    var values: [Float] {
      isOver.wait()
      // Wakes the next waiting call.
      isOver.signal()
      return result.withLock { $0 }
    }
  }

  @Test func `second worker waits for the features of the first`() throws {
    let sandbox = FeatureSandbox()
    // The workers' threads may release the sandbox only after the process has begun to exit.
    defer { try? FileManager.default.removeItem(at: sandbox.url) }
    let hasBegun = DispatchSemaphore(value: 0)
    let mayGoOn = DispatchSemaphore(value: 0)
    let computed = Mutex(0)
    let first = Worker(sandbox.cache()) { line in
      computed.withLock { $0 += line.hasPrefix("features of") ? 1 : 0 }
      hasBegun.signal()
      _ = mayGoOn.waitInTime()
      // The further batches need not wait.
      mayGoOn.signal()
    }
    #expect(hasBegun.waitInTime())
    // A waiting worker has tried to acquire the draft.
    let waits = DispatchSemaphore(value: 0)
    let second = Worker(sandbox.cache()) { line in
      computed.withLock { $0 += line.hasPrefix("features of") ? 1 : 0 }
      if line.hasPrefix("waiting") { waits.signal() }
    }
    #expect(waits.waitInTime())
    #expect(sandbox.files() == [])
    mayGoOn.signal()
    #expect(first.values.count == 32 * 6 * 8 * 64)
    #expect(second.values == first.values)
    #expect(computed.withLock { $0 } == 4)
    #expect(sandbox.files().count == 1 && sandbox.files(".partial") == [])
    #expect(sandbox.warnings == [])
  }

  /// The lock is released with its holder.
  @Test func `features are computed by the next worker if the first one is cancelled`() throws {
    let sandbox = FeatureSandbox()
    var cancelled = FeatureRequest()
    cancelled.isCancelled = { true }
    #expect(throws: CancellationError.self) { try cancelled.features(from: sandbox.cache()) }
    #expect(try FeatureRequest().batchesComputed(by: sandbox.cache()) == 4)
  }
}

/// Damaged files are never used, and training works without files.
@Suite struct FeatureFileTests {
  private let sandbox = FeatureSandbox()
  private let request = FeatureRequest()

  @Test func `damaged file is computed again`() throws {
    let values = try request.values(from: sandbox.cache())
    let file = try #require(sandbox.files().first)
    let contents = try Data(contentsOf: file)
    #expect(contents.count == 4 * values.count)
    var flipped: [Data] = [0, 30, 127, 128, contents.count / 2, contents.count - 1].map { position in
      var bytes = contents
      bytes[position] ^= 1
      return bytes
    }
    flipped += [
      Data(), contents.prefix(64), contents.prefix(128), contents.dropLast(), contents + [0], contents.dropLast(12_288),
    ]
    for damaged in flipped {
      try damaged.write(to: file)
      #expect(try request.batchesComputed(by: sandbox.cache()) == 4)
      #expect(try Data(contentsOf: file) == contents)
    }
    #expect(try request.values(from: sandbox.cache()) == values)
    #expect(sandbox.warnings.map { $0.hasPrefix(file.path) } == flipped.map { _ in true })
  }

  /// A renamed file has the right size, but the features of other images.
  @Test func `file of another key is computed again`() throws {
    _ = try request.values(from: sandbox.cache())
    let file = try #require(sandbox.files().first)
    let contents = try Data(contentsOf: file)
    try FileManager.default.removeItem(at: file)
    var other = request
    other.parameters = Network.compact.initialParameters(seed: 6)
    _ = try other.values(from: sandbox.cache())
    let second = try #require(sandbox.files().first)
    try contents.write(to: second)
    #expect(try other.batchesComputed(by: sandbox.cache()) == 4)
  }

  /// An open file stays readable after it was removed.
  @Test func `removed file remains readable for processes that use it`() throws {
    let features = try request.features(from: sandbox.cache())
    let before = try features.tensor([3]).array
    try FileManager.default.removeItem(at: sandbox.url)
    #expect(try features.tensor([3]).array == before)
  }

  @Test func `least recently used files are evicted`() throws {
    let size = 4 * 32 * 6 * 8 * 64
    let requests = (0..<4).map { FeatureRequest(parameters: Network.compact.initialParameters(seed: $0)) }

    func use(_ number: Int) throws -> Bool {
      let computed = try requests[number].batchesComputed(by: sandbox.cache(limit: 3 * size)) > 0
      // File times have a low resolution, so that earlier files get an earlier time.
      for file in sandbox.files() {
        let attributes = try FileManager.default.attributesOfItem(atPath: file.path)
        let used = try #require(attributes[.modificationDate] as? Date)
        try FileManager.default.setAttributes([.modificationDate: used - 10], ofItemAtPath: file.path)
      }
      return computed
    }

    for number in 0..<3 {
      #expect(try use(number))
    }
    #expect(try !use(0))
    #expect(try use(3))
    #expect(sandbox.files().count == 3)
    #expect(try !use(0))
    #expect(try !use(2))
    #expect(try use(1))
    #expect(sandbox.files().count == 3)
    #expect(sandbox.warnings == [])
  }

  @Test func `abandoned drafts are removed`() throws {
    try FileManager.default.createDirectory(at: sandbox.url, withIntermediateDirectories: true)
    try Data("half".utf8).write(to: sandbox.url.appending(path: "abandoned.partial"))
    _ = try request.features(from: sandbox.cache())
    #expect(sandbox.files(".partial") == [])
    #expect(sandbox.files().count == 1)
  }

  @Test func `features larger than the limit cause one warning`() throws {
    let cache = sandbox.cache(limit: 1000)
    let values = try request.values(from: cache)
    _ = try FeatureRequest(parameters: Network.compact.initialParameters(seed: 6)).features(from: cache)
    #expect(sandbox.files("") == [])
    #expect(sandbox.warnings.count == 1)
    #expect(sandbox.warnings.first?.contains("exceed the cache limit of 1000") == true)
    #expect(try request.values(from: FeatureCache(directory: nil)) == values)
  }

  /// A directory below a file cannot be created, not even by root.
  @Test func `unusable directory causes one warning`() throws {
    try Data().write(to: sandbox.url)
    let lines = FeatureSandbox()
    let position = sandbox.url.appending(path: "features")
    let cache = lines.cache(at: position)
    let values = try request.values(from: cache)
    _ = try FeatureRequest(parameters: Network.compact.initialParameters(seed: 6)).features(from: cache)
    #expect(lines.warnings.count == 1, "\(lines.warnings)")
    #expect(lines.warnings.first?.hasPrefix("\(position.path): cannot create the file: ") == true, "\(lines.warnings)")
    #expect(lines.warnings.first?.contains("\n") == false)
    #expect(try request.values(from: FeatureCache(directory: nil)) == values)
  }
}
