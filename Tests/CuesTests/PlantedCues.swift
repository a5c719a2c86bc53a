import Autodiff
import Cues
import Images
import Networks
import Patches
import Randomness
import Training

/// Noisy gray images of 32 x 32 pixels with a white square in class `b`, and a model whose weights are set by hand, so
/// that it is known what its predictions depend on.
struct PlantedCue {
  static let side = 32

  let sets: ImageSets
  let models: [TrainedModel]
  let groups: PatchGroups

  /// - Parameter moves: whether the square of 6 x 6 pixels is at a random position. Otherwise, it has 8 x 8 pixels and
  ///   is in the upper left corner, which is black in class `a`.
  init(moves: Bool) throws {
    sets = ImageSets(
      training: Self.images(8, moves: moves, seed: 1), validation: Self.images(200, moves: moves, seed: 2),
      test: Self.images(100, moves: moves, seed: 3))
    let layers =
      moves ? ["conv 4x4x1", "global average", "dense 2"] : ["conv 1x1x1", "dense 2"]
    let network = try Network.sequential("planted", inputShape: [Self.side, Self.side, 1], layers: layers)
    var parameters = network.initialParameters(seed: 1)

    func set(_ name: String, _ values: [Float]) {
      parameters[name] = Tensor(parameters[name].shape, values)
    }

    if moves {
      // Positive only if all 4 x 4 pixels are white. The sum over a white square is 9 x 0.2.
      set("conv1/kernel", [Float](repeating: 1 / 16, count: 16))
      set("conv1/bias", [-0.8])
      set("dense1/kernel", [0, 1000])
      set("dense1/bias", [1, 0])
    } else {
      // The mean of the corner, from 0 (black) to 2 (white), against 1.
      set("conv1/kernel", [1])
      set("conv1/bias", [1])
      let isCorner = Self.isInside(Self.corner)
      set("dense1/kernel", isCorner.flatMap { [0, $0 ? 1 / 64 : 0] })
      set("dense1/bias", [1, 0])
    }
    models = [TrainedModel(network, parameters)]
    groups = PatchGroups(Self.features(of: sets), seed: 1)
  }

  /// The brightness of each of 16 x 16 patches, which stands for the features of a pretrained network.
  private static func features(of sets: ImageSets) -> PatchFeatures {
    let values = DatasetSplit.allCases.flatMap { split in
      (0..<sets[split].count).flatMap { image -> [Float] in
        let bytes = sets[split].bytes(of: image)
        return (0..<256).flatMap { patch -> [Float] in
          let start = patch / 16 * 2 * side + patch % 16 * 2
          let sum = [0, 1, side, side + 1].reduce(0) { $0 + Int(bytes[start + $1]) }
          return [Float(sum) / 256] + [Float](repeating: 0, count: PatchFeatures.dimension - 1)
        }
      }
    }
    return PatchFeatures(rows: 16, columns: 16, values: values, attention: [:])
  }

  /// Whether each pixel is in one of the boxes.
  private static func isInside(_ boxes: [PixelRectangle]) -> [Bool] {
    (0..<side * side).map { pixel in
      boxes.contains { $0.rows.contains(pixel / side) && $0.columns.contains(pixel % side) }
    }
  }

  static let corner = [PixelRectangle(rows: 0..<8, columns: 0..<8)]

  private static func images(_ count: Int, moves: Bool, seed: UInt64) -> ImageDataset {
    var pixels: [UInt8] = []
    var masks: [UInt8] = []
    for index in 0..<count {
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "\(index)"))
      var image = (0..<side * side).map { _ in UInt8(100 + random.uniform(below: 50)) }
      let row = random.uniform(below: side - 6)
      let column = random.uniform(below: side - 6)
      let boxes = moves ? [PixelRectangle(rows: row..<row + 6, columns: column..<column + 6)] : corner
      let isInside = Self.isInside(boxes)
      let hasSquare = !index.isMultiple(of: 2)
      for pixel in image.indices where isInside[pixel] && (hasSquare || !moves) {
        image[pixel] = hasSquare ? 255 : 0
      }
      pixels += image
      masks += isInside.map { $0 && hasSquare ? 1 : 0 }
    }
    let format = ImageFormat(
      height: side, width: side, classes: ["a", "b"],
      segments: [
        Segment(value: 0, name: "photograph", region: .inside), Segment(value: 1, name: "square", region: .marker),
      ])
    return ImageDataset(
      format: format, intensities: .uint8(pixels), masks: masks, classIndices: (0..<count).map { $0 % 2 })
  }
}
