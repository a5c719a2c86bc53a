import Cluster
import Processes

/// Chooses the `WorkerPlan` of a host by a test of its GPUs, without blocking.
///
/// The test is like a worker to the host's owner, so it runs only while the host is available. It is repeated each time
/// that the host becomes so, since the owner may have been using the GPUs.
struct PlanFinder {
  private enum State {
    case untested
    case testing(PipedProcess)
    case tested(UsableGPUs, at: Duration)
  }

  /// The interval between tests if the host has to use a GPU, and has none.
  private static let retryInterval = Duration.seconds(60)

  private let configuration: AgentConfiguration
  private var state = State.untested

  init(_ configuration: AgentConfiguration) {
    self.configuration = configuration
  }

  /// The result of the latest test; `nil` if there is none.
  var gpus: UsableGPUs? { if case .tested(let gpus, _) = state { gpus } else { nil } }

  /// `nil` if the configuration has no workers.
  var plan: WorkerPlan? { configuration.plans.prefix((gpus?.count ?? 0) + 1).last }

  /// The reason why the host cannot run workers; `nil` unless it lacks a required GPU.
  var problem: String? { configuration.device == .gpu && gpus?.count == 0 ? gpus?.description : nil }

  /// Forgets the result, and ends a test that is running.
  mutating func reset() {
    state = .untested
  }

  /// Advances the test, and returns whether `plan` and `problem` are known.
  mutating func poll(at now: Duration) throws -> Bool {
    guard configuration.plans.count > 1 else { return true }
    switch state {
    case .tested(_, let time) where problem == nil || now - time < Self.retryInterval: return true
    case .untested, .tested:
      let command = UsableGPUs.command(program: AgentConfiguration.programPath, python: configuration.python)
      let process = try PipedProcess(
        ["/bin/sh", "-c", configuration.execCommand, "sh"] + command, environment: configuration.environment,
        startsNewSession: true)
      process.isReapedOnRelease = false
      state = .testing(process)
      return false
    case .testing(let process):
      _ = process.read()
      guard let status = process.exitStatus else { return false }
      state = .tested(UsableGPUs(output: process.outputText, status: status), at: now)
      return true
    }
  }
}
