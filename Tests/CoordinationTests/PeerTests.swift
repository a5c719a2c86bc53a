import Coordination
import Testing

/// Trials 0 to 2 share their work, and trial 3 has its own.
struct PeerTests {
  private var lab: CoordinatorLab {
    var lab = CoordinatorLab(trials: 4) { $0.peers = { $0 < 3 ? [0, 1, 2] : [] } }
    for name in ["a", "b", "c"] { lab.join(name) }
    return lab
  }

  private func assigned(in lab: CoordinatorLab) -> [Int?] {
    ["a", "b", "c"].map { lab.attempt($0)?.trialNumber }
  }

  @Test func `peers wait for the first of them, and then run at once`() throws {
    var lab = lab
    #expect(assigned(in: lab) == [0, 3, nil])
    try lab.finish("a")
    #expect(Set(assigned(in: lab)) == [1, 2, 3])
  }

  @Test func `next peer takes the place of a cancelled one`() {
    var lab = lab
    _ = lab.machine.step(.cancel(trial: 0), at: lab.now)
    lab.join("d")
    #expect(Set(assigned(in: lab) + [lab.attempt("d")?.trialNumber]) == [1, 3, nil])
  }

  @Test func `only the next peer takes the place of a pruned one`() throws {
    var lab = lab
    try lab.finish("a", kind: .pruned)
    #expect(Set(assigned(in: lab)) == [1, 3, nil])
  }
}
