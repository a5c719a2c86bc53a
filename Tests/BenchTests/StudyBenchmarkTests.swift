import Foundation
import Studies
import StudyTestKit
import Testing
import TrialResults
import heatsweep_bench

@Suite struct StudyBenchmarkTests {
  /// 2 of 10 trials per arm, with 20 of 40 training, 20 of 20 validation and 4 of 4 test images.
  private let study: Study

  /// Trials of the arm `cce` were trained for 2 seconds, those of `mse` for 4; evaluation took 1 second.
  private let records: [TrialRecord]

  init() throws {
    study = try StudyFile.parse(
      text: """
        name: timed
        seed: 1
        images: {training: 40, validation: 20, test: 4}
        epochs: 2
        batch_size: 4
        trials_per_arm: 10
        learning_rate: 1e-3
        arms: [{name: cce, classification_loss: cross_entropy}, {name: mse, classification_loss: mse}]
        experiments: [{name: size, scenario: size}]
        subset: {trials_per_arm: 2, images_per_split: 20}
        """, name: "timed.yaml")
    records = study.trials().map { trial in
      TrialRecord(
        trial: trial, state: .done,
        result: TrialResult(
          divergence: nil, epochs: [], test: nil, imageDigest: "",
          trainingSeconds: trial.armName == "cce" ? 2 : 4, evaluationSeconds: 1),
        failure: nil, worker: "a", attempts: 1)
    }
  }

  private func run(workers: Int, _ records: [TrialRecord], activeSeconds: Double = 20) -> SweepRun {
    SweepRun(study: study, workers: workers, seconds: 20, records: records, activeSeconds: activeSeconds)
  }

  @Test func `speedup compares the throughput of busy workers`() throws {
    var slower = records
    for index in slower.indices {
      slower[index].result?.evaluationSeconds = 2
    }
    let benchmark = try StudyBenchmark([run(workers: 1, records), run(workers: 2, slower)])
    // 4 trials with 2 x 20 training, 2 x 20 validation and 4 test images; 16 busy seconds with one worker, 20 with two.
    #expect(benchmark.images == 4 * 84)
    #expect(abs(benchmark.twoWorkerSpeedup - 2 * 16 / 20) < 1e-9)
    // Training takes twice as long for twice as many images: (2 x 2 + 2 + 2 x 4 + 2) seconds for 10 trials, divided by
    // two workers.
    #expect(benchmark.fullStudySeconds == 80)
  }

  /// 16 seconds of training and evaluation and 2 seconds for images and features, in 18.75 and 20 active seconds.
  @Test func `compute time includes images and features`() throws {
    var noted = records
    noted[0].result?.loadingSeconds = 1.5
    noted[1].result?.featureSeconds = 0.5
    let runs = [run(workers: 1, noted, activeSeconds: 18.75), run(workers: 2, noted)]
    #expect(try StudyBenchmark(runs).computeFraction == 0.929)
  }

  @Test func `arm without results is an error`() throws {
    let runs = [run(workers: 1, []), run(workers: 2, [])]
    let error = #expect(throws: (any Error).self) { try StudyBenchmark(runs) }
    #expect(error.map { "\($0)" } == "timed: cannot estimate the duration, since an arm has no results")
  }
}
