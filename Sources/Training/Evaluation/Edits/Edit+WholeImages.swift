import Attribution
import Datasets
import Documents
import Images
import Randomness
import Statistics

extension Edit {
  /// Creates an edit that makes two versions of whole images, for a sample with one image per patient.
  init(
    name: String, quantities: [Quantity] = [], cues: @escaping @Sendable (FoundCues) -> [Cue],
    versions: @escaping Versions
  ) {
    self.init(name: name, quantities: quantities, cues: cues, versions: versions) { context in
      guard let step = context.step else { return EditResult() }
      let images = context.images
      let seed = RandomGenerator.derive(context.seed, step.name)
      var random = RandomGenerator(seed: seed)
      let patients = images.patients
      let shuffled = random.permutation(of: images.count).filter { !step.classes.contains(images.classIndices[$0]) }
        .uniqued { patients[$0] }
      let byClass = Dictionary(grouping: shuffled) { images.classIndices[$0] }
      // Even the first stage has two classes, without which there is no balanced accuracy.
      let budget = max(context.cueSampleSize, 6)
      let all = ImageOrder.interleaved(images.classIndices(shuffled).uniqued().compactMap { byClass[$0] }).prefix(
        budget)
      let sample = Array(all[step.stage.positions(among: all.count, budget: budget)])
      guard !sample.isEmpty else { return EditResult() }
      context.willEvaluate("edited test images")
      let pairs = sample.map { image in
        var random = RandomGenerator(seed: RandomGenerator.derive(seed, "\(image)"))
        let original = images.pixels(of: image, channels: images.format.channels)
        let pair = versions(step, original, images.format, &random)
        return [pair.control, pair.edited].map { pixels -> ImageDataset? in
          pixels == original ? nil : images.subset([image]).replacingImage(pixels: pixels, mask: images.mask(of: image))
        }
      }
      /// - Parameter changed: `nil` for an image that is as it was.
      func predictions(for changed: [ImageDataset?]) throws -> EditedPredictions {
        if changed.allSatisfy({ $0 == nil }), let logits = context.logits, sample.allSatisfy({ $0 < logits.imageCount })
        {
          return EditedPredictions(
            images: sample, classes: sample.map { context.predictedClasses[$0] },
            logits: ClassLogits(sample.flatMap { logits[$0] }, classCount: logits.classCount))
        }
        let decisions = try context.classifier.decisions(count: sample.count) {
          changed[$0] ?? images.subset([sample[$0]])
        }
        return EditedPredictions(decisions, images: sample)
      }
      let control = try predictions(for: pairs.map(\.[0]))
      var edited = try predictions(for: pairs.map(\.[1]))
      edited.flips = zip(control.classes, edited.classes).map(!=)
      return EditResult(versions: [step.control: control, step.name: edited])
    }
  }
}
