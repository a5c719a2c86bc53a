import Files
import Foundation
import Processes

/// The part of a machine's cores or GPUs that a worker occupies, so that the studies of a user share them.
///
/// Each core, or slot on a GPU, is a file. The process that starts a worker holds the locks of its files.
package struct ResourceReservation: Codable, Sendable, Equatable {
  package enum Resource: String, Codable, Sendable {
    case cores
    case gpus = "GPUs"
  }

  let resource: Resource

  /// The number of cores, or of workers that the GPUs take.
  private let capacity: Int

  private let unitsPerWorker: Int

  /// Whether a worker starts only when its part is free. `false` if the user has chosen the number of workers.
  let isRequired: Bool

  package init(of resource: Resource, capacity: Int, unitsPerWorker: Int, isRequired: Bool) {
    self.resource = resource
    self.capacity = capacity
    self.unitsPerWorker = min(unitsPerWorker, capacity)
    self.isRequired = isRequired
  }

  /// Returns the locks for one worker; `nil` if too few are free. Without usable files, nothing is shared.
  package func acquire() -> [FileLock]? {
    var locks: [FileLock] = []
    do {
      try SecretFile.prepareDirectory(Self.directory)
      for path in paths where locks.count < unitsPerWorker {
        if let lock = try FileLock.acquire(path) { locks.append(lock) }
      }
    } catch {
      return []
    }
    return locks.count == unitsPerWorker ? locks : nil
  }

  /// A clause about other users of the machine, such as `another study (process 7) is using its cores`; `nil` if no
  /// other process uses any.
  package var occupancyDescription: String? {
    paths.lazy.compactMap(FileLock.holder).first { $0 != getpid() }.map {
      "another study (process \($0)) is using its \(resource.rawValue)"
    }
  }

  private static var directory: URL { .temporaryDirectory.appending(path: "heatsweep-machine-\(getuid())") }

  private var paths: [String] {
    let name = "\(resource.rawValue)-\(sha256(Data(allocation.utf8)).prefix(16))"
    return (0..<capacity).map { Self.directory.appending(path: "\(name).\($0)").path }
  }

  /// Identifies the cores or GPUs that this process may use: jobs of a batch system on one machine have different ones.
  private var allocation: String {
    // Foundation's other functions would stop after the first part that the kernel returns.
    let status = (try? FileHandle(forReadingAtPath: "/proc/self/status")?.readToEnd()) ?? Data()
    let cores = String(decoding: status, as: UTF8.self).split(separator: "\n").first { $0.hasPrefix("Cpus_allowed:") }
    let gpus = resource == .gpus ? ProcessInfo.processInfo.environment["CUDA_VISIBLE_DEVICES"] : nil
    return "\(ProcessInfo.processInfo.hostName) \(cores ?? "") \(gpus ?? "")"
  }
}
