import Images
import Networks

/// Classifies the region of the masks alone, enlarged. A linear layer on the pretrained network, the locator, learns to
/// find it in a first pass. New images need no mask.
struct SecondPass: Mitigation {
  let settings: MitigationSettings

  private static let batchSize = 10

  var input: MitigationInput { .nothing }

  var requirement: MitigationRequirement? { .masks }

  func unsupportedLayer(of network: Network) -> String? {
    (try? network.locating(regionCount: 1)) == nil ? network.layers.last?.name : nil
  }

  func willBeginTraining(_ model: inout some UntrainedModel) throws {
    let regions = MaskRegions(model.images.training.format)
    let network = try model.backbone.locating(regionCount: regions.count)
    let fit = LocatorFit(network: network, regions: regions)
    let (samples, locatorIndices) = assignment(for: model)
    let locators = try samples.compactMap { samples in
      RegionLocator(
        in: network, model.initialParameters(of: network).replacing(try fit.weights(for: samples, of: model)))
    }
    guard let inputIndex = network.locatorInputIndex else { return }
    var maps: [RegionMap] = []
    for start in stride(from: 0, to: locatorIndices.count, by: Self.batchSize) {
      let positions = Array(start..<min(start + Self.batchSize, locatorIndices.count))
      let inputs = try model.locatorInputs(of: network, at: positions)
      let candidates = locators.map { $0.maps(from: inputs, after: inputIndex) }
      maps += positions.enumerated().map { row, position in candidates[locatorIndices[position]][row] }
    }
    let firstTestImage = model.images.positions(of: .test)[0]
    model.cropImages(to: maps, locator: locators[locatorIndices[firstTestImage]])
  }

  /// Returns the samples of each locator, and the locator of each image of the dataset.
  ///
  /// In a cross-validation, one locator learns from the odd folds and crops the even ones, and another does the
  /// reverse. No locator sees the mask of an image that it crops, and all folds share their crops and their features.
  private func assignment(for model: some UntrainedModel) -> (samples: [[LocatorFit.Sample]], locatorIndices: [Int]) {
    let dataset = model.images.original
    let halves = DatasetSplit.allCases.flatMap { split in
      (0..<dataset[split].count).map { dataset[split].fold(of: $0) % 2 }
    }
    let all = DatasetSplit.allCases.flatMap {
      model.locatorSamples(of: $0, in: dataset, fraction: settings.maskFraction)
    }
    let byHalf = [0, 1].map { half in all.filter { halves[$0.position] != half } }
    if byHalf.allSatisfy({ !$0.isEmpty }) { return (byHalf, halves) }
    let training = model.locatorSamples(of: .training, in: model.images, fraction: settings.maskFraction)
    return ([training], halves.map { _ in 0 })
  }
}

extension MitigationKind {
  package static let secondPass: MitigationKind = {
    var kind = MitigationKind(
      name: "second_pass", title: "second pass",
      definition: """
        no extra loss term: a linear layer on the last feature map of the pretrained network learns from the masks \
        where the region is, and the classifier sees only the predicted region, enlarged; in a cross-validation, each \
        half of the folds is cropped by a layer that was fitted to the other half
        """
    ) { SecondPass(settings: $0) }
    kind.predictsRegions = true
    kind.cropsImages = true
    kind.weightMeaning = .unused
    return kind
  }()
}
