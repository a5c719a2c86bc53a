import Autodiff
import Images
import Kernels
import Networks
import Randomness

/// Photographs of 64 x 64 pixels with an object on a background, and a tiny transformer that attends to the object.
///
/// The object is a green disc, whose red says the class. The blue of the background says it too, or misleads. A square
/// without any green or red lies in the last corner.
package enum ObjectScenes {
  package static let side = 64
  package static let cornerStart = 48
  private static let radius = 14

  /// The annotation of an image.
  package enum Mask {
    case none, outline

    /// A box around the object, with a margin that makes most of it background.
    case box
  }

  /// The mean color of each patch of 8 x 8 pixels is its feature, and its green decides the attention that it gets.
  package static func transformer() throws -> (network: Network, parameters: Parameters) {
    var network = Network(name: "attentive", inputShape: [side, side, 3])
    try network.add("colors", Convolution(filters: 3, window: Window(8, stride: 8)))
    let tokens = try network.add("tokens", Reshaping([64, 3]))
    let query = try network.add("query", Dense(1), [tokens])
    let key = try network.add("key", Dense(1), [tokens])
    try network.add("scores", MatrixMultiplication(transposesRight: true), [query, key])
    let attention = try network.add("attention", Softmax())
    try network.add("means", MatrixMultiplication(), [attention, tokens])
    let output = try network.add("output", Dense(3))
    try network.add("sum", Arithmetic.add, [output, tokens])
    try network.add("patches", Reshaping([8, 8, 3]))
    try network.add("pooled", AveragePool.global)
    try network.add("features", Reshaping([3]))
    try network.add("classifier", Dense(2, initializer: .nearZero))
    let weights = [
      "colors/kernel": Tensor([8, 8, 3, 3], (0..<8 * 8 * 9).map { $0 % 9 % 4 == 0 ? 1 / 64 : 0 }),
      "query/kernel": Tensor([3, 1], [0, 0, 0]), "query/bias": Tensor([1], [1]),
      "key/kernel": Tensor([3, 1], [0, 3, 0]), "output/kernel": Tensor(repeating: 0, [3, 3]),
    ]
    return (network, network.initialParameters(seed: 1).replacing(weights))
  }

  /// Returns whether each pixel of an image shows the object.
  package static func object(of image: Int) -> [Bool] {
    offsets(from: image).map { $0.row * $0.row + $0.column * $0.column < radius * radius }
  }

  private static func offsets(from image: Int) -> [(row: Int, column: Int)] {
    (0..<side * side).map { ($0 / side - 18 - image * 5 % 14, $0 % side - 18 - image * 3 % 14) }
  }

  /// Returns 48 training, 16 validation and 32 test images. The background misleads in the test images.
  /// - Parameter mask: returns the annotation of a training image, whose class is its number modulo 2.
  package static func sets(mask: (Int) -> Mask = { _ in .none }) -> ImageSets {
    var random = RandomGenerator(seed: 1)
    var pixels: [UInt8] = []
    var masks: [UInt8] = []
    let kinds = (0..<96).map { $0 < 48 ? mask($0) : .none }
    for (image, kind) in kinds.enumerated() {
      let isSecondClass = !image.isMultiple(of: 2)
      let red = 60 + random.uniform(below: 130)
      let blue = isSecondClass == (image < 64) ? 220 : 30
      let object = object(of: image)
      for (pixel, isObject) in object.enumerated() {
        let isCorner = min(pixel / side, pixel % side) >= cornerStart
        let color = isObject ? [isSecondClass ? 190 : 60, 220, 120] : isCorner ? [0, 0, blue] : [red, 90, blue]
        pixels += color.map { UInt8($0 + random.uniform(below: 10)) }
      }
      let box = offsets(from: image).map { max(abs($0.row), abs($0.column)) < radius + 6 }
      masks += (kind == .box ? box : object).map { $0 && kind != .none ? 1 : 0 }
    }
    let segments = masks.contains(1) ? [Segment(value: 1, name: "object", region: .inside)] : []
    let all = ImageDataset(
      format: ImageFormat(height: side, width: side, channels: 3, classes: ["a", "b"], segments: segments),
      intensities: .uint8(pixels), masks: masks, classIndices: kinds.indices.map { $0 % 2 },
      hasMask: kinds.map { $0 != .none })
    return ImageSets(training: all.subset(0..<48), validation: all.subset(48..<64), test: all.subset(64..<96))
  }

  /// Returns the intersection over union of two regions.
  package static func overlap(_ first: [Bool], _ second: [Bool]) -> Double {
    Double(zip(first, second).count { $0 && $1 }) / Double(max(zip(first, second).count { $0 || $1 }, 1))
  }
}
