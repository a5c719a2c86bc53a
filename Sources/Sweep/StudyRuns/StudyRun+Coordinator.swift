import Cluster
import Coordination
import TrialResults

extension StudyRun {
  var timeLimits: TimeLimits {
    TimeLimits(trial: study.maxTime?.trial.map { .seconds($0) }, study: study.maxTime?.study.map { .seconds($0) })
  }

  /// Sets the options that depend on the study.
  /// - Parameter maxSharedBytes: the limit of the cached features that hosts share; `nil` if they share none.
  package func configure(_ options: inout CoordinatorOptions, maxSharedBytes: Int? = nil) {
    options.subset = study.subset?.description
    let workload = StudyWorkload(self)
    options.workload = workload
    options.deviceMatching = deviceMatching(pairing: workload.pairedTrials)
    options.fileSharing = maxSharedBytes.map { FileSharing(isUsed: workload.usesFeatures, maxBytes: $0) }
    options.timeLimits = timeLimits
    options.order = trials.trainingOrder
  }

  /// Returns a warning if trials remain, and stored results come from another build than the current one.
  package func buildMismatchWarning(current build: String) -> String? {
    guard let counts = (try? StudyDirectory.status(of: directory))?.trials, counts.withResults < counts.planned else {
      return nil
    }
    let current = MachineInfo.shortened(build: build)
    let others = TrialProvenance.all(in: directory).compactMap { $0.value.machine?.build }.filter { $0 != current }
    guard !others.isEmpty else { return nil }
    return """
      another build of heatsweep (\(Set(others).sorted().joined(separator: ", "))) has trained \
      \(others.count.counted("trial")); this one is \(current), and its results may differ. See the column \
      worker_build of results.csv
      """
  }

  /// Returns the trials' affinity to kinds of devices. Except with `device: any`, all arms train a replicate on the
  /// same kind, so that differences in rounding do not bias their paired comparison.
  private func deviceMatching(pairing pairedTrials: @escaping @Sendable (Int) -> [Int]) -> DeviceMatching {
    guard study.device == .auto || study.device == .gpu else { return DeviceMatching() }
    var matching = DeviceMatching(matches: pairedTrials, requiresGPU: study.device == .gpu)
    matching.allowsMixedPrecision = trials.contains(where: \.allowsMixedPrecision)
    for (number, provenance) in TrialProvenance.all(in: directory) {
      guard let machine = provenance.machine else { continue }
      matching.usedDevices[number] = matching.kind(ofGPU: machine.gpu, hasBFloat16: machine.hasBFloat16 == true)
    }
    return matching
  }
}
