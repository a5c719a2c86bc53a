import ArgumentParser
import Cluster
import Coordination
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
      throw HeatsweepError("--device \(device.rawValue): the study file sets `device: \(study.rawValue)`")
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
