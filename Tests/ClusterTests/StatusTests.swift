import Cluster
import Foundation
import Processes
import Terminal
import Testing

/// The status of a study as JSON and text.
struct StudyStatusTests {
  @Test func `JSON uses snake case`() throws {
    let status = try StatusSample.status()
    #expect(status.trials.finished == 5 && !status.isComplete)
    #expect(status.workers[0].trialsPerHour == 3.25 && status.workers[1].trial == nil)
    let bytes = try status.json(isPretty: false)
    #expect(!bytes.contains(UInt8(ascii: "\n")))
    let expected = try JSONSerialization.jsonObject(with: Data(StatusSample.json.utf8)) as? NSDictionary
    #expect(try JSONSerialization.jsonObject(with: bytes) as? NSDictionary == expected)
    #expect(try StudyStatus(json: status.json(isPretty: true)) == status)
  }

  @Test(arguments: ["", "[]", "{}", "{\"study\":1}", "nonsense"])
  func `invalid JSON is an error`(text: String) {
    #expect(throws: DecodingError.self) { try StudyStatus(json: Data(text.utf8)) }
  }

  @Test func `text contains all parts of the status`() throws {
    #expect(
      try StatusSample.status().lines == [
        "sample: running, 5/10 trials finished after 1 h 00 min, 4.0 trials/h, 1 h 30 min left",
        "  done 3, diverged 1, failed 1, running 1, pending 4 (1 retrying)",
        "  subset: the first trial of each arm", "workers: 2",
        "  worker-1   lab1     NVIDIA A100  t5    50%  epoch 1/2  3.3/h  last seen 0.4 s ago",
        "  worker-22  lab-two  CPU          idle                         last seen 12 s ago (silent)",
        "incidents: 1 worker lost, 1 trial requeued, 2 failures retried, 1 duplicate result",
        // Control characters are replaced.
        "t3: failed after 3 attempts: no  [2Jluck", "WARNING: 1 result differed from the accepted one",
      ])
  }

  @Test func `status of a finished study has two lines`() throws {
    let status = try StatusSample.status { status in
      status.state = .complete
      status.subset = nil
      status.trials.planned = 2
      status.trials.done = 2
      status.trials.diverged = 0
      status.trials.failed = 0
      status.trials.running = 0
      status.trials.pending = 0
      status.trials.retrying = 0
      status.elapsedSeconds = nil
      status.trialsPerHour = nil
      status.secondsLeft = nil
      status.workers = []
      status.failures = []
      status.incidents = IncidentCounts()
    }
    #expect(
      status.lines == [
        "sample: complete, 2/2 trials finished", "  done 2, diverged 0, failed 0, running 0, pending 0",
      ])
  }

  @Test(arguments: [0, 1]) func `study that was stopped after its last trial stays so`(cancelled: Int) throws {
    var status = try StatusSample.status { $0.state = .stopped }
    (status.trials.diverged, status.trials.failed) = (0, 0)
    (status.trials.done, status.trials.cancelled) = (10 - cancelled, cancelled)
    status.end()
    #expect(status.state == .stopped)
  }

  @Test(arguments: [
    (10, 0, 0, StudyState.complete), (9, 0, 0, .stopped), (3, 0, 7, .incomplete), (0, 0, 10, .incomplete),
    (8, 1, 1, .failed), (7, 1, 1, .stopped),
  ])
  func `state follows from the trials`(done: Int, failed: Int, cancelled: Int, state: StudyState) throws {
    var trials = try StatusSample.status().trials
    trials.diverged = 0
    trials.done = done
    trials.failed = failed
    trials.cancelled = cancelled
    #expect(StudyState(endedWith: trials) == state)
  }

  @Test func `omitted list entries are counted`() throws {
    let lines = try StatusSample.status { status in
      status.omittedWorkers = 7
      status.omittedFailures = 5
    }.lines
    #expect(lines.contains("workers: 9") && lines.contains("  ... and 7 more"))
    #expect(lines.contains("... and 5 more failures"))
  }
}

/// A status as sent by a coordinator.
enum StatusSample {
  static let json = """
    {"state":"running","generation":2,
    "failures":[{"attempts":3,"is_final":true,"reason":"no \\u001b[2Jluck","trial":"t3"}],
    "incidents":{"result_mismatches":1,"duplicate_results":1,"failures_retried":2,"trials_failed":1,
    "trials_requeued":1,"workers_lost":1},"may_have_workers":false,
    "subset":"the first trial of each \
    arm","elapsed_seconds":3600,
    "seconds_left":5400,"study":"sample","time":1700000000.5,"trials":{"diverged":1,"done":3,"retrying":1,"failed":1,
    "pending":4,"planned":10,"running":1,"pruned":0,"cancelled":0},
    "trials_per_hour":4,"omitted_failures":0,"omitted_workers":0,
    "workers":[{"description":"epoch 1/2","finished":4,"fraction":0.5,"gpu":"NVIDIA \
    A100","host":"lab1","is_silent":false,"name":"worker-1",
    "pid":7,"seconds_since_last_seen":0.4,"threads":2,"trial":"t5","trials_per_hour":3.25},{"finished":0,
    "host":"lab-two","is_silent":true,"name":"worker-22","pid":8,"seconds_since_last_seen":12,"threads":1}]}
    """

  static func status(_ change: (inout StudyStatus) -> Void = { _ in }) throws -> StudyStatus {
    var status = try StudyStatus(json: Data(json.utf8))
    change(&status)
    return status
  }
}

/// The output of `status --watch`.
final class StatusWatchTests {
  private struct Watched: WatchedStatus {
    let status: StudyStatus
    var resultLines: [String] = []

    func encode(to encoder: any Encoder) throws {
      try status.encode(to: encoder)
    }
  }

  private var text = ""
  private var size = (columns: 80, rows: 24)

  private func watch(_ mode: StatusWatch.Mode) -> StatusWatch {
    StatusWatch(mode: mode, size: { self.size }, write: { self.text += $0 })
  }

  @Test func `line mode prints only changes`() throws {
    var watch = watch(.lines)
    try watch.show(Watched(status: StatusSample.status()))
    try watch.show(Watched(status: StatusSample.status { $0.elapsedSeconds = 3601 }))
    try watch.show(Watched(status: StatusSample.status { $0.trials.done += 1 }))
    let lines = text.split(separator: "\n")
    #expect(lines.count == 2)
    #expect(lines[0].hasPrefix("sample: running, 5/10 trials finished") && lines[0].hasSuffix("; 2 workers"))
    #expect(lines[1].hasPrefix("sample: running, 6/10 trials finished"))
    #expect(!text.contains("\u{1B}"))
  }

  @Test func `line mode prints results when they change, and their details at the end`() throws {
    var watch = watch(.lines)
    for best in ["best: a", "best: a", "best: b"] {
      try watch.show(Watched(status: StatusSample.status(), resultLines: [best, "  details"]))
    }
    #expect(text.split(separator: "\n").dropFirst() == ["best: a", "best: b"])
    try watch.show(Watched(status: StatusSample.status { $0.state = .stopped }, resultLines: ["best: b", "  details"]))
    #expect(text.hasSuffix("\nbest: b\n  details\n"))
  }

  @Test func `screen mode wraps a link instead of cutting it off`() throws {
    var watch = watch(.screen)
    let link = String(repeating: "x", count: 100)
    for _ in 0..<2 {
      try watch.show(Watched(status: StatusSample.status(), resultLines: [link]))
    }
    // The status has nine rows, and the link two.
    #expect(text.contains(link) && text.contains("\r\u{1B}[11A\u{1B}[J"))
  }

  @Test func `JSON mode prints an object per line`() throws {
    var watch = watch(.json)
    for _ in 0..<2 {
      try watch.show(Watched(status: StatusSample.status()))
    }
    let lines = text.split(separator: "\n")
    #expect(lines.count == 2)
    for line in lines {
      #expect(try StudyStatus(json: Data(line.utf8)) == StatusSample.status())
    }
  }

  @Test func `screen mode updates in place`() throws {
    var watch = watch(.screen)
    try watch.show(Watched(status: StatusSample.status()))
    #expect(!text.contains("\u{1B}[J"), "the first output clears nothing")
    #expect(text.hasSuffix("\n\u{1B}[?2026l"))
    text = ""
    try watch.show(Watched(status: StatusSample.status()))
    // The cursor moves up nine lines, of which the first was truncated.
    #expect(text.contains("\r\u{1B}[9A\u{1B}[J"))
    let drawn = text.components(separatedBy: "\u{1B}[J")[1].split(separator: "\n")
    #expect(drawn.dropLast().allSatisfy { $0.count < 80 })
    text = ""
    size.columns = 40
    try watch.show(Watched(status: StatusSample.status()))
    // Lines of 80 columns wrap at 40.
    #expect(text.contains(/\u{1B}\[1\dA\u{1B}\[J/))
  }

  @Test func `screen mode counts lines that do not fit`() throws {
    size.rows = 5
    var watch = watch(.screen)
    try watch.show(Watched(status: StatusSample.status()))
    let lines = text.components(separatedBy: "\n")
    #expect(lines.count == 5)
    #expect(lines[3] == "... and 6 more lines")
  }
}
