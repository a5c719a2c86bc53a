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
///
/// On a GPU, features that are too large to be stored may be rounded differently. Nothing is stored before
/// `checkingDevice` has looked for an error of the GPU.
package final class FeatureCache: Sendable {
  /// Larger features of a dataset without files are computed whenever they are needed.
  package static let maxBytesInMemory = 1_500_000_000

  /// Smaller outputs of the last frozen layers take less time to compute than to store.
  private static let minStoredBytes = 4_000_000

  /// The number of trials whose values stay in memory, since the trials of several arms and folds take turns.
  private static let keptTrialCount = 3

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
    var entries = RecentValues<Entry>(trialCount: keptTrialCount)

    /// The digests of the latest weights. Pretrained weights are the same objects in all trials of a worker.
    var digests = RecentValues<(buffers: [Buffer], digest: String)>(trialCount: keptTrialCount)

    /// The digests of layers without their weights, which take milliseconds to compute.
    var layerDigests: [Network.Description: String] = [:]

    /// The latest results of `shared`.
    var shared = RecentValues<any Sendable>(trialCount: keptTrialCount)

    var exchange: (any FileExchange)?
    var hasWarned = false
  }

  private let directory: CacheDirectory?
  private let state = Mutex(State())

  /// - Parameter directory: the directory for files, created when needed; `nil` to store none. Of the files that cannot
  ///   be written, only the first causes a warning.
  package init(directory: CacheDirectory?) {
    self.directory = directory
  }

  /// Sets how the next trial shares features with other hosts; `nil` if it does not.
  package func share(through exchange: (any FileExchange)?) {
    state.withLock { state in
      // Features in memory may have come from other hosts.
      if exchange == nil, state.exchange != nil {
        state.entries.removeAll()
        state.shared.removeAll()
      }
      state.exchange = exchange
    }
  }

  /// Tells the cache that the following requests belong to another trial; see `RecentValues`.
  func beginTrial() {
    state.withLock { state in
      state.entries.beginTrial()
      state.digests.beginTrial()
      state.shared.beginTrial()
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
    let known = state.withLock { $0.shared[key] }
    let value = try known.flatMap { $0 as? Value } ?? checkingDevice(make)
    state.withLock { $0.shared.use(value, forKey: key) }
    return value
  }

  /// Returns the images of a dataset after a step, in a file that the workers of a machine share if there is a cache.
  /// - Parameter image: returns the changed image at a position. Called in the order of the positions, or not at all.
  func images(
    _ sets: ImageSets, after step: any ImageStep, progress: ProgressHandler, image: (Int) throws -> ImageDataset
  ) throws -> ImageSets {
    let file = ChangedImageFile(of: sets, after: step)
    do {
      if let directory { return try file.stored(in: directory, progress, image) }
    } catch let error as FileError {
      warnOnce("\(error); keeping the crops in memory")
    }
    return try file.inMemory(image)
  }

  /// Returns a key that is equal for networks with equal weights only if a layer has the same output in them.
  func key(ofLayer index: Int, in network: Network) -> String {
    let layers = Network.Description(network, through: index)
    if let known = state.withLock({ $0.layerDigests[layers] }) { return "\(network.identity) \(known)" }
    // Layers that cannot be encoded are never taken for those of another process.
    let digest = (try? JSONEncoder.stable.encode(layers)).map { blake2b($0) } ?? UUID().uuidString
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

  private func load(_ request: Request, _ progress: ProgressHandler) throws -> FeatureSet {
    let network = request.network
    let extractor = FeatureExtractor(
      network: network, parameters: request.parameters, source: request.source, layer: network.featureLayerIndex)
    let files = try files(of: extractor, request, exchange: state.withLock(\.exchange), progress)
    let storage =
      try files ?? (extractor.size <= Self.maxBytesInMemory ? extractor.inMemory(progress) : .none(extractor))
    return FeatureSet(storage, count: extractor.imageCount, shape: extractor.shape)
  }

  /// Returns the files of some features, which several processes create together; `nil` if they are not stored.
  private func files(
    of extractor: FeatureExtractor, _ request: Request, exchange: (any FileExchange)?, _ progress: ProgressHandler
  ) throws -> FeatureSet.Storage? {
    guard request.isShared, let directory else { return nil }
    guard extractor.size <= directory.maxBytes else {
      warnOnce(
        """
        \(directory.url.path): features of \(extractor.size) bytes exceed the cache limit of \(directory.maxBytes); \
        continuing without stored features
        """)
      return nil
    }
    let rounding =
      try request.entry.roundingDigest.withLock { $0 }
      ?? FeatureExtractor.roundingDigest(network: request.network, parameters: request.parameters)
    request.entry.roundingDigest.withLock { $0 = rounding }
    let parts = FeatureParts(
      extractor, of: "\(request.entry.source) \(rounding)", in: directory, exchange: exchange)
    do {
      return .files(try parts.files(progress), imagesPerFile: extractor.batchesPerPart * extractor.batchSize)
    } catch let error as FileError {
      warnOnce("\(error); continuing without stored features, which is slower and needs more memory")
      return nil
    }
  }

  /// Returns the outputs of a frozen layer after the features.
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
      // What is computed from the features of other hosts is kept apart, like those features themselves.
      let isExchanged = state.withLock { $0.exchange != nil }
      let source = FeatureSource(
        name: "\(name) \(isExchanged)", imageCount: imageCount, layer: start, load: inputs.load)
      let extractor = FeatureExtractor(network: network, parameters: request.parameters, source: source, layer: index)
      let isStored = extractor.size >= Self.minStoredBytes
      let files = isStored ? try files(of: extractor, request, exchange: nil, progress) : nil
      return FeatureSet(
        try files ?? extractor.inMemory(progress), count: imageCount, shape: extractor.shape, areHeadInputs: isHeadInput
      )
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
      let entry = state.entries[source] ?? Entry(source: source)
      // The features of random weights are in memory, and no later trial can use them.
      if !isShared { state.entries.removeAll() }
      state.entries.use(entry, forKey: source)
      return entry
    }
  }

  private func digest(of parameters: Parameters, _ names: [String]) throws -> String {
    let buffers = names.map { parameters[$0].buffer }
    let cached = state.withLock { state in
      state.digests.values.first { $0.buffers.elementsEqual(buffers, by: ===) }?.digest
    }
    let digest = try cached ?? checkingDevice { parameters.digest(of: names) }
    state.withLock { $0.digests.use((buffers, digest), forKey: digest) }
    return digest
  }

  private func warnOnce(_ line: String) {
    let hasWarned = state.withLock { exchange(&$0.hasWarned, with: true) }
    if !hasWarned { directory?.warn(line) }
  }
}

extension Network {
  /// Whether the inputs of the head are small enough to be kept in memory for all images. A map of features is not.
  var hasSmallHeadInput: Bool { headInputIndex >= 0 && (layers[headInputIndex].geometry?.cellCount ?? 1) == 1 }
}
