import Cluster
import Coordination
import Files
import Foundation
import SQLite
import Testing

/// Stored results after an edit of the study.
final class StudyUpdateTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "update-\(UUID().uuidString)")

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  /// - Parameter trials: such as `a=1`: the ID and the settings. Spaces separate trials.
  private func sweep(_ trials: String, text: String = "text") throws -> Sweep {
    try Sweep(
      name: "n", studyText: text,
      trials: trials.split(separator: " ").map { trial in
        let parts = trial.split(separator: "=").map(String.init)
        return PlannedTrial(id: parts[0], payload: Data("\(trial) \(text)".utf8))
      })
  }

  private func report(_ number: Int, _ digest: String) -> ResultReport {
    ResultReport(
      attempt: TrialAttempt(trialNumber: number, number: 1), requestNumber: 1, digest: digest, kind: .done,
      payload: Data(digest.utf8))
  }

  /// Creates the study and finishes some of its trials. The result of trial `a` is `result of a`, and so is the content
  /// of `models/a/weights`.
  private func create(_ sweep: Sweep, finished: [String]) throws {
    let store = try StudyStore(directory: directory, sweep: sweep)
    for (number, trial) in sweep.trials.enumerated() {
      let models = directory.appending(path: "models/\(trial.id)")
      try FileManager.default.createDirectory(at: models, withIntermediateDirectories: true)
      try Data("weights of \(trial.id)".utf8).write(to: models.appending(path: "weights"))
      guard finished.contains(trial.id) else { continue }
      try store.apply([
        .leased(TrialAttempt(trialNumber: number, number: 1), worker: "w"),
        .accepted(report(number, "result of \(trial.id)"), worker: "w"),
      ])
    }
  }

  private func update(to sweep: Sweep) throws {
    let stored = try StoredStudy(directory: directory)
    try StudyStore(directory: directory, sweep: stored.sweep).update(to: sweep, matching(sweep, in: stored))
  }

  private func matching(_ sweep: Sweep, in stored: StoredStudy) -> TrialMatching {
    func settings(_ trial: PlannedTrial) -> String {
      String(String(decoding: trial.payload, as: UTF8.self).split { "= ".contains($0) }[1])
    }

    let identities: [String?] = stored.allTrials.map { settings($0.plan) }
    return TrialMatching(of: sweep.trials, in: stored, identities: (sweep.trials.map(settings), identities))
  }

  /// Each trial of the study with its result and the content of its directory: `a: result of a, weights of a`.
  private func content() throws -> [String] {
    try StoredStudy(directory: directory).trials.map { trial in
      let result = trial.result.map { String(decoding: $0, as: UTF8.self) } ?? "-"
      let weights = directory.appending(path: "models/\(trial.id)/weights")
      return "\(trial.id): \(result), \((try? String(contentsOf: weights, encoding: .utf8)) ?? "-")"
    }
  }

  private let abc = [
    "a: result of a, weights of a", "b: result of b, weights of b", "c: result of c, weights of c",
  ]

  @Test func `new trials are added between those with results`() throws {
    try create(sweep("a=1 b=2 c=3"), finished: ["a", "b", "c"])
    let edited = try sweep("x=7 a=1 y=8 b=2 c=3 z=9", text: "edited")
    try update(to: edited)
    #expect(try content() == ["x: -, -", abc[0], "y: -, -", abc[1], abc[2], "z: -, -"])
    let stored = try StoredStudy(directory: directory)
    #expect(stored.sweep.studyText == "edited" && stored.sweep.fingerprint == edited.fingerprint)
    #expect(stored.trials.map(\.state) == [.pending, .done, .pending, .done, .done, .pending])
    // The coordinator continues with the edited study.
    let entries = try StudyStore(directory: directory, sweep: stored.sweep).trials()
    #expect(entries.map(\.resultDigest) == [nil, "result of a", nil, "result of b", "result of c", nil])
  }

  @Test func `trials that are left out are kept and return`() throws {
    try create(sweep("a=1 b=2 c=3"), finished: ["a", "b"])
    try update(to: sweep("b=2"))
    #expect(try content() == [abc[1]])
    let stored = try StoredStudy(directory: directory)
    #expect(stored.allTrials.map(\.id) == ["b", "a", "c"])
    #expect(stored.allTrials.map { $0.result != nil } == [true, true, false])
    let store = try StudyStore(directory: directory, sweep: stored.sweep)
    #expect(try store.trials().map(\.id) == ["b"])
    #expect(try StudyReader(directory: directory).changedTrials().map(\.id) == ["b"])
    try update(to: sweep("c=3 b=2 a=1"))
    #expect(try content() == ["c: -, weights of c", abc[1], abc[0]])
    #expect(try StoredStudy(directory: directory).allTrials.count == 3)
  }

  @Test func `renamed trials keep results and directories, even if they exchange their names`() throws {
    try create(sweep("a=1 b=2 c=3"), finished: ["a", "b", "c"])
    try update(to: sweep("b=1 a=2 new=3"))
    #expect(
      try content() == [
        "b: result of a, weights of a", "a: result of b, weights of b", "new: result of c, weights of c",
      ])
    #expect(!FileManager.default.fileExists(atPath: directory.appending(path: "models/c").path))
  }

  @Test func `renamed trials keep their logs`() throws {
    try create(sweep("a=1 b=2"), finished: ["a", "b"])
    let logs = StudyLogs(of: directory)
    logs.append("first", toTrial: "a")
    logs.append("second", toTrial: "b")
    try update(to: sweep("b=1 new=2"))
    #expect(logs.tail(ofTrial: "b", maxBytes: 100)?.hasSuffix("first\n") == true)
    #expect(logs.tail(ofTrial: "new", maxBytes: 100)?.hasSuffix("second\n") == true)
  }

  /// The process was killed after the first directory had its temporary name, or after the first one had its new name.
  @Test(arguments: [false, true]) func `interrupted renaming of directories is finished`(isSecondPhase: Bool) throws {
    try create(sweep("a=1 b=2"), finished: ["a", "b"])
    try update(to: sweep("b=1 a=2"))
    // Restores the state in between.
    let models = directory.appending(path: "models")

    func rename(_ source: String, _ target: String) throws {
      try FileManager.default.moveItem(at: models.appending(path: source), to: models.appending(path: target))
    }

    try rename("a", ".a")
    if !isSecondPhase { try rename("b", "a") }
    do {
      let database = try Database(path: directory.appending(path: StudyStore.fileName).path)
      for (source, target) in isSecondPhase ? [(".b", "b"), (".a", "a")] : [("a", "b"), ("b", "a")] {
        try database.execute("INSERT INTO renamed_directory VALUES (?, ?)", [source, target])
      }
    }
    _ = try StudyStore(directory: directory, sweep: sweep("b=1 a=2"))
    #expect(try content() == ["b: result of a, weights of a", "a: result of b, weights of b"])
  }

  @Test func `ID of a stored trial with other settings is a conflict`() throws {
    try create(sweep("a=1 b=2"), finished: ["a"])
    let stored = try StoredStudy(directory: directory)
    #expect(try matching(sweep("a=5 b=6"), in: stored).conflictingIDs == ["a", "b"])
    // The stored trial may have got another ID.
    #expect(try matching(sweep("a=5 old=1 b=2"), in: stored).conflictingIDs == [])
    // The ID of a result that was left out is still taken.
    try update(to: sweep("b=2"))
    #expect(try matching(sweep("a=5 b=2"), in: StoredStudy(directory: directory)).conflictingIDs == ["a"])
  }

  @Test func `attempts from before an edit are not accepted`() throws {
    try create(sweep("a=1 b=2"), finished: [])
    let attempt = TrialAttempt(trialNumber: 0, number: 1)

    func token() throws -> String {
      try StudyStore(directory: directory, sweep: StoredStudy(directory: directory).sweep).tokenGenerator()(0, 1, "")
    }

    try StudyStore(directory: directory, sweep: sweep("a=1 b=2")).apply([.leased(attempt, worker: "w")])
    let old = try token()
    // A comment alone does not change the trials.
    let study = try StoredStudy(directory: directory).sweep
    try update(to: Sweep(name: "n", studyText: "another comment", trials: study.trials))
    #expect(try token() == old && StoredStudy(directory: directory).trials[0].state == .leased)
    try update(to: sweep("b=2 a=1"))
    #expect(try token() != old)
    #expect(try StoredStudy(directory: directory).trials.map(\.state) == [.pending, .pending])
  }

  @Test func `result of a retried trial is kept until there is a new one`() throws {
    let study = try sweep("a=1 b=2")
    try create(study, finished: ["a", "b"])
    do {
      let store = try StudyStore(directory: directory, sweep: study)
      let old = try store.tokenGenerator()(0, 1, "")
      try store.retry([0])
      let entry = try store.trials()[0]
      #expect(entry.state == .pending && entry.resultDigest == nil && entry.checkpoints == [])
      #expect(try store.tokenGenerator()(0, 1, "") != old)
    }
    #expect(try content() == Array(abc.prefix(2)))
    let retried = try StoredStudy(directory: directory).trials
    #expect(retried.map(\.state) == [.pending, .done] && retried.map(\.isOutdated) == [true, false])
    let attempt = TrialAttempt(trialNumber: 0, number: 2)
    let store = try StudyStore(directory: directory, sweep: study)
    try store.apply([
      .leased(attempt, worker: "w"),
      .failed(attempt, failures: 3, reason: "r", domains: [], state: .failed),
    ])
    #expect(try content()[0] == abc[0])
    try store.requeueFailedTrials()
    try store.apply([.leased(attempt, worker: "w"), .accepted(report(0, "new"), worker: "w")])
    #expect(try content()[0] == "a: new, weights of a")
    #expect(try StoredStudy(directory: directory).trials.map(\.isOutdated) == [false, false])
  }
}
