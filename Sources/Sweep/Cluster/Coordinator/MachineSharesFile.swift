import Files
import Foundation
import Processes

/// A launcher's access to the `MachineShares` of this machine, which the processes of a user keep in a temporary file.
package struct MachineSharesFile {
  private static let renewalInterval = Duration.seconds(1)

  private let id: String
  private let reservation: ResourceReservation
  private let directory = URL.temporaryDirectory.appending(path: "heatsweep-machine-\(getuid())")
  private let path: String
  private var latest: (demand: MachineShares.Demand, time: Duration)?

  /// - Parameter id: identifies the launcher on this machine, also after a restart.
  package init(id: String, reservation: ResourceReservation) {
    self.id = id
    self.reservation = reservation
    // Jobs of a batch system on one machine have different cores or GPUs, and so do not compete. Foundation's other
    // functions would stop after the first part that the kernel returns.
    let status = (try? FileHandle(forReadingAtPath: "/proc/self/status")?.readToEnd()) ?? Data()
    let cores = String(decoding: status, as: UTF8.self).split(separator: "\n").first { $0.hasPrefix("Cpus_allowed:") }
    let gpus = reservation.resource == .gpus ? ProcessInfo.processInfo.environment["CUDA_VISIBLE_DEVICES"] : nil
    let allocation = sha256("\(ProcessInfo.processInfo.hostName) \(cores ?? "") \(gpus ?? "")".utf8).prefix(16)
    path = directory.appending(path: "\(reservation.resource.rawValue)-\(allocation).json").path
  }

  /// Renews the demand if it has changed or is due, and never blocks. Without a usable file, nothing is shared.
  /// - Returns: `nil` if there is nothing new, or another process is using the file.
  package mutating func update(_ demand: MachineShares.Demand) -> MachineShares.Grant? {
    if let latest, latest.demand == demand, Self.uptime < latest.time + Self.renewalInterval { return nil }
    var lock: FileLock?
    do {
      try SecretFile.prepareDirectory(directory)
      lock = try FileLock.acquire(path + ".lock")
      guard lock != nil else { return nil }
    } catch {}
    let stored = lock == nil ? nil : FileManager.default.contents(atPath: path)
    var shares = stored.flatMap { try? JSONDecoder().decode(MachineShares.self, from: $0) } ?? MachineShares()
    let grant = shares.update(demand, of: id, for: reservation, at: Self.uptime)
    if lock != nil { try? JSONEncoder().encode(shares).write(to: URL(filePath: path)) }
    latest = (demand, Self.uptime)
    return withExtendedLifetime(lock) { grant }
  }

  /// Gives up all parts of the machine.
  package mutating func release() {
    _ = update(MachineShares.Demand(runningCount: 0, readyCount: 0, hasPendingTrials: false))
  }

  private static var uptime: Duration { .seconds(ProcessInfo.processInfo.systemUptime) }
}
