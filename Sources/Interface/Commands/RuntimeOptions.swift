import Application
import ArgumentParser
import Coordination
import StudyRuns

/// The options of all commands that run a study.
struct RuntimeOptions: ParsableArguments {
  // Single-threaded workers give a study the highest throughput; more threads speed up a single model.
  @Option(help: .value("n", "Threads per worker (default: 1).")) var threads: Int?

  @OptionGroup var device: DeviceOptions

  @Option(
    name: .customLong("workers-per-gpu"),
    help: .value("n", "Worker processes per GPU (default: 1). Small models train faster if they share one."))
  var workersPerGPU: Int?

  @OptionGroup var cache: CacheOptions

  @OptionGroup var keys: KeysOption

  @Option(
    help: .value(
      "address",
      """
      Serve a live dashboard: PORT or ADDRESS:PORT, such as 8080; 0 selects a free port. It needs the token in the \
      printed URL. With a port alone, only this machine can reach it; on other addresses, traffic is not encrypted.
      """))
  var web: String?

  @Flag(
    name: .customLong("tensorboard"),
    help: "Write TensorBoard event files during the study. To view them, run: tensorboard --logdir OUTPUT/tensorboard")
  var writesTensorBoard = false

  @Flag(
    name: .customLong("no-shared-features"),
    help: "Let each host compute all features of frozen layers itself. Faster on slow connections.")
  var computesFeaturesPerHost = false

  /// The values of the options that are set; an empty array for an option that takes no value.
  var values: [LaunchSettings.Name: [String]] {
    var values: [LaunchSettings.Name: [String]] = [:]
    values[.threads] = threads.map { ["\($0)"] }
    values[.device] = device.setting.map { [$0.rawValue] }
    // A name without a slash is looked up on the `PATH`.
    values[.python] = device.python.path.map { [$0.contains("/") ? absolutePath($0) : $0] }
    values[.workersPerGPU] = workersPerGPU.map { ["\($0)"] }
    values[.cache] = cache.cache.map { [absolutePath($0)] }
    values[.cacheLimit] = cache.limit.map { ["\($0)"] }
    values[.keys] = keys.path.map { [absolutePath($0)] }
    values[.web] = web.map { [$0] }
    values[.tensorboard] = writesTensorBoard ? [] : nil
    values[.noSharedFeatures] = computesFeaturesPerHost ? [] : nil
    return values
  }
}

/// The options of commands that can launch workers on hosts.
struct HostOptions: ParsableArguments {
  @Option(name: .customLong("hosts"), help: .value("file", "Host file (YAML), to start workers on these hosts."))
  var path: String?

  @Option(
    help: .value(
      "endpoint",
      "Address to listen on for workers of other machines: tcp://HOST:PORT (default: all interfaces, any free port)."))
  var bind: String?

  func validate() throws {
    if path == "" { throw ValidationError("--hosts: expected the path of a host file") }
  }
}

extension DeviceSetting: ExpressibleByArgument {}

struct PythonOption: ParsableArguments {
  @Option(
    name: .customLong("python"),
    help: .value("path", "Python interpreter that can import PyTorch, which GPUs need (default: python3)."))
  var path: String?
}

struct DeviceOptions: ParsableArguments {
  @Option(
    name: .customLong("device"),
    help: .value(
      "device",
      """
      Device to compute on (default: auto, a GPU if PyTorch finds one). torch-cpu is PyTorch on the CPU, for tests.
      """))
  var setting: DeviceSetting?

  @OptionGroup var python: PythonOption

  var request: DeviceRequest { DeviceRequest(setting ?? .auto, python: python.path ?? TrainingDevice.defaultPython) }
}
