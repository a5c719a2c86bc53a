import Autodiff
import Files
import Foundation
import Images
import Kernels
import Networks
import Synchronization

/// A cache for the outputs of frozen convolutions, called features, so that they are not computed in every epoch.
///
/// Features of shared (pretrained) convolutions are stored in files, which other processes and later runs use too.
/// Features of randomly initialized convolutions are different in every trial, and only kept in memory until the next
/// trial.
package final class FeatureCache: Sendable {
  package static let defaultMaxBytes = 8_000_000_000

  /// Larger features of a split without a file are computed whenever they are needed.
  private static let maxBytesInMemory = 1_000_000_000

  /// The data that the cache holds in memory for one combination of images and weights.
  private final class Entry: Sendable {
    /// Identifies the images and the weights.
    let source: String

    let sets = Mutex<[String: FeatureSet]>([:])
    let roundingDigest = Mutex<String?>(nil)

    init(source: String) {
      self.source = source
    }

    /// Returns the set of a name, which is computed if it is not in memory.
    func set(named name: String, _ compute: () throws -> FeatureSet) rethrows -> FeatureSet {
      if let cached = sets.withLock({ $0[name] }) { return cached }
      let set = try compute()
      sets.withLock { $0[name] = set }
      return set
    }
  }

  private struct State {
    /// The entries, with the latest last. There are two if a second pass needs the features of both the images and
    /// their crops.
    var entries: [Entry] = []

    /// The digests of the latest weights. Pretrained weights are the same objects in all trials of a worker.
    var digests: [(buffers: [Buffer], digest: String)] = []

    /// The latest results of `shared`: a locator, the images after a step, and a locator on these.
    var shared: [(key: String, value: any Sendable)] = []

    var exchange: (any FileExchange)?
    var hasWarned = false
  }

  private let directory: CacheDirectory?
  private let maxBytes: Int
  private let warn: @Sendable (String) -> Void
  private let state = Mutex(State())

  /// - Parameters:
  ///   - directory: the directory for files, created when needed; `nil` to store none.
  ///   - warn: receives a line for the first file that cannot be used, and no further ones.
  package init(directory: URL?, maxBytes: Int = defaultMaxBytes, warn: @escaping @Sendable (String) -> Void = { _ in })
  {
    self.directory = directory.map { CacheDirectory(url: $0, fileExtension: "features") }
    self.maxBytes = maxBytes
    self.warn = warn
  }

  /// Sets how the next trial shares features with other hosts; `nil` if it does not.
  package func share(through exchange: (any FileExchange)?) {
    state.withLock { state in
      // Features in memory may have come from other hosts.
      if exchange == nil, state.exchange != nil {
        state.entries = []
        state.shared = []
      }
      state.exchange = exchange
    }
  }

  /// Receives a description of the progress, or `nil` if it is the same. Throws an error to cancel the computation.
  package typealias ProgressHandler = (String?) throws -> Void

  /// The features of a split. All folds of a cross-validation share the features that belong to the first fold.
  /// - Parameters:
  ///   - isShared: whether other trials have the same convolutions, so that it is worth storing their features.
  ///   - forHead: whether to return the inputs of the head. Training a head on them is much faster, but gives no class
  ///     activation maps.
  package func features(
    of split: DatasetSplit, in images: TrialImages, network: Network, parameters: Parameters, isShared: Bool,
    forHead: Bool = false, progress: ProgressHandler
  ) throws -> FeatureSet {
    func load(_ split: DatasetSplit, of sets: ImageSets) throws -> FeatureSet {
      try features(
        of: FeatureSource(split, of: sets, for: network), in: images, network: network, parameters: parameters,
        isShared: isShared, forHead: forHead, progress: progress)
    }

    guard let origin = images.origin else { return try load(split, of: images.sets) }
    let sets = try DatasetSplit.allCases.map { try load($0, of: origin.sets) }
    let positions = DatasetSplit.allCases.enumerated().flatMap { set, split in
      (0..<origin.sets[split].count).map { (set: set, index: $0) }
    }
    return FeatureSet(selecting: (origin.positions[split] ?? []).map { positions[$0] }, from: sets)
  }

  /// - Parameter source: the images whose features are returned, which are made from `images`.
  func features(
    of source: FeatureSource, in images: TrialImages, network: Network, parameters: Parameters, isShared: Bool,
    forHead: Bool, progress: ProgressHandler
  ) throws -> FeatureSet {
    let request = Request(
      source: source, entry: entry(for: images, network, parameters, isShared: isShared), network: network,
      parameters: parameters, isShared: isShared)
    guard forHead else { return try features(request, progress) }
    return try outputs(ofLayer: network.headInputIndex, request, progress)
  }

  /// Returns the outputs of a frozen layer for a split of the whole dataset, or `nil` if they are not worth keeping.
  /// - Parameter layer: the layer of the features, or the input of the locator or of the head.
  func outputs(
    ofLayer layer: Int, for split: DatasetSplit, in images: TrialImages, network: Network, parameters: Parameters,
    isShared: Bool, progress: ProgressHandler
  ) throws -> FeatureSet? {
    let source = FeatureSource(split, of: images.sets.original, for: network)
    let request = Request(
      source: source, entry: entry(for: images, network, parameters, isShared: isShared), network: network,
      parameters: parameters, isShared: isShared)
    if layer == network.featureLayerIndex { return try features(request, progress) }
    let isKept =
      layer == network.headInputIndex && network.hasSmallHeadInput
      || layer == startOfLocator(in: network, imageCount: source.imageCount)
    return isKept ? try outputs(ofLayer: layer, request, progress) : nil
  }

  /// Returns a value that is made from features, and that the next trials of this process probably need again.
  /// - Parameter key: identifies everything that the value depends on.
  func shared<Value: Sendable>(_ key: String, _ make: () throws -> Value) rethrows -> Value {
    let key = "\(key) \(DefaultDevice.current != nil)"
    if let known = state.withLock({ $0.shared.first { $0.key == key }?.value }) as? Value { return known }
    let value = try make()
    state.withLock { $0.shared = $0.shared.suffix(2) + [(key, value)] }
    return value
  }

  /// Some images, and the network whose outputs are needed.
  private struct Request {
    let source: FeatureSource
    let entry: Entry
    let network: Network
    let parameters: Parameters
    let isShared: Bool
  }

  private func features(_ request: Request, _ progress: ProgressHandler) throws -> FeatureSet {
    try request.entry.set(named: request.source.name) {
      let extractor = FeatureExtractor(network: request.network, parameters: request.parameters, source: request.source)
      guard request.isShared, let directory else { return try computedFeatures(extractor, progress) }
      let rounding =
        request.entry.roundingDigest.withLock { $0 }
        ?? FeatureExtractor.roundingDigest(network: request.network, parameters: request.parameters)
      request.entry.roundingDigest.withLock { $0 = rounding }
      do {
        let source = "\(request.entry.source) \(rounding)"
        if let stored = try storedFeatures(extractor, of: source, in: directory, progress) { return stored }
      } catch let error as FileError {
        warnOnce("\(error); continuing without stored features, which is slower and needs more memory")
      }
      return try computedFeatures(extractor, progress)
    }
  }

  /// Returns the outputs of a frozen layer after the features, which are kept in memory.
  private func outputs(ofLayer index: Int, _ request: Request, _ progress: ProgressHandler) throws -> FeatureSet {
    let network = request.network
    let imageCount = request.source.imageCount
    let layers = network.layers.prefix(index + 1).dropFirst(network.featureLayerIndex + 1)
    let weights = digest(of: request.parameters, layers.flatMap(\.parameterDeclarations).map(\.name))
    let isHeadInput = index != network.locatorInputIndex
    let name = "\(request.source.name) \(isHeadInput) \(network.layers[index].name) \(weights)"
    return try request.entry.set(named: name) {
      let start = isHeadInput ? startOfLocator(in: network, imageCount: imageCount) : network.featureLayerIndex
      let inputs =
        try start == network.featureLayerIndex
        ? features(request, progress) : outputs(ofLayer: start, request, progress)
      var batches: [Buffer] = []
      for first in stride(from: 0, to: imageCount, by: FeatureExtractor.batchSize) {
        try progress(nil)
        let batch = try inputs.tensor(first..<min(first + FeatureExtractor.batchSize, imageCount))
        batches.append(network.output(of: index, batch, after: start, request.parameters).buffer.inMainMemory)
      }
      return FeatureSet(.memory(batches), shape: network.layers[index].shape, areHeadInputs: isHeadInput)
    }
  }

  /// Returns the last layer whose outputs are kept for the locators of all folds: their input if that takes time to
  /// compute and fits in memory, and otherwise the layer of the features.
  private func startOfLocator(in network: Network, imageCount: Int) -> Int {
    guard let index = network.locatorInputIndex, index > network.featureLayerIndex,
      network.layers[(network.featureLayerIndex + 1)...index].contains(where: { $0.multiplyAccumulates > 0 }),
      4 * network.layers[index].shape.count * imageCount <= Self.maxBytesInMemory
    else { return network.featureLayerIndex }
    return index
  }

  /// Returns the entry for some images and weights, and removes older ones from memory.
  private func entry(for images: TrialImages, _ network: Network, _ parameters: Parameters, isShared: Bool) -> Entry {
    let names = network.layers.prefix(network.featureLayerIndex + 1).flatMap(\.parameterDeclarations).map(\.name)

    let imageDigest = images.origin?.sets.digest ?? images.digest
    let weightDigest = digest(of: parameters, names)
    let source = "\(network.identity) \(network.featureLayerIndex) \(imageDigest) \(weightDigest)"
    return state.withLock { state in
      let entry = state.entries.first { $0.source == source } ?? Entry(source: source)
      state.entries = state.entries.filter { $0 !== entry }.suffix(isShared ? 1 : 0) + [entry]
      return entry
    }
  }

  /// The features in files, which several processes create together; `nil` if they would exceed the size limit.
  private func storedFeatures(
    _ extractor: FeatureExtractor, of source: String, in directory: CacheDirectory, _ progress: ProgressHandler
  ) throws -> FeatureSet? {
    let size = extractor.size
    guard size + FeatureFile.headerSize <= maxBytes else {
      warnOnce(
        "\(directory.url.path): features of \(size) bytes exceed the cache limit of \(maxBytes); continuing without "
          + "stored features")
      return nil
    }
    let parts = FeatureParts(
      extractor, of: source, in: directory, maxBytes: maxBytes, exchange: state.withLock(\.exchange))
    return FeatureSet(
      .files(try parts.files(progress), imagesPerFile: extractor.batchesPerPart * FeatureExtractor.batchSize),
      shape: extractor.shape)
  }

  private func digest(of parameters: Parameters, _ names: [String]) -> String {
    let buffers = names.map { parameters[$0].buffer }
    let cached = state.withLock { state in
      state.digests.first { $0.buffers.elementsEqual(buffers, by: ===) }?.digest
    }
    let digest = cached ?? parameters.digest(of: names)
    // Five digests are kept, with the latest last: for the features, the input of a locator, and the inputs of several
    // heads.
    state.withLock { $0.digests = $0.digests.filter { $0.digest != digest }.suffix(4) + [(buffers, digest)] }
    return digest
  }

  private func computedFeatures(_ extractor: FeatureExtractor, _ progress: ProgressHandler) throws -> FeatureSet {
    guard extractor.size <= Self.maxBytesInMemory else { return FeatureSet(.none(extractor), shape: extractor.shape) }
    var batches: [Buffer] = []
    try extractor.forEachBatch(0..<extractor.batchCount, progress) { batches.append($0) }
    return FeatureSet(.memory(batches), shape: extractor.shape)
  }

  private func warnOnce(_ line: String) {
    let isFirst = state.withLock { state in
      defer { state.hasWarned = true }
      return !state.hasWarned
    }
    if isFirst { warn(line) }
  }
}

/// The precomputed features of a set of images.
package final class FeatureSet: Sendable {
  fileprivate enum Storage {
    /// Features in memory, with one buffer per batch of the extractor.
    case memory([Buffer])

    /// Files of the same number of images, except for the last one.
    case files([FeatureFile], imagesPerFile: Int)

    /// The features are computed whenever they are needed.
    case none(FeatureExtractor)

    /// A selection from other sets. Each image is given by one of the sets and its index in that set.
    case selection([FeatureSet], [(set: Int, index: Int)])
  }

  private let storage: Storage
  fileprivate let shape: Shape

  /// Whether these are inputs of the network's head, from which no heatmaps can be computed.
  let areHeadInputs: Bool

  fileprivate init(_ storage: Storage, shape: Shape, areHeadInputs: Bool = false) {
    self.storage = storage
    self.shape = shape
    self.areHeadInputs = areHeadInputs
  }

  /// - Parameter origins: for each image, one of the sets and the index in it.
  convenience init(selecting origins: [(set: Int, index: Int)], from sets: [FeatureSet]) {
    self.init(.selection(sets, origins), shape: sets[0].shape, areHeadInputs: sets[0].areHeadInputs)
  }

  /// The number of images that were selected from other sets; `nil` if this is no selection.
  var selectedCount: Int? {
    guard case .selection(_, let origins) = storage else { return nil }
    return origins.count
  }

  func selecting(_ indices: [Int]) -> FeatureSet {
    FeatureSet(selecting: indices.map { (0, $0) }, from: [self])
  }

  /// The features of the images at `indices`: batch x rows x columns x channels.
  package func tensor(_ indices: some Collection<Int>) throws -> Tensor {
    Tensor(Shape([indices.count] + shape.sizes), try buffer(indices))
  }

  /// Returns the features of some images in main memory, whereas a tensor may be on a device.
  private func buffer(_ indices: some Collection<Int>) throws -> Buffer {
    let size = shape.count
    let target = Buffer(uninitialized: indices.count * size)

    /// Copies the features of some images, beginning with the one at `position`, to the rows from `row`.
    func copy(_ source: Buffer, _ position: Int, to row: Int, count: Int = 1) {
      withExtendedLifetime(source) {
        (target.pointer + row * size).update(from: source.pointer + position * size, count: count * size)
      }
    }

    switch storage {
    case .memory(let batches):
      for (row, image) in indices.enumerated() {
        let (batch, position) = image.quotientAndRemainder(dividingBy: FeatureExtractor.batchSize)
        copy(batches[batch], position, to: row)
      }
    case .files(let files, let imagesPerFile):
      for (row, image) in indices.enumerated() {
        let (file, position) = image.quotientAndRemainder(dividingBy: imagesPerFile)
        let bytes = UnsafeMutableRawBufferPointer(start: target.pointer + row * size, count: 4 * size)
        try files[file].read(into: bytes, at: 4 * size * position)
      }
    case .none(let extractor):
      let images = Array(indices)
      for start in stride(from: 0, to: images.count, by: FeatureExtractor.batchSize) {
        let batch = Array(images[start..<min(start + FeatureExtractor.batchSize, images.count)])
        copy(extractor.features(of: batch), 0, to: start, count: batch.count)
      }
    case .selection(let sets, let origins):
      for (set, rows) in Dictionary(grouping: indices.enumerated(), by: { origins[$0.element].set }) {
        let features = try sets[set].buffer(rows.map { origins[$0.element].index })
        for (position, row) in rows.enumerated() {
          copy(features, position, to: row.offset)
        }
      }
    }
    return target
  }
}

extension Network {
  /// Whether the inputs of the head are small enough to be kept in memory for all images. A map of features is not.
  var hasSmallHeadInput: Bool { headInputIndex >= 0 && (layers[headInputIndex].geometry?.cellCount ?? 1) == 1 }
}
