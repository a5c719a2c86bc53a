import DatasetSources
import PixelProcessing

/// The properties of a dataset's images, such as their size, that give the class away.
enum RevealingProperties {
  case ofAllClasses(PropertyAccuracy, others: [PropertyAccuracy])
  case ofOneClass(PropertyAccuracy)

  /// A property counts as revealing a class if its one-vs-rest AUROC is at least this value. In photographs without a
  /// known shortcut, such as landscapes, the border color reaches up to 0.96.
  private static let minAUROC = 0.97

  /// If a property predicts the class with at least this accuracy, it is reported as revealing all classes, since
  /// naming a single class would understate the problem.
  private static let minAccuracyForAllClasses = 0.9

  /// Finds the revealing properties, or returns `nil` if no property reveals a class.
  init?(in summary: DatasetSummary, of samples: [Sample], _ settings: DatasetSettings) {
    // With masks of objects, properties are measured inside the object, where classes may rightly differ.
    let hasObjectMasks = !settings.maskValues.marksIrrelevantRegion && samples.allSatisfy { $0.mask.position != nil }
    let candidates = summary.properties.filter { !(hasObjectMasks && $0.kind?.canBelongToObject == true) }
    let revealing = candidates.filter { Self.revealsClasses($0, chance: summary.propertyChance) }
    let separating = candidates.filter { $0.separation.auroc >= Self.minAUROC }
    // Among the properties that separate a class, prefer the border color, because users can see it in the images.
    let single =
      separating.first { $0.kind == .borderColor } ?? separating.max { $0.separation.auroc < $1.separation.auroc }
    if let best = revealing.first, single == nil || best.accuracy >= Self.minAccuracyForAllClasses {
      self = .ofAllClasses(best, others: Array(revealing.dropFirst()))
    } else if let single {
      self = .ofOneClass(single)
    } else {
      return nil
    }
  }

  /// The properties, the most revealing first.
  var all: [PropertyAccuracy] {
    switch self {
    case .ofAllClasses(let best, let others): [best] + others
    case .ofOneClass(let property): [property]
    }
  }

  /// Returns whether a property predicts the classes well enough for a warning: `(accuracy - chance) / (1 - chance)`,
  /// with the lower confidence bound as the accuracy, must exceed 0.35. The threshold is 0.5 for properties in which
  /// the objects themselves can differ. Both thresholds are well above what datasets without a shortcut reach. The
  /// border color is somewhat predictive in most photographs, so it is judged only by its AUROC.
  private static func revealsClasses(_ result: PropertyAccuracy, chance: Double) -> Bool {
    let lower = result.interval?.lower ?? result.accuracy
    let limit = result.kind?.canBelongToObject == true ? 0.5 : 0.35
    return result.kind != .borderColor && (lower - chance) / (1 - chance) > limit
  }
}
