import Files
import Foundation
import Processes
import PyTorch

/// Divides the GPUs of this machine among all worker processes of a user. Each GPU has numbered slots, which are lock
/// files, and each worker holds one.
package struct GPUSlots: Sendable {
  package struct Slot: Sendable {
    package let gpu: TorchInstallation.GPU
    fileprivate let lock: FileLock
  }

  /// The maximum number of workers per GPU. More do not increase the throughput of any GPU.
  private static let maxSlots = 32

  private let directory: URL
  private let exitTimeout: Duration
  private var lockPath: String { directory.appending(path: "lock").path }

  /// - Parameters:
  ///   - directory: a directory that this machine's workers share, and no other machine.
  ///   - exitTimeout: the longest wait for another worker that has to exit.
  package init(
    directory: URL = .temporaryDirectory.appending(path: "heatsweep-gpus-\(getuid())"),
    exitTimeout: Duration = .seconds(60)
  ) {
    self.directory = directory
    self.exitTimeout = exitTimeout
  }

  /// Takes a slot on the GPU with the fewest workers and, among those, the most free memory; `nil` if all GPUs
  /// have reached their limit of workers, which `lowerWorkerLimit` lowers.
  package func acquire(_ gpus: [TorchInstallation.GPU]) throws -> Slot? {
    try directory.makeDirectory()
    try requireOwnDirectory()
    return try FileLock.withLock(lockPath) {
      let usage = gpus.map { gpu in (gpu: gpu, usedSlots: usedSlots(of: gpu)) }
      // A limit ends with the last worker, since later ones may train smaller models.
      for (gpu, usedSlots) in usage where usedSlots.isEmpty {
        unlink(path(gpu, "limit"))
      }
      let candidates = usage.filter { $0.usedSlots.count < maxWorkers(on: $0.gpu) }
      let best = candidates.min { ($0.usedSlots.count, -$0.gpu.freeMemory) < ($1.usedSlots.count, -$1.gpu.freeMemory) }
      guard let (gpu, usedSlots) = best,
        let number = (0..<Self.maxSlots).first(where: { !usedSlots.contains($0) }),
        let lock = try FileLock.acquire(path(gpu, "\(number)"))
      else { return nil }
      return Slot(gpu: gpu, lock: lock)
    }
  }

  /// Handles an out-of-memory error. If the worker is not alone on its GPU, limits the GPU to one worker less
  /// than now. Blocks for up to `exitTimeout`, during which no worker can acquire a slot on any GPU.
  /// - Returns: whether this worker has to exit.
  package func lowerWorkerLimit(for slot: Slot) throws -> Bool {
    try FileLock.withLock(lockPath) {
      var workers = usedSlots(of: slot.gpu)
      let deadline = ContinuousClock.now + exitTimeout
      // Above the limit, another worker had the same error and is exiting. Its file lock can only be polled.
      while workers.count > maxWorkers(on: slot.gpu) {
        // If that worker is stuck, its memory is not freed, so this one has to exit as well.
        guard .now < deadline else { return true }
        usleep(10_000)
        workers = usedSlots(of: slot.gpu)
      }
      guard workers.count > 1 else { return false }
      try Data("\(workers.count - 1)".utf8).write(to: URL(filePath: path(slot.gpu, "limit")))
      return true
    }
  }

  func hasWorkers(on gpu: TorchInstallation.GPU) -> Bool {
    !usedSlots(of: gpu).isEmpty
  }

  /// Throws unless this user owns the directory. Its name is predictable, so others could plant symbolic links in it.
  private func requireOwnDirectory() throws {
    var status = stat()
    guard lstat(directory.path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR, status.st_uid == geteuid() else {
      throw HeatsweepError("\(directory.path): expected a directory of this user; remove it, or set TMPDIR")
    }
  }

  /// Returns the limit that `lowerWorkerLimit` has set, or else `maxSlots`.
  private func maxWorkers(on gpu: TorchInstallation.GPU) -> Int {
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
