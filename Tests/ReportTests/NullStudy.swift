import DatasetSources
import Datasets
import Documents
import Evaluation
import Foundation
import Images
import Mitigations
import Randomness
import Report
import Statistics
import Studies
import StudyTestKit
import TrialResults

/// A study of linear probes that are trained, calibrated and tested on made-up features. Each arm and each
/// configuration has other features of the same quality, and the background says nothing about the class, unless
/// the study is a twin with a true effect.
struct NullStudy {
  private struct Image {
    let patient: Int
    var classIndex: Int

    /// The fold or the split; `nil` for the external test set.
    let part: Int?

    /// Whether the image validates the models of other sites.
    let isForValidation: Bool

    let hasMask: Bool
    let group: Int
    var features: [Double]
  }

  /// The last three features are those of the background.
  private static let featureCount = 8
  private static let objectFeatureCount = 5

  let design: NullDesign
  private var random: RandomGenerator
  private var images: [Image] = []
  private var study = Study(name: "null", seed: 1, experiments: [])
  private var records: [TrialRecord] = []
  private var externalLogits: [String: ClassLogits] = [:]

  /// The images of each experiment, with its classes; empty if the study has no concepts.
  private var imagesWithConcepts: [String: [Image]] = [:]

  /// How much the first concept adds to the features of the background; `nil` for a study without concepts.
  private let conceptEffect: Double?

  /// What the second arm is trained to ignore, to no effect.
  private let ignored: Ignored?

  /// - Parameter effect: how much the background, or else the second arm's features, say about the class.
  init(_ design: NullDesign, seed: Int, effect: Double = 0, conceptEffect: Double? = nil, ignored: Ignored? = nil) {
    self.ignored = ignored
    self.conceptEffect = conceptEffect
    self.design = design
    random = RandomGenerator(seed: RandomGenerator.derive(UInt64(seed), "study"))
    for (part, counts) in design.patientCounts.enumerated() {
      addPatients(counts, to: part)
    }
    addPatients(design.externalCounts, to: nil)
    study.experiments = (0..<design.labelCount).map(experiment)
    let imagesByLabel = Dictionary(
      uniqueKeysWithValues: study.experiments.map(\.name).map { ($0, $0 == "scans0" ? images : imagesOfAnotherLabel()) }
    )
    if conceptEffect != nil { imagesWithConcepts = imagesByLabel }
    if design.training == .searchWithFinalTrials { study.experiments[0].finalTrials = 5 }
    var seen: [Int: [Image]] = [:]
    let rates = (1...(design.isSearch ? design.roundCount : 1)).map { Double($0) / 100 }
    var queue = study.trials(takingLearningRatesInTurn: rates)
    while !queue.isEmpty {
      var trial = queue.removeFirst()
      trial.number = records.count
      let network = design.isSearch ? trial.winnerRound ?? trial.round : 0
      if trial.replicate == 0 { seen = [:] }
      let hasEffect =
        design.testsReliance || (trial.armName == "arm1" && trial.experiment.name == "scans0")
      seen[network] =
        seen[network]
        ?? seenByAnotherNetwork(imagesByLabel[trial.experiment.name] ?? [], effect: hasEffect ? effect : 0)
      let result = train(trial, on: seen[network] ?? [])
      records.append(TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "w", attempts: 1))
      guard !trial.isFinal, queue.first?.armID != trial.armID,
        let winner = study.winnerToRepeat(among: records.filter { $0.trial.armID == trial.armID })
      else { continue }
      queue = study.finalTrials(repeating: winner) + queue
    }
  }

  var report: StudyReport { report(studyText: "") }

  func report(studyText: String) -> StudyReport {
    let folds = (0..<(design.foldCount ?? 1)).map { fold in list(images.filter { $0.part == fold }) }
    let others = images.filter { $0.part == nil }
    var stored = ExternalTest.Predictions(images: list(others), trueClasses: others.map(\.classIndex))
    stored.logits = externalLogits
    var test = ExternalTest(name: "hospital", dataset: ExternalDataset(path: "hospital"))
    test.add(stored, of: study.experiments[0], records: records)
    return StudyReport(
      study: study, studyText: studyText, records: records,
      datasets: study.experiments.map { record(of: $0, folds: folds) },
      externalTests: others.isEmpty ? [] : [test],
      versions: SyntheticStudy.versions, expectsMoreResults: true)
  }

  // MARK: The dataset

  private mutating func noise() -> [Double] {
    (0..<Self.featureCount).map { _ in random.normal() / 2.squareRoot() }
  }

  /// Returns the noise of an image, given that of its patient.
  private mutating func noise(around patient: [Double]) -> [Double] {
    let correlation = design.correlation
    return zip(patient, noise()).map { correlation.squareRoot() * $0 + (1 - correlation).squareRoot() * $1 }
  }

  private mutating func addPatients(_ counts: [Int], to part: Int?) {
    for (classIndex, count) in counts.enumerated() {
      for number in 0..<count {
        let patient = (images.last?.patient ?? -1) + 1
        let hasMask = random.uniform() < design.maskFraction
        let group = (classIndex + (random.uniform() < design.groupAgreement ?? 1 ? 0 : 1)) % 2
        let common = noise()
        for index in 0...random.uniform(below: design.maxImagesPerPatient) + (design.hasTiles ? 1 : 0) {
          let features = noise(around: common)
          images.append(
            Image(
              patient: patient, classIndex: design.hasTiles ? index % 2 : classIndex, part: part,
              isForValidation: number % 5 == 1, hasMask: hasMask, group: group, features: features))
        }
      }
    }
  }

  /// Returns the images with the classes shuffled among the patients of each part, unless the labels overlap.
  private mutating func imagesOfAnotherLabel() -> [Image] {
    guard !design.hasTiles, random.uniform() >= design.labelOverlap else { return images }
    var classes: [Int: Int] = [:]
    let parts = Dictionary(grouping: images.uniqued(by: \.patient)) { [design] in
      2 * ($0.part ?? -1) + (design.hasSites && $0.isForValidation ? 1 : 0)
    }
    for patients in parts.valuesInKeyOrder {
      for (image, other) in zip(patients, random.permutation(of: patients.count)) {
        classes[image.patient] = patients[other].classIndex
      }
    }
    return images.map { original in
      var image = original
      image.classIndex = classes[image.patient] ?? 0
      return image
    }
  }

  /// Half of the variance of the features is the same in all networks.
  private mutating func seenByAnotherNetwork(_ images: [Image], effect: Double) -> [Image] {
    // Larger studies get smaller effects, so that all have about the same power.
    let size = effect * pow(20 / design.balancedCount, 0.4)
    let affected = (design.testsReliance ? Self.objectFeatureCount : 0)..<Self.featureCount
    let byPatient = (0...(images.last?.patient ?? 0)).map { _ in noise() }
    return images.map { image in
      var seen = image
      seen.features = zip(image.features, noise(around: byPatient[image.patient])).map(+)
      seen.features[image.classIndex % Self.objectFeatureCount] +=
        design.signal / 2.squareRoot() * (image.hasMask ? 0.6 : 1)
      for (number, index) in affected.enumerated() {
        // Each class has its own pattern of signs, which is the opposite of its neighbor's.
        let sign = (image.classIndex + ((image.classIndex / 2) >> (number % 5))).isMultiple(of: 2) ? 1.0 : -1
        seen.features[index] += sign * size
      }
      if let conceptEffect, concepts(in: image) & 1 != 0 {
        for index in Self.objectFeatureCount..<Self.featureCount { seen.features[index] += conceptEffect }
      }
      return seen
    }
  }

  /// Returns the `Concept.bit`s of an image. Each is in most patients of the second class, and in some of the others.
  private func concepts(in image: Image) -> UInt8 {
    var random = RandomGenerator(seed: RandomGenerator.derive(UInt64(images.count), "\(image.patient)"))
    return (0..<8).reduce(0) { $0 | ((random.uniform() < 0.75) == (image.classIndex == 1) ? 1 << $1 : 0) }
  }

  private func conceptRecord(of experiment: Experiment) -> ConceptRecord? {
    guard let images = imagesWithConcepts[experiment.name] else { return nil }
    let zeros = [UInt8](repeating: 0, count: images.count)
    var all = ImageDataset(
      format: ImageFormat(height: 1, width: 1, classes: experiment.source.format.classes, segments: []),
      intensities: .uint8(zeros), masks: zeros, classIndices: images.map(\.classIndex)
    ).numbered(from: 0)
    all.setPatients(images.map(\.patient), names: nil)
    let found = Concepts(
      Concept.numbers.map { Concept(number: $0, classes: [1]) }, rows: 1,
      columns: 1,
      positions: all.positions, cells: images.map { [concepts(in: $0)] })
    let frequencies = (0..<design.classCount).map { $0 == 1 ? 0.75 : 0.25 }
    let tests = (0..<(design.foldCount ?? 1)).map { fold in
      all.subset(images.indices.filter { images[$0].part == fold })
    }
    return ConceptRecord(
      experiment: experiment.name, origin: "", concepts: found,
      profiles: found.all.map { _ in .init(frequencies: frequencies, irrelevantFraction: nil, pictures: []) },
      tests: tests)
  }

  private func list(_ images: [Image]) -> TestImages {
    let patients = design.maxImagesPerPatient > 1 ? images.map(\.patient) : []
    var list = TestImages(
      files: images.enumerated().map { "\($1.patient)-\($0).png" }, patients: patients,
      patientNames: patients.map { "\($0)" })
    guard design.groupAgreement != nil else { return list }
    list.columns = [groupColumn(of: images)]
    list.groups = list.columns[0].texts
    return list
  }

  private func groupColumn(of images: [Image]) -> ImageColumn {
    ImageColumn(name: "scanner", kind: .group, values: ["A", "B"], indices: images.map(\.group))
  }

  private func record(of experiment: Experiment, folds: [TestImages]) -> DatasetRecord {
    var record = DatasetRecord(experiment: experiment.name, folds: folds)
    if let concepts = conceptRecord(of: experiment) { record.add(FoundCues(concepts: concepts), named: ignored) }
    guard design.groupAgreement != nil else { return record }
    let column = ScreenedColumn(
      groupColumn(of: images), classes: images.map(\.classIndex), classCount: design.classCount,
      patients: images.map(\.patient), isAssociated: true)
    record.screening = ColumnScreening(columns: [column], group: column.name)
    return record
  }

  private func split(_ images: [Image], fold: Int) -> (training: [Image], validation: [Image], test: [Image]) {
    func validates(_ image: Image) -> Bool {
      design.hasSites ? image.isForValidation : image.part == (fold + 1) % design.patientCounts.count
    }

    let others = images.filter { $0.part != nil && $0.part != fold }
    return (others.filter { !validates($0) }, others.filter(validates), images.filter { $0.part == fold })
  }

  private func experiment(label: Int) -> Experiment {
    let counts = (0..<(design.foldCount ?? 1)).map { split(images, fold: $0) }.map {
      ImageCounts(training: $0.training.count, validation: $0.validation.count, test: $0.test.count)
    }
    let format = ImageFormat(
      height: 32, width: 32, classes: (0..<design.classCount).map { "class\($0)" },
      segments: design.edit == .masks ? [Segment(value: 1, name: "lesion", region: .inside)] : [])
    var dataset = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("scans"))), seed: 1, format: format, counts: counts[0],
      digest: "")
    dataset.foldCounts = design.hasFolds ? counts : nil
    dataset.settings.folds = design.foldCount.map { design.hasSites ? .sites : .random($0) }
    dataset.hasRareClasses = Set(design.patientCounts[0]).count > 1
    if design.labelCount > 1 {
      dataset.settings.label = "\(label)"
      dataset.labelSet = LabelSet(name: "scans", labels: (0..<design.labelCount).map(String.init), omitted: [])
    }
    let arms = (0..<design.armCount).map { number in
      var arm = Arm(name: "arm\(number)", learningRate: 0.01, epochs: 1, batchSize: 8)
      if design.training == .linearProbe || design.training == .search { arm.settings.optimizer = .lbfgs }
      if number == 1, let ignored {
        arm.settings.mitigations = [MitigationSettings(.logitPairing)]
        arm.settings.mitigations[0].ignored = ignored
      }
      return arm
    }
    return Experiment(
      name: "scans\(label)", source: .custom(dataset), images: counts[0],
      trialsPerArm: counts.count * design.roundCount,
      minValidationAccuracy: 0, arms: arms)
  }

  // MARK: The trials

  private mutating func train(_ trial: Trial, on images: [Image]) -> TrialResult {
    let (training, validation, test) = split(images, fold: trial.fold ?? 0)
    let model = SoftmaxRegression(
      features: training.map(\.features), classes: training.map(\.classIndex), classCount: design.classCount,
      seed: trial.settings.isDeterministic ? nil : random.next())
    let rule = DecisionRule(
      logits: validation.map { model.logits(of: $0.features) }, classes: validation.map(\.classIndex))

    func decision(on image: Image) -> Decision {
      rule(model.logits(of: image.features))
    }

    func outcomes(of indices: [Int], inBackgroundsOfOwnClass: Bool) -> [Bool] {
      // All arms get the same backgrounds.
      var random = RandomGenerator(seed: UInt64(trial.fold ?? 0))
      return indices.map { index in
        var image = test[index]
        let donors = test.filter { ($0.classIndex == image.classIndex) == inBackgroundsOfOwnClass }
        let background = Self.objectFeatureCount...
        image.features[background] = donors[random.uniform(below: donors.count)].features[background]
        return decision(on: image).classIndex == image.classIndex
      }
    }

    let decisions = test.map(decision)
    let byPatient = Dictionary(zip(test.map(\.patient), decisions.map { [$0] }), uniquingKeysWith: +)
    let patients = design.maxImagesPerPatient > 1 ? test.compactMap { byPatient[$0.patient] } : []
    var result = TestResult(
      decisions, patients: patients.map(Decision.init(meanOf:)), trueClasses: test.map(\.classIndex))
    let validated = Outcomes(validation.map(decision), trueClasses: validation.map(\.classIndex))
    let accuracy = (validated.balancedAccuracy ?? validated.accuracy)?.value ?? 0
    let masked = test.indices.filter { test[$0].hasMask }
    if Set(masked.map { test[$0].classIndex }).count > 1 {
      result.set(.robustAccuracy, areCorrect: outcomes(of: masked, inBackgroundsOfOwnClass: false), of: masked)
    }
    for (quantity, isControl) in [(Metric.Quantity.swapControlAccuracy, true), (.swapAccuracy, false)]
    where design.edit == .swap {
      let all = Array(test.indices)
      result.set(quantity, areCorrect: outcomes(of: all, inBackgroundsOfOwnClass: isControl), of: all)
    }
    if trial.fold == nil {
      let first = validation.uniqued(by: \.patient)
      result.validation = TestResult.Validation(first.map(decision), classes: first.map(\.classIndex))
    }
    let patientsOnce = test.indices.uniqued { test[$0].patient }
    let budget = max(31 / (design.foldCount ?? 1), 2)
    for number in -1...Concept.numbers.count where conceptEffect != nil {
      // The seams of each version change the features, and so does each zoom, which has no number from 1.
      let zoom = number == 0 ? "framing" : "cropped framing"
      let names = number < 1 ? ["\(zoom) control", "\(zoom) edited"] : ["paste_control \(number)", "pasted \(number)"]
      // All arms get the same images.
      let sample = Array(patientsOnce.filter { number < 1 || test[$0].classIndex != 1 }.evenlySpaced(budget))
      for (isEdited, name) in zip([false, true], names) where !sample.isEmpty {
        let decisions = sample.map { index in
          var image = test[index]
          image.features = zip(image.features, noise()).map { $0 + (number < 1 ? 0.1 : 1) * $1 }
          let change = number != 1 ? 0 : (isEdited ? 1.0 : 0) - Double(concepts(in: image) & 1)
          for index in Self.objectFeatureCount..<Self.featureCount {
            image.features[index] += change * (conceptEffect ?? 0)
          }
          return decision(on: image)
        }
        result.versions[name] = EditedPredictions(
          images: sample, classes: decisions.map(\.classIndex), logits: ClassLogits(of: decisions))
      }
    }
    externalLogits[trial.id] = ClassLogits(of: images.filter { $0.part == nil }.map(decision))
    let epoch = EpochResult(trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: accuracy)
    return TrialResult(epochs: [epoch], test: result)
  }
}

extension [Int] {
  fileprivate func evenlySpaced(_ limit: Int) -> [Int] {
    count <= limit ? self : (0..<limit).map { self[$0 * count / limit] }
  }
}
