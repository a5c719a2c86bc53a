import Attribution
import Autodiff
import Images
import Kernels
import Models
import Networks
import Randomness

/// Penalizes the change of the logits between an image and a copy with another shortcut: without its artifact, with the
/// artifact or the background of another image, or with another property.
struct LogitPairing: Mitigation {
  let settings: MitigationSettings

  func conflict(with arm: ArmContext) -> String? {
    arm.conflictWithProbePenalty(of: settings.type)
  }

  func pairedPixels(of image: BatchImage) -> [Float]? {
    var random = RandomGenerator(seed: RandomGenerator.derive(image.trialSeed, "pair", "\(image.epoch) \(image.index)"))
    let region = image.hasMask ? image.irrelevantPixels : nil
    return copy(of: image.index, image.pixels(), region: region, image.masks, channels: image.channels, &random)
  }

  /// Returns the edited copy of a training image; `nil` if nothing can be changed.
  /// - Parameter region: returns whether each pixel is irrelevant; `nil` if the image has no mask.
  private func copy(
    of image: Int, _ pixels: [Float], region: (() -> [Bool])?, _ masks: MitigationMasks, channels: Int,
    _ random: inout RandomGenerator
  ) -> [Float]? {
    let format = masks.images.format
    if let ignored = settings.ignored {
      let edits = ignored.edits ?? []
      let count = edits.count + (ignored.hasFraming ? 1 : 0)
      if count > 0, ignored.numbers.isEmpty || random.uniform() < Double(count) / Double(count + 1) {
        let index = count > 1 ? random.uniform(below: count) : 0
        guard index < edits.count else {
          return format.zoom(pixels, by: ImageFormat.zooms[random.uniform(below: ImageFormat.zooms.count)])
        }
        // A network may get a gray image in three channels.
        let repeats = channels / format.channels
        let own = stride(from: 0, to: pixels.count, by: repeats).map { pixels[$0] }
        return edits[index].copy(of: own, format: format, using: &random).repeatingEach(repeats)
      }
      guard !ignored.numbers.isEmpty else { return nil }
    }
    let editor = RegionEditor(format, channels: channels)
    let own = region?()
    var copy = pixels
    if format.masksMarkIrrelevantRegion, let own, own.contains(true) {
      // Inpainting would leave a trace, and so tell less about the artifact than the pixels of an image without it.
      guard let other = masks.randomImageWithoutArtifact(like: image, &random) else { return nil }
      editor.copy(masks.images.pixels(of: other, channels: channels), to: &copy, where: own)
    } else {
      guard own != nil || format.masksMarkIrrelevantRegion,
        let donor = masks.randomImageWithIrrelevantRegion(like: image, &random)
      else { return nil }
      editor.exchange(&copy, region: own ?? [], with: masks.region(of: donor, channels: channels))
    }
    return copy
  }

  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    Objective.WeightedLoss(PairingLoss(), weight: settings.weight)
  }

  /// The change of a logit is linear in the weights w of the head, so that its mean square is wᵀ M w. The pairs are
  /// made within each fold, so that the models of a cross-validation share their features.
  func probePenalty(
    for network: FittedNetwork, images: BatchedImages, masks: MitigationMasks, seed: UInt64
  ) throws -> QuadraticPenalty? {
    let all = images.images
    let channels = all.format.channels
    let folds = Dictionary(grouping: 0..<all.count, by: all.fold(of:)).sorted { $0.key < $1.key }
    var differences: [Float] = []
    for (fold, members) in folds where settings.weight > 0 {
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "pairs", "\(fold)"))
      // A model trains on all folds but two.
      let count = max(MitigationKind.probePairCount / (all.foldIndices.isEmpty ? 1 : folds.count + 2), 1)
      let pairs = random.permutation(of: members.count).prefix(count).map { members[$0] }.compactMap { image in
        let region = masks.isUsed[image] ? { masks.irrelevantPixels(of: image) } : nil
        return copy(
          of: image, all.pixels(of: image, channels: channels), region: region, masks, channels: channels, &random
        )
        .map { (image: image, copy: all.subset([image]).replacingImage(pixels: $0, mask: all.mask(of: image))) }
      }
      let stored = pairs.isEmpty ? nil : images.outputsOfEdited?(pairs.map(\.copy))
      for range in ImageBatch.ranges(pairs.count, for: [network]) {
        let batches = [
          images.batch(pairs[range].map(\.image)), ImageBatch(pairs[range].map(\.copy), stored: stored?(range)),
        ]
        let inputs = try batches.map { try $0.output(of: network.headInputIndex, in: network) }
        differences += (inputs[1] - inputs[0]).array
      }
    }
    guard !differences.isEmpty else { return nil }
    let width = network.network.headInputShape.count
    let rows = Tensor([differences.count / width, width], differences)
    return QuadraticPenalty(
      matrix: matrixProduct(rows, rows, transposesLeft: true) * Float(settings.weight / Double(rows.shape[0])))
  }

  func logitOffsets(of images: ImageDataset) -> [[Float]]? {
    settings.ignored?.groups(at: images.positions).map { GroupAdjustment.offsets(of: images, inGroups: $0) }
  }
}

/// The squared distance between the logits of an image and of its copy, without their mean over the classes.
private struct PairingLoss: ExplanationLoss {
  var needsInputGradients: Bool { false }

  func callAsFunction(_ batch: TrainingBatch, _: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    guard let logits = batch.pairedLogits else { return loss * 0 }
    let count = logits.shape[0] / 2
    let changes = logits.sliced(count..<2 * count, axis: 0) - logits.sliced(0..<count, axis: 0)
    let centered = changes - changes.mean(axes: [1], keepingAxes: true)
    return (centered * centered).sum() * (1 / Float(count))
  }
}

extension MitigationKind {
  /// The number of pairs from which a linear probe learns, in all folds together. More hardly change it.
  package static let probePairCount = 160

  package static let logitPairing = MitigationKind(
    name: "logit_pairing", title: "logit pairing",
    definition: """
      the squared change of the logits between an image and a copy that lacks its artifact, has the artifact or the \
      background of another image, or has another amount of a property in `ignore`; if enough training images \
      contradict the cues in `ignore`, `group_adjustment` for them is added
      """,
    reference: """
      Garg, S., Perot, V., Limtiaco, N., Taly, A., Chi, E. H., Beutel, A. (2019). Counterfactual fairness in text \
      classification through robustness. AIES, 219–226.
      """,
    origin: """
      It is counterfactual logit pairing (Garg et al., 2019), which exchanges words in texts, and penalizes the \
      absolute change.
      """,
    fields: MitigationField.forMasks, defaultWeight: 4, requirement: .masks, input: .allLayers,
    negativeMask: .borrowed, effects: [.pairsImages]
  ) { LogitPairing(settings: $0) }
}
