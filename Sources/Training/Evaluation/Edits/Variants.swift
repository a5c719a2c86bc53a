import Attribution
import Demos
import Images

extension Edit {
  /// Classifies the counterfactual versions that a demo has of its images, such as without the marker.
  package static let variants = Edit(
    name: "variants",
    quantities: ImageVariant.builtIn.map(Quantity.accuracy(on:))
      + ImageVariant.builtIn.filter(\.isMisleading).map(Quantity.flipRate(on:))
  ) { context in
    let images = context.images
    var result = EditResult()
    for variant in images.variants?.all ?? [] {
      guard let changed = images.applying(variant) else { continue }
      context.willEvaluate("test images \(variant.title)")
      let classes = try context.classifier.decisions(count: images.count) { changed.subset([$0]) }.map(\.classIndex)
      let flips = classes.indices.map { image -> Bool? in
        let pixels = [images, changed].map { $0.intensities.slice($0.valueRange(of: image)) }
        return pixels[0] == pixels[1] ? nil : classes[image] != context.predictedClasses[image]
      }
      result.versions[variant.name] = EditedPredictions(images: Array(classes.indices), classes: classes, flips: flips)
    }
    return result
  }
}

extension Quantity {
  package static func accuracy(on variant: ImageVariant) -> Quantity {
    Quantity(
      "accuracy_\(variant.name)", title: "Accuracy \(variant.title)", definition: "accuracy after \(variant.action)",
      requirement: .variants, version: variant.name, score: \.accuracy)
  }

  package static func flipRate(on variant: ImageVariant) -> Quantity {
    Quantity(
      "flip_rate_\(variant.name)", title: "Flip rate \(variant.title)", axisTitle: "fraction of the predictions",
      definition: "the flip rate, the fraction of predictions that change after \(variant.action)",
      higherIsBetter: false, requirement: .variants, version: variant.name, score: \.meanValue)
  }
}
