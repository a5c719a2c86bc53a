import DatasetSources
import Datasets
import Evaluation
import Foundation
import Images
import Randomness
import Report
import Statistics
import Studies
import StudyTestKit
import TrialResults

/// A study whose design is drawn at random, and whose results are generated from a known truth, without training.
struct RandomStudy {
  /// What makes a difference to the models.
  enum Effect: CaseIterable {
    case nothing
    /// The models of the last arm are far better.
    case arm
    /// The models with the highest learning rates of a search are far better.
    case learningRate
    /// One value of the column makes the models predict one class.
    case column
    /// The models of all arms except the last rely on the background.
    case background
  }

  /// The way in which the models differ.
  enum Variation: CaseIterable {
    case namedArms, list, choice, random, sobol, bayesian
  }

  private struct Patient {
    let classIndex: Int
    let fold: Int
    let value: Int
    let difficulty: Double
  }

  /// The values of a list or a choice, and the bounds of the other samplers.
  static let rates = [1e-4, 1e-3, 1e-2]

  /// The value of the column that has the effect. Another one says more about the class.
  private static let visibleValue = "B"

  let variation: Variation

  /// Whether the highest learning rate often fails on the hardest fold, so that its remaining models look better.
  let hasFragileRate: Bool

  private(set) var study = Study(name: "random", seed: 1, experiments: [])
  private(set) var records: [TrialRecord] = []
  private var dataset = DatasetRecord(experiment: "scans")
  private var patients: [Patient] = []
  private var random: SyntheticStudy.Noise
  private let effect: Effect

  /// The number of folds; `nil` for a single split.
  private let foldCount: Int?

  /// Whether the folds are sites, which differ in their difficulty and in their values of the column.
  private let hasSites: Bool

  /// The probability that a trial fails, diverges or is cancelled.
  private let lossRate: Double

  /// The change of the scores of images with the `visibleValue`.
  private var shift: Double

  private static let classes = ["benign", "malignant"]
  private static let patientCount = 120

  /// The skill on the hardest site without any effect, which is an AUROC of 58 %. On the easiest one, it is 69 %.
  private static let minSkill = 0.3

  init(seed: UInt64, effect: Effect) throws {
    var random = SyntheticStudy.Noise(state: seed &* 0x9E37_79B9_7F4A_7C15)
    let variations: [Variation] =
      switch effect {
      case .arm, .background: [.namedArms, .list]
      case .learningRate: [.list, .choice, .random, .sobol, .bayesian]
      // Lists and choices have the claims of which there are most to check.
      case .nothing, .column: Variation.allCases + [.namedArms, .list, .choice, .choice]
      }
    self.effect = effect
    variation = random.element(of: variations)
    foldCount = random.element(of: [nil, 3, 5, 5])
    hasSites = foldCount != nil && random.uniform() < 0.5
    hasFragileRate = effect == .nothing && hasSites && random.uniform() < 0.3
    lossRate = random.element(of: [0, 0, 0.1])
    shift = effect == .column ? 4 : 0
    self.random = random
    addPatients()
    addExperiment(seed: seed)
    try addRecords()
  }

  var report: StudyReport {
    StudyReport(
      study: study, studyText: "", records: records, datasets: [dataset],
      versions: SyntheticStudy.versions)
  }

  private mutating func addPatients() {
    let values = Array(["A", Self.visibleValue, "C", "D"].prefix(random.element(of: [2, 3, 4])))
    patients = (0..<Self.patientCount).map { number in
      let fold = number / 2 % (foldCount ?? 1)
      var value = random.element(of: Array(values.indices))
      if number % 2 == 1, random.uniform() < 0.4 { value = 0 }
      if hasSites, fold == 0, random.uniform() < 0.4 { value = 1 }
      return Patient(classIndex: number % 2, fold: fold, value: value, difficulty: random.normal())
    }
    func column(of patients: [Patient]) -> ImageColumn {
      ImageColumn(name: "scanner", kind: .category, values: values, indices: patients.map(\.value))
    }

    dataset.folds = (0..<(foldCount ?? 1)).map { fold in
      let members = patients.filter { $0.fold == fold }
      var images = TestImages(files: members.indices.map { "\(fold)-\($0).png" })
      images.columns = [column(of: members)]
      return images
    }
    // In the training images of a single split, the column may speak for the other class.
    let isReversed = foldCount == nil && random.uniform() < 0.5
    dataset.screening.columns = [
      ScreenedColumn(
        column(of: patients), classes: patients.map { isReversed ? 1 - $0.classIndex : $0.classIndex }, classCount: 2,
        patients: Array(patients.indices), isAssociated: true)
    ]
    // Models learn the class that the value goes with in their training images.
    let counts = dataset.screening.columns[0].imageCounts[1]
    if counts[0] > counts[1] { shift = -shift }
  }

  private mutating func addExperiment(seed: UInt64) {
    let counts = dataset.folds.map { ImageCounts(training: 100, validation: 20, test: $0.files.count) }
    var source = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("scans"))), seed: 1,
      format: ImageFormat(height: 32, width: 32, classes: Self.classes, segments: []), counts: counts[0], digest: "")
    source.foldCounts = foldCount.map { _ in counts }
    source.settings.folds = foldCount.map { hasSites ? .sites : .random($0) }
    let arms = arms
    let configurationCount = arms.count > 1 ? 1 : variation == .choice ? Self.rates.count : 5
    let replicateCount = foldCount ?? (arms.count > 1 ? 5 : 1)
    study.seed = seed
    study.experiments = [
      Experiment(
        name: "scans", source: .custom(source), images: counts[0], trialsPerArm: configurationCount * replicateCount,
        minValidationAccuracy: random.element(of: [0, 0, Self.accuracy(ofSkill: Self.minSkill) - 0.02]), arms: arms)
    ]
  }

  private var arms: [Arm] {
    func arm(_ name: String, _ rate: Double) -> Arm {
      Arm(name: name, learningRate: rate, epochs: 1, batchSize: 8)
    }

    switch variation {
    case .namedArms: return [arm("first", Self.rates[0]), arm("last", Self.rates[2])]
    case .list:
      return Self.rates.map { rate in
        var arm = arm("learning_rate_\(rate)", rate)
        let sweep = #"{"baseName": "", "values": [{"setting": "learning_rate", "text": "\#(rate)"}]}"#
        arm.search.gridPoint = try? JSONDecoder().decode(GridPoint.self, from: Data(sweep.utf8))
        return arm
      }
    case .choice: return [arm("search", Self.rates[0])]
    case .random: return [arm("search", 0).sampling(learningRates: Self.rates[0]...Self.rates[2], by: .random)]
    case .sobol: return [arm("search", 0).sampling(learningRates: Self.rates[0]...Self.rates[2], by: .sobol)]
    case .bayesian: return [arm("search", 0).sampling(learningRates: Self.rates[0]...Self.rates[2], by: .bayesian)]
    }
  }

  /// Runs the trials one after the other, so that a Bayesian search knows the results of the earlier ones.
  private mutating func addRecords() throws {
    let planned = variation == .choice ? study.trials(takingLearningRatesInTurn: Self.rates) : study.trials()
    records = planned.map {
      TrialRecord(trial: $0, state: .pending, result: nil, failure: nil, worker: nil, attempts: 0)
    }
    for number in records.indices {
      let trial = try assigned(planned[number])
      records[number].trial = trial
      let isFragile = hasFragileRate && trial.settings.learningRate == Self.rates[2] && trial.fold == 0
      if random.uniform() < (isFragile ? 0.8 : lossRate) {
        records[number].state = isFragile ? .failed : random.element(of: [.failed, .diverged, .cancelled])
      } else {
        var result = result(of: trial)
        result.sampledValues = trial.search.isAdaptive ? trial.sampledValues : nil
        records[number] = TrialRecord(
          trial: trial, state: .done, result: result, failure: nil, worker: "local", attempts: 1)
      }
    }
  }

  private func assigned(_ trial: Trial) throws -> Trial {
    var service = SearchService(study)
    for record in records {
      service.append(record)
    }
    let answer = try service.answer(to: SearchQuery.trial.text(trialID: trial.id), ofTrial: trial.number)?.json
    return try answer.map { try JSONDecoder().decode(Trial.self, from: $0) } ?? trial
  }

  /// Returns by how many standard deviations a model's scores of the two classes differ.
  private mutating func skill(of trial: Trial) -> Double {
    // The first site is the hardest.
    let ofFold = 0.4 * (hasSites ? Double(trial.fold ?? 0) / Double((foldCount ?? 2) - 1) : 0.5)
    // From 0 for the lowest rate to 1 for the highest.
    let position = log(trial.settings.learningRate / Self.rates[0]) / log(Self.rates[2] / Self.rates[0])
    let gain =
      switch effect {
      case .arm: position == 1 ? 4.0 : 0
      case .learningRate: 2.5 * position
      case .nothing, .column, .background: 0.0
      }
    return Self.minSkill + ofFold + gain + 0.1 * random.normal()
  }

  private static func accuracy(ofSkill skill: Double) -> Double {
    NormalDistribution.upperTail(-skill / 2)
  }

  private mutating func result(of trial: Trial) -> TrialResult {
    let skill = skill(of: trial)
    // Each model has its own threshold, which depends on the sites that it has learned from.
    let bias = 0.1 * random.normal() + (hasSites && trial.fold == 0 ? 1 : 0)
    let tested = patients.filter { $0.fold == trial.fold ?? 0 }
    let scores = tested.map { patient -> Double in
      skill * (Double(patient.classIndex) - 0.5) + patient.difficulty + 0.5 * (random.uniform() - 0.5) + bias
        + (patient.value == 1 ? shift : 0)
    }
    let classes = tested.map(\.classIndex)
    let predictions = scores.map { $0 > 0 ? 1 : 0 }
    let logits = scores.flatMap { score -> [Float] in [0, Float(score)] }
    let validation = min(Self.accuracy(ofSkill: skill) + 0.02 * random.normal(), 1)
    var test = TestResult(trueClasses: classes, predictedClasses: predictions)
    test.logits = ClassLogits(logits, classCount: 2)
    addSwap(of: trial, to: &test)
    let epoch = EpochResult(trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: validation)
    return TrialResult(epochs: [epoch], test: test)
  }

  /// All models of a fold get the same pasted images, some of which are hard for all of them.
  private func addSwap(of trial: Trial, to test: inout TestResult) {
    var images = RandomGenerator(seed: RandomGenerator.derive(study.seed, "swap", "\(trial.fold ?? 0)"))
    var model = RandomGenerator(seed: RandomGenerator.derive(study.seed, "swap", trial.id))
    let objects = Array(0..<75 / (foldCount ?? 1))
    let reliance = effect == .background && trial.settings.learningRate < Self.rates[2] ? 2.0 : 0
    for (quantity, margin) in [(Metric.Quantity.swapControlAccuracy, 0.7), (.swapAccuracy, 0.7 - reliance)] {
      let areCorrect = objects.map { _ in margin + images.normal() + 0.2 * model.normal() > 0 }
      test.set(quantity, areCorrect: areCorrect, of: objects)
    }
  }
}

extension SyntheticStudy.Noise {
  fileprivate mutating func element<Element>(of elements: [Element]) -> Element {
    elements[Int(uniform() * Double(elements.count))]
  }
}
