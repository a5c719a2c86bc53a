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

  /// The comparisons that the study file lists; empty if it uses the default comparisons (see `plannedComparisons`).
  package var comparisons: [PlannedComparison] = []

  /// The difference in a metric below which two arms count as equivalent, as a fraction: 0.03 is three percentage
  /// points.
  package var equivalenceMargin = 0.03

  /// The published results that the study replicates.
  package var published: [PublishedComparison] = []

  /// Folders or tables of images on which the included models are tested after the training.
  package var external: [ExternalDataset] = []

  package var subset: StudySubset?

  /// The SIMD instruction set that all workers must use, so that different CPUs give identical results; `nil` to let
  /// each worker use the widest instruction set of its CPU.
  package var instructionSet: InstructionSet?

  package var device = StudyDevice.auto
  package var maxTime: MaxTime?

  /// Whether experiments without `precision: float32` may train in mixed precision; `false` if the study has begun
  /// before version 6.0.
  package var allowsMixedPrecision = true

  /// Creates a study without validating it. Values are validated only when a `StudyFile` is parsed, and not by the
  /// memberwise initializers of `Study`, `Experiment` and `Arm`.
  package init(name: String, seed: UInt64, experiments: [Experiment]) {
    self.name = name
    self.seed = seed
    self.experiments = experiments
  }
}

/// The devices that train a study: the value of the field `device`.
package enum StudyDevice: String, Codable, Sendable, CaseIterable {
  /// Any device, but trials that are compared with each other all run on the same kind, in the same precision.
  case auto

  case cpu, gpu

  /// Each trial uses the device of its worker, even if compared trials then differ in their device or precision.
  case any
}
