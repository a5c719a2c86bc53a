/// What an agent has observed on its host.
package struct HostConditions: Equatable {
  /// Whether the host's users and the host file allow workers now.
  package var availability = HostAvailability.available

  /// The number of workers that the host's `WorkerPlan` has.
  package var workerCount = Int.max

  /// The number of workers for which other users leave cores free.
  package var maxWorkers = Int.max

  /// The free space for the checkpoints of the workers.
  package var freeBytes = Int.max

  package init() {}
}
