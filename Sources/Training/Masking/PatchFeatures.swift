import Autodiff
import DatasetSources
import Datasets
import Files
import Images
import Kernels
import Networks
import Randomness
import Studies
import Training

/// The features of image patches, computed by a pretrained vision transformer and reduced to their principal
/// components. Patches that show the same kind of thing, such as grass, have similar features in all images.
package struct PatchFeatures: Sendable {
  /// The dimension of each patch's feature vector. More dimensions do not improve masks.
  package static let dimension = 64

  /// The name of the repository on the Hugging Face Hub that has the transformer's pretrained weights.
  package static let weightsRepository = "facebook/dinov2-small"

  /// The number of rows of patches per image.
  package let rows: Int

  /// The number of columns of patches per image.
  package let columns: Int

  /// The features, images x rows x columns x `dimension`. The training images come first, followed by the validation
  /// and test images.
  let values: [Float]

  /// The attention that the transformer's class token pays to each patch, by the position of the image. Only a sample
  /// of the images has an entry.
  let attention: [Int: [Float]]

  package var patchesPerImage: Int { rows * columns }

  package init(rows: Int, columns: Int, values: [Float], attention: [Int: [Float]]) {
    self.rows = rows
    self.columns = columns
    self.values = values
    self.attention = attention
  }

  package func features(ofPatch patch: Int) -> ArraySlice<Float> {
    values[patch * Self.dimension..<(patch + 1) * Self.dimension]
  }
}

extension PatchFeatures {
  private static let batchSize = 10

  /// The approximate number of batches in the sample from which the principal components are computed. Attention is
  /// computed only for these batches.
  private static let sampledBatches = 8

  /// Computes the features of all images of a study. If the images need no resizing, their features are shared with the
  /// training of models through the cache.
  /// - Throws: `WeightsError` if the pretrained weights are missing.
  package init(_ sets: ImageSets, cache: FeatureCache, report: @escaping (String) -> Void = { _ in }) throws {
    let transformer = try PatchTransformer(sets, cache: cache, report: report)
    let batches = DatasetSplit.allCases.flatMap { split in
      stride(from: 0, to: sets[split].count, by: Self.batchSize).map {
        (split, $0..<min(sets[split].count, $0 + Self.batchSize))
      }
    }
    let step = max(batches.count / Self.sampledBatches, 1)
    var sampled: [Int: Tensor] = [:]
    var attention: [Int: [Float]] = [:]
    for number in stride(from: 0, to: batches.count, by: step) {
      let (split, images) = batches[number]
      sampled[number] = try transformer.features(split, images)
      for (image, values) in zip(images, transformer.attention(split, images)) {
        attention[sets.position(split, image)] = values
      }
    }
    let vectors = sampled.keys.sorted().compactMap { sampled[$0] }
    let shape = Shape([vectors.reduce(0) { $0 + $1.shape[0] }, vectors.first?.shape[1] ?? 0])
    let components = PrincipalComponents(of: Tensor(shape, vectors.flatMap(\.array)), count: Self.dimension)
    var values: [Float] = []
    values.reserveCapacity(sets.imageCount * transformer.rows * transformer.columns * Self.dimension)
    for (number, (split, images)) in batches.enumerated() {
      if number.isMultiple(of: 10) {
        report("Computing features of images: \(number * Self.batchSize) of \(sets.imageCount)")
      }
      values += components(try sampled[number] ?? transformer.features(split, images))
    }
    self.init(rows: transformer.rows, columns: transformer.columns, values: values, attention: attention)
  }
}

extension ImageSets {
  package var imageCount: Int { training.count + validation.count + test.count }

  /// Returns the position of an image among the images of all splits.
  package func position(_ split: DatasetSplit, _ index: Int) -> Int {
    DatasetSplit.allCases.prefix { $0 != split }.reduce(index) { $0 + self[$1].count }
  }
}

/// Runs DINOv2 on the images of a study.
private struct PatchTransformer {
  /// The side of a square patch, in pixels.
  private static let patchSide = 14

  /// The side of a square image. Smaller images are enlarged, since patches would be too coarse.
  private static let imageSide = 224.0

  private let network: Network
  private let parameters: Parameters
  private let patchLayer: Int
  private let attentionLayer: Int
  private let sets: ImageSets
  private let size: PixelSize

  /// The features by split; empty if the images are resized, and their features are not cached.
  private var cached: [DatasetSplit: FeatureSet] = [:]

  var rows: Int { size.rows / Self.patchSide }

  var columns: Int { size.columns / Self.patchSide }

  init(_ sets: ImageSets, cache: FeatureCache, report: @escaping (String) -> Void) throws {
    let format = sets.training.format
    let ownSize = PixelSize(rows: format.height, columns: format.width)
    size = Self.size(for: ownSize)
    guard let architecture = Architecture(named: "dinov2_small"),
      let weights = HubWeights(repository: PatchFeatures.weightsRepository)
    else { preconditionFailure("the names are valid") }
    let model = try weights.model(architecture, size: size, channels: format.channels)

    func index(_ name: String) -> Int {
      model.network.layers.firstIndex { $0.name == name } ?? 0
    }

    network = model.network
    parameters = model.parameters
    self.sets = sets
    patchLayer = index("patches")
    attentionLayer = index("encoder.layer.11.attention.weights")
    guard size == ownSize else { return }
    for split in DatasetSplit.allCases {
      cached[split] = try cache.features(
        of: split, in: sets, network: network, parameters: parameters, isShared: true
      ) { report($0.description) }
    }
  }

  /// Returns the size in which the transformer receives images. Images keep their size if it divides into whole
  /// patches and is large enough. Otherwise, they are resized to whole patches, and small images are enlarged.
  private static func size(for size: PixelSize) -> PixelSize {
    let sides = [size.rows, size.columns].map(Double.init)
    let scale = imageSide / (sides[0] * sides[1]).squareRoot()
    let hasWholePatches = size.rows.isMultiple(of: patchSide) && size.columns.isMultiple(of: patchSide)
    guard scale > 1.2 || !hasWholePatches else { return size }
    let patches = sides.map { max(Int(($0 * max(scale, 1) / Double(patchSide)).rounded()), 4) }
    return PixelSize(rows: patches[0] * patchSide, columns: patches[1] * patchSide)
  }

  /// Returns a feature vector per patch, normalized to length 1: (images x patches) x 384.
  func features(_ split: DatasetSplit, _ images: Range<Int>) throws -> Tensor {
    let features = try cached[split]?.tensor(images) ?? network.forwardFeatures(pixels(split, images), parameters)
    let patches = network.output(of: patchLayer, features, after: network.featureLayerIndex, parameters)
    let count = images.count * rows * columns
    let width = patches.shape.count / count
    var values = patches.array
    for start in stride(from: 0, to: values.count, by: width) {
      let length = values[start..<start + width].reduce(0) { $0 + $1 * $1 }.squareRoot()
      for index in start..<start + width {
        values[index] /= max(length, 1e-6)
      }
    }
    return Tensor([count, width], values)
  }

  /// Returns the attention of the class token to each patch in the last layer, summed over the heads.
  func attention(_ split: DatasetSplit, _ images: Range<Int>) -> [[Float]] {
    // The weights are images x heads x tokens x tokens. The first token is the class token, and its row has the weights
    // of all tokens.
    let weights = network.output(of: attentionLayer, pixels(split, images), parameters)
    let tokens = rows * columns + 1
    let values = weights.array
    let heads = values.count / (images.count * tokens * tokens)
    return images.indices.map { image in
      let starts = (0..<heads).map { ((image - images.lowerBound) * heads + $0) * tokens * tokens }
      return (1..<tokens).map { patch in starts.reduce(0) { $0 + values[$1 + patch] } }
    }
  }

  private func pixels(_ split: DatasetSplit, _ images: Range<Int>) -> Tensor {
    let format = sets[split].format
    let channels = network.imageChannels
    guard cached.isEmpty else { return sets[split].tensor(images, channels: channels) }
    let from = PixelSize(rows: format.height, columns: format.width)
    let pixels = images.flatMap { image in
      BilinearResize.resize(
        sets[split].tensor([image], channels: channels).array, from: from, channels: channels, to: size)
    }
    return Tensor([images.count, size.rows, size.columns, channels], pixels)
  }
}

/// The directions in which vectors vary most.
struct PrincipalComponents {
  private let mean: Tensor

  /// The directions, count x size.
  private let directions: Tensor

  /// - Parameter vectors: vectors x size.
  init(of vectors: Tensor, count: Int) {
    let vectorCount = vectors.shape[0]
    let size = vectors.shape[1]
    let ones = Tensor([1, vectorCount], [Float](repeating: 1 / Float(vectorCount), count: vectorCount))
    mean = matrixProduct(ones, vectors)
    let centered = vectors - mean
    let covariance = matrixProduct(centered, centered, transposesLeft: true) * (1 / Float(vectorCount))
    // Orthogonal iteration converges to the space of the largest eigenvalues.
    var random = RandomGenerator(seed: 1)
    var basis = Tensor([count, size], random.normals(count * size, deviation: 1))
    for _ in 0..<30 {
      let product = matrixProduct(basis, covariance).array
      let vectors: [[Float]] = (0..<count).map { Array(product[$0 * size..<($0 + 1) * size]) }
      basis = Tensor([count, size], Array(vectors.orthonormalized.joined()))
    }
    directions = basis
  }

  /// - Returns: the coordinates of the vectors along the directions, vectors x count.
  func callAsFunction(_ vectors: Tensor) -> [Float] {
    matrixProduct(vectors - mean, directions, transposesRight: true).array
  }
}

extension [[Float]] {
  /// Vectors of length 1 at right angles to each other, which span the same space (Gram-Schmidt).
  fileprivate var orthonormalized: [[Float]] {
    var result: [[Float]] = []
    for var vector in self {
      for other in result {
        let product = zip(vector, other).map(*).reduce(0, +)
        for index in vector.indices {
          vector[index] -= product * other[index]
        }
      }
      let length = vector.reduce(0) { $0 + $1 * $1 }.squareRoot()
      result.append(vector.map { $0 / Swift.max(length, 1e-12) })
    }
    return result
  }
}
