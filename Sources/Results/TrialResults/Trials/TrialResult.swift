import Attribution
import Kernels
import Search
import Statistics
import Studies

/// The result of a trial. It has no evaluation on the test images if the trial has diverged or was pruned, and
/// unless `Trial.isTested` was true when it ran.
package struct TrialResult: Codable, Sendable, Equatable {
  package static let weightsFileName = "weights.safetensors"

  /// The files of a tested model.
  package static let fileNames = [weightsFileName, TrialExamples.fileName]

  /// The names of the files that come with this result.
  package var outputFiles: [String] { test != nil ? Self.fileNames : state == .done ? [Self.weightsFileName] : [] }

  /// The reason why the training diverged, such as `a weight is not finite after epoch 3`; `nil` if it did not.
  package var divergence: String?

  /// Whether the pruner has stopped the training after the last of `epochs`.
  package var isPruned = false

  package var epochs: [EpochResult]

  /// The values that the sampler has chosen; `nil` unless `Trial.hasDeferredValues`.
  package var sampledValues: SettingValues?

  /// The results of the tested epoch, with the validation repeated on the final model after all steps that follow
  /// training; `nil` if they equal that epoch's entry in `epochs`.
  package var completedEpoch: EpochResult?

  /// The number of the epoch whose weights were tested and saved, from 1.
  package var testedEpoch: Int?

  /// What the model did on the test images; `nil` if it was not tested.
  package var test: TestResult?

  /// For each method, the threshold at which heatmaps are binarized for `Metric.Quantity.iou`, as a fraction of each
  /// map's maximum. The threshold is chosen to maximize the IoU on the validation images.
  package var iouThresholds: [AttributionMethodKind: Double] = [:]

  /// Whether decisions on patients come from a trained classifier of patients. Otherwise, they come from the mean
  /// logits of each patient's images.
  package var hasPatientClassifier = false

  /// The BLAKE2b digest of the model's file. It reveals damage, and ties results on external test sets to the model.
  package var modelDigest: String?

  /// The overlap of predicted regions and masks; `nil` unless the model predicts regions.
  package var regionOverlap: RegionOverlap?

  /// The `TrainingVersion` by which the model was trained and evaluated.
  package var trainingVersion = TrainingVersion.current

  /// The precision of the training steps; `nil` for a model without any, such as a linear probe, and before version
  /// 6.0. Those are Float32.
  package var precision: TrainingPrecision?

  /// SHA-256 of the training, validation and test images and labels.
  package var imageDigest: String

  /// Wall-clock seconds, summed over all attempts that contributed to the result.
  package var trainingSeconds: Double

  package var evaluationSeconds: Double

  /// The part of `evaluationSeconds` for slow methods, `deletion` and `insertion`; `nil` if they are skipped.
  package var slowMethodSeconds: Double?

  /// The seconds that the last attempt spent computing or reading the outputs of frozen layers; `nil` if it needed no
  /// such outputs.
  package var featureSeconds: Double?

  /// The seconds that the last attempt waited for its images to be loaded.
  package var loadingSeconds: Double?

  package var machine: MachineInfo?

  package init(
    divergence: String? = nil, epochs: [EpochResult] = [], test: TestResult? = nil, imageDigest: String = "",
    trainingSeconds: Double = 0, evaluationSeconds: Double = 0, featureSeconds: Double? = nil
  ) {
    self.divergence = divergence
    self.epochs = epochs
    self.test = test
    self.imageDigest = imageDigest
    self.trainingSeconds = trainingSeconds
    self.evaluationSeconds = evaluationSeconds
    self.featureSeconds = featureSeconds
  }

  package var state: TrialRecord.State { divergence != nil ? .diverged : isPruned ? .pruned : .done }

  /// The validation results of the tested epoch, or of the last one if the model was not tested.
  package var selectedEpoch: EpochResult? {
    if let completedEpoch { return completedEpoch }
    guard let testedEpoch, epochs.indices.contains(testedEpoch - 1) else { return epochs.last }
    return epochs[testedEpoch - 1]
  }

  /// The result without anything that was measured on test images.
  package var withoutTest: TrialResult {
    var result = self
    result.test = nil
    result.iouThresholds = [:]
    result.hasPatientClassifier = false
    result.regionOverlap = nil
    return result
  }

  /// The result without timings and machine information. It is identical for every run of the trial with the same
  /// instruction set.
  package var reproduciblePart: TrialResult {
    var result = self
    result.trainingSeconds = 0
    result.evaluationSeconds = 0
    result.slowMethodSeconds = nil
    result.featureSeconds = nil
    result.loadingSeconds = nil
    result.machine = nil
    return result
  }
}

/// The machine that ran a trial. Only the instruction set and the GPU affect the result.
package struct MachineInfo: Codable, Sendable, Equatable {
  package var cpu: String

  /// The instruction set: `avx2` or `avx512`, or `neon` on ARM.
  package var instructionSet: String

  /// The number of threads per kernel.
  package var threads: Int

  /// The name of the GPU; `nil` if the trial was trained on the CPU.
  package var gpu: String?

  /// Whether that GPU has bfloat16 in hardware; `nil` before version 6.0.
  package var hasBFloat16: Bool?

  /// The first digits of the program's digest, as `heatsweep --version` prints them.
  package var build: String

  package init(cpu: String, instructionSet: String, threads: Int, build: String = "") {
    self.cpu = cpu
    self.instructionSet = instructionSet
    self.threads = threads
    self.build = build
  }

  package static var current: MachineInfo {
    MachineInfo(cpu: Processor.model, instructionSet: InstructionSet.current.name, threads: Threads.count)
  }
}
