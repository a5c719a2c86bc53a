import Attribution
import Demos
import Evaluation
import Foundation
import Images
import Mitigations
import Report
import Studies
import StudyTestKit
import TrialResults

/// A study with synthetic results and images, without training.
struct SyntheticStudy {
  var study: Study
  var records: [TrialRecord] = []
  var images: [ExampleMap] = []
  var examples: [ExampleMap] = []
  private var random: Noise

  /// Deterministic linear congruential generator.
  struct Noise: Equatable {
    var state: UInt64

    mutating func uniform() -> Double {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return Double(state >> 11) / 9_007_199_254_740_992
    }

    /// Approximately standard normal number.
    mutating func normal() -> Double {
      (0..<12).reduce(-6.0) { sum, _ in sum + uniform() }
    }
  }

  static let versions = SoftwareVersions(
    heatsweep: "0.1.0", swift: "6.1", oneDNN: "2.6.3", zeroMQ: "4.3.4", sqlite: "3.40.1", cpuModel: "A CPU")

  /// Up to two experiments with the same arms, of which the first has no mitigation.
  init(trials: [Int] = [30, 25], armNames: [String] = ["cce", "heatmap"]) {
    self.init(experiments: [])
    for (position, count) in trials.enumerated() {
      let isMarker = position == 1
      study.experiments.append(
        Experiment(
          name: isMarker ? "marker" : "size", source: .synthetic(isMarker ? .tag : .size, shortcutStrength: nil),
          images: ImageCounts(training: 2000, validation: 600, test: 300), trialsPerArm: count,
          minValidationAccuracy: 0.95,
          arms: armNames.enumerated().map { Self.arm($0.element, guided: $0.offset > 0) }))
    }
    addRecords()
  }

  init(experiments: [Experiment]) {
    random = Noise(state: 7)
    study = Study(name: "Paper, both experiments", seed: 2023, experiments: experiments)
    addRecords()
  }

  private mutating func addRecords() {
    for experiment in study.experiments {
      for arm in experiment.arms {
        for index in 0..<experiment.trialsPerArm {
          addRecord(experiment, arm, index)
        }
      }
      addImages(experiment)
    }
  }

  func report(text: String = "name: Paper, both experiments\nseed: 2023\n") -> StudyReport {
    StudyReport(
      study: study, studyText: text, records: records, examples: ModelExamples(images: images, maps: examples),
      versions: Self.versions)
  }

  static func arm(_ name: String, guided: Bool) -> Arm {
    Arm(
      name: name, classificationLoss: .crossEntropy,
      mitigations: guided
        ? [MitigationSettings(type: .energy, method: .hirescam, targetClass: .trueClass, weight: 0.3)] : [],
      trainableLayers: .all, optimizer: .adam, learningRate: 0,
      learningRateSchedule: LearningRateSchedule(warmupRatio: 0.1, decay: .cosine), epochs: 5, batchSize: 16
    ).sampling(learningRates: 3e-4...1.5e-3)
  }

  private mutating func addRecord(_ experiment: Experiment, _ arm: Arm, _ index: Int) {
    var only = experiment
    only.arms = [arm]
    let number = records.count
    let suffix = index < 10 ? "0\(index)" : "\(index)"
    // The same for all arms, as in a real study.
    var rates = Noise(state: UInt64(index * 7919 + 13))
    _ = rates.uniform()
    let rate = 3e-4 * (1 + 4 * rates.uniform() * rates.uniform())
    var own = arm
    own.settings.learningRate = rate
    // Searched weights span four orders of magnitude.
    if own.search.space.contains("mitigation.weight") {
      own.settings.mitigation?.weight = 0.01 * (1 + Double(index * 37 % 100) * Double(index))
    }
    var trial = Trial(
      number: number, id: "\(experiment.name)-\(arm.name)-\(suffix)", replicate: index,
      seed: 1_000_003 &* UInt64(index + 1), imageSeed: 99, experiment: only, arm: own)
    for name in own.search.space.dimensions.map(\.name) {
      trial.sampledValues[name] = SettingColumn(field: name)?.value(in: trial)
    }
    switch arm.name == "dice" && index % 2 == 0 ? 17 : number % 37 {
    case 17: records.append(diverged(trial))
    case 29:
      records.append(
        TrialRecord(
          trial: trial, state: .failed, result: nil,
          failure: "worker exited with signal 9 (out of memory), three times",
          worker: nil, attempts: 3))
    default:
      let result = result(trial, isWeak: number % 23 == 11)
      records.append(
        TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "local-1", attempts: 1))
    }
  }

  /// Result with a HiResCAM fraction inside the mask, with empty heatmaps counted as 0; `nil` for a diverged trial.
  static func result(inside fraction: Double?, empty: Int = 0) -> TrialResult {
    let epoch = EpochResult(trainingLoss: 0.1, trainingAccuracy: 1, validationLoss: 0.1, validationAccuracy: 0.99)
    var test = TestResult(accuracy: 0.99, loss: 0.1)
    test.setHeatmaps(
      .hirescam, [.inside: fraction], excludingEmpty: [.inside: fraction.map { $0 * 300 / Double(300 - empty) }],
      imageCount: 300, emptyCount: empty)
    return TrialResult(
      divergence: fraction == nil ? "the loss is not finite in epoch 1, step 3" : nil,
      epochs: fraction == nil ? [] : [epoch],
      test: fraction == nil ? nil : test,
      imageDigest: "5f3a", trainingSeconds: 1, evaluationSeconds: 1)
  }

  private mutating func diverged(_ trial: Trial) -> TrialRecord {
    var result = result(trial, isWeak: true)
    result.divergence = "the loss is not finite in epoch 2, step 31"
    result.epochs = Array(result.epochs.prefix(1))
    result.test = nil
    return TrialRecord(trial: trial, state: .diverged, result: result, failure: nil, worker: "local-2", attempts: 1)
  }

  private mutating func result(_ trial: Trial, isWeak: Bool) -> TrialResult {
    let final = isWeak ? 0.9 + 0.03 * random.uniform() : 0.975 + 0.025 * random.uniform()
    let epochs = (1...5).map { epoch in
      let accuracy = final * (1 - 0.6 / Double(epoch * epoch)) + (epoch == 5 ? final * 0.6 / 25 : 0)
      let norms = trial.settings.mitigation.map { term in
        GradientNorms(
          classification: 1 / Double(epoch),
          heatmap: term.weight * (0.4 + 0.3 * random.uniform()) / Double(epoch).squareRoot())
      }
      return EpochResult(
        trainingLoss: 1 / Double(epoch), trainingAccuracy: accuracy, validationLoss: 1.1 / Double(epoch),
        validationAccuracy: accuracy, gradientNorms: norms)
    }
    let profile = HeatmapProfile(trial)
    var test = TestResult(accuracy: min(final + 0.004, 1), loss: 0.05)
    for (part, count) in ["NOR", "DCM", "HCM", "ARV"].map({ ("class \($0)", 75) }) + [("", 300)] {
      for method in trial.experiment.evaluation.methods {
        addHeatmaps(method, profile, count, of: part, to: &test)
      }
    }
    if profile.isMarker { addVariants(profile, final, to: &test) }
    Self.addRobustness(trial, profile, final, to: &test)
    return TrialResult(
      divergence: nil, epochs: epochs, test: test,
      imageDigest: String(repeating: "5f3a", count: 16),
      trainingSeconds: 11 + random.uniform(), evaluationSeconds: 1.5)
  }

  /// Heatmap statistics of an arm.
  private struct HeatmapProfile {
    let isMarker: Bool
    let isGuided: Bool

    /// Attribution method that the loss optimizes.
    let method: AttributionMethodKind?

    init(_ trial: Trial) {
      isMarker = trial.experiment.source.syntheticDataset == .tag
      let term = trial.settings.mitigation
      isGuided = term.map { $0.mask == .inside } ?? false
      method = isGuided ? term?.method : nil
    }

    func center(_ kind: AttributionMethodKind) -> Double {
      if kind == method { return isMarker ? 0.72 : 0.87 }
      let gain = isGuided ? 0.04 : 0
      switch kind {
      case .hirescam: return (isMarker ? 0.24 : 0.31) + gain
      case .gradcam: return 0.42 + gain
      default: return 0.36 + 2 * gain
      }
    }
  }

  private mutating func addVariants(_ profile: HeatmapProfile, _ accuracy: Double, to test: inout TestResult) {
    let loss = (profile.isGuided ? 0.01 : 0.12) * (0.5 + random.uniform())
    test.setVariant(.removed, accuracy: accuracy - loss, flipRate: loss)
    test.setVariant(.added, accuracy: accuracy - 0.7 * loss, flipRate: 0.8 * loss)
    test.setVariant(.swapped, accuracy: accuracy - 1.5 * loss, flipRate: 1.6 * loss)
  }

  /// Only unguided models rely on the shortcut. Uses its own random numbers, so that other results don't depend on it.
  private static func addRobustness(
    _ trial: Trial, _ profile: HeatmapProfile, _ accuracy: Double, to test: inout TestResult
  ) {
    var noise = Noise(state: UInt64(trial.number * 7919 + 5))
    let loss = profile.isGuided ? 0.02 : profile.isMarker ? 0.8 : 0.3

    func with(_ factor: Double) -> Double {
      accuracy - factor * loss - 0.01 * noise.uniform()
    }

    test.setRobustAccuracy(with(1))
    test[total: Metric(.accuracyRegionRemoved)] = with(0.5)
    test[total: Metric(.accuracyRegionAdded)] = with(0.6)
  }

  private mutating func addHeatmaps(
    _ method: AttributionMethodKind, _ profile: HeatmapProfile, _ images: Int, of part: String,
    to test: inout TestResult
  ) {
    let heart = min(max(profile.center(method) + 0.045 * random.normal(), 0), 1)
    let size = method == profile.method ? 3e-5 : 0.012
    let marker = size * (0.05 + random.uniform() + 3 * random.uniform() * random.uniform())
    test.setHeatmaps(
      method,
      [
        .inside: heart, .onRegion("fat"): (1 - heart) * 0.3, .onMarker: profile.isMarker ? marker : nil,
        .elsewhere: (1 - heart) * 0.6, .lift: heart * 9, .iou: heart * 0.8, .pointing: min(heart + 0.1, 1),
        .deletion: 0.4 - 0.1 * heart, .insertion: 0.5 + 0.2 * heart,
      ], excludingEmpty: [.inside: heart, .onMarker: profile.isMarker ? marker : nil],
      imageCount: images, emptyCount: method == .gradcam && profile.isGuided ? 1 : 0, of: part)
  }

  private mutating func addImages(_ experiment: Experiment) {
    let dataset = ImageDataset(synthetic: experiment.source.syntheticDataset ?? .size, count: 40, seed: 1)
    let samples = ExampleMap.samples(of: dataset, experiment: experiment.name, perClass: 4)
    images += samples
    for diagnosis in Diagnosis.allCases {
      guard let image = samples.first(where: { $0.className == diagnosis.name }) else { continue }
      for arm in experiment.arms {
        examples.append(
          ExampleMap(
            experiment: experiment.name, arm: arm.name, trialID: "\(experiment.name)-\(arm.name)-03",
            className: image.className, format: image.format, pixels: image.pixels, mask: image.mask,
            map: SyntheticMap.pixels(isGuided: arm.settings.mitigation != nil)))
      }
    }
    for arm in experiment.arms {
      for (rank, image) in zip(ExampleMap.Rank.allCases, samples) {
        examples.append(
          ExampleMap(
            experiment: experiment.name, arm: arm.name, trialID: "\(experiment.name)-\(arm.name)-03",
            className: image.className, format: image.format, pixels: image.pixels, mask: image.mask,
            map: SyntheticMap.pixels(isGuided: rank == .best), rank: rank))
      }
    }
  }
}

/// Synthetic heatmaps.
enum SyntheticMap {
  /// Guided heatmaps have one peak inside the mask, others have two more outside.
  static func pixels(isGuided: Bool) -> [Float] {
    isGuided ? guided : unguided
  }

  private static let guided = draw(isGuided: true)
  private static let unguided = draw(isGuided: false)

  private static func draw(isGuided: Bool) -> [Float] {
    let centers: [(Double, Double, Double)] = isGuided ? [(66, 55, 1)] : [(45, 30, 1), (70, 62, 0.5), (122, 95, 0.7)]
    return (0..<ImageFormat.cardiac.pixelsPerImage).map { index in
      let row = Double(index / ImageFormat.cardiac.width)
      let column = Double(index % ImageFormat.cardiac.width)
      let heat = centers.map { x, y, height in
        height * exp(-((column - x) * (column - x) + (row - y) * (row - y)) / 260)
      }
      return Float(heat.reduce(0, +))
    }
  }
}

extension MitigationKind {
  static let paper = Self(PaperLoss.self)
  static let energy = Self(EnergyLoss.self)
  static let l1 = Self(L1Loss.self)
  static let contrastive = Self(ContrastiveLoss.self)
  static let dice = Self(DiceLoss.self)
  static let rightReasons = Self(RightReasonsLoss.self)
}

extension ExampleMap {
  /// Returns the first images of each class, without heatmaps.
  static func samples(of dataset: ImageDataset, experiment: String, perClass: Int) -> [ExampleMap] {
    dataset.format.classes.indices.flatMap { classIndex in
      (0..<dataset.count).filter { dataset.classIndices[$0] == classIndex }.prefix(perClass).map { index in
        ExampleMap(
          experiment: experiment, arm: "", trialID: "", className: dataset.className(of: index), format: dataset.format,
          pixels: dataset.bytes(of: index), mask: dataset.mask(of: index), map: [])
      }
    }
  }
}
