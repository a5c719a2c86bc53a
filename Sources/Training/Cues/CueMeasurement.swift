import Images
import Randomness
import Statistics
import Studies
import Training

/// Measures how many predictions depend on a cue, by exchanging it between test images.
package struct CueMeasurement {
  private let ensemble: ModelEnsemble
  private let images: ImageDataset
  private let seed: UInt64
  private let pixels: [[Float]]

  /// For each model, the predicted class of each unchanged image.
  private let original: [[Int]]

  /// For each image, one of another class; `nil` if there is none.
  private let donors: [Int?]

  /// - Parameter images: test images.
  package init(_ ensemble: ModelEnsemble, images: ImageDataset, seed: UInt64) {
    self.ensemble = ensemble
    self.images = images
    self.seed = seed
    let pixels = (0..<images.count).map { images.pixels(of: $0, for: ensemble.network) }
    self.pixels = pixels
    original = ensemble.predictions(count: images.count) { pixels[$0] }
    donors = (0..<images.count).map { image in
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "donor", "\(image)"))
      return Self.randomImage(images.classIndices, otherThan: image, &random) { _ in true }
    }
  }

  /// The mean accuracy of the models over the classes.
  package var accuracy: Double {
    let accuracies = original.map {
      balancedAccuracy(zip($0, images.classIndices).map(==), classes: images.classIndices)
    }
    return accuracies.reduce(0, +) / Double(max(accuracies.count, 1))
  }

  /// - Parameters:
  ///   - regions: for each image, whether each pixel belongs to the cue.
  ///   - minExcess: see `CueEffect.excess`.
  /// - Returns: `nil` if the effect is smaller, so that no more images need to be classified.
  package func effect(of regions: [[Bool]], minExcess: Double) throws -> CueEffect? {
    let marked = regions.indices.filter { regions[$0].contains(true) }
    let exchanged = try rate(exchange(marked) { regions[$0] })
    guard exchanged.byClass.contains(where: { ($0?.value ?? 0) >= minExcess }) else { return nil }
    let elsewhere = try rate(exchange(marked) { moved(regions[$0]) })
    let excesses = zip(exchanged.byClass, elsewhere.byClass).map { ($0?.value ?? 0) - ($1?.value ?? 0) }
    guard excesses.contains(where: { $0 >= minExcess }) else { return nil }
    let editor = RegionEditor(images.format, channels: ensemble.network.imageChannels)
    let removed = changes(marked) { image in
      var changed = pixels[image]
      editor.remove(&changed, region: regions[image])
      return changed
    }
    return CueEffect(
      imageCount: images.count, modelCount: ensemble.models.count,
      frequencies: images.format.classes.indices.map { classIndex in
        let ofClass = regions.indices.filter { images.classIndices[$0] == classIndex }
        return Double(ofClass.count { regions[$0].contains(true) }) / Double(max(ofClass.count, 1))
      },
      exchanged: exchanged, elsewhere: elsewhere, removed: try rate(removed),
      added: try added(regions, marked))
  }

  private func rate(_ values: [Double]) throws -> CueEffect.Rate {
    func estimate(_ rates: [Double]) throws -> Estimate {
      try clusteredRate(rates, trialsPerCluster: ensemble.models.count)
    }

    return CueEffect.Rate(
      overall: try estimate(values),
      byClass: try images.format.classes.indices.map { classIndex in
        let ofClass = values.indices.filter { images.classIndices[$0] == classIndex }.map { values[$0] }
        return ofClass.isEmpty ? nil : try estimate(ofClass)
      })
  }

  /// Replaces a region of some images by the same region of images of other classes.
  private func exchange(_ marked: [Int], region: (Int) -> [Bool]) -> [Double] {
    changes(marked.filter { donors[$0] != nil }) { image in
      let donor = pixels[donors[image] ?? image]
      return pixels[image].replacing(region(image), by: donor, channels: ensemble.network.imageChannels)
    }
  }

  /// Copies a cue from another class into each image, and counts the predictions that become that class.
  private func added(_ regions: [[Bool]], _ marked: [Int]) throws -> CueEffect.Rate? {
    let isMarked = Set(marked)
    let sources = (0..<images.count).map { image -> Int? in
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "added", "\(image)"))
      return Self.randomImage(images.classIndices, otherThan: image, &random) { isMarked.contains($0) }
    }
    let changed = sources.indices.filter { sources[$0] != nil }
    guard !changed.isEmpty else { return nil }
    let targets = sources.map { source in source.map { images.classIndices[$0] } }
    return try rate(
      changes(changed, to: targets) { image in
        let source = sources[image] ?? image
        return pixels[image].replacing(
          regions[source], by: pixels[source], channels: ensemble.network.imageChannels)
      })
  }

  /// For each image, the fraction of predictions that change; 0 for those that are not in `changed`.
  /// - Parameter targets: the class that a prediction must become to count; `nil` for any other class.
  private func changes(
    _ changed: [Int], to targets: [Int?]? = nil, _ pixels: (_ image: Int) -> [Float]
  ) -> [Double] {
    var fractions = [Double](repeating: 0, count: images.count)
    let predictions = ensemble.predictions(count: changed.count) { pixels(changed[$0]) }
    for (predictions, original) in zip(predictions, original) {
      for (prediction, image) in zip(predictions, changed) {
        let target = targets.flatMap { $0[image] } ?? prediction
        guard prediction != original[image], prediction == target else { continue }
        fractions[image] += 1 / Double(ensemble.models.count)
      }
    }
    return fractions.map { min($0, 1) }
  }

  /// A random image of another class that satisfies the condition.
  private static func randomImage(
    _ classes: [Int], otherThan image: Int, _ random: inout RandomGenerator, where condition: (Int) -> Bool
  ) -> Int? {
    let others = classes.indices.filter { classes[$0] != classes[image] && condition($0) }
    return others.isEmpty ? nil : others[random.uniform(below: others.count)]
  }

  /// Shifted by half the image, wrapping around at the edges.
  private func moved(_ region: [Bool]) -> [Bool] {
    let height = images.format.height
    let width = images.format.width
    return region.indices.map { pixel in
      let row = (pixel / width + height / 2) % height
      let column = (pixel % width + width / 2) % width
      return region[row * width + column]
    }
  }
}

extension [Float] {
  /// Replaces a region of an image by the same region of another image.
  fileprivate func replacing(_ region: [Bool], by other: [Float], channels: Int) -> [Float] {
    var result = self
    for pixel in region.indices where region[pixel] {
      for value in pixel * channels..<(pixel + 1) * channels {
        result[value] = other[value]
      }
    }
    return result
  }
}
