import Datasets
import Kernels

/// The contents of a study file: experiments whose arms are compared.
package struct Study: Codable, Sendable, Equatable {
  package var name: String

  /// The seed that determines all randomness of the study.
  package var seed: UInt64

  /// The experiments, of which there is at least one. Their names are unique.
  package var experiments: [Experiment]

  /// The research question, which the report shows at the top.
  package var question: String?

  /// The comparisons in the study file; empty for the default ones (see `plannedComparisons`).
  package var comparisons: [PlannedComparison] = []

  /// The difference below which arms count as equivalent, as a fraction: 0.03 is three percentage points.
  package var equivalenceMargin = 0.03

  /// The published results that the study replicates.
  package var published: [PublishedComparison] = []

  /// Folders or tables of images on which all models are tested after the training.
  package var external: [ExternalDataset] = []

  /// The refined searches that an edit has left out, by experiment, so that they can return.
  var omittedSearches: [String: [Arm]] = [:]

  package var subset: StudySubset?

  /// The SIMD instruction set of all workers, for identical results on different CPUs; `nil` for each CPU's widest.
  package var instructionSet: InstructionSet?

  package var device = StudyDevice.auto
  package var maxTime: MaxTime?

  /// Creates a study. Unlike `StudyFile`, this initializer and those of the study's parts do not validate values.
  package init(name: String, seed: UInt64, experiments: [Experiment]) {
    self.name = name
    self.seed = seed
    self.experiments = experiments
  }
}

/// The devices that train a study: the value of the field `device`.
package enum StudyDevice: String, Codable, Sendable, CaseIterable {
  /// Any device, but trials that are compared with each other all run on CPUs or all on GPUs.
  case auto

  case cpu, gpu

  /// Each trial uses the device of its worker, even if trials that are compared then run on different kinds.
  case any
}
