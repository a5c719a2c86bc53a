import DatasetSources
import PixelProcessing

/// The properties of a dataset's images, such as their size, that give the class away.
enum RevealingProperties {
  case ofAllClasses(PropertyAccuracy, others: [PropertyAccuracy])
  case ofOneClass(PropertyAccuracy)

  /// The AUROC of a class against the rest from which a property counts as revealing it. The border of photographs
  /// without a known shortcut, such as landscapes, reaches up to 0.96.
  private static let minAUROC = 0.97

  /// The accuracy from which a property reveals all classes, so that naming one would understate it.
  private static let minAccuracyForAllClasses = 0.9

  /// Fails if no property reveals a class.
  init?(in summary: DatasetSummary, of samples: [Sample], _ settings: DatasetSettings) {
    // With masks of objects, properties are measured inside the object, where classes may rightly differ.
    let hasObjectMasks = !settings.maskValues.marksIrrelevantRegion && samples.allSatisfy { $0.maskPosition != nil }
    let candidates = summary.properties.filter { !(hasObjectMasks && $0.kind?.canBelongToObject == true) }
    let revealing = candidates.filter { Self.revealsClasses($0, chance: summary.propertyChance) }
    let separating = candidates.filter { $0.separation.auroc >= Self.minAUROC }
    // Of the properties that do about equally well, the border is the one that a user can see.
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

  /// The limits are well above what datasets without a shortcut reach, and higher for properties in which objects can
  /// differ. The border says something about the class in most photographs, and counts only by its AUROC.
  private static func revealsClasses(_ result: PropertyAccuracy, chance: Double) -> Bool {
    let lower = result.interval?.lower ?? result.accuracy
    let limit = result.kind?.canBelongToObject == true ? 0.5 : 0.35
    return result.kind != .borderColor && (lower - chance) / (1 - chance) > limit
  }
}
