import Foundation
import StudyRuns
import TensorBoard
import TestKit
import Testing
import TrialResults

extension EndToEndTests {
  /// The epochs of a trial that does not finish, in real processes.
  @Suite struct LiveEpochTests {
    private static let trial = "size-a-00"

    /// An epoch has one step, and the first rung follows the 50 epochs of the warm-up.
    private static let text = SmallStudy.text(
      arms: ["{name: a, epochs: 10000, batch_size: 8, lr_schedule: {warmup_ratio: 0.005, decay: none}}"], trials: 1,
      "pruner: asha\nlearning_rate: {low: 1e-5, high: 1e-3}\nevaluation: {robustness: false}\n\(TinyStudy.lightModel)")

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox(study: Self.text)
    }

    private var loggedEpochs: [Int] {
      sandbox.text("output/logs/trials/\(Self.trial).log")
        .matches(of: /finished epoch (\d+)\/10000: .*validation accuracy \d/).compactMap { Int($0.1) }
    }

    private var curveEpochs: [Int] {
      ((try? sandbox.rows("output/curves.csv")) ?? []).compactMap { $0["epoch"].flatMap { Int($0) } }
    }

    private func stop(_ run: ProgramRun) throws {
      run.signal(SIGTERM)
      try run.waitForExit()
    }

    @Test func `running trial shows its epochs everywhere, and none twice if it has to repeat them`() throws {
      let first = try sandbox.start(SmallStudy.run + ["--tensorboard"])
      try eventually("epochs are shown; it wrote: \(first.errors)") { !curveEpochs.isEmpty }
      try eventually("the status has an epoch") {
        try sandbox.succeed("status", "output").output.contains(/finished epoch \d+\/10000: .*validation loss/)
      }
      try stop(first)
      let count = loggedEpochs.count
      try FileManager.default.removeItem(at: sandbox.file("models/\(Self.trial)"))
      let second = try sandbox.start(["run", "output"])
      try eventually("the trial goes beyond its first attempt") { curveEpochs.count > count }
      try stop(second)

      let epochs = curveEpochs
      #expect(epochs == Array(1...epochs.count) && loggedEpochs == epochs)
      let events = try SummaryWriter(directory: sandbox.file("tensorboard/\(Self.trial)"), startTime: .now)
      #expect(events.lastSteps["accuracy/validation"] == epochs.count)
      let directory = try StudyDirectory(sandbox.output)
      #expect(
        directory.records[0].dashboardRow(directory.stored.trials[0], metrics: [], in: OutcomeTable([])).validationLoss
          .count == epochs.count)
    }

    @Test func `worker trains up to the next rung while the coordinator is away`() throws {
      let run = try sandbox.start(SmallStudy.run)
      try sandbox.waitForTraining(of: Self.trial)
      run.signal(SIGSTOP)
      let worker = try #require(WorkerProcess.all(of: run).first)
      try WorkerProcess.waitUntilTrainerWaits(in: worker)
      run.signal(SIGTERM)
      run.signal(SIGCONT)
      try run.waitForExit()
      #expect(sandbox.checkpoints(Self.trial).contains { Int($0.filter(\.isNumber)) ?? 0 >= 50 })
      let second = try sandbox.start(["run", "output"])
      try eventually("the epochs arrive, and the trial continues") { loggedEpochs.count > 50 }
      try stop(second)
      #expect(loggedEpochs.starts(with: 1...51))
    }
  }
}
