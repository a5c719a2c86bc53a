import Cluster
import Coordination
import TrialResults

extension StudyRun {
  var timeLimits: TimeLimits {
    TimeLimits(trial: study.maxTime?.trial.map { .seconds($0) }, study: study.maxTime?.study.map { .seconds($0) })
  }

  /// Returns whether this run leaves an unfinished trial to another shard.
  func leavesToOtherShard(_ number: Int, stored: StoredTrial?) -> Bool {
    switch origin {
    case .studyFile(_, let excludedTrials): excludedTrials.contains(number)
    case .outputDirectory: stored?.state == .otherShard
    }
  }

  /// Sets the options that depend on the study.
  package func configure(_ options: inout CoordinatorOptions) throws {
    options.subset = study.subset?.description
    options.workload = try StudyWorkload(self)
    options.deviceMatching = deviceMatching
    options.timeLimits = timeLimits
    options.order = trials.trainingOrder
    options.prerequisites = trials.prerequisites
    if case .studyFile(_, let excludedTrials) = origin { options.otherShards = excludedTrials }
  }

  /// Returns the configuration with which hosts share the cached features of frozen backbones.
  package func featureSharing(maxBytes: Int) -> FileSharing {
    let sharingTrials = Set(trials.featureKeys.keys)
    return FileSharing(isUsed: { sharingTrials.contains($0) }, maxBytes: maxBytes)
  }

  /// Returns a warning if trials remain, and stored results come from another build than the current one.
  package func buildMismatchWarning(current build: String) -> String? {
    guard let counts = (try? StudyDirectory.status(of: directory))?.trials, counts.withResults < trials.count else {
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

  /// The trials' affinity to CPUs or GPUs. With `device: auto`, all arms train a replicate on the same kind of device,
  /// so that differences in rounding do not bias their paired comparison.
  private var deviceMatching: DeviceMatching {
    guard study.device == .auto else { return DeviceMatching(requiresGPU: study.device == .gpu) }
    let paired = Dictionary(grouping: trials, by: \.experiment.name).mapValues { trials in
      Dictionary(grouping: trials, by: \.replicate).mapValues { $0.map(\.number) }
    }
    // A trial's number is its index in `trials`.
    let pairedTrials = trials.map { paired[$0.experiment.name]?[$0.replicate] ?? [] }
    var matching = DeviceMatching(matches: { pairedTrials[$0] })
    for (number, provenance) in TrialProvenance.all(in: directory) {
      guard let machine = provenance.machine else { continue }
      matching.usedDevices[number] = machine.gpu == nil ? .cpu : .gpu
    }
    return matching
  }
}
