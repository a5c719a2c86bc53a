/// The wall-clock time that a trial spends in each of its phases.
final class PhaseTimer {
  enum Phase {
    case training, evaluation

    /// Waiting for the outputs of frozen layers.
    case features
  }

  private var totals: [Phase: Double] = [:]
  private var current: Phase?
  private var start = ContinuousClock.now

  /// The seconds of a phase until now.
  subscript(phase: Phase) -> Double {
    totals[phase, default: 0] + (phase == current ? (ContinuousClock.now - start) / .seconds(1) : 0)
  }

  /// Adds the seconds of earlier attempts.
  func add(_ seconds: Double, to phase: Phase) {
    totals[phase, default: 0] += seconds
  }

  /// Counts the time of `body` for a phase, except that of nested calls.
  func measure<Value>(_ phase: Phase, _ body: () throws -> Value) rethrows -> Value {
    let outer = current
    begin(phase)
    defer { begin(outer) }
    return try body()
  }

  private func begin(_ phase: Phase?) {
    if let current { totals[current] = self[current] }
    current = phase
    start = .now
  }
}
