/// The part of a machine's cores or GPUs that each worker of a study occupies; see `MachineShares`.
package struct ResourceReservation: Codable, Sendable, Equatable {
  package enum Resource: String, Codable, Sendable {
    case cores
    case gpus = "GPUs"
  }

  /// The words by which the messages of other studies name this one.
  private(set) var study = "another study"

  let resource: Resource

  /// The number of cores, or of workers that the GPUs take.
  let capacity: Int

  let unitsPerWorker: Int

  /// Whether a worker starts only when its part is free. `false` if the user has chosen the number of workers.
  let isRequired: Bool

  package init(of resource: Resource, capacity: Int, unitsPerWorker: Int, isRequired: Bool) {
    self.resource = resource
    self.capacity = capacity
    self.unitsPerWorker = min(unitsPerWorker, capacity)
    self.isRequired = isRequired
  }

  /// Returns the reservation for the study with this output directory. Names of studies need not be unique.
  package func naming(_ directory: String) -> ResourceReservation {
    var named = self
    named.study = "the study in \(directory)"
    return named
  }
}
