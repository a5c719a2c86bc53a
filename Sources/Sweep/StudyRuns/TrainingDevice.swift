import Attribution
import Cluster
import Coordination
import Files
import Foundation
import Kernels
import Logging
import PyTorch
import Terminal

/// The device on which a process trains or applies models.
package enum TrainingDevice: Sendable {
  /// The CPU, with heatsweep's own kernels.
  case cpu

  /// A device of PyTorch: a GPU, or for tests the CPU. `slot` is this worker's reservation of a share of the GPU.
  case torch(TorchDevice, name: String, slot: GPUSlots.Slot?, hasBFloat16: Bool)

  /// The Python interpreter unless the user names another one.
  package static let defaultPython = "python3"

  private static let slots = GPUSlots()

  /// The name of PyTorch's device, stored in the field `gpu` of trial results; `nil` for heatsweep's own kernels.
  package var gpu: String? { if case .torch(_, let name, _, _) = self { name } else { nil } }

  /// Whether the device can train in mixed precision, which heatsweep's own kernels cannot.
  package var hasBFloat16: Bool { if case .torch(_, _, _, let hasBFloat16) = self { hasBFloat16 } else { false } }

  /// A device whose check of mixed precision fails can still train in Float32.
  private init(_ device: TorchDevice, name: String, slot: GPUSlots.Slot?) throws {
    var hasBFloat16 = slot?.gpu.hasBFloat16 ?? Processor.hasBFloat16
    do {
      if hasBFloat16 { try DeviceCheck.runStep(on: device, usesMixedPrecision: true) }
    } catch {
      try device.check()
      Logger.console.warning("\(name): \(error); continuing in Float32")
      hasBFloat16 = false
    }
    self = .torch(device, name: name, slot: slot, hasBFloat16: hasBFloat16)
  }

  /// Finds the device for this process, which keeps it until it exits.
  /// - Returns: the device and, if `auto` has fallen back to the CPU, the reason.
  package static func acquire(
    _ setting: DeviceSetting, python: String
  ) throws -> (device: TrainingDevice, fallbackReason: String?) {
    switch setting {
    case .cpu: return (.cpu, nil)
    case .torchCPU:
      let device = try TorchDevice(TorchInstallation(python: python), .cpu)
      try DeviceCheck.run(on: device)
      return (try TrainingDevice(device, name: "PyTorch's CPU", slot: nil), nil)
    case .gpu, .auto:
      do {
        return (try acquireGPU(python: python), nil)
      } catch let error where setting == .auto {
        return (.cpu, "\(error)")
      }
    }
  }

  /// Takes the GPU with the fewest workers among those that work.
  private static func acquireGPU(python: String) throws -> TrainingDevice {
    let installation = try GPUProbe.run(python: python)
    var gpus = installation.gpus
    var failure: (any Error)?
    while let slot = try slots.acquire(gpus) {
      do {
        return try TrainingDevice(TorchDevice(testing: slot.gpu, of: installation), name: slot.gpu.name, slot: slot)
      } catch {
        failure = HeatsweepError("\(slot.gpu.name): \(error)")
        gpus.removeAll { $0 == slot.gpu }
      }
    }
    throw failure ?? HeatsweepError("the GPUs do not have enough memory for more workers")
  }

  /// Runs a computation on this device. After an out-of-memory error, `body` may run again.
  ///
  /// Ends the process if its GPU has stopped working, or cannot hold the models of all workers that share it. The trial
  /// then resumes in another process.
  func run<Value>(_ body: () throws -> Value) throws -> Value {
    guard case .torch(let device, let name, let slot, _) = self else { return try body() }
    var isFirstAttempt = true
    while true {
      do {
        return try device.run(body)
      } catch let error as DeviceError {
        // Some libraries have the same words for a lack of memory and for a GPU that has failed.
        if case .failure(DeviceError.failed) = Result(catching: device.check) {
          Self.endProcess("\(name): \(error); the GPU has stopped working")
        }
        guard case .outOfMemory = error else { throw error }
        if device.forgetMemorySize() { continue }
        if let slot, try Self.slots.lowerWorkerLimit(for: slot) {
          Self.endProcess("\(name): \(error); continuing with fewer workers on this GPU")
        }
        // This worker is alone on the GPU. Others that have just exited may have freed enough memory to try again.
        guard isFirstAttempt else {
          throw HeatsweepError("\(name): \(error). Reduce `batch_size`, or use a GPU with more memory")
        }
        isFirstAttempt = false
      }
    }
  }

  /// Applies trained models on this device. If they do not fit into its memory, `body` runs again on the CPU.
  package func infer<Value>(_ body: () throws -> Value) throws -> Value {
    guard case .torch(let device, let name, let slot, _) = self else { return try body() }
    defer { withExtendedLifetime(slot) {} }
    do {
      let result = Result { try device.run(body) }
      // An error of the device is the cause of any other one, such as outputs that are not finite.
      try device.throwPendingError()
      return try result.get()
    } catch let error as DeviceError {
      guard case .outOfMemory = error else { throw HeatsweepError("\(name): \(error); try --device cpu") }
      if device.forgetMemorySize() { return try infer(body) }
      Logger.console.warning("\(name): \(error); continuing on the CPU")
      return try body()
    }
  }

  /// - Parameter reason: the last line of the log, which the coordinator shows.
  private static func endProcess(_ reason: String) -> Never {
    Logger.console.error("\(reason)")
    // The handlers of `exit` could crash while other threads are running, so `_exit` skips them.
    _exit(WorkerEnding.faultCode)
  }
}

extension TorchDevice {
  /// Throws if the GPU cannot be used, or if its results differ from the CPU's.
  package convenience init(testing gpu: TorchInstallation.GPU, of installation: TorchInstallation) throws {
    try self.init(installation, gpu.type, index: gpu.index)
    try DeviceCheck.run(on: self)
  }
}
