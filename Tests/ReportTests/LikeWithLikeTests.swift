import Conclusions
import Datasets
import Foundation
import Randomness
import Report
import Statistics
import Studies
import Testing
import TrialResults

@Suite struct LikeWithLikeTests {
  /// Two arms share a list of rates, on which the models depend far more than on the arm.
  @Test(arguments: 0..<8) func `reference has the same values of a list, whose order changes nothing`(seed: UInt64)
    throws
  {
    var random = RandomGenerator(seed: seed)
    let skills = random.permutation(of: 3).map { Double($0) }
    let gain = seed.isMultiple(of: 2) ? 0 : 0.7
    var study = PatientStudy(.init(skills: skills + skills.map { $0 + gain }, hasMasks: false, seed: seed + 1))
    try study.replaceArms(by: "learning_rate: [1e-3, 1e-2, 0.1], arms: [{name: a}, {name: b, optimizer: sgd}]")
    let arms = study.study.experiments[0].arms
    let reports = [[0, 1, 2, 3, 4, 5], [2, 1, 0, 5, 4, 3]].map { order in
      study.study.experiments[0].arms = order.map { arms[$0] }
      return study.report()
    }
    let differences = reports.map { $0.differences.sorted { $0.arm < $1.arm } }
    #expect(reports[0].finding == reports[1].finding && differences[0] == differences[1])
    for difference in differences[0].suffix(3) {
      #expect(difference.reference == "a" + difference.arm.dropFirst() && (difference.verdict == .better) == (gain > 0))
    }
  }

  /// The models find all benign patients, and half of the malignant ones.
  @Test(arguments: [(2, false), (10, true)]) func `external test set is compared on its own classes`(
    oneFoundIn: Int, isLoss: Bool
  ) throws {
    var study = PatientStudy(.init(skills: [1], trials: 1, hasMasks: false))
    study.records[0].result?.test?.predictedClasses = (0..<300).map { $0 % 4 == 1 ? 1 : 0 }
    study.records[0].result?.test?[total: .testAccuracy] = 0.75
    var stored = ExternalTest.Predictions(
      images: TestImages(files: (0..<300).map { "\($0)" }), trueClasses: Array(repeating: 1, count: 300))
    stored.logits[study.records[0].trial.id] = ClassLogits(
      (0..<300).flatMap { [0, $0.isMultiple(of: oneFoundIn) ? 1 : -1] }, classCount: 2)
    study.external = [ExternalTest(name: "other", dataset: ExternalDataset(path: "other"))]
    study.external[0].add(stored, of: study.study.experiments[0], records: study.records)
    let report = study.report()
    #expect(report.gaps.map(\.drop.before) == (isLoss ? [0.5] : []))
    // On a single class, guessing can give any accuracy.
    #expect(report.findingKinds == (isLoss ? [.generalizationGap, .result] : [.result]))
  }
}
