import Registry
import Statistics

/// The quantity that a metric measures, with everything that study files, results and reports say about it.
package struct Quantity: Sendable, Hashable {
  /// What an experiment must have for a quantity of predictions.
  package enum Requirement: Sendable {
    case nothing, twoClasses, orderedClasses

    /// The user's own images, and not those of a demo.
    case ownImages

    /// The concepts of such images.
    case concepts

    /// Masks that leave, or mark, a region that is irrelevant for the class.
    case irrelevantRegions

    /// Objects that can be pasted into other backgrounds.
    case objects

    /// The counterfactual versions that demos have of their images.
    case variants
  }

  package typealias Interval = @Sendable (Outcomes, LinearizedMetric) -> ConfidenceInterval?

  /// The name of the quantity in study files, `results.csv` and `summary.json`, such as `wrong_reasons`; for heatmaps,
  /// after the name of the attribution method.
  package let rawValue: String

  /// The title of the quantity in reports, for heatmaps after the title of the method. `{target}` stands for the region
  /// on which heatmaps should lie, such as `in the heart`. Only fractions of the heatmap have a title that begins with
  /// `heatmap`.
  package let title: String

  package let axisTitle: String

  /// The formula in words, for the manual.
  package let definition: String

  /// The publication that defines the quantity, in the same form as in `NamedLoss`.
  package let reference: String?

  /// How the quantity differs from its source; see `NamedLoss.origin`.
  package let origin: String?

  /// The range of possible values. For quantities of heatmaps, values are also at most the number of pixels.
  package let range: ClosedRange<Double>

  package let isPercentage: Bool

  /// Whether higher values are better.
  package let higherIsBetter: Bool

  /// Whether the value of a single image is 0 or 1, and stored as a Boolean.
  package let isBoolean: Bool

  /// Whether predictions for changed images are needed instead of a mask. Only a few images are then evaluated.
  package let isSlow: Bool

  /// Computes the value of a heatmap, `nil` if it is undefined for the image. `nil` for quantities of predictions.
  package let value: (@Sendable (MaskedHeatmap) -> Double?)?

  package var needsHeatmap: Bool { value != nil }

  package let requirement: Requirement

  /// The version of the test images, made by an `Edit`, on which the quantity is measured; `nil` for unedited ones.
  package let version: String?

  /// The 95 % interval for independent images; `nil` for the normal approximation.
  private let interval: Interval?

  private let scoring: (@Sendable (Outcomes) -> LinearizedMetric?)?

  package init(
    _ name: String, title: String, axisTitle: String = "accuracy", definition: String, reference: String? = nil,
    origin: String? = nil, range: ClosedRange<Double> = 0...1, isPercentage: Bool = true, higherIsBetter: Bool = true,
    isBoolean: Bool = false, isSlow: Bool = false, value: (@Sendable (MaskedHeatmap) -> Double?)? = nil,
    requirement: Requirement = .nothing, version: String? = nil, interval: Interval? = nil,
    score: (@Sendable (Outcomes) -> LinearizedMetric?)? = nil
  ) {
    rawValue = name
    self.title = title
    self.axisTitle = axisTitle
    self.definition = definition
    self.reference = reference
    self.origin = origin
    self.range = range
    self.isPercentage = isPercentage
    self.higherIsBetter = higherIsBetter
    self.isBoolean = isBoolean
    self.isSlow = isSlow
    self.value = value
    self.requirement = requirement
    self.version = version
    self.interval = interval
    scoring = score
  }

  /// Returns the quantity with the influence of each row; `nil` if it is undefined. The values of heatmaps are averaged
  /// within each class, and then over the classes.
  package func score(of outcomes: Outcomes) -> LinearizedMetric? {
    guard requirement != .orderedClasses || outcomes.grades != nil else { return nil }
    return needsHeatmap ? outcomes.balancedMeanValue : scoring?(outcomes)
  }

  /// Returns the quantity for a single model, with its 95 % confidence interval over the patients.
  package func estimate(from outcomes: Outcomes) -> Estimate? {
    guard let score = score(of: outcomes) else { return nil }
    guard Set(outcomes.patients).count < outcomes.count else {
      let interval = interval ?? { [range] in $0.normalInterval(of: $1, within: range) }
      return Estimate(value: score.value, interval: interval(outcomes, score))
    }
    var scores = ModelScores(score.clustered(by: outcomes.patients))
    scores.range = range
    return scores.mean()
  }

  package static func == (first: Self, second: Self) -> Bool {
    first.rawValue == second.rawValue
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(rawValue)
  }

  /// The quantities of heatmaps that the program adds.
  package static let registry = Registry<Quantity>()

  /// The quantities of heatmaps that do not depend on the names of a dataset's regions.
  package static let heatmapQuantities = builtIn + registry.elements

  /// Returns all quantities of heatmaps for a dataset with some named regions, in the order of their columns.
  package static func heatmapQuantities(regions: [String]) -> [Quantity] {
    let ofRegions = regions.map(onRegion).filter { !heatmapQuantities.contains($0) }
    return heatmapQuantities.flatMap { $0 == .inside ? [$0] + ofRegions : [$0] }
  }

  private static let builtIn: [Quantity] = [
    .inside,
    .elsewhere,
    .lift,
    .iou,
    .pointing,
    .wrongReasons,
    .deletion,
    .insertion,
    .rankAccuracy,
  ]
}
