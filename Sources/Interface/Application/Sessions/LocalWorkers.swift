import Cluster
import Coordination
import Documents
import Files
import Processes
import PyTorch
import StudyRuns

/// The worker processes on this machine.
struct LocalWorkers {
  /// The device that the workers get.
  private enum Device {
    case cpu(DeviceSetting)
    case gpus(TorchInstallation)

    /// `auto` has found no usable GPU.
    case cpuFallback(reason: String)

    /// The value of the workers' option `--device`.
    var setting: DeviceSetting {
      switch self {
      case .cpu(let setting): setting
      case .gpus: .gpu
      case .cpuFallback: .cpu
      }
    }
  }

  let count: Int

  /// The path of the program and its first arguments.
  let command: [String]

  /// The cores or GPUs that the workers reserve, so that other studies on this machine do not use them.
  let reservation: ResourceReservation

  private let device: Device

  /// Chooses the number and the device of the workers.
  /// - Parameter count: `nil` for the default, which depends on the device.
  /// - Throws: `HeatsweepError` if a GPU is required and there is none.
  init(count: Int?, on requested: DeviceSetting, _ settings: LaunchSettings) throws {
    let threads = settings.number(.threads) ?? 1
    let python = settings.value(.python) ?? TrainingDevice.defaultPython
    // Without local workers, this machine's GPUs do not matter.
    device = count == 0 ? .cpu(.cpu) : try Self.findDevice(requested, python: python)
    if case .gpus(let installation) = device {
      let capacity = installation.gpus.count * (settings.number(.workersPerGPU) ?? 1)
      self.count = count ?? capacity
      reservation = ResourceReservation(of: .gpus, capacity: capacity, unitsPerWorker: 1, isRequired: count == nil)
    } else {
      self.count = count ?? max(1, AvailableCores.count / threads)
      reservation = ResourceReservation(
        of: .cores, capacity: AvailableCores.count, unitsPerWorker: threads, isRequired: count == nil)
    }
    command =
      [CurrentExecutable.path, "worker", "--threads", "\(threads)", "--device", device.setting.rawValue]
      + ["--python", python] + settings.cache.arguments
  }

  var deviceDescription: String {
    switch device {
    case .cpu(.torchCPU): "training on the CPU with PyTorch"
    case .cpu: "training on the CPU"
    case .cpuFallback(let reason): "training on the CPU: \(reason)"
    case .gpus(let installation):
      "training on \(installation.gpus.count.counted("GPU")) with PyTorch \(installation.version): "
        + installation.gpus.map(\.name).joined(separator: ", ")
    }
  }

  private static func findDevice(_ requested: DeviceSetting, python: String) throws -> Device {
    guard requested == .auto || requested == .gpu else { return .cpu(requested) }
    do throws(GPUSearch.Failure) {
      return .gpus(try GPUSearch.run(python: python))
    } catch {
      let reason = error.fix.map { "\(error); \($0)" } ?? "\(error)"
      guard requested == .auto else { throw HeatsweepError("device gpu: \(reason)") }
      return .cpuFallback(reason: reason)
    }
  }
}
