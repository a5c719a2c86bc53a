import ArgumentParser
import Cluster
import Coordination
import Datasets
import Documents
import Files
import Foundation
import Processes
import PyTorch
import Studies
import Training
import ZeroMQ

/// Options of all commands that run a study.
struct SweepOptions: ParsableArguments {
  // Single-threaded workers give a sweep the highest throughput; more threads speed up a single model.
  @Option(name: .customLong("threads"), help: .value("n", "Threads per worker (default: 1).")) var givenThreads: Int?

  @OptionGroup var device: DeviceOptions

  @Option(
    name: .customLong("workers-per-gpu"),
    help: .value("n", "Worker processes per GPU (default: 1). Small models train faster if they share one."))
  var givenWorkersPerGPU: Int?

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
    help: "Let each host compute all features of frozen layers itself. Faster if the network is slow.")
  var computesFeaturesPerHost = false

  var threads: Int { givenThreads ?? 1 }

  var workersPerGPU: Int { givenWorkersPerGPU ?? 1 }

  func validate() throws {
    try requireOption("--threads", threads, in: 1...1024)
    try requireOption("--workers-per-gpu", workersPerGPU, in: 1...32)
  }

  /// The workers on this machine.
  /// - Parameter count: `nil` for the default, which depends on the device.
  /// - Throws: `HeatsweepError` if a GPU is required and there is none.
  func localWorkers(_ count: Int?, on requested: DeviceSetting) throws -> LocalWorkers {
    var defaultCount = max(1, AvailableCores.count / threads)
    var share = MachineShare(
      of: .cores, capacity: AvailableCores.count, unitsPerWorker: threads, isRequired: count == nil)
    var setting = requested
    var description = "training on the CPU" + (requested == .torchCPU ? " with PyTorch" : "")
    // Without local workers, this machine's GPUs do not matter.
    if count != 0, requested == .auto || requested == .gpu {
      do throws(GPUSearch.Failure) {
        let installation = try GPUSearch.run(python: device.python)
        defaultCount = installation.gpus.count * workersPerGPU
        share = MachineShare(of: .gpus, capacity: defaultCount, unitsPerWorker: 1, isRequired: count == nil)
        setting = .gpu
        description =
          "training on \(installation.gpus.count.counted("GPU")) with PyTorch \(installation.version): "
          + installation.gpus.map(\.name).joined(separator: ", ")
      } catch {
        let message = "\(error)\(error.fix.map { "; \($0)" } ?? "")"
        guard requested == .auto else { throw HeatsweepError("device gpu: \(message)") }
        setting = .cpu
        description = "training on the CPU: \(message)"
      }
    }
    var command = [CurrentExecutable.path, "worker", "--threads", "\(threads)"]
    command += device.workerArguments(setting) + cache.workerArguments
    return LocalWorkers(
      count: count ?? defaultCount, command: command, share: share, deviceDescription: count == 0 ? nil : description)
  }
}

/// The worker processes on this machine.
struct LocalWorkers {
  let count: Int

  /// The path of the program and its first arguments.
  let command: [String]

  let share: MachineShare

  /// A line for the user; `nil` without workers.
  let deviceDescription: String?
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

  func hostFile() throws -> HostFile? {
    try path.map { try HostFile(path: $0) }
  }

  func endpoint() throws -> Endpoint? {
    let endpoint = try bind.map { try Endpoint($0) }
    if let endpoint, !endpoint.usesNetwork {
      throw ValidationError("--bind: expected tcp://HOST:PORT, found \(endpoint)")
    }
    return endpoint
  }
}

/// Throws a `ValidationError` unless the value of an option is in its range.
func requireOption(_ option: String, _ value: Int, in range: ClosedRange<Int>) throws {
  guard !range.contains(value) else { return }
  throw ValidationError("\(option): expected a number from \(range.lowerBound) to \(range.upperBound), found \(value)")
}

/// The location and size of the cache for preprocessed images and features of frozen layers.
struct CacheOptions: ParsableArguments {
  @Option(
    help: .value(
      "directory",
      """
      Cache directory for preprocessed images and features of frozen layers (default: $HEATSWEEP_CACHE, or \
      ~/.cache/heatsweep).
      """
    ))
  var cache: String?

  @Option(
    name: .customLong("cache-limit"),
    help: .value(
      "gigabytes", "Maximum size of the layer features in the cache, in GB (default: 8); 0 disables the whole cache."))
  var givenLimit: Double?

  var cacheLimit: Double { givenLimit ?? 8 }

  func validate() throws {
    guard (0...1_000_000).contains(cacheLimit) else {
      throw ValidationError("--cache-limit: expected a number from 0 to 1000000, found \(cacheLimit)")
    }
  }

  var maxFeatureBytes: Int { Int(cacheLimit * 1e9) }

  /// Options that give a worker process the same cache.
  var workerArguments: [String] {
    var arguments: [String] = []
    if let cache { arguments += ["--cache", URL(filePath: cache).path] }
    return arguments + ["--cache-limit", "\(cacheLimit)"]
  }

  /// - Parameter warn: called with one line if the cache cannot be used; `nil` to print it.
  func makeDatasetStore(warn: (@Sendable (String) -> Void)? = nil) -> DatasetStore {
    .standard(cache: cacheLimit > 0 ? directory : nil, warn: warn)
  }

  /// - Parameter warn: called at most once, with one line, if features cannot be stored.
  func makeFeatureCache(warn: @escaping @Sendable (String) -> Void) -> FeatureCache {
    FeatureCache(
      directory: cacheLimit > 0 ? directory?.ownCacheFolder("features") : nil, maxBytes: maxFeatureBytes,
      warn: warn)
  }

  /// The cache directory; `nil` if the user has no home directory.
  var directory: URL? {
    guard let cache, !cache.isEmpty else { return Self.defaultDirectory }
    return URL(filePath: cache)
  }

  /// `$HEATSWEEP_CACHE`, or the directory of the XDG base directory specification.
  static var defaultDirectory: URL? {
    let environment = ProcessInfo.processInfo.environment
    if let path = environment["HEATSWEEP_CACHE"], !path.isEmpty { return URL(filePath: path) }
    let base = environment["XDG_CACHE_HOME"] ?? environment["HOME"] ?? ""
    return base.isEmpty ? nil : UserDirectory.cache
  }
}

extension URL {
  /// Returns a folder in this cache directory. If the directory or the folder belongs to another user, the current user
  /// gets a separate one beside it: images are private, and models should not be trained on features that others can
  /// change.
  fileprivate func ownCacheFolder(_ name: String) -> URL {
    let folder = appending(path: name)
    var status = stat()
    let exists = stat(folder.path, &status) == 0 || stat(path, &status) == 0
    return exists && status.st_uid != geteuid() ? appending(path: "\(name)-\(geteuid())") : folder
  }
}

extension DatasetStore {
  /// Shows progress on standard error. Keeps images in memory if there is no cache directory.
  static func standard(cache: URL? = CacheOptions.defaultDirectory, warn: (@Sendable (String) -> Void)? = nil)
    -> DatasetStore
  {
    let progress = ProgressLine()
    return DatasetStore(
      cache: cache.map { DatasetCache(url: $0.ownCacheFolder("datasets"), build: programBuild) },
      report: { progress.update($0) }, warn: warn ?? { progress.print("warning: \($0)") })
  }

  /// Identifies this version of the program, since other versions may preprocess images differently.
  private static func programBuild() -> String {
    (try? CurrentExecutable.buildID()) ?? CurrentExecutable.version
  }
}

extension DeviceSetting: ExpressibleByArgument {}

struct PythonOption: ParsableArguments {
  @Option(
    name: .customLong("python"),
    help: .value("path", "Python interpreter that can import PyTorch, which GPUs need (default: python3)."))
  var givenPython: String?

  var python: String { givenPython ?? "python3" }
}

/// The device on which workers train.
struct DeviceOptions: ParsableArguments {
  @Option(
    name: .customLong("device"),
    help: .value(
      "device",
      """
      Device to train on. auto, the default: a GPU if there is one that PyTorch can use, otherwise the CPU. torch-cpu: \
      PyTorch on the CPU, for tests. On hosts and clusters, this applies to all workers.
      """))
  var givenDevice: DeviceSetting?

  @OptionGroup var pythonOption: PythonOption

  var device: DeviceSetting { givenDevice ?? .auto }

  var python: String { pythonOption.python }

  /// Throws `HeatsweepError` if the option contradicts the study file.
  func setting(for study: StudyDevice) throws -> DeviceSetting {
    let contradictsCPU = study == .cpu && device != .auto && device != .cpu
    let contradictsGPU = study == .gpu && device == .cpu
    if contradictsCPU || contradictsGPU {
      let reason = contradictsCPU ? ", which is also the default with `verify`" : ""
      throw HeatsweepError("--device \(device.rawValue): the study file sets `device: \(study.rawValue)`\(reason)")
    }
    guard device == .auto else { return device }
    return switch study {
    case .auto, .any: .auto
    case .cpu: .cpu
    case .gpu: .gpu
    }
  }

  /// Returns the command-line arguments that pass these options to a worker process.
  func workerArguments(_ device: DeviceSetting) -> [String] {
    ["--device", device.rawValue, "--python", python]
  }
}
