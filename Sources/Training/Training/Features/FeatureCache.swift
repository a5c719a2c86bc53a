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
/// Those of randomly initialized convolutions are different in every trial, and only kept in memory until the next
/// trial.
public final class FeatureCache: Sendable {
  public static let defaultMaxBytes = 8_000_000_000

  /// Larger features of a split without a file are computed whenever they are needed.
  private static let maxBytesInMemory = 1_000_000_000

  private struct State {
    /// Identifies the images and weights of `sets`.
    var source = ""

    var sets: [String: FeatureSet] = [:]
    var roundingDigest: String?

    /// The latest ones. Pretrained weights are the same objects in all trials of a worker.
    var weights: (buffers: [Buffer], digest: String) = ([], "")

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
  public init(directory: URL?, maxBytes: Int = defaultMaxBytes, warn: @escaping @Sendable (String) -> Void = { _ in }) {
    self.directory = directory.map { CacheDirectory(url: $0, fileExtension: "features") }
    self.maxBytes = maxBytes
    self.warn = warn
  }

  /// Sets how the next trial shares features with other hosts; `nil` if it does not.
  package func share(through exchange: (any FileExchange)?) {
    state.withLock { state in
      // Features in memory may have come from other hosts.
      if exchange == nil, state.exchange != nil { state.source = "" }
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
    return FeatureSet(
      .selection(sets, (origin.positions[split] ?? []).map { positions[$0] }), shape: sets[0].shape,
      areHeadInputs: forHead)
  }

  /// - Parameter source: the images whose features are returned, which are made from `images`.
  func features(
    of source: FeatureSource, in images: TrialImages, network: Network, parameters: Parameters, isShared: Bool,
    forHead: Bool, progress: ProgressHandler
  ) throws -> FeatureSet {
    let dataset = selectSource(images, network, parameters)
    let name = (forHead ? "head " : "") + source.name
    if let cached = state.withLock({ $0.sets[name] }) { return cached }
    let set: FeatureSet
    if forHead {
      let features = try features(
        of: source, in: images, network: network, parameters: parameters, isShared: isShared, forHead: false,
        progress: progress)
      var batches: [Buffer] = []
      for first in stride(from: 0, to: source.imageCount, by: FeatureExtractor.batchSize) {
        try progress(nil)
        let batch = try features.tensor(first..<min(first + FeatureExtractor.batchSize, source.imageCount))
        batches.append(network.headInput(fromFeatures: batch, parameters).buffer.inMainMemory)
      }
      set = FeatureSet(
        .memory(batches), shape: network.layers[network.headInputIndex].shape, areHeadInputs: true)
    } else {
      let extractor = FeatureExtractor(network: network, parameters: parameters, source: source)
      var stored: FeatureSet?
      if isShared, let directory {
        do {
          let rounding =
            state.withLock { $0.roundingDigest }
            ?? FeatureExtractor.roundingDigest(network: network, parameters: parameters)
          state.withLock { $0.roundingDigest = rounding }
          stored = try storedFeatures(extractor, of: "\(dataset) \(rounding)", in: directory, progress)
        } catch let error as FileError {
          warnOnce("\(error); continuing without stored features, which is slower and needs more memory")
        }
      }
      set = try stored ?? computedFeatures(extractor, progress)
    }
    state.withLock {
      if $0.source == dataset { $0.sets[name] = set }
    }
    return set
  }

  /// Removes the features of other images and weights from memory. Returns a text that identifies the given ones.
  private func selectSource(_ images: TrialImages, _ network: Network, _ parameters: Parameters) -> String {
    // If only the head is trained, the layers between the features and the head are frozen too.
    let lastFrozenIndex = max(
      network.featureLayerIndex, network.firstTrainedLayerIndex == nil ? network.headInputIndex : Network.imagesIndex)
    let names = network.layers[...lastFrozenIndex].flatMap(\.parameterDeclarations).map(\.name)
    let normalization = network.inputNormalization.map { "\($0)" } ?? ""
    let imageDigest = images.origin?.sets.digest ?? images.digest
    let weightDigest = digest(of: parameters, names)
    let source = "\(network.name) \(network.featureLayerIndex) \(normalization) \(imageDigest) \(weightDigest)"
    state.withLock { state in
      guard state.source != source else { return }
      state.source = source
      state.sets = [:]
      state.roundingDigest = nil
    }
    return source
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
      state.weights.buffers.elementsEqual(buffers, by: ===) ? state.weights.digest : nil
    }
    if let cached { return cached }
    let digest = parameters.digest(of: names)
    state.withLock { $0.weights = (buffers, digest) }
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
    /// One buffer per batch of the extractor.
    case memory([Buffer])

    /// Files of the same number of images, except for the last one.
    case files([FeatureFile], imagesPerFile: Int)

    /// The features are computed whenever they are needed.
    case none(FeatureExtractor)

    /// For each image, one of the sets and the index in it.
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

  func selecting(_ indices: [Int]) -> FeatureSet {
    FeatureSet(.selection([self], indices.map { (0, $0) }), shape: shape, areHeadInputs: areHeadInputs)
  }

  /// The features of the images at `indices`: batch x rows x columns x channels.
  package func tensor(_ indices: some Collection<Int>) throws -> Tensor {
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
        let features = try sets[set].tensor(rows.map { origins[$0.element].index }).buffer
        for (position, row) in rows.enumerated() {
          copy(features, position, to: row.offset)
        }
      }
    }
    return Tensor(Shape([indices.count] + shape.sizes), target)
  }
}
