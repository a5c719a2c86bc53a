import Files
import Foundation
import Processes

/// A launcher's access to the `MachineShares` of this machine, which the processes of a user keep in a temporary file.
package struct MachineSharesFile {
  private static let renewalInterval = Duration.seconds(1)

  private let id: String
  private let reservation: ResourceReservation
  private let directory: URL
  private let path: String
  private var latest: (demand: MachineShares.Demand, time: Duration)?

  /// The time since which another process has held the lock at every attempt.
  private var lockedSince: Duration?

  /// - Parameter id: identifies the launcher on this machine, also after a restart.
  package init(id: String, reservation: ResourceReservation, in folder: URL = .temporaryDirectory) {
    self.id = id
    directory = folder.appending(path: "heatsweep-machine-\(getuid())")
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
  /// That includes a file whose lock is held for longer than a claim lasts, such as by a suspended process.
  /// - Returns: `nil` if there is nothing new, or another process is using the file.
  package mutating func update(_ demand: MachineShares.Demand, at now: Duration = uptime) -> MachineShares.Grant? {
    if let latest, latest.demand == demand, now < latest.time + Self.renewalInterval { return nil }
    var lock: FileLock?
    do {
      try SecretFile.prepareDirectory(directory)
      lock = try FileLock.acquire(path + ".lock")
      lockedSince = lock == nil ? lockedSince ?? now : nil
      if let lockedSince, now - lockedSince <= MachineShares.lifetime { return nil }
    } catch {}
    let stored = lock == nil ? nil : FileManager.default.contents(atPath: path)
    var shares = stored.flatMap { try? JSONDecoder().decode(MachineShares.self, from: $0) } ?? MachineShares()
    // Claims from the future lapse, so the time must not be earlier than the lock.
    let grant = shares.update(demand, of: id, for: reservation, at: Self.uptime)
    if lock != nil { try? JSONEncoder().encode(shares).write(to: URL(filePath: path)) }
    latest = (demand, now)
    return withExtendedLifetime(lock) { grant }
  }

  /// Gives up all parts of the machine.
  package mutating func release() {
    _ = update(MachineShares.Demand(runningCount: 0, readyCount: 0, hasPendingTrials: false))
  }

  private static var uptime: Duration { .seconds(ProcessInfo.processInfo.systemUptime) }
}
