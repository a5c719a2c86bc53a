import ArgumentParser
import Cluster
import Files

/// The options of `heatsweep run` that say how a study is launched. Its output directory stores them as
/// `LaunchSettings`, which is why an option that is not given has no value.
struct LaunchOptions: ParsableArguments {
  @OptionGroup var unattended: UnattendedOptions

  @OptionGroup var hosts: HostOptions

  @Flag(
    name: .customLong("external-workers"),
    help: "Wait at --bind for workers that you start, as 'heatsweep coordinator' does.")
  var hasExternalWorkers = false

  @OptionGroup var addresses: AdvertiseOption

  @Option(
    help: .value(
      "n",
      """
      Number of worker processes on this machine (default: GPUs times --workers-per-gpu, or CPU cores divided by \
      --threads; with --hosts, none).
      """))
  var workers: Int?

  @OptionGroup var sweep: SweepOptions

  @OptionGroup(title: "Options for Slurm") var slurm: SlurmOptions

  @OptionGroup(title: "Options for Kubernetes") var kubernetes: KubernetesOptions

  /// Throws `ValidationError` if the options do not fit together. This is not `validate`, since a command line may
  /// lack options that a directory has stored.
  func requireConsistent() throws {
    let settings = LaunchSettings(self)
    let launchers = LaunchSettings.Name.launchers.filter(settings.contains)
    guard launchers.count <= 1 else {
      throw ValidationError("expected either \(launchers[0].spelling) or \(launchers[1].spelling)")
    }
    for name in settings.options.map(\.name) {
      guard let allowed = name.launchers, !allowed.contains(settings.launcher) else { continue }
      guard allowed.contains(nil) else {
        let subject = name == .sbatch ? "what follows -- is for sbatch, and" : name.spelling
        throw ValidationError(
          "\(subject) requires \(allowed.compactMap { $0?.spelling }.joined(separator: " or "))")
      }
      throw ValidationError(
        """
        \(name.spelling) cannot be used with \(launchers[0].spelling); to run a study on this machine instead, resume \
        it with --local
        """)
    }
    if settings.launcher == .kubernetes {
      if kubernetes.image == nil { throw ValidationError("--kubernetes requires --image") }
      if sweep.web != nil {
        throw ValidationError("--web cannot be used with --kubernetes; remove it, or add --without web if it is stored")
      }
    } else if kubernetes.isDryRun {
      throw ValidationError("--dry-run requires --kubernetes; to check a study, run 'heatsweep check'")
    }
    if hasExternalWorkers, hosts.bind == nil { throw ValidationError("--external-workers requires --bind") }
    if let workers { try requireOption("--workers", workers, in: (settings.launcher == nil ? 1 : 0)...1024) }
  }
}

/// `--advertise`: addresses of a coordinator for workers that find it through the output directory.
struct AdvertiseOption: ParsableArguments {
  @Option(
    help: .value(
      "host",
      """
      Address of the coordinator that workers on a shared file system, such as Slurm's, try before its host name and \
      its own addresses: HOST, HOST:PORT, or a network interface such as ib0; repeatable.
      """))
  var advertise: [String] = []

  func addresses() throws -> [AdvertisedAddress] {
    try advertise.map(AdvertisedAddress.init)
  }
}

struct SlurmOptions: ParsableArguments {
  @Option(name: .customLong("slurm"), help: .value("n", "Submit a job for the coordinator, and n jobs of workers."))
  var workerCount: Int?

  @Option(
    name: .customLong("coordinator-option"), parsing: .unconditionalSingleValue,
    help: .value("option", "Option of sbatch for the coordinator's job, such as --partition=lab; repeatable."))
  var coordinatorOptions: [String] = []

  @Option(help: .value("command", "Bash command that all jobs run first, such as 'module load cuda'; repeatable."))
  var prologue: [String] = []

  @Argument(parsing: .postTerminator, help: .value("sbatch-option", "Options of sbatch for the jobs of the workers."))
  var workerOptions: [String] = []

  /// The options of `sbatch` with which jobs would not be found or not run, and the remedy for each.
  private static let refusedOptions: [(long: String, short: String?, advice: String)] = [
    ("--array", "-a", "give the number of workers with --slurm"),
    ("--clusters", "-M", "set SLURM_CLUSTERS instead, also for 'status' and 'stop'"),
    ("--job-name", "-J", "heatsweep finds the jobs by their names"),
    ("--wait", "-W", "wait with 'heatsweep status --watch'"),
    ("--wrap", nil, "give commands with --prologue"),
  ]

  func validate() throws {
    if let workerCount { try requireOption("--slurm", workerCount, in: 1...10_000) }
    for word in coordinatorOptions + workerOptions {
      for (long, short, advice) in Self.refusedOptions
      where word.prefix(while: { $0 != "=" }) == long || short.map(word.hasPrefix) == true {
        throw ValidationError("\(word): this option cannot be passed to sbatch; \(advice)")
      }
    }
    for words in [coordinatorOptions, workerOptions] {
      // `sbatch` would take a word that is neither an option nor its value for the script, and run that instead.
      for (previous, word) in zip([""] + words, words) where !word.hasPrefix("-") {
        guard !previous.hasPrefix("-") || previous.contains("=") else { continue }
        throw ValidationError(
          "\(word): expected an option of sbatch, such as --partition=gpu; give commands with --prologue")
      }
    }
  }
}
