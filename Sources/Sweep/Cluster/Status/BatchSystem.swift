/// A system that runs the coordinator and the workers of a study as jobs.
package enum BatchSystem: String, Codable, Sendable, CaseIterable {
  case slurm, kubernetes

  package var name: String { rawValue.capitalized }
}
