import Coordination
import Foundation
import TestKit
import Testing

/// Files that the workers of several hosts compute together.
struct FileSharingTests {
  private static let fileCount = 12

  private func scenario(seed: UInt64, faults: SimulatedFaults = SimulatedFaults()) -> SimulatedScenario {
    let trial = SimulatedTrial(seconds: 6, behavior: .succeeds, sharedFileCount: Self.fileCount)
    return SimulatedScenario(
      seed: seed, trials: Array(repeating: trial, count: 6), workers: 3, hosts: 3, faults: faults)
  }

  /// For each computation of a file, its host. Expects that the scenario violates no invariant.
  private func computingHosts(in scenario: SimulatedScenario) throws -> [Int] {
    let history = try scenario.history()
    #expect(scenario.violations(in: history) == [], "seed \(scenario.seed)")
    return history.entries.compactMap { entry in
      guard case .sharedFileComputed(_, let worker) = entry.event else { return nil }
      return worker.slot
    }
  }

  @Test(arguments: UInt64(0)..<5) func `each file is computed once, and all hosts take part`(seed: UInt64) throws {
    let hosts = try computingHosts(in: scenario(seed: seed))
    #expect(hosts.count == Self.fileCount)
    #expect(Set(hosts) == [0, 1, 2])
  }

  @Test(arguments: [2.5, 3.1, 4.6, 5.2, 7.0])
  func `only the unfinished file of a lost host is repeated`(seconds: Double) throws {
    var faults = SimulatedFaults()
    faults.hostFaults[1] = .disappears(after: seconds)
    let hosts = try computingHosts(in: scenario(seed: 1, faults: faults))
    // The host may have computed a file without delivering it.
    #expect((Self.fileCount...Self.fileCount + 1).contains(hosts.count))
  }

  @Test func `checker finds a file that two workers have to compute`() throws {
    let scenario = scenario(seed: 1)
    var cluster = scenario.cluster
    cluster.faultInjector = { actions in
      actions.messages = actions.messages.map { outgoing in
        guard case .sharedFileAdvice(.download(let file)) = outgoing.message else { return outgoing }
        return OutgoingMessage(.sharedFileAdvice(.compute(key: file.name)), to: outgoing.recipient)
      }
    }
    try cluster.run()
    #expect(scenario.violations(in: cluster.history).map(\.invariant).contains(.sharedFilesAreComputedOnce))
  }

  @Test func `file that differs from the stored one is refused with a warning`() throws {
    let key = String(repeating: "a", count: 64)
    let stored = SharedFile(file: TrialFile(name: key, digest: key, size: 1), domain: FailureDomain(host: "one"))
    var lab = CoordinatorLab(trials: 1, sharedFiles: [stored]) {
      $0.fileSharing = FileSharing(isUsed: { _ in true }, maxBytes: 100)
    }
    lab.join("a", host: "two")
    let attempt = try #require(lab.attempt("a"))

    func notices(for file: TrialFile) -> [String] {
      let offer = FileOffer(attempt: attempt, file: file, kind: .shared, isInSharedDirectory: false)
      let actions = lab.send(.fileOffer(offer), from: "a")
      #expect(actions.fileTasks.isEmpty && actions.changes.isEmpty)
      return actions.events.compactMap { if case .notice(let text) = $0 { text } else { nil } }
    }

    #expect(notices(for: stored.file) == [])
    let other = TrialFile(name: key, digest: String(repeating: "b", count: 64), size: 1)
    #expect(notices(for: other).first?.contains("one has computed other values") == true)
  }

  @Test func `files beyond the size limit are not received`() throws {
    var lab = CoordinatorLab(trials: 1) { $0.fileSharing = FileSharing(isUsed: { _ in true }, maxBytes: 100) }
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    let key = String(repeating: "a", count: 64)

    func isReceived(size: Int) -> Bool {
      let file = TrialFile(name: key, digest: key, size: size)
      let offer = FileOffer(attempt: attempt, file: file, kind: .shared, isInSharedDirectory: false)
      return !lab.send(.fileOffer(offer), from: "a").fileTasks.isEmpty
    }

    #expect(!isReceived(size: 101))
    #expect(isReceived(size: 100))
  }
}
