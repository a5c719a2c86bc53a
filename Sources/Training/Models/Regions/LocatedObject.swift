import Autodiff

/// An object that a localizer has found, for a `SwapTest`.
package struct LocatedObject {
  /// The probability of the object at each pixel, height x width.
  package var probabilities: [Float]

  /// The cosine distance between the mean features of the object and of its background, from 0 to 2.
  package let contrast: Float

  package init(probabilities: [Float], contrast: Float) {
    self.probabilities = probabilities
    self.contrast = contrast
  }

  /// - Parameter features: those from which the map was predicted, cells x channels.
  fileprivate init(_ map: RegionMap, features: ArraySlice<Float>) {
    let channels = features.count / map.geometry.cellCount
    let background = Set(map.backgroundCells)
    var sums = [[Float]](repeating: Array(repeating: 0, count: channels), count: 2)
    for cell in 0..<map.geometry.cellCount {
      let side = background.contains(cell) ? 0 : 1
      for channel in 0..<channels {
        sums[side][channel] += features[features.startIndex + cell * channels + channel]
      }
    }

    func product(_ first: Int, _ second: Int) -> Float {
      zip(sums[first], sums[second]).reduce(0) { $0 + $1.0 * $1.1 }
    }

    let distance = 1 - product(0, 1) / (product(0, 0) * product(1, 1)).squareRoot()
    self.init(probabilities: map.probabilities, contrast: distance.isFinite ? distance : 0)
  }
}

extension RegionLocalizer {
  /// Returns the object of each image; `nil` where the region does not look like one.
  /// - Parameter hasMasks: whether masks say that there are objects. Attention finds something in every image.
  package func objects(in batch: ImageBatch, hasMasks: Bool) throws -> [LocatedObject?] {
    guard let layer = network.network.localizerInputIndex else { preconditionFailure("the network has no localizer") }
    let maps = try maps(in: batch)
    let features = try batch.output(of: layer, in: network).array
    let size = features.count / maps.count
    return maps.enumerated().map { image, map in
      hasMasks || map.showsObject ? LocatedObject(map, features: features[image * size..<(image + 1) * size]) : nil
    }
  }
}
