import Demos
import Evaluation
import Images
import Randomness
import Report
import Studies
import StudyTestKit
import TrialResults

/// A study whose design is drawn at random, and in which the models of some arms are broken by construction.
///
/// Unless they fail on the original test images, the broken models are the better ones there.
struct BrokenArmStudy {
  /// The images on which the broken models fail.
  enum Defect: CaseIterable {
    case demoTestImages, demoVariant, demoRobustness
    case testImages, robustness, boundOfRobustness, swapTest

    var isInDemo: Bool { [.demoTestImages, .demoVariant, .demoRobustness].contains(self) }
  }

  let brokenArms: Set<String>
  private(set) var study: Study
  private var records: [TrialRecord] = []
  private var datasets: [DatasetRecord] = []
  private var external: [ExternalTest] = []
  private let defect: Defect
  private var random: RandomGenerator

  init(seed: UInt64, defect: Defect) {
    var random = RandomGenerator(seed: seed)
    let armCount = random.element(of: [2, 2, 3, 4])
    let sound = random.uniform(below: armCount)
    let broken = (sound + 1 + random.uniform(below: armCount - 1)) % armCount
    let areBroken = (0..<armCount).map { $0 != sound && ($0 == broken || random.uniform() < 0.5) }
    let foldCount = defect.isInDemo ? nil : random.element(of: [nil, 3, 5])
    let rates = random.element(of: [[1e-3], [1e-3], [1e-3, 1e-2]])
    let trialCount = (foldCount ?? random.element(of: [1, 2, 3, 7])) * rates.count
    let skills = areBroken.map { $0 ? (defect == .testImages ? 0 : 5) : 4.0 }
    brokenArms = Set(areBroken.indices.filter { areBroken[$0] }.map { "arm\($0)" })
    self.defect = defect
    self.random = random
    if defect.isInDemo {
      let experiment = Experiment(
        name: "marker", source: .synthetic(.tag, shortcutStrength: nil),
        images: ImageCounts(training: 160, validation: 40, test: 60), trialsPerArm: trialCount,
        minValidationAccuracy: 0, arms: (0..<armCount).map { SyntheticStudy.arm("arm\($0)", guided: $0 > 0) })
      study = Study(name: "demo", seed: seed, experiments: [experiment])
    } else {
      // The external test set favors the broken arms.
      let own = PatientStudy(
        .init(
          skills: skills, externalSkills: [areBroken.map { $0 ? 5 : 0 }], foldCount: foldCount, trials: trialCount,
          patientCount: 90, hasMasks: ![.testImages, .swapTest].contains(defect), seed: seed))
      (study, records, datasets, external) = (own.study, own.records, own.datasets, own.external)
    }
    addPlan()
    addResults(rates: rates)
  }

  func report(isTestedExternally: Bool) -> StudyReport {
    StudyReport(
      study: study, studyText: "", records: records, datasets: datasets,
      externalTests: isTestedExternally ? external : [], versions: SyntheticStudy.versions)
  }

  /// Plans the default comparisons, or those of some arms with any reference by any metric.
  private mutating func addPlan() {
    let names = study.experiments[0].arms.map(\.name)
    let metrics: [Metric?] = [nil, .testAccuracy, .hirescamInside, Metric(.auroc), .robustAccuracy]
    study.experiments[0].evaluation.skipsRobustness = defect == .demoVariant
    guard let metric = random.element(of: metrics) else { return }
    let reference = random.element(of: names)
    let arms = names.filter { $0 != reference }.prefix(1 + random.uniform(below: names.count - 1))
    study.comparisons = arms.map { PlannedComparison(metric: metric, reference: reference, arm: $0) }
  }

  private mutating func addResults(rates: [Double]) {
    let results = records.map(\.result)
    records = []
    for trial in study.trials(takingLearningRatesInTurn: rates) {
      var result = defect.isInDemo ? SyntheticStudy.result(inside: random.uniform()) : results[trial.number]
      // The first rate wins a search. The models of the other one say the opposite about their arms.
      let isRejected = trial.settings.learningRate > 5e-3
      if isRejected { result?.epochs[0].setValidationAccuracy(0.4) }
      let isBroken = brokenArms.contains(trial.armName) != isRejected
      result = result.map { adding(isBroken: isBroken, to: $0, foldCount: trial.experiment.source.foldCount ?? 1) }
      records.append(
        TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "local", attempts: 1))
    }
  }

  private mutating func adding(isBroken: Bool, to original: TrialResult, foldCount: Int) -> TrialResult {
    var result = original
    let accuracy = isBroken ? 0.25 * random.uniform() : 0.9 + 0.1 * random.uniform()
    if defect.isInDemo {
      result.test?[total: .testAccuracy] = defect == .demoTestImages ? accuracy : isBroken ? 1 : 0.95
    }
    switch defect {
    case .demoTestImages, .testImages: break
    case .demoVariant:
      result.test?.setVariant(.swapped, accuracy: accuracy, flipRate: 1 - accuracy)
    case .demoRobustness, .robustness: result.test?.setRobustAccuracy(accuracy)
    case .boundOfRobustness: result.test?.setRobustAccuracy(accuracy, obstacle: .uncheckedObjects)
    case .swapTest:
      let objects = Array(0..<80 / foldCount)
      for (quantity, accuracy) in [(Metric.Quantity.swapControlAccuracy, 1), (.swapAccuracy, accuracy)] {
        let areCorrect = objects.map { Double($0) < accuracy * Double(objects.count) }
        result.test?.set(quantity, areCorrect: areCorrect, of: objects)
      }
    }
    if [.robustness, .boundOfRobustness].contains(defect) { result.addRobustOutcomes(accuracy: accuracy) }
    return result
  }
}

extension RandomGenerator {
  fileprivate mutating func element<Element>(of elements: [Element]) -> Element {
    elements[uniform(below: elements.count)]
  }
}

extension TrialResult {
  /// Adds the results of single images with a misleading region, of which the first ones are correct.
  mutating func addRobustOutcomes(accuracy: Double) {
    let images = Array(0..<(test?.trueClasses.count ?? 0))
    let areCorrect = images.map { Double($0) < (accuracy * Double(images.count)).rounded() }
    test?.set(.robustAccuracy, areCorrect: areCorrect, of: images)
  }
}
