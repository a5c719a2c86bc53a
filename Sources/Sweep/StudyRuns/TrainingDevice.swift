import Attribution
import Coordination
import Files
import Foundation
import Logging
import PyTorch
import Terminal

/// The device on which a worker process trains.
package struct TrainingDevice: Sendable {
  private static let slots = GPUSlots()

  /// The device of PyTorch with its name; `nil` for the CPU with heatsweep's own kernels.
  private var torch: (device: TorchDevice, name: String)?

  /// The reservation of the GPU; `nil` for CPUs.
  private var slot: GPUSlots.Slot?

  /// The reason why `auto` has selected the CPU; `nil` in all other cases.
  package private(set) var fallbackReason: String?

  /// The name of the GPU; `nil` for the CPU.
  package var gpu: String? { torch?.name }

  /// The Python interpreter unless the user names another one.
  package static let defaultPython = "python3"

  package static let cpu = TrainingDevice()

  /// Finds the device for this process, which keeps it until it exits.
  package static func acquire(_ setting: DeviceSetting, python: String) throws -> TrainingDevice {
    switch setting {
    case .cpu: return .cpu
    case .torchCPU: return try checked(TorchDevice(TorchInstallation(python: python), .cpu), name: "PyTorch's CPU")
    case .gpu: return try acquireGPU(python: python)
    case .auto:
      do {
        return try acquireGPU(python: python)
      } catch {
        return TrainingDevice(fallbackReason: "\(error)")
      }
    }
  }

  private static func acquireGPU(python: String) throws -> TrainingDevice {
    let installation = try GPUSearch.run(python: python)
    guard let slot = try slots.acquire(installation.gpus) else {
      throw HeatsweepError("the GPUs do not have enough memory for more workers")
    }
    var device = try checked(TorchDevice(installation, slot.gpu.type, index: slot.gpu.index), name: slot.gpu.name)
    device.slot = slot
    return device
  }

  /// - Throws: `HeatsweepError` if the device computes other results than the CPU.
  private static func checked(_ device: TorchDevice, name: String) throws -> TrainingDevice {
    do {
      try device.describingErrors { try DeviceCheck.run(on: device) }
    } catch {
      throw HeatsweepError("\(name): \(error)")
    }
    return TrainingDevice(torch: (device, name))
  }

  /// Runs a computation on this device.
  ///
  /// Ends the process if its GPU has stopped working, or cannot hold the models of all workers that share it. The trial
  /// then resumes in another process.
  func run<Result>(attempts: Int = 2, _ body: () throws -> Result) throws -> Result {
    guard let (device, name) = torch else { return try body() }
    do {
      return try device.run(body)
    } catch let error as DeviceError {
      guard case .outOfMemory = error else {
        if (try? device.check()) == nil { Self.endProcess("\(name): \(error); the GPU has stopped working") }
        throw error
      }
      if let slot, try Self.slots.reduceSharing(of: slot) {
        Self.endProcess("\(name): \(error); continuing with fewer workers on this GPU")
      }
      // Workers that have just exited may have freed enough memory.
      if attempts > 1 { return try run(attempts: attempts - 1, body) }
      throw HeatsweepError("\(name): \(error). Reduce `batch_size`, or use a GPU with more memory")
    }
  }

  /// - Parameter reason: the last line of the log, which the coordinator shows.
  private static func endProcess(_ reason: String) -> Never {
    Logger.console.error("\(reason)")
    // The handlers of `exit` could crash while other threads are running, so `_exit` skips them.
    _exit(EXIT_FAILURE)
  }
}
