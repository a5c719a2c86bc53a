import Attribution
import Conclusions
import Evaluation
import Foundation
import Report
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// A figure says which images it rests on, and is compared only with figures of the same images.
@Suite struct SmallSampleTests {
  @Test func `reliance is judged on the images that have masks`() throws {
    var study = PatientStudy(.init(skills: [3], trials: 1))
    let test = try #require(study.records[0].result?.test)
    let areCorrect = zip(test.trueClasses, test.predictedClasses).map { $0 == $1 }
    // All errors have a mask, and the exchange changes no prediction.
    let masked = areCorrect.indices.filter { !areCorrect[$0] || $0 < 80 }
    study.records[0].result?.test?.set(.robustAccuracy, areCorrect: masked.map { areCorrect[$0] }, of: masked)
    let report = study.report()
    let drop = try #require(RegionTest(of: report.experiment.chosenArm)).drop
    #expect(abs(drop.size) < 1e-9 && report.shortcuts.isEmpty)
  }

  @Test func `sites that a metric leaves out are named with their accuracy`() {
    var study = PatientStudy(.init(skills: [6], foldCount: 5, hasMasks: false, foldsAreSites: true))
    for index in 3...4 {
      study.records[index].result?.test?.trueClasses = Array(repeating: 1, count: 60)
      study.records[index].result?.test?.predictedClasses = Array(repeating: 0, count: 60)
    }
    let report = study.report()
    #expect(report.warnings.contains { $0.kind == .incomplete && $0.text.contains(/2 of 5 sites.* 0\s%/) })
  }

  @Test(arguments: [(nil, 3), (3, 7)] as [(Int?, Int)])
  func `confusion matrix counts each image once`(foldCount: Int?, trials: Int) throws {
    let study = PatientStudy(.init(externalSkills: [[1, 1]], foldCount: foldCount, trials: trials, patientCount: 30))
    for comparison in study.report().comparisons {
      let matrix = try #require(comparison.arm.confusion())
      #expect(matrix.counts.allSatisfy { abs($0.reduce(0, +) - 15) < 1e-9 })
    }
  }

  @Test func `worst class of a cross-validation is that of all folds together`() throws {
    var study = PatientStudy(.init(foldCount: 3, trials: 3, patientCount: 12, hasMasks: false))
    // Each fold misses a whole class: the first class once, and the second one twice.
    for index in study.records.indices {
      let predicted = study.records[index].trial.fold == 0 ? 1 : 0
      study.records[index].result?.test?.predictedClasses = Array(repeating: predicted, count: 4)
    }
    let arm = try #require(study.report().comparisons.first).arm
    let metric = Metric(.worstClassAccuracy)
    for value in [arm.mean(of: metric), arm.scores(of: metric).mean()?.value] {
      #expect(abs(try #require(value) - 1.0 / 3) < 1e-9)
    }
    #expect(!arm.hasSeveralValues(in: metric))
  }

  @Test(arguments: [(300, nil, false), (270, 0.5, false), (3, 0.05, true)] as [(Int, Double?, Bool)])
  func `empty heatmaps win nothing on the user's images`(emptyCount: Int, ofOthers: Double?, isBetter: Bool) throws {
    var study = ShortcutFindingTests.study(
      try ShortcutFindingTests.stamps(), [("arm0", .init()), ("arm1", .init())], trials: 6)
    let quantity = Metric.Quantity.onRegion("marker")
    study.study.comparisons = [
      PlannedComparison(metric: Metric(.hirescam, quantity), reference: "arm0", arm: "arm1")
    ]
    for index in study.records.indices {
      let (mean, others, empty) = index < 6 ? (0.5, 0.5, 0) : (0.05, ofOthers, emptyCount)
      study.records[index].result?.test?.setHeatmaps(
        .hirescam, [quantity: mean], excludingEmpty: [quantity: others], imageCount: 300, emptyCount: empty)
    }
    #expect(study.report().verdicts == [isBetter ? .better : .undecided(.emptyHeatmaps)])
  }

  @Test func `perfect result on four patients may be chance`() {
    let report = PatientStudy(.init(skills: [20], trials: 1, patientCount: 4, hasMasks: false)).report()
    #expect(report.conclusions[0].findings[0] == .chance(metric: Metric(.auroc), value: 1, chance: 0.5, isBelow: false))
  }

  @Test func `one ill patient decides no sensitivity, however many models agree`() {
    var study = PatientStudy(.init(skills: [-20, 20], patientCount: 3))
    study.study.comparisons = [PlannedComparison(metric: Metric(.sensitivity), reference: "arm0", arm: "arm1")]
    let difference = study.report().differences[0]
    #expect(difference.armMean == 1 && difference.verdict != .better)
  }

  @Test(arguments: [(3, false), (5, true)])
  func `one of many small classes is missed only if the others are found far more often`(
    foundCount: Int, isMissed: Bool
  ) {
    let classes = (0..<300).map { $0 / 5 }
    let predicted = classes.enumerated().map { $1 > 0 && $0 % 5 < foundCount ? $1 : ($1 + 1) % 60 }
    let matrix = MeanConfusion(Outcomes(classCount: 60, trueClasses: classes, predictedClasses: predicted))
    #expect(MissedClass.all(in: matrix, classes: (0..<60).map { "\($0)" }).map(\.name) == (isMissed ? ["0"] : []))
  }

  /// Returns a study of one arm that guesses, and that is trained for 100 steps per epoch.
  private func guessingStudy(losses: [Double], trials: Int = 1, _ edit: (inout Arm) -> Void = { _ in }) throws
    -> PatientStudy
  {
    var study = PatientStudy(.init(skills: [0], trials: trials, hasMasks: false))
    var epoch = try #require(study.records[0].result?.epochs[0])
    epoch.setValidationAccuracy(0.5)
    study.records[0].result?.epochs = losses.map { loss in
      epoch.trainingLoss = loss
      return epoch
    }
    study.records[0].trial.settings.batchSize = 1
    study.records[0].trial.settings.learningRate = 0.01
    edit(&study.records[0].trial.arm)
    return study
  }

  @Test(
    arguments: [
      ([0.69], .changeSettings([.ineffectiveLearningRate])), ([3, 0.68], .changeSettings([.highLearningRate])),
      ([0.3, 0.29], .checkImages), ([0.7, 0.2], .checkImages),
    ] as [([Double], NextStep)])
  func `learning rate is named only if the loss has risen or not moved`(losses: [Double], expected: NextStep) throws {
    var study = try guessingStudy(losses: losses)
    #expect(study.report().nextStep == expected)

    study.study.experiments[0].arms[0].settings.trainableLayers = .head
    #expect(study.report().warningKinds == [.setup])
  }

  @Test func `flat loss is blamed on the settings that explain it, and not on the learning rate`() throws {
    let edits: [(SuspectSetting, (inout Arm) -> Void)] = [
      (.fewSteps, { $0.settings.batchSize = 50 }), (.weightDecay, { $0.settings.weightDecay = 1 }),
      (.augmentation, { $0.settings.augmentation.noise = 1 }), (.labelSmoothing, { $0.settings.labelSmoothing = 0.9 }),
      (.frozenRandomWeights, { $0.settings.trainableLayers = .head }),
      (
        .mitigationWeight(mitigation: "energy"),
        { $0.settings.mitigations = SyntheticStudy.arm("", guided: true).settings.mitigations }
      ),
    ]
    for (suspect, edit) in edits {
      #expect(try guessingStudy(losses: [0.69, 0.69], edit).report().nextStep == .changeSettings([suspect]))
    }
    let slow = try guessingStudy(losses: [0.69, 0.69]) { arm in
      arm.settings.augmentation.noise = 1
      arm.settings.learningRate = 1e-6
    }
    #expect(slow.report().nextStep == .changeSettings([.augmentation, .ineffectiveLearningRate]))
  }

  @Test(arguments: [0, 3]) func `stalled survivor of a pruner gives no advice on rates`(prunedCount: Int) throws {
    var study = try guessingStudy(losses: [0.69], trials: 1 + prunedCount)
    for index in study.records.indices.dropFirst() { study.records[index].state = .pruned }
    #expect((study.report().nextStep == .checkImages) == (prunedCount > 0))
  }

  @Test(arguments: [(300, true), (8, false)])
  func `fall from validation to test is found, unless the test images are too few`(count: Int, isFound: Bool) {
    var study = PatientStudy(.init(skills: [0], trials: 1, patientCount: count, hasMasks: false))
    study.records[0].result?.epochs[0].setValidationAccuracy(0.87)
    study.records[0].result?.test?.predictedClasses = (0..<count).map { $0 / 2 % 2 }
    let report = study.report()
    #expect(
      report.gaps.map(\.drop.before) == (isFound ? [0.87] : []) && report.warningKinds.contains(.finding) == isFound)
    #expect(report.findingKinds[0] == .chance && report.nextStep == .checkImages)
  }
}
