import Cluster
import Coordination
import Foundation
import Processes
import Terminal
import Testing

/// The state of a study derived from events, and its display on terminals and in logs.
struct DisplayTests {
  /// A sweep of three trials. The first one is half done after ten seconds.
  private func sweep(workers: Int = 1) -> StudyStatus {
    var status = StudyStatus(study: "s", generation: 1, trials: Self.trials(3), time: 0)
    for number in 0..<workers {
      status.apply(.joined(worker(number)), at: 0)
      if number < 3 { status.apply(assigned(number, to: number), at: 0) }
    }
    status.apply(progressed(0, 0), at: 0)
    status.apply(progressed(0, 0.5), at: 10)
    status.advance(to: 10)
    return status
  }

  private static func trials(_ count: Int, _ state: TrialState = .pending) -> [StoredTrial] {
    (0..<count).map { StoredTrial(PlannedTrial(number: $0, id: "trial-\($0)", payload: Data()), state: state) }
  }

  private func worker(_ number: Int) -> Event.Worker {
    Event.Worker(identity: PeerIdentity("\(number)"), name: "worker-\(number)", host: "h", pid: 1, threads: 1)
  }

  private func attempt(_ trial: Int) -> Event.Attempt {
    Event.Attempt(trialID: "trial-\(trial)", trialNumber: trial, number: 1)
  }

  private func assigned(_ trial: Int, to number: Int) -> Event {
    .assigned(attempt(trial), worker(number), backupReason: nil)
  }

  private func progressed(_ trial: Int, _ fraction: Double) -> Event {
    .progressed(attempt(trial), worker(0), fraction: fraction, description: "epoch 1/2")
  }

  private func finished(_ trial: Int, _ seconds: Double, on number: Int = 0) -> Event {
    .finished(attempt(trial), worker(number), seconds: seconds, kind: .done)
  }

  @Test func `backup is shown as a trial of its worker`() throws {
    var status = sweep(workers: 5)

    func trials() -> [String?] {
      status.workers.map(\.trial)
    }

    func line(for event: Event) -> String? {
      var lines: [String] = []
      PlainDisplay { lines.append($0) }.handle(event, status: status)
      return lines.first
    }

    // The fourth worker also gets the first trial.
    let backup = Event.assigned(attempt(0), worker(3), backupReason: "worker-0 does not respond")
    status.apply(backup, at: 0)
    #expect(line(for: backup) == "trial-0 is also assigned to worker-3: worker-0 does not respond")
    #expect(trials() == ["trial-0", "trial-1", "trial-2", "trial-0", nil] && status.trials.running == 3)
    status.apply(.stopped(attempt(0), worker(0)), at: 0)
    #expect(trials() == [nil, "trial-1", "trial-2", "trial-0", nil] && status.trials.running == 3)
    status.apply(.failed(attempt(0), worker(3), reason: "r", willRetry: true), at: 0)
    #expect(trials()[3] == nil && status.trials.retrying == 1)
  }

  private final class Screen {
    var text = ""
    var size = (columns: 80, rows: 24)
  }

  @Test func `remaining time is estimated from running, then from finished trials`() {
    var status = sweep()
    // Half a trial took ten seconds, and two and a half are left.
    #expect(status.secondsLeft == 50)
    status.apply(finished(0, 12), at: 12)
    #expect(status.secondsLeft == 24)
    #expect(status.trials.finished == 1)
  }

  @Test func `remaining time of a long trial and its replicates follows from its progress`() {
    let ids = ["short-0", "short-1", "long-0", "long-1"]
    let trials = ids.enumerated().map { StoredTrial(PlannedTrial(number: $0, id: $1, payload: Data())) }
    let attempts = ids.enumerated().map { Event.Attempt(trialID: $1, trialNumber: $0, number: 1) }
    var status = StudyStatus(study: "s", generation: 1, trials: trials, time: 0)
    status.apply(.joined(worker(0)), at: 0)
    status.apply(.assigned(attempts[0], worker(0), backupReason: nil), at: 0)
    status.apply(.finished(attempts[0], worker(0), seconds: 2, kind: .done), at: 2)
    status.apply(.assigned(attempts[2], worker(0), backupReason: nil), at: 2)
    // The time for reading the images does not count.
    for (time, fraction) in [(3.0, 0.0), (50, 0), (51, 0.001)] {
      status.apply(.progressed(attempts[2], worker(0), fraction: fraction, description: ""), at: time)
    }
    status.advance(to: 51)
    #expect(status.secondsLeft == 2001)
  }

  @Test func `trial counts follow the events`() {
    var status = sweep()
    status.apply(.failed(attempt(1), worker(0), reason: "r", willRetry: true), at: 11)
    #expect(status.trials.finished == 0 && status.trials.retrying == 1 && status.trials.pending == 2)
    status.apply(.failed(attempt(1), worker(0), reason: "r", willRetry: false), at: 11)
    #expect(status.trials.failed == 1 && status.trials.finished == 1)
    #expect(status.incidents.failuresRetried == 1 && status.incidents.trialsFailed == 1)
    status.apply(.finished(attempt(0), worker(0), seconds: 10, kind: .diverged), at: 12)
    #expect(status.trials.diverged == 1 && status.trials.finished == 2 && status.trials.running == 0)
    // A late result.
    status.apply(finished(1, 10), at: 12)
    #expect(status.trials.failed == 0 && status.trials.done == 1 && status.trials.finished == 2)
    #expect(status.failures.isEmpty)
  }

  @Test func `worker list shows the current trials`() {
    var status = sweep(workers: 2)

    func trials() -> [String?] {
      status.workers.map(\.trial)
    }

    #expect(trials() == ["trial-0", "trial-1"])
    status.apply(.requeued(attempt(1), worker(1), reason: nil), at: 0)
    #expect(trials() == ["trial-0", nil] && status.trials.pending == 2)
    // Another worker delivers the result.
    status.apply(finished(0, 1, on: 1), at: 0)
    #expect(trials() == [nil, nil])
    status.apply(.suspect(worker(1), silentSeconds: 5), at: 20)
    status.advance(to: 22)
    #expect(status.workers.map(\.secondsSinceLastSeen) == [0, 7])
    status.apply(.lost(worker(1), holding: nil, reason: "silent"), at: 40)
    #expect(status.workers.map(\.name) == ["worker-0"])
  }

  @Test func `remaining time accounts for idle workers at the end`() {
    var status = sweep(workers: 8)
    status.apply(finished(1, 10), at: 10)
    status.apply(finished(2, 10), at: 10)
    // Half a trial is left for one worker, which needed ten seconds for the first half.
    #expect(status.secondsLeft == 10)
    for number in 0..<8 {
      status.apply(.left(worker(number)), at: 0)
    }
    #expect(status.secondsLeft == nil)
  }

  /// Trials that were almost done when the coordinator restarted do not show how long a full trial takes.
  @Test func `remaining time after a restart is based on full trials`() {
    var status = StudyStatus(study: "s", generation: 2, trials: Self.trials(3, .leased), time: 0)
    status.apply(.joined(worker(0)), at: 0)
    status.apply(.reattached(attempt(0), worker(0)), at: 10)
    // The result was finished before the restart.
    status.apply(finished(0, 0.01), at: 10)
    #expect(status.secondsLeft == nil)
    status.apply(.reattached(attempt(1), worker(0)), at: 10)
    for fraction in [0.75, 0.9] {
      status.apply(progressed(1, fraction), at: 11)
    }
    status.apply(finished(1, 5), at: 15)
    // A quarter of a trial took five seconds, and one trial is left.
    #expect(status.secondsLeft == 20)
    // The same throughput is shown for the worker.
    #expect(status.workers[0].trialsPerHour == 180 && status.workers[0].finished == 2)
  }

  /// The remaining time equals the number of remaining trials divided by the throughput.
  @Test func `throughput and remaining time are consistent`() throws {
    var status = StudyStatus(study: "s", generation: 1, trials: Self.trials(15), time: 0)
    for number in 0..<8 {
      status.apply(.joined(worker(number)), at: 0)
      status.apply(assigned(number, to: number), at: 0)
    }
    // The first of eight workers is done after 30 s.
    status.apply(finished(0, 30), at: 30)
    let trialsPerHour = try #require(status.trialsPerHour)
    let secondsLeft = try #require(status.secondsLeft)
    #expect(abs(14 / trialsPerHour * 3600 - secondsLeft) < 1e-9)
  }

  @Test func `worker throughput includes the running trial`() {
    var status = sweep()

    func throughput(at time: Double) -> Double? {
      status.advance(to: time)
      return status.workers[0].trialsPerHour
    }

    // Half of a trial took ten seconds.
    #expect(throughput(at: 30) == 180)
    status.apply(finished(0, 100), at: 100)
    status.apply(assigned(1, to: 0), at: 100)
    #expect(throughput(at: 150) == 36)
    // A single progress report has no effect.
    status.apply(progressed(1, 0), at: 110)
    #expect(throughput(at: 150) == 36)
    status.apply(progressed(1, 0.5), at: 160)
    #expect(throughput(at: 160) == 36)
    status.apply(progressed(1, 0.8), at: 170)
    #expect(throughput(at: 170) == 40.5)
  }

  @Test func `plain display prints a line per event`() {
    var lines: [String] = []
    let display = PlainDisplay { lines.append($0) }
    var status = sweep()

    func handle(_ event: Event, at time: Double) {
      status.apply(event, at: time)
      display.handle(event, status: status)
    }

    handle(.began, at: 0)
    display.refresh(status)
    handle(finished(0, 12), at: 12)
    handle(.failed(attempt(1), worker(0), reason: "why", willRetry: false), at: 12)
    handle(.hostChanged(Event.Host(name: "lab1", state: "no answer", isRunning: false, secondsUntilRetry: 4)), at: 12)
    #expect(status.hosts?.map(\.name) == ["lab1"])
    handle(.hostRemoved(name: "lab1"), at: 12)
    #expect(status.hosts == nil)
    handle(.ended(seconds: 20, error: nil), at: 20)
    #expect(
      lines == [
        "s: 3 trials", "trial-0 done in 12 s on worker-0 (1/3, 24 s left)",
        "trial-1 failed on worker-0: why; not retried (2/3)", "lab1: no answer; retrying in 4 s",
        "2/3 trials finished, 1 failed, in 20 s",
      ])
    #expect(lines.allSatisfy { !$0.contains("\u{1B}") })
  }

  @Test func `plain display counts shared features at growing intervals, and then reports every minute`() {
    var lines: [String] = []
    let display = PlainDisplay { lines.append($0) }
    var status = StudyStatus(study: "s", generation: 1, trials: Self.trials(3), time: 0)
    for number in 0..<3 {
      status.apply(.joined(worker(number)), at: 0)
      status.apply(assigned(number, to: number), at: 0)
    }
    var times: [Int] = []
    for second in 1...400 {
      let time = Double(second)
      // One worker waits, and another one has a later part of the images.
      let setups = [("waiting", 1)] + [second + 20, second].map { ("features, \($0)/128 images", Double($0) / 128) }
      for (number, (text, fraction)) in setups.enumerated() {
        let event: Event =
          second <= 100
          ? .progressed(attempt(number), worker(number), fraction: 0, description: text, setupFraction: fraction)
          : .progressed(attempt(number), worker(number), fraction: 0.9, description: "evaluating")
        status.apply(event, at: time)
      }
      status.advance(to: time)
      display.refresh(status)
      if lines.count > times.count { times.append(second) }
    }
    #expect(times == [10, 30, 70, 130, 190, 250, 310, 370])
    #expect(lines.first == "0/3 trials finished, 3 running: features, 10/128 images (1 min 58 s left in this step)")
    #expect(lines.last == "0/3 trials finished, 3 running: evaluating (30 s left)")
  }

  @Test func `time for shared features counts once`() {
    var status = StudyStatus(study: "s", generation: 1, trials: Self.trials(4), time: 0)
    status.apply(.joined(worker(0)), at: 0)

    func computeFeatures(_ trial: Int, _ fraction: Double, at time: Double) {
      status.apply(
        .progressed(attempt(trial), worker(0), fraction: 0, description: "", setupFraction: fraction), at: time)
      status.advance(to: time)
    }

    status.apply(assigned(0, to: 0), at: 0)
    computeFeatures(0, 0, at: 0)
    computeFeatures(0, 1, at: 200)
    status.apply(finished(0, 210), at: 210)
    #expect(status.secondsLeft == 30)
    // The next trial needs other features, of which a quarter takes 20 s.
    status.apply(assigned(1, to: 0), at: 210)
    computeFeatures(1, 0, at: 210)
    computeFeatures(1, 0.25, at: 230)
    #expect(status.secondsLeft == 90)
  }

  /// Reports are sent only once per second, so that a short trial may be evaluating by its first one.
  @Test func `new trial counts as a whole, whatever its first report says`() {
    var status = StudyStatus(study: "s", generation: 1, trials: Self.trials(3), time: 0)
    status.apply(.joined(worker(0)), at: 0)
    status.apply(assigned(0, to: 0), at: 0)
    status.apply(progressed(0, 0.9), at: 1)
    status.apply(finished(0, 5), at: 5)
    #expect(status.secondsLeft == 10)
  }

  @Test func `worker stays listed when its previous process is lost`() {
    var status = sweep()
    var successor = worker(0)
    successor.identity = PeerIdentity("successor")
    status.apply(.joined(successor), at: 11)
    status.apply(.suspect(worker(0), silentSeconds: 5), at: 15)
    status.apply(.lost(worker(0), holding: attempt(0), reason: "silent"), at: 40)
    #expect(status.workers.map(\.isSilent) == [false])
  }

  @Test func `host whose workers are not connected is named`() {
    var status = sweep(workers: 0)
    status.apply(
      .hostChanged(Event.Host(name: "lab1", state: "running 1 worker", isRunning: true, secondsUntilRetry: nil)), at: 11
    )
    #expect(status.lines.contains("lab1: running 1 worker, not connected to the coordinator"))
  }

  @Test func `terminal display updates a line per worker in place`() {
    let screen = Screen()
    let display = TerminalDisplay(hasColor: false, size: { screen.size }, write: { screen.text += $0 })
    let status = sweep()
    display.refresh(status)
    #expect(screen.text.contains("worker-0  trial-0  [#####-----]  50%  epoch 1/2  20 s/trial"))
    #expect(screen.text.contains("0/3 trials"))
    #expect(!screen.text.contains("m"), "colors are disabled")
    screen.text = ""
    display.refresh(status)
    // The cursor moves up one line, and the screen is cleared from there.
    #expect(screen.text.contains("\r\u{1B}[1A\u{1B}[J"))
  }

  @Test func `terminal display clears wrapped lines after a resize`() {
    let screen = Screen()
    let display = TerminalDisplay(hasColor: false, size: { screen.size }, write: { screen.text += $0 })
    let status = sweep()
    display.refresh(status)
    screen.size.columns = 30
    screen.text = ""
    display.refresh(status)
    // The two lines of 80 columns take five rows of 30 columns.
    #expect(screen.text.contains("\u{1B}[3A") || screen.text.contains("\u{1B}[4A"))
    let lines = screen.text.components(separatedBy: "\u{1B}[J")[1].split(separator: "\n")
    #expect(lines.allSatisfy { $0.replacing("\u{1B}[?2026l", with: "").count < 30 })
  }

  @Test(arguments: [(55, "[#####-----]  50%  epoch 1/2"), (45, "[#####-----]  50%")])
  func `narrow terminal shows no times without their unit`(columns: Int, end: String) {
    let screen = Screen()
    screen.size.columns = columns
    let display = TerminalDisplay(hasColor: false, size: { screen.size }, write: { screen.text += $0 })
    display.refresh(sweep())
    #expect(screen.text.contains("worker-0  trial-0  \(end)\n"), "\(screen.text)")
  }

  @Test(arguments: [80, 30])
  func `silent worker is yellow however its line is truncated`(columns: Int) {
    let screen = Screen()
    screen.size.columns = columns
    let display = TerminalDisplay(hasColor: true, size: { screen.size }, write: { screen.text += $0 })
    var status = sweep(workers: 2)
    status.apply(.suspect(worker(1), silentSeconds: 5), at: 10)
    display.refresh(status)
    #expect(screen.text.contains("\u{1B}[2mworker-0"))
    #expect(screen.text.contains("\u{1B}[33mworker-1"))
  }

  @Test func `terminal display counts workers that do not fit`() {
    let screen = Screen()
    screen.size.rows = 5
    let display = TerminalDisplay(hasColor: true, size: { screen.size }, write: { screen.text += $0 })
    display.refresh(sweep(workers: 20))
    #expect(screen.text.components(separatedBy: "\n").count == 4)
    #expect(screen.text.contains("... and 18 more workers"))
    #expect(screen.text.contains("0/3 trials"))
  }
}
