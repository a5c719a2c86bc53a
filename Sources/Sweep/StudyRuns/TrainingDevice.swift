import Attribution
import Coordination
import Files
import Foundation
import Logging
import Processes
import PyTorch
import Terminal

/// The device on which a worker process trains.
package struct TrainingDevice: Sendable {
  /// The device of PyTorch; `nil` for the CPU with heatsweep's own kernels.
  private let torch: TorchDevice?

  private let slot: GPUSlots.Slot?
  private static let slots = GPUSlots()

  /// The name of the GPU; `nil` for the CPU.
  package let gpu: String?

  package static let cpu = TrainingDevice(torch: nil, slot: nil, gpu: nil)

  private init(torch: TorchDevice?, slot: GPUSlots.Slot?, gpu: String?) {
    self.torch = torch
    self.slot = slot
    self.gpu = gpu
  }

  /// Finds the device for this process, which keeps it until it exits.
  /// - Parameter log: receives one line if `setting` is `auto` and there is no GPU to use.
  package init(_ setting: DeviceSetting, python: String, log: (String) -> Void) throws {
    switch setting {
    case .cpu: self = .cpu
    case .torchCPU:
      let installation = try TorchInstallation(python: python)
      try self.init(TorchDevice(installation, .cpu), slot: nil, name: "PyTorch's CPU")
    case .gpu: try self.init(python: python)
    case .auto:
      do {
        try self.init(python: python)
      } catch {
        log("training on the CPU: \(error)")
        self = .cpu
      }
    }
  }

  private init(python: String) throws {
    let installation = try GPUSearch.run(python: python)
    guard let slot = try Self.slots.acquire(installation.gpus) else {
      throw HeatsweepError("the GPUs do not have enough memory for more workers")
    }
    try self.init(TorchDevice(installation, slot.gpu.type, index: slot.gpu.index), slot: slot, name: slot.gpu.name)
  }

  /// - Throws: `HeatsweepError` if the device computes other results than the CPU.
  private init(_ torch: TorchDevice, slot: GPUSlots.Slot?, name: String) throws {
    do {
      try torch.describingErrors { try DeviceCheck.run(on: torch) }
    } catch {
      throw HeatsweepError("\(name): \(error)")
    }
    self.init(torch: torch, slot: slot, gpu: name)
  }

  /// Ends the process if its GPU has stopped working, or cannot hold the models of all workers that share it. The trial
  /// then resumes in another process, on a GPU that works.
  func run<Result>(isRetry: Bool = false, _ body: () throws -> Result) throws -> Result {
    guard let torch, let gpu else { return try body() }
    do {
      return try torch.run(body)
    } catch let error as DeviceError {
      guard case .outOfMemory = error else {
        guard (try? torch.check()) == nil else { throw error }
        Self.endProcess("\(gpu): \(error); the GPU has stopped working")
      }
      if let slot, try Self.slots.reduceSharing(of: slot) {
        Self.endProcess("\(gpu): \(error); continuing with fewer workers on this GPU")
      }
      // Workers that have just exited may have had the memory.
      guard isRetry else { return try run(isRetry: true, body) }
      throw HeatsweepError("\(gpu): \(error). Reduce `batch_size`, or use a GPU with more memory")
    }
  }

  /// - Parameter reason: the last line of the log, which the coordinator shows.
  private static func endProcess(_ reason: String) -> Never {
    Logger.console.error("\(reason)")
    // The handlers of `exit` could crash while other threads are running, so `_exit` skips them.
    _exit(EXIT_FAILURE)
  }
}

/// Divides the GPUs of this machine among all worker processes of a user. A worker holds the lock of a slot, a file per
/// GPU and number.
package struct GPUSlots: Sendable {
  package struct Slot: Sendable {
    package let gpu: TorchInstallation.GPU
    fileprivate let lock: FileLock
  }

  /// The maximum number of workers per GPU. More are of no use on any GPU.
  private static let maxSlots = 32

  private let directory: URL

  /// - Parameter directory: a directory that this machine's workers share, and no other machine.
  package init(directory: URL = .temporaryDirectory.appending(path: "heatsweep-gpus-\(getuid())")) {
    self.directory = directory
  }

  /// Takes a slot on the GPU with the fewest workers and, among those, the most free memory; `nil` if there is none,
  /// see `reduceSharing`.
  package func acquire(_ gpus: [TorchInstallation.GPU]) throws -> Slot? {
    try directory.makeDirectory(mode: 0o700)
    return try FileLock.withLock(directory.appending(path: "lock").path) {
      let candidates = gpus.map { gpu in (gpu: gpu, usedSlots: usedSlots(of: gpu)) }
        .filter { $0.usedSlots.count < maxWorkers(on: $0.gpu, usedSlots: $0.usedSlots) }
        .sorted { ($0.usedSlots.count, -$0.gpu.freeMemory) < ($1.usedSlots.count, -$1.gpu.freeMemory) }
      guard let (gpu, usedSlots) = candidates.first,
        let number = (0..<Self.maxSlots).first(where: { !usedSlots.contains($0) }),
        let lock = try FileLock.acquire(path(gpu, "\(number)"))
      else { return nil }
      return Slot(gpu: gpu, lock: lock)
    }
  }

  /// Handles a worker's lack of GPU memory. If the worker is not alone on its GPU, limits the GPU to one worker less
  /// than now, and returns `true`: this worker has to exit.
  package func reduceSharing(of slot: Slot) throws -> Bool {
    try FileLock.withLock(directory.appending(path: "lock").path) {
      var workers = usedSlots(of: slot.gpu)
      // Another worker had the same error, and is about to exit.
      while workers.count > maxWorkers(on: slot.gpu, usedSlots: workers) {
        usleep(10_000)
        workers = usedSlots(of: slot.gpu)
      }
      guard workers.count > 1 else { return false }
      try Data("\(workers.count - 1)".utf8).write(to: URL(filePath: path(slot.gpu, "limit")))
      return true
    }
  }

  private func maxWorkers(on gpu: TorchInstallation.GPU, usedSlots: [Int]) -> Int {
    // The next workers may train smaller models.
    if usedSlots.isEmpty { unlink(path(gpu, "limit")) }
    guard let limit = try? String(contentsOfFile: path(gpu, "limit"), encoding: .utf8) else { return Self.maxSlots }
    return Int(limit) ?? Self.maxSlots
  }

  private func usedSlots(of gpu: TorchInstallation.GPU) -> [Int] {
    (0..<Self.maxSlots).filter { FileLock.holder(path(gpu, "\($0)")) != nil }
  }

  private func path(_ gpu: TorchInstallation.GPU, _ name: String) -> String {
    directory.appending(path: "\(gpu.id.filter { $0.isLetter || $0.isNumber || $0 == "-" }).\(name)").path
  }
}
