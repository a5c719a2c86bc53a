import Cluster
import Dashboard
import Foundation
import Testing

struct DashboardStateTests {
  private var state = DashboardState(study: SyntheticSweep().study)

  private static func trial(_ number: Int, _ state: DashboardTrial.State = .pending) -> DashboardTrial {
    DashboardTrial(number: number, id: "t-\(number)", experiment: "size", arm: "cce", state: state)
  }

  private static func heatmaps(of trial: String) -> DashboardUpdate {
    .heatmaps(
      ["NOR", "DCM"].map {
        DashboardHeatmap(
          trial: trial, experiment: "size", arm: "cce", className: $0, fractionInside: 0.5, width: 2, height: 2,
          png: Data(trial.utf8))
      })
  }

  @Test mutating func `changed trials replace earlier ones`() {
    state.apply(.trials([Self.trial(2), Self.trial(0)]))
    state.apply(.trials([Self.trial(1, .running), Self.trial(2, .done)]))
    #expect(state.trials == [Self.trial(0), Self.trial(1, .running), Self.trial(2, .done)])
  }

  @Test mutating func `only heatmaps of the newest models are stored, newest first`() {
    for number in 0..<10 {
      state.apply(Self.heatmaps(of: "t-\(number)"))
    }
    #expect(state.heatmaps.count == 2 * DashboardState.maxModels)
    #expect(state.heatmaps.first?.trial == "t-9" && state.heatmaps.last?.trial == "t-4")
    state.apply(Self.heatmaps(of: "t-5"))
    let count: Int = state.heatmaps.count { $0.trial == "t-5" }
    #expect(count == 2)
    #expect(state.heatmaps.count == 2 * DashboardState.maxModels)
  }

  @Test mutating func `the number of listed trials is limited`() {
    state.apply(.trials((0..<5000).map { Self.trial($0) } + [Self.trial(-1)]))
    #expect(state.trials.count == DashboardState.maxTrials)
  }

  @Test mutating func `infinite numbers and NaN survive encoding as JSON`() throws {
    var trial = Self.trial(0, .diverged)
    trial.validationLoss = [1, .infinity]
    trial.metrics = ["hirescam_inside": .nan]
    state.apply(.trials([trial]))
    let json = try state.json()
    #expect(String(decoding: json, as: UTF8.self).contains(#""validation_loss":[1,"inf"]"#))
    let read = try DashboardState(json: json)
    #expect(
      read.trials[0].validationLoss == [1, .infinity] && read.trials[0].metrics["hirescam_inside"]?.isNaN == true)
  }
}

/// A sweep of 200 trials on 50 workers that advances step by step, without training any models.
struct SyntheticSweep {
  static let trialCount = 200
  static let workerCount = 50

  let study = DashboardStudy(
    name: "synthetic", question: "Does the page stay responsive?",
    experiments: ["size", "marker"].map { name in
      DashboardStudy.Experiment(
        name: name,
        arms: [
          .init(name: "cce", lightColor: "#0072B2", darkColor: "#56B4E9"),
          .init(name: "heatmap", lightColor: "#D05500", darkColor: "#FF8C42"),
        ],
        metrics: [
          .init(name: "hirescam_inside", title: "HiResCAM inside the mask"),
          .init(name: "test_accuracy", title: "Test accuracy"),
        ])
    })

  private(set) var trials = (0..<trialCount).map { number in
    DashboardTrial(
      number: number,
      id: "\(number < 100 ? "size" : "marker")-\(number % 100 < 50 ? "cce" : "heatmap")-\(number % 50)",
      experiment: number < 100 ? "size" : "marker", arm: number % 100 < 50 ? "cce" : "heatmap")
  }

  private(set) var step = 0

  var finished: Int { trials.count { ![.pending, .running, .retrying].contains($0.state) } }

  /// Finishes one trial and starts another.
  /// - Returns: The updates for the dashboard; in the first step, with all trials.
  mutating func advance() -> [DashboardUpdate] {
    var changed: [DashboardTrial] = []
    if step > 0, step <= Self.trialCount {
      finish(&trials[step - 1])
      changed.append(trials[step - 1])
    }
    for number in min(step, Self.trialCount)..<min(Self.trialCount, step + Self.workerCount)
    where trials[number].state == .pending {
      trials[number].state = .running
      trials[number].attempts = 1
      changed.append(trials[number])
    }
    step += 1
    if step == 1 { changed = trials }
    return [.trials(changed), .status(status, finished == Self.trialCount ? .complete : .running)]
  }

  private func finish(_ trial: inout DashboardTrial) {
    let variation = Double(trial.number * 37 % 100) / 100
    switch trial.number % 40 {
    case 7:
      trial.state = .diverged
      trial.reason = "the loss is not finite in epoch 2/5, step 3/250"
    case 21:
      trial.state = .failed
      trial.reason = "out of memory"
    default: trial.state = .done
    }
    trial.worker = "worker-\(trial.number % Self.workerCount)"
    trial.seconds = 20 + 10 * variation
    for epoch in [1.0, 2, 3, 4, 5] {
      trial.trainingLoss.append(0.8 / epoch)
      trial.validationLoss.append(0.9 / epoch + 0.1 * variation)
      trial.validationAccuracy.append(1 - 0.5 / (epoch * epoch) - 0.05 * variation)
    }
    if trial.state == .done {
      let inside = trial.arm == "cce" ? 0.2 : 0.6
      trial.metrics = ["hirescam_inside": inside + 0.3 * variation, "test_accuracy": 0.9 + 0.1 * variation]
    }
  }

  private var status: StudyStatus {
    func count(_ state: DashboardTrial.State) -> Int {
      trials.count { $0.state == state }
    }

    var status = Self.status(planned: Self.trialCount)
    status.trials.done = count(.done)
    status.trials.diverged = count(.diverged)
    status.trials.failed = count(.failed)
    status.trials.running = count(.running)
    status.trials.pending = count(.pending)
    status.elapsedSeconds = Double(step * 3)
    status.secondsLeft = Double((Self.trialCount - finished) * 3)
    status.trialsPerHour = 1200
    status.workers = workers
    return status
  }

  /// The status of a study that has just started.
  static func status(planned: Int) -> StudyStatus {
    var status = StudyStatus(study: "synthetic", generation: 1, trials: [], time: 0)
    status.trials.planned = planned
    status.trials.pending = planned
    status.advance(to: 0)
    return status
  }

  private var workers: [StudyStatus.Worker] {
    let running = trials.filter { $0.state == .running }
    return (0..<Self.workerCount).map { index in
      let trial = running.indices.contains(index) ? running[index] : nil
      let fraction = trial.map { Double((step - $0.number + 60) % 60) / 60 }
      var worker = StudyStatus.Worker(name: "worker-\(index)", host: "lab\(index / 10)", pid: 1, threads: 1)
      worker.trial = trial?.id
      worker.fraction = fraction
      worker.description = fraction.map { "epoch \(1 + Int($0 * 5))/5, loss 0.31" }
      worker.finished = step / Self.workerCount
      worker.isSilent = index == 3
      worker.secondsSinceLastSeen = index == 3 ? 12 : 0
      return worker
    }
  }
}
