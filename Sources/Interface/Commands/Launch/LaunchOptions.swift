import Application
import ArgumentParser
import Foundation

/// The options of `heatsweep run` that say where and how a study runs. They have no defaults here, since those that are
/// not set are taken from the stored `LaunchSettings` when a study is resumed.
struct LaunchOptions: ParsableArguments {
  @OptionGroup var background: BackgroundOptions

  @OptionGroup var hosts: HostOptions

  @Flag(
    name: .customLong("external-workers"),
    help: "Listen on --bind for workers that you start, as 'heatsweep coordinator' does.")
  var hasExternalWorkers = false

  @OptionGroup var advertiseOption: AdvertiseOption

  @Option(
    help: .value(
      "n",
      """
      Number of worker processes on this machine (default: GPUs times --workers-per-gpu, or CPU cores divided by \
      --threads; with --hosts, none).
      """))
  var workers: Int?

  @OptionGroup var runtime: RuntimeOptions

  @OptionGroup(title: "Options for Slurm") var slurm: SlurmOptions

  @OptionGroup(title: "Options for Kubernetes") var kubernetes: KubernetesOptions

  /// The values of the options that are set; an empty array for an option that takes no value.
  var values: [LaunchSettings.Name: [String]] {
    var values = runtime.values
    values[.onFinish] = background.onFinish.map { [$0] }
    values[.hosts] = hosts.path.map { [absolutePath($0)] }
    values[.bind] = hosts.bind.map { [$0] }
    values[.externalWorkers] = hasExternalWorkers ? [] : nil
    values[.advertise] = advertiseOption.advertise.nilIfEmpty
    values[.workers] = workers.map { ["\($0)"] }
    values[.slurm] = slurm.workerCount.map { ["\($0)"] }
    values[.coordinatorOption] = slurm.coordinatorOptions.nilIfEmpty
    values[.prologue] = slurm.prologue.nilIfEmpty
    values[.sbatch] = slurm.workerOptions.nilIfEmpty
    values[.kubernetes] = kubernetes.workerCount.map { ["\($0)"] }
    values[.image] = kubernetes.image.map { [$0] }
    values[.patch] = kubernetes.patches.map(absolutePath).nilIfEmpty
    values[.context] = kubernetes.context.map { [$0] }
    values[.namespace] = kubernetes.namespace.map { [$0] }
    return values
  }

  var settings: LaunchSettings { LaunchSettings(values) }

  var mode: LaunchConfiguration.Mode {
    if kubernetes.isDryRun { return .dryRun }
    return background.detach ? .detached : .attached
  }

  func validate() throws {
    try withUsageErrors { try settings.validateValues() }
  }
}

/// `--advertise`: addresses of a coordinator for workers that find it through the output directory.
struct AdvertiseOption: ParsableArguments {
  @Option(
    help: .value(
      "host",
      """
      Preferred address of the coordinator for workers on a shared file system, such as Slurm's: HOST, HOST:PORT, or \
      a network interface such as ib0; repeatable. The coordinator's host name and IP addresses are tried next.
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

/// Returns the absolute path, so that a study can be resumed from any directory. An empty path stays empty.
func absolutePath(_ path: String) -> String {
  path.isEmpty ? path : URL(filePath: path).absoluteURL.path
}

extension [String] {
  /// The values of a repeatable option; `nil` if it is not set.
  var nilIfEmpty: [String]? { isEmpty ? nil : self }
}

extension LaunchSettings.Name: ExpressibleByArgument {}
