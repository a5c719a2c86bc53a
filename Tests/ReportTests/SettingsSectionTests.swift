import Conclusions
import Evaluation
import Foundation
import Report
import Studies
import StudyTestKit
import Testing
import TrialResults

/// The effects of swept settings, the best configuration, and trials that were cancelled.
struct SettingsSectionTests {
  private static let text = """
    name: s
    images: {training: 32, validation: 8, test: 8}
    experiments: [{name: e, scenario: size}]
    trials_per_arm: 4
    batch_size: [8, 16]
    optimizer: [adamw, sgd]
    """

  /// Validation accuracy is higher with the batch size 16 and with SGD. Test accuracy ranks the batch sizes the other
  /// way round.
  private func report(cancelling id: String? = nil) throws -> StudyReport {
    let study = try StudyFile.parse(text: Self.text, name: "s.yaml")
    let records = study.trials().map { trial in
      guard trial.id != id else {
        return TrialRecord(trial: trial, state: .cancelled, result: nil, failure: "too slow", worker: nil, attempts: 1)
      }
      let validation = (trial.settings.batchSize == 16 ? 0.7 : 0.5) + (trial.settings.optimizer == .sgd ? 0.1 : 0)
      let epoch = EpochResult(trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: validation)
      let test = TestResult(accuracy: trial.settings.batchSize == 16 ? 0.625 : 0.875)
      let result = TrialResult(epochs: [epoch], test: test)
      return TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "w", attempts: 1)
    }
    let versions = SoftwareVersions(heatsweep: "", swift: "", oneDNN: "", zeroMQ: "", sqlite: "", cpuModel: "")
    return StudyReport(
      study: study, studyText: Self.text, records: records, versions: versions)
  }

  private func plainText(_ report: StudyReport) throws -> String {
    try report.html().replacing(/<[^>]*>/, with: " ").replacing(/\s+/, with: " ")
  }

  @Test func `best configuration is chosen by validation images, and shown with its test result`() throws {
    let report = try report()
    let choice = try #require(report.choice)
    #expect(choice.arm == "sgd-batch_size_16" && choice.trials.count == 4 && abs(choice.value - 0.8) < 1e-9)
    #expect(choice.settings["batch_size"]?.number == 16 && report.experiment.chosenArm.mean(of: .testAccuracy) == 0.625)
  }

  @Test func `only a search has a section on its settings`() throws {
    let html = try report().html()
    #expect(html.contains(#"id="e-settings""#))
    #expect(try !SyntheticStudy(trials: [3]).report().html().contains(#"id="settings""#))
  }

  @Test func `effect of a setting is the difference of means over the other settings`() throws {
    let text = try plainText(report())
    #expect(text.contains("batch_size: 8 8 of 8 55.0 % 87.5 %"))
    #expect(text.contains("batch_size: 16 8 of 8 75.0 % (+20.0) 62.5 % (−25.0)"))
    #expect(text.contains("optimizer: sgd 8 of 8 70.0 % (+10.0) 75.0 %"))
  }

  @Test func `long names of arms remain distinct in figures`() {
    #expect("contrastive-adam-batch_size_16".abbreviatedName(toLength: 15) == "con…-adam-…_16")
    #expect("contrastive-sgd-batch_size_8".abbreviatedName(toLength: 15) == "cont…-sgd-…ze_8")
    #expect("a-b-c-d-e-f-g-h-i".abbreviatedName(toLength: 15) == nil)
  }

  @Test func `cancelled trial is named, and its pair is left out`() throws {
    let report = try report(cancelling: "e-adamw-batch_size_16-01")
    #expect(report.missingTrials.contains { $0.contains("(too slow): e-adamw-batch_size_16-01.") })
    #expect(report.task.verdicts.filter { $0.test?.unitCount == 3 }.map(\.arm.name) == ["adamw-batch_size_16"])
  }
}
