import Attribution
import Datasets
import Images
import Randomness

extension Edit {
  /// Zooms in and out by a seventh. A model fails if the classes were framed differently, as by two cameras.
  package static let framing = Edit(
    quantities: [.framingAccuracy, .framingFlipRate], isStaged: true,
    imageCount: { min(max($0 / 2, 2), $1) * ImageFormat.zooms.count },
    run: { context in
      let images = context.images
      var random = RandomGenerator(seed: RandomGenerator.derive(context.seed, "framing"))
      let patients = images.imagesByPatient
      let shuffled = random.permutation(of: patients.count).map {
        patients[$0][random.uniform(below: patients[$0].count)]
      }
      let byClass = Dictionary(grouping: shuffled) { images.classIndices[$0] }.valuesInKeyOrder
      // Even the first stage has all classes, without which there is no balanced accuracy.
      let budget = max(context.sampleSize / 2, 3 * byClass.count)
      let all = Array(ImageOrder.interleaved(byClass).prefix(budget))
      let sample = Array(all[context.stage.positions(among: all.count, budget: budget)])
      guard !sample.isEmpty else { return EditResult() }
      context.willEvaluate("zoomed test images")
      let byZoom = try ImageFormat.zooms.map { zoom in
        try context.classifier.decisions(count: sample.count, name: "zoom \(zoom) \(sample)") {
          images.image(sample[$0], zoomedBy: zoom)
        }
      }
      let answers = sample.indices.map { position in byZoom.map { $0[position].classIndex } }
      let worst = zip(answers, images.classIndices(sample)).map { all, own in all.first { $0 != own } ?? own }
      let flips = zip(answers, sample).map { all, image in all.contains { $0 != context.predictedClasses[image] } }
      return EditResult(versions: ["framing": EditedPredictions(images: sample, classes: worst, flips: flips)])
    })
}

extension Quantity {
  package static let framingAccuracy = Quantity(
    "framing_accuracy", title: "Framing accuracy",
    definition: """
      balanced accuracy on a sample of the test images, each of which counts as correct only if it is so both after \
      zooming in and after zooming out by a seventh
      """, requirement: .ownImages, version: "framing", score: \.balancedAccuracy)

  package static let framingFlipRate = Quantity(
    "flip_rate_framing", title: "Flip rate with another framing", axisTitle: "fraction of the predictions",
    definition: "the fraction of the predictions for that sample that either zoom changes", higherIsBetter: false,
    requirement: .ownImages, version: "framing", score: \.meanValue)
}
