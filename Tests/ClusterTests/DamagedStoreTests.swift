import Cluster
import Coordination
import Files
import Foundation
import Randomness
import SQLite
import TestKit
import Testing

/// A damaged `study.sqlite` is rejected with a single-line error and left unchanged, unless the damage does not affect
/// its content.
final class DamagedStoreTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "damage-\(UUID().uuidString)")

  private var file: URL { directory.appending(path: StudyStore.fileName) }

  private let sweep: Sweep
  private let originalBytes: Data
  private let content: [String]

  /// A study in progress with a result, a failure, a leased and a pending trial.
  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    sweep = try Sweep(
      name: "study", studyText: "text of the study",
      trials: (0..<4).map { PlannedTrial(id: "t\($0)", payload: Data("payload of \($0)".utf8)) })
    do {
      let store = try StudyStore(directory: directory, sweep: sweep)
      _ = try store.beginGeneration()
      let attempts = (0..<4).map { TrialAttempt(trialNumber: $0, number: 1) }
      try store.apply([
        .leased(attempts[0], worker: "a"), .leased(attempts[1], worker: "b"), .leased(attempts[2], worker: "c"),
        .accepted(
          ResultReport(
            attempt: attempts[0], requestNumber: 1, digest: "d", kind: .diverged, payload: Data("result".utf8)),
          worker: "a"),
        .mismatched(
          ResultReport(
            attempt: attempts[0], requestNumber: 1, digest: "e", kind: .done, payload: Data("other".utf8)),
          worker: "b"),
        .failed(attempts[1], failures: 1, reason: "reason", domains: [], state: .backoff),
      ])
    }
    // Small pages make the file small enough to test all truncations with `--thorough`.
    let compactCopy = directory.appending(path: "compact").path
    let database = try Database(path: directory.appending(path: StudyStore.fileName).path)
    try database.execute("PRAGMA page_size = 512")
    try database.execute("VACUUM INTO ?", [compactCopy])
    originalBytes = try Data(contentsOf: URL(filePath: compactCopy))
    for suffix in ["", "-wal", "-shm"] {
      try? FileManager.default.removeItem(atPath: directory.path + "/" + StudyStore.fileName + suffix)
    }
    try originalBytes.write(to: directory.appending(path: StudyStore.fileName))
    content = try Self.content(directory, sweep)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  /// All data that affects a study.
  private static func content(_ directory: URL, _ sweep: Sweep) throws -> [String] {
    let study = try StoredStudy(directory: directory)
    let entries = try StudyStore(directory: directory, sweep: sweep).trials()
    return entries.map { "\($0)" } + study.trials.map { "\($0)" } + study.sweep.trials.map { "\($0)" }
      + [study.sweep.name, study.sweep.fingerprint, study.sweep.studyText, "\(study.generation)"]
  }

  /// - Returns: whether the file was rejected.
  private func isRejected(_ bytes: Data, _ description: String) throws -> Bool {
    try bytes.write(to: file)
    defer {
      for suffix in ["-wal", "-shm"] {
        try? FileManager.default.removeItem(atPath: file.path + suffix)
      }
    }
    do {
      #expect(
        try Self.content(directory, sweep) == content, "\(description): read without an error, but with other content")
      return false
    } catch let error as HeatsweepError {
      #expect(error.description.hasPrefix("\(file.path): "), "\(description)")
      #expect(!error.description.contains("\n"), "\(description)")
      #expect(try Data(contentsOf: file) == bytes, "\(description): the file was changed")
      return true
    }
  }

  @Test func `truncated file is rejected`() throws {
    // Within the header, around the end of each page, and some lengths in between.
    for length in 0..<originalBytes.count
    where isThorough || length <= 100 || [511, 0, 1].contains(length % 512) || length.isMultiple(of: 13) {
      let isRejected = try isRejected(originalBytes.prefix(length), "truncated to \(length) bytes")
      #expect(isRejected, "truncated to \(length) bytes")
    }
    let isOriginalRejected = try isRejected(originalBytes, "original")
    #expect(!isOriginalRejected)
  }

  /// A truncated log loses the latest changes and keeps the earlier ones.
  @Test func `truncated write-ahead log gives an earlier state`() throws {
    let log = URL(filePath: file.path + "-wal")
    let store = try StudyStore(directory: directory, sweep: sweep)
    var states = [try store.trials()]
    let leased = DurableChange.leased(TrialAttempt(trialNumber: 3, number: 1), worker: "d")
    for change in [leased, .requeued(trial: 3), .requeued(trial: 2)] {
      try store.apply([change])
      states.append(try store.trials())
    }
    let database = try Data(contentsOf: file)
    let written = try Data(contentsOf: log)
    let copy = directory.appending(path: "copy")
    var seenStates = Set<Int>()
    for length in stride(from: 0, through: written.count, by: 61) {
      try? FileManager.default.removeItem(at: copy)
      try FileManager.default.createDirectory(at: copy, withIntermediateDirectories: false)
      try database.write(to: copy.appending(path: StudyStore.fileName))
      try written.prefix(length).write(to: copy.appending(path: "\(StudyStore.fileName)-wal"))
      let entries = try StudyStore(directory: copy, sweep: sweep).trials()
      seenStates.insert(
        try #require(states.firstIndex(of: entries), "\(length) bytes of the log give an unknown state"))
    }
    #expect(seenStates.count > 2)
    withExtendedLifetime(store) {}
  }

  @Test func `file with a changed header bit is rejected or unaffected`() throws {
    for bit in 0..<800 {
      try flip(bit)
    }
  }

  @Test func `file with a changed bit is rejected or unaffected`() throws {
    var random = SplitMix64(seed: 7)
    var rejectedCount = 0
    for _ in 0..<500 {
      if try flip(Int.random(in: 0..<8 * originalBytes.count, using: &random)) { rejectedCount += 1 }
    }
    // Parts of the file are unused.
    #expect((50..<500).contains(rejectedCount))
  }

  /// Random bits rarely hit a value in a small file, so all bits of some values are tested.
  @Test func `file with a changed bit in a value is rejected`() throws {
    for text in ["result", "reason", "text of the study", "payload of 3", "pending", "backoff", "study"] {
      let range = try #require(originalBytes.range(of: Data(text.utf8), options: .backwards))
      for bit in 8 * range.lowerBound..<8 * range.upperBound {
        let isRejected = try flip(bit)
        #expect(isRejected, "bit \(bit) of '\(text)'")
      }
    }
  }

  @discardableResult private func flip(_ bit: Int) throws -> Bool {
    var bytes = originalBytes
    bytes[bit / 8] ^= 1 << (bit % 8)
    return try isRejected(bytes, "bit \(bit)")
  }
}
