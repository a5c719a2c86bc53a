import Attribution
import Demos
import Images
import Mitigations
import Search
import Studies
import StudyTestKit

extension SyntheticStudy {
  /// A study that triggers all parts of a report: matched and independent arms, controls, all attribution methods,
  /// searched weights, two shortcut strengths, and an arm ("dice") in which half of the trials diverge.
  static func evidence(trials: Int = 16) -> SyntheticStudy {
    let experiments = [
      experiment("size", .size, strength: nil, trials), experiment("marker", .tag, strength: nil, trials),
      shortcut("weak", 0.3, trials), shortcut("strong", 0.9, trials), weights(trials),
    ]
    var study = SyntheticStudy(experiments: experiments)
    study.study.name = "Does a heatmap loss make models look at the heart?"
    study.study.question =
      """
      Does a heatmap loss raise the share of the map inside the mask against the matched MSE control, does the gain \
      carry over to other maps, does it lower the reliance on the marker, and what does it cost in accuracy?
      """
    study.study.comparisons = ["paper", "energy-weak", "energy", "dice", "energy-gradcam", "random-mask", "cce"].flatMap
    { arm in
      [Metric.hirescamInside, .gradcamInside, .testAccuracy, Metric(.accuracyMarkerSwapped)].map {
        PlannedComparison(metric: $0, reference: "mse", arm: arm)
      }
    }
    return study
  }

  private static func experiment(
    _ name: String, _ setting: SyntheticDataset, strength: Double?, _ trials: Int
  ) -> Experiment {
    let arms: [(String, MitigationSettings?)] = [
      ("mse", nil), ("paper", term(.paper, weight: 1)), ("energy-weak", term(.energy, weight: 0.1)),
      ("energy", term(.energy, weight: 0.3)), ("dice", term(.dice, weight: 1)),
      ("energy-gradcam", term(.energy, method: .gradcam, weight: 0.3)), ("l1", term(.l1, weight: 0.3)),
      ("right-reasons", term(.rightReasons, weight: 10)), ("random-mask", term(.energy, mask: .permuted, weight: 0.3)),
      ("contrastive", term(.contrastive, weight: 1)),
      ("shuffled-masks", term(.paper, mask: .otherImage, weight: 1)),
      ("whole-image", term(.paper, mask: .whole, weight: 1)),
      ("shifted-mask", term(.paper, mask: .shifted, weight: 1)),
      ("cce", nil),
    ]
    var experiment = Experiment(
      name: name, source: .synthetic(setting, shortcutStrength: strength),
      images: ImageCounts(training: 2000, validation: 600, test: 300), trialsPerArm: trials,
      minValidationAccuracy: 0.95,
      arms: arms.map { name, term in
        Arm(
          name: name, classificationLoss: name == "cce" ? .crossEntropy : .meanSquaredError,
          mitigations: term.map { [$0] } ?? [],
          trainableLayers: .all,
          optimizer: .adam,
          learningRate: 0, epochs: 5, batchSize: 16
        ).sampling(learningRates: name == "cce" ? 5e-4...2e-3 : 3e-4...1.5e-3)
      })
    experiment.evaluation = EvaluationPlan(methods: AttributionMethodKind.allCases, slowMethodImages: 5)
    return experiment
  }

  private static func shortcut(_ name: String, _ strength: Double, _ trials: Int) -> Experiment {
    var experiment = experiment(name, .tag, strength: strength, trials)
    experiment.arms = Array(experiment.arms.prefix(2))
    experiment.evaluation = .activationMaps
    return experiment
  }

  /// An experiment that searches learning rate and mitigation weight.
  private static func weights(_ trials: Int) -> Experiment {
    var experiment = experiment("weights", .size, strength: nil, trials)
    experiment.evaluation = .activationMaps
    experiment.arms = experiment.arms.filter { ["paper", "energy"].contains($0.name) }
    for index in experiment.arms.indices {
      let weights = SearchDimension("mitigation.weight", .float(low: 0.01, high: 10))
      experiment.arms[index].search.space = SearchSpace(experiment.arms[index].search.space.dimensions + [weights])
    }
    return experiment
  }

  private static func term(
    _ loss: MitigationKind, method: AttributionMethodKind = .hirescam, mask: MaskKind = .inside, weight: Double
  ) -> MitigationSettings {
    MitigationSettings(type: loss, method: method, targetClass: .trueClass, mask: mask, weight: weight)
  }
}
