import Attribution
import Conclusions
import Foundation
import Report
import Statistics
import Studies
import Testing
import TrialResults

/// A figure says which images it rests on, and is compared only with figures of the same images.
@Suite struct SmallSampleTests {
  @Test func `reliance is judged on the images that have masks`() throws {
    var study = PatientStudy(.init(skills: [3], trials: 1))
    let result = try #require(study.records[0].result)
    let areCorrect = zip(result.trueClasses, result.predictions).map { $0 == $1 }
    // All errors have a mask, and the exchange changes no prediction.
    let masked = areCorrect.indices.filter { !areCorrect[$0] || $0 < 80 }
    let outcomes = masked.map { areCorrect[$0] }
    var robustness = Robustness(.measured(balancedAccuracy(outcomes, classes: masked.map { result.trueClasses[$0] })))
    robustness.outcomes = [.robustAccuracy: ImageOutcomes(outcomes, of: masked, imageCount: areCorrect.count)]
    study.records[0].result?.robustness = robustness
    let title = study.report().title
    #expect(title.contains("no clear reliance") && title.contains("on \(masked.count) masked images"), "\(title)")
  }

  @Test func `sites that a metric leaves out are named with their accuracy`() {
    var study = PatientStudy(.init(skills: [6], foldCount: 5, hasMasks: false, foldsAreSites: true))
    for index in 3...4 {
      study.records[index].result?.trueClasses = Array(repeating: 1, count: 60)
      study.records[index].result?.predictions = Array(repeating: 0, count: 60)
      study.records[index].result?.predictionMetrics = nil
    }
    let report = study.report()
    #expect(report.title.contains("AUROC leaves out 2 sites where it is undefined: accuracy on these 120 images is 0"))
    #expect(report.summary().contains { $0.hasPrefix("AUROC  ") && $0.hasSuffix("n = 180") }, "\(report.summary())")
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
      study.records[index].result?.predictions = Array(repeating: predicted, count: 4)
      for (number, name) in ["benign", "malignant"].enumerated() {
        study.records[index].result?.testByClass[name] = Evaluation(
          imageCount: 2, accuracy: number == predicted ? 1 : 0, loss: 1, mapMetrics: [:])
      }
    }
    let arm = try #require(study.report().comparisons.first).arm
    let metric = Metric(.worstClassAccuracy)
    for value in [arm.mean(of: metric), arm.scores(of: metric).mean()?.value] {
      #expect(abs(try #require(value) - 1.0 / 3) < 1e-9)
    }
    #expect(!arm.hasScatter(in: metric))
  }

  @Test(arguments: [(300, nil, false), (270, 0.5, false), (3, 0.05, true)] as [(Int, Double?, Bool)])
  func `empty heatmaps win nothing on the user's images`(emptyCount: Int, ofOthers: Double?, isBetter: Bool) throws {
    var study = ShortcutFindingTests.study(
      try ShortcutFindingTests.stamps(), [("arm0", .init()), ("arm1", .init())], trials: 5)
    let quantity = Metric.Quantity.onRegion("marker")
    study.study.comparisons = [
      PlannedComparison(metric: Metric(.hirescam, quantity), reference: "arm0", arm: "arm1")
    ]
    for index in study.records.indices {
      let (mean, others, empty) = index < 5 ? (0.5, 0.5, 0) : (0.05, ofOthers, emptyCount)
      study.records[index].result?.test?[.hirescam] = MapMetrics(
        [quantity: mean], excludingEmpty: [quantity: others], imageCount: 300, emptyCount: empty)
    }
    let outcome = study.report().conclusions[0].differences[0].outcome
    #expect(outcome == (isBetter ? .better : .undecided(need: .fewerEmptyHeatmaps)))
  }

  @Test func `perfect result on four patients is no verdict, and no reason to doubt the labels`() {
    let report = PatientStudy(.init(skills: [20], trials: 1, patientCount: 4, hasMasks: false)).report()
    #expect(report.title == "AUROC is 100 %, but the test set is too small to rule out guessing.")
    #expect(report.conclusions[0].nextSteps == [.testExternally])
  }

  @Test func `one ill patient decides no sensitivity, however many models agree`() {
    var study = PatientStudy(.init(skills: [-20, 20], patientCount: 3))
    study.study.comparisons = [PlannedComparison(metric: Metric(.sensitivity), reference: "arm0", arm: "arm1")]
    let difference = study.report().conclusions[0].differences[0]
    #expect(difference.value == 1 && difference.outcome != .better)
  }

  @Test(arguments: [(3, false), (5, true)])
  func `one of many small classes is missed only if the others are found far more often`(
    foundCount: Int, isMissed: Bool
  ) {
    let classes = (0..<300).map { $0 / 5 }
    let predicted = classes.enumerated().map { $1 > 0 && $0 % 5 < foundCount ? $1 : ($1 + 1) % 60 }
    let matrix = MeanConfusion(ConfusionMatrix(classCount: 60, trueClasses: classes, predictedClasses: predicted))
    #expect(MissedClass.all(in: matrix, classes: (0..<60).map { "\($0)" }).map(\.name) == (isMissed ? ["0"] : []))
  }

  @Test(arguments: [([0.69], true), ([1.4, 0.68], true), ([0.3, 0.29], true), ([0.7, 0.2], false)])
  func `advice for a model that guesses names the learning rate unless its loss fell`(losses: [Double], isNamed: Bool)
    throws
  {
    var study = PatientStudy(.init(skills: [0], trials: 1, hasMasks: false))
    var epoch = try #require(study.records[0].result?.epochs[0])
    epoch.setValidationAccuracy(0.5)
    study.records[0].result?.epochs = losses.map { loss in
      epoch.trainingLoss = loss
      return epoch
    }
    let rate = study.records[0].trial.arm.learningRate
    #expect(study.report().conclusions[0].nextSteps == [isNamed ? .changeLearningRate(from: rate) : .checkImages])

    study.study.experiments[0].arms[0].trainableLayers = .head
    let conclusion = study.report().conclusions[0]
    #expect(conclusion.nextSteps == [.replaceRandomLayers(arm: "arm0")])
    #expect(conclusion.caveats.contains(.frozenRandomLayers(arms: ["arm0"])))
  }

  @Test(arguments: [(300, true), (8, false)])
  func `fall from validation to test is the headline, unless the test images are too few`(count: Int, isFound: Bool) {
    var study = PatientStudy(.init(skills: [0], trials: 1, patientCount: count, hasMasks: false))
    study.records[0].result?.epochs[0].setValidationAccuracy(0.87)
    let report = study.report()
    #expect(report.title.hasPrefix("Balanced accuracy falls from 87 % on validation images to ") == isFound)
    #expect(report.conclusions[0].nextSteps == [isFound ? .compareSplits : .checkImages])
    #expect(report.summary().contains { $0.hasPrefix("Balanced accuracy: 87.0 % on validation images, ") } == !isFound)
  }
}
