import Cluster
import Foundation

/// Properties of a host, determined before anything is copied to it. The host is not trusted, so numbers are clamped.
package struct HostFacts {
  private enum Key: Substring {
    case system, architecture, glibc, cores, memory, instructions
    case connection, tar, writable, executable, free, file, end
  }

  private static let maxGPUs = 16
  private static let megabyte = 1_000_000
  static let minFreeBytes = 10 * megabyte
  private static let minFreeBytesAfterCopy = 200 * megabyte
  private static let yes = ["yes"]

  /// The words that follow each key in the output of `RemoteScript.check`.
  private var values: [Key: [String]] = [:]
  private var fileDigests: [String: String] = [:]

  /// Parses the output of `RemoteScript.check`. Returns `nil` if it is incomplete.
  package init?(_ output: String) {
    for line in output.split(whereSeparator: \.isNewline) {
      let words = line.split(separator: " ")
      guard words.count > 1, words[0] == RemoteScript.linePrefix, let key = Key(rawValue: words[1]) else { continue }
      values[key] = words[2...].map(String.init)
      // The value of a file is `DIGEST ./PATH`.
      if key == .file, words.count == 4 { fileDigests[String(words[3].trimmingPrefix("./"))] = String(words[2]) }
    }
    guard values[.end] == Self.yes else { return nil }
  }

  private func number(_ key: Key, in range: ClosedRange<Int>) -> Int {
    let number = values[key].flatMap { Int($0.joined(separator: " ")) } ?? 0
    return min(max(number, range.lowerBound), range.upperBound)
  }

  package var cores: Int { number(.cores, in: 1...1024) }

  /// The coordinator's address, from `SSH_CONNECTION`; `nil` if it is unknown or a link-local IPv6 address.
  package var clientAddress: String? {
    // This excludes link-local addresses by the `%` of their zone, as in `fe80::1%eth0`.
    guard let address = values[.connection]?.first, address.utf8.allSatisfy("0123456789abcdefABCDEF.:".utf8.contains)
    else { return nil }
    // It may be an IPv4 address mapped to IPv6, such as `::ffff:10.0.0.1`.
    return address.contains(".") ? address.split(separator: ":").last.map(String.init) : address
  }

  /// The free disk space. The columns of `df` are counted from the end, since the first one may contain spaces.
  private var freeBytes: Int? {
    guard let columns = values[.free], columns.count >= 6 else { return nil }
    return Int(columns[columns.count - 3]).map { min(max($0, 0), .max / 1024) * 1024 }
  }

  package func hasIntactCopy(of bundle: ProgramBundle) -> Bool {
    bundle.fileDigests.allSatisfy { fileDigests[$0] == $1 }
  }

  /// Lists the missing and changed files of the host's copy of the program; `nil` if it has no copy or an intact one.
  package func damage(comparedTo bundle: ProgramBundle) -> String? {
    guard !fileDigests.isEmpty, !hasIntactCopy(of: bundle) else { return nil }
    let paths = bundle.fileDigests.keys.sorted().filter { fileDigests[$0] != bundle.fileDigests[$0] }
    return paths.map { "\($0) \(fileDigests[$0] == nil ? "is missing" : "has changed")" }.joined(separator: ", ")
  }

  /// The available memory in bytes; `Int.max` if it is unknown.
  package var memory: Int {
    let bytes = number(.memory, in: 0...Int.max)
    return bytes > 0 ? bytes : .max
  }

  /// Returns the host's workers for each number of usable GPUs, from 0. Only its agent finds out that number.
  package func plans(for host: HostSettings) -> [WorkerPlan] {
    (0...(host.device.allowsGPU ? Self.maxGPUs : 0)).map { gpus in
      WorkerPlan(
        count: host.workers, device: host.device, threads: host.threads, workersPerGPU: host.workersPerGPU,
        memory: host.workerMemory, on: (cores, gpus, memory))
    }
  }

  func maxWorkers(for host: HostSettings) -> Int {
    plans(for: host).map(\.count).reduce(0, max)
  }

  /// Returns whether the host's system, CPU and glibc are supported. Any other problem may be temporary.
  func isCompatible(with bundle: ProgramBundle) -> Bool {
    platformProblem(for: bundle) == nil && missingRequirements(for: bundle).isEmpty
  }

  /// Returns the reasons why the host cannot run the program now, in one line; `nil` if there are none.
  package func problem(for bundle: ProgramBundle, directory: String) -> String? {
    // On another platform, the other facts are not meaningful.
    if let problem = platformProblem(for: bundle) { return problem }
    var problems = missingRequirements(for: bundle)
    if let problem = directoryProblem(directory, for: bundle) { problems.append(problem) }
    if !hasIntactCopy(of: bundle), values[.tar] != Self.yes { problems.append("it has no tar or gzip") }
    return problems.isEmpty ? nil : problems.joined(separator: "; ")
  }

  private func platformProblem(for bundle: ProgramBundle) -> String? {
    let system = values[.system]?.first ?? "another system"
    guard system == "Linux" else { return "it runs \(system) instead of Linux" }
    let architecture = values[.architecture]?.first ?? "unknown"
    guard architecture != bundle.architecture else { return nil }
    return "its CPU architecture is \(architecture), but the program is for \(bundle.architecture)"
  }

  private func missingRequirements(for bundle: ProgramBundle) -> [String] {
    var reasons: [String] = []
    if bundle.architecture == "x86_64", let cpuFlags = values[.instructions] {
      let missing = ["avx2", "fma"].filter { !cpuFlags.contains($0) }.map { $0.uppercased() }
      if !missing.isEmpty { reasons.append("its CPU lacks \(missing.joined(separator: " and "))") }
    }
    let requirement = "(\(bundle.requiredGlibcVersion) or newer is required)"
    // The value is `glibc 2.36`, or empty if the system has another C library.
    guard let version = values[.glibc]?.dropFirst().first else { return reasons + ["it has no glibc \(requirement)"] }
    let isTooOld = version.compare(bundle.requiredGlibcVersion, options: .numeric) == .orderedAscending
    return isTooOld ? reasons + ["it has glibc \(version) \(requirement)"] : reasons
  }

  private func directoryProblem(_ directory: String, for bundle: ProgramBundle) -> String? {
    // A new host needs space for the program, checkpoints and logs. A host that has the program needs less.
    let required = hasIntactCopy(of: bundle) ? Self.minFreeBytes : bundle.size + Self.minFreeBytesAfterCopy
    // The free space is checked first, since a full disk is not writable either.
    if let freeBytes, freeBytes < required {
      return "\(directory) has \(freeBytes / Self.megabyte) MB free, but \(required / Self.megabyte) MB are required"
    }
    let fix = "set another `directory` in the host file"
    guard values[.writable] == Self.yes else { return "it cannot write to \(directory); \(fix)" }
    return values[.executable] == Self.yes ? nil : "it cannot run programs from \(directory); \(fix)"
  }
}
