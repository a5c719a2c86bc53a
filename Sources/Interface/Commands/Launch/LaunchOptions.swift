import Application
import ArgumentParser
import Foundation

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

  func validate() throws {
    try validating(LaunchSettings(self).validateValues)
  }

  /// Returns the launch that these options describe.
  func launch() throws -> Launch {
    try Launch(LaunchSettings(self), mode: mode)
  }

  var mode: Launch.Mode { kubernetes.isDryRun ? .dryRun : unattended.detach ? .detached : .attached }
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
}

extension LaunchSettings {
  init(_ given: LaunchOptions) {
    let directory = FileManager.default.currentDirectoryPath
    self.init(
      options: Name.allCases.compactMap { name in
        Self.values(of: name, in: given).map { Option(name: name, values: $0, directory: directory) }
      })
  }

  /// Returns `nil` if the option is not given.
  private static func values(of name: Name, in given: LaunchOptions) -> [String]? {
    func value(_ value: (some CustomStringConvertible)?) -> [String]? {
      value.map { [$0.description] }
    }

    func path(_ path: String?) -> [String]? {
      value(path.map { $0.isEmpty ? $0 : URL(filePath: $0).absoluteURL.path })
    }

    func list(_ values: [String]) -> [String]? {
      values.isEmpty ? nil : values
    }

    func flag(_ isSet: Bool) -> [String]? {
      isSet ? [] : nil
    }

    let python = given.sweep.device.pythonOption.givenPython
    return switch name {
    case .hosts: path(given.hosts.path)
    case .slurm: value(given.slurm.workerCount)
    case .kubernetes: value(given.kubernetes.workerCount)
    case .image: value(given.kubernetes.image)
    case .patch: list(given.kubernetes.patches.flatMap { path($0) ?? [] })
    case .context: value(given.kubernetes.context)
    case .namespace: value(given.kubernetes.namespace)
    case .externalWorkers: flag(given.hasExternalWorkers)
    case .bind: value(given.hosts.bind)
    case .advertise: list(given.addresses.advertise)
    case .keys: path(given.sweep.keys.keys)
    case .workers: value(given.workers)
    case .workersPerGPU: value(given.sweep.givenWorkersPerGPU)
    case .threads: value(given.sweep.givenThreads)
    case .device: value(given.sweep.device.givenDevice?.rawValue)
    // A name without a slash is looked up on the `PATH`.
    case .python: python?.contains("/") == true ? path(python) : value(python)
    case .cache: path(given.sweep.cache.cache)
    case .cacheLimit: value(given.sweep.cache.givenLimit)
    case .web: value(given.sweep.web)
    case .tensorboard: flag(given.sweep.writesTensorBoard)
    case .noSharedFeatures: flag(given.sweep.computesFeaturesPerHost)
    case .onFinish: value(given.unattended.onFinish)
    case .prologue: list(given.slurm.prologue)
    case .coordinatorOption: list(given.slurm.coordinatorOptions)
    case .sbatch: list(given.slurm.workerOptions)
    }
  }
}

extension LaunchSettings.Name: ExpressibleByArgument {}
