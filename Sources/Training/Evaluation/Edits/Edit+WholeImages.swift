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
      // Both versions go into one batch, which is faster. An image that is as it was needs no pass.
      let isKnown = sample.allSatisfy { $0 < context.logits?.imageCount ?? 0 }
      let passed = [0, 1].filter { version in !isKnown || pairs.contains { $0[version] != nil } }
      let inputs = passed.flatMap { version in zip(pairs, sample).map { $0[version] ?? images.subset([$1]) } }
      let decisions = try context.classifier.decisions(count: inputs.count) { inputs[$0] }
      func predictions(of version: Int) -> EditedPredictions {
        guard let start = passed.firstIndex(of: version).map({ $0 * sample.count }) else {
          let logits = context.logits.map { all in ClassLogits(sample.flatMap { all[$0] }, classCount: all.classCount) }
          return EditedPredictions(images: sample, classes: sample.map { context.predictedClasses[$0] }, logits: logits)
        }
        return EditedPredictions(Array(decisions[start..<start + sample.count]), images: sample)
      }
      let control = predictions(of: 0)
      var edited = predictions(of: 1)
      edited.flips = zip(control.classes, edited.classes).map(!=)
      return EditResult(versions: [step.control: control, step.name: edited])
    }
  }
}
