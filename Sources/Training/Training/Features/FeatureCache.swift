import Autodiff
import Files
import Foundation
import Images
import Kernels
import Models
import Networks
import Studies
import Synchronization

/// A cache for the outputs of frozen convolutions, called features, so that they are not computed in every epoch.
///
/// Features of shared (pretrained) convolutions are stored in files, which other processes and later runs use too.
/// Features of randomly initialized convolutions are different in every trial, and only kept in memory until the next
/// trial.
///
/// Features belong to the `DistinctImages` of a dataset, and splits are selections from them. Other labels, patients,
/// groups or splits therefore find the same features.
package final class FeatureCache: Sendable {
  package static let defaultMaxBytes = 8_000_000_000

  /// Larger features of a dataset without files are computed whenever they are needed.
  private static let maxBytesInMemory = 1_500_000_000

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
    func set(named name: String, _ compute: () throws -> FeatureSet) throws -> FeatureSet {
      if let cached = sets.withLock({ $0[name] }) { return cached }
      let set = try checkingDevice(compute)
      sets.withLock { $0[name] = set }
      return set
    }
  }

  private struct State {
    /// The entries, with the latest last. There are three if a second pass needs the features of the images, and of
    /// their crops for each half of the folds.
    var entries: [Entry] = []

    /// The digests of the latest weights. Pretrained weights are the same objects in all trials of a worker.
    var digests: [(buffers: [Buffer], digest: String)] = []

    /// The digests of layers without their weights, which take milliseconds to compute.
    var layerDigests: [Network.Description: String] = [:]

    /// The latest results of `shared`: a localizer, the images after a step, a localizer on these, and predicted
    /// regions, for each half of the folds.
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

  /// Receives the progress before each batch. Throws an error to cancel the computation.
  package typealias ProgressHandler = (FeatureProgress) throws -> Void

  /// Returns the features of the images of a split, in their order. Those of the whole dataset are computed at once.
  /// - Parameters:
  ///   - isShared: whether other trials have the same convolutions, so that it is worth storing their features.
  ///   - forHead: whether to return the inputs of the head. Training a head on them is much faster, but gives no class
  ///     activation maps.
  package func features(
    of split: DatasetSplit, in sets: ImageSets, network: Network, parameters: Parameters, isShared: Bool,
    forHead: Bool = false, progress: ProgressHandler
  ) throws -> FeatureSet {
    let images = sets.distinctImages
    let request = try request(
      FeatureSource(images, for: network), from: images, network, parameters, isShared: isShared)
    return try features(request, forHead: forHead, progress)
      .selecting(sets.positions(of: split).map { images.indices[$0] })
  }

  /// Returns the features of the versions that the mitigations of a trial make of its training images: first one
  /// version of all images, then the next.
  /// - Precondition: the trial's plan is `FeaturePlan.cachedViews`.
  package func featuresOfChangedImages(
    for trial: Trial, in images: TrialImages, network: Network, parameters: Parameters, forHead: Bool = false,
    progress: ProgressHandler
  ) throws -> FeatureSet {
    let (source, indices) = CachedViews.changedImages(for: trial, network: network, images: images)
    let request = try request(source, from: images.distinctImages, network, parameters, isShared: true)
    return try features(request, forHead: forHead, progress).selecting(indices)
  }

  /// Returns the features of images that an evaluation has made from those of a dataset. They are stored in files like
  /// the dataset's own, but are not kept in memory, since a model needs them only once.
  func features(
    ofEdited source: FeatureSource, from sets: ImageSets, by fitted: FittedNetwork, progress: ProgressHandler
  ) throws -> FeatureSet {
    try load(request(source, from: sets.distinctImages, fitted.network, fitted.parameters, isShared: true), progress)
  }

  /// Returns the outputs of a frozen layer for each position of the dataset, or `nil` if they are not worth keeping.
  /// - Parameter layer: the layer of the features, or the input of the localizer or of the head.
  func outputs(
    ofLayer layer: Int, in sets: ImageSets, network: Network, parameters: Parameters, isShared: Bool,
    progress: ProgressHandler
  ) throws -> FeatureSet? {
    let images = sets.distinctImages
    let request = try request(
      FeatureSource(images, for: network), from: images, network, parameters, isShared: isShared)
    if layer == network.featureLayerIndex { return try features(request, progress).selecting(images.indices) }
    let isKept =
      layer == network.headInputIndex && network.hasSmallHeadInput
      || layer == startOfLocalizer(in: network, imageCount: images.count)
    return isKept ? try outputs(ofLayer: layer, request, progress).selecting(images.indices) : nil
  }

  /// Returns a value that is made from features, and that the next trials of this process probably need again.
  /// - Parameter key: identifies everything that the value depends on.
  func shared<Value: Sendable>(_ key: String, _ make: () throws -> Value) throws -> Value {
    let key = "\(key) \(DefaultDevice.current != nil)"
    if let known = state.withLock({ $0.shared.first { $0.key == key }?.value }) as? Value { return known }
    let value = try checkingDevice(make)
    state.withLock { $0.shared = $0.shared.suffix(7) + [(key, value)] }
    return value
  }

  /// Returns a key that is equal for networks with equal weights only if a layer has the same output in them.
  func key(ofLayer index: Int, in network: Network) -> String {
    let layers = Network.Description(network, through: index)
    let known = state.withLock { $0.layerDigests[layers] }
    // Layers that cannot be encoded are never taken for those of another process.
    let digest = known ?? (try? JSONEncoder.stable.encode(layers)).map { blake2b($0) } ?? UUID().uuidString
    state.withLock { $0.layerDigests[layers] = digest }
    return "\(network.identity) \(digest)"
  }

  /// Some images, and the network whose outputs are needed.
  private struct Request {
    let source: FeatureSource
    let entry: Entry
    let network: Network
    let parameters: Parameters
    let isShared: Bool
  }

  /// - Parameter source: the images whose outputs are needed, which are made from `images`.
  private func request(
    _ source: FeatureSource, from images: DistinctImages, _ network: Network, _ parameters: Parameters, isShared: Bool
  ) throws -> Request {
    try Request(
      source: source, entry: entry(for: images, network, parameters, isShared: isShared), network: network,
      parameters: parameters, isShared: isShared)
  }

  private func features(_ request: Request, forHead: Bool = false, _ progress: ProgressHandler) throws -> FeatureSet {
    if forHead { return try outputs(ofLayer: request.network.headInputIndex, request, progress) }
    return try request.entry.set(named: request.source.name) { try load(request, progress) }
  }

  /// Returns the features from their files, which are written if they are missing, or else computes them.
  private func load(_ request: Request, _ progress: ProgressHandler) throws -> FeatureSet {
    let extractor = FeatureExtractor(network: request.network, parameters: request.parameters, source: request.source)
    guard request.isShared, let directory else { return try computedFeatures(extractor, progress) }
    let rounding =
      try request.entry.roundingDigest.withLock { $0 }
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

  /// Returns the outputs of a frozen layer after the features, which are kept in memory.
  private func outputs(ofLayer index: Int, _ request: Request, _ progress: ProgressHandler) throws -> FeatureSet {
    let network = request.network
    let imageCount = request.source.imageCount
    let layers = network.layers.prefix(index + 1).dropFirst(network.featureLayerIndex + 1)
    let weights = try digest(of: request.parameters, layers.flatMap(\.parameterDeclarations).map(\.name))
    let isHeadInput = index != network.localizerInputIndex
    let name = "\(request.source.name) \(isHeadInput) \(key(ofLayer: index, in: network)) \(weights)"
    return try request.entry.set(named: name) {
      let start = isHeadInput ? startOfLocalizer(in: network, imageCount: imageCount) : network.featureLayerIndex
      let inputs =
        try start == network.featureLayerIndex
        ? features(request, progress) : outputs(ofLayer: start, request, progress)
      var batches: [Buffer] = []
      for range in ImageBatch.ranges(imageCount, size: FeatureExtractor.batchSize) {
        try progress(FeatureProgress(activity: "last frozen layers", images: (range.lowerBound, imageCount)))
        let batch = try inputs.tensor(range)
        batches.append(network.output(of: index, batch, after: start, request.parameters).buffer.inMainMemory)
      }
      return FeatureSet(
        .memory(batches), count: imageCount, shape: network.layers[index].shape, areHeadInputs: isHeadInput)
    }
  }

  /// Returns the last layer whose outputs are kept for the localizers of all folds: their input if that takes time to
  /// compute and fits in memory, and otherwise the layer of the features.
  private func startOfLocalizer(in network: Network, imageCount: Int) -> Int {
    guard let index = network.localizerInputIndex, index > network.featureLayerIndex,
      network.layers[(network.featureLayerIndex + 1)...index].contains(where: { $0.multiplyAccumulates > 0 }),
      4 * network.layers[index].shape.count * imageCount <= Self.maxBytesInMemory
    else { return network.featureLayerIndex }
    return index
  }

  /// Returns the entry for some images and weights, and removes older ones from memory.
  private func entry(for images: DistinctImages, _ network: Network, _ parameters: Parameters, isShared: Bool) throws
    -> Entry
  {
    let names = network.layers.prefix(network.featureLayerIndex + 1).flatMap(\.parameterDeclarations).map(\.name)

    let weightDigest = try digest(of: parameters, names)
    let source = "\(key(ofLayer: network.featureLayerIndex, in: network)) \(images.digest) \(weightDigest)"
    return state.withLock { state in
      let entry = state.entries.first { $0.source == source } ?? Entry(source: source)
      state.entries = state.entries.filter { $0 !== entry }.suffix(isShared ? 2 : 0) + [entry]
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
      count: extractor.imageCount, shape: extractor.shape)
  }

  private func digest(of parameters: Parameters, _ names: [String]) throws -> String {
    let buffers = names.map { parameters[$0].buffer }
    let cached = state.withLock { state in
      state.digests.first { $0.buffers.elementsEqual(buffers, by: ===) }?.digest
    }
    let digest = try cached ?? checkingDevice { parameters.digest(of: names) }
    // Five digests are kept, with the latest last: for the features, the input of a localizer, and the inputs of
    // several heads.
    state.withLock { $0.digests = $0.digests.filter { $0.digest != digest }.suffix(4) + [(buffers, digest)] }
    return digest
  }

  private func computedFeatures(_ extractor: FeatureExtractor, _ progress: ProgressHandler) throws -> FeatureSet {
    guard extractor.size <= Self.maxBytesInMemory else {
      return FeatureSet(.none(extractor), count: extractor.imageCount, shape: extractor.shape)
    }
    var batches: [Buffer] = []
    try extractor.forEachBatch(0..<extractor.batchCount, progress) { batches.append($0) }
    return FeatureSet(.memory(batches), count: extractor.imageCount, shape: extractor.shape)
  }

  private func warnOnce(_ line: String) {
    let hasWarned = state.withLock { exchange(&$0.hasWarned, with: true) }
    if !hasWarned { warn(line) }
  }
}

/// The precomputed features of a set of images.
package final class FeatureSet: Sendable {
  fileprivate enum Storage {
    /// Features in memory, with one buffer per batch of the extractor.
    case memory([Buffer])

    /// Files of the same number of images, except for the last one.
    case files([FeatureFile], imagesPerFile: Int)

    /// The features are computed whenever they are needed, in the batches in which they are requested.
    case none(FeatureExtractor)

    /// The images at some indices of another set.
    case selection(FeatureSet, [Int])
  }

  private let storage: Storage
  private let shape: Shape

  /// The number of images.
  package let count: Int

  /// Whether these are inputs of the network's head, from which no heatmaps can be computed.
  let areHeadInputs: Bool

  fileprivate init(_ storage: Storage, count: Int, shape: Shape, areHeadInputs: Bool = false) {
    self.storage = storage
    self.count = count
    self.shape = shape
    self.areHeadInputs = areHeadInputs
  }

  fileprivate func selecting(_ indices: [Int]) -> FeatureSet {
    FeatureSet(.selection(self, indices), count: indices.count, shape: shape, areHeadInputs: areHeadInputs)
  }

  /// The features of the images at `indices`: batch x rows x columns x channels.
  package func tensor(_ indices: some Collection<Int>) throws -> Tensor {
    let buffer = Buffer(uninitialized: indices.count * shape.count)
    try read(Array(indices), into: buffer)
    return Tensor(Shape([indices.count] + shape.sizes), buffer)
  }

  /// Fills a buffer in main memory with the features of some images.
  private func read(_ indices: [Int], into target: Buffer) throws {
    let size = shape.count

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
      for range in ImageBatch.ranges(indices.count, size: FeatureExtractor.batchSize) {
        copy(try extractor.features(of: Array(indices[range])), 0, to: range.lowerBound, count: range.count)
      }
    case .selection(let set, let selected):
      try set.read(indices.map { selected[$0] }, into: target)
    }
  }
}

extension Network {
  /// Whether the inputs of the head are small enough to be kept in memory for all images. A map of features is not.
  var hasSmallHeadInput: Bool { headInputIndex >= 0 && (layers[headInputIndex].geometry?.cellCount ?? 1) == 1 }
}
