import Cluster
import Files
import Foundation
import Launchers
import Logging
import StudyRuns
import Terminal
import ZeroMQ

/// How a study is launched: its checked options, from a command line or from its output directory.
package struct Launch {
  /// What the command does with its terminal. Unlike the settings, this is not stored.
  package enum Mode {
    case attached

    /// The study runs in the background after the checks.
    case detached

    /// The manifests for Kubernetes are printed, and nothing runs.
    case dryRun
  }

  package let mode: Mode
  package let settings: LaunchSettings
  package let hostFile: HostFile?

  /// The address to listen on; `nil` to leave it to the launcher.
  package let endpoint: Endpoint?

  let advertisedAddresses: [AdvertisedAddress]

  /// The directory in which `--on-finish` runs; `nil` for the current one.
  package var hookDirectory: String?

  /// Whether the user has named the output directory instead of the study.
  private(set) var isResumed = false

  /// The number of workers on this machine; `nil` for the default, which depends on the device.
  var localWorkers: Int? { settings.number(.workers) ?? (settings.launcher == nil ? nil : 0) }

  var usesSlurm: Bool { settings.launcher == .slurm }

  /// The launch that a command line describes.
  package init(_ settings: LaunchSettings, mode: Mode = .attached) throws {
    try settings.validateValues()
    try self.init(settings, mode: mode, formerHosts: nil)
  }

  /// The last launch of an output directory, as a command line changes it.
  /// - Parameter removed: the stored options that the command line switches off.
  /// - Throws: `HeatsweepError` with the stored options if they may do harm, the user has not stored them, and the
  ///   command line does not say where to train either.
  package init(
    resuming directory: URL, with new: LaunchSettings, without removed: [LaunchSettings.Name], mode: Mode
  ) throws {
    // A newer version may have stored unknown options, and only the store says that it is newer.
    _ = try StoreHeader(directory: directory)
    guard let stored = try StoredLaunch.read(in: directory) else {
      try self.init(new, mode: mode)
      isResumed = true
      return
    }
    var kept = stored.settings.remaining(beside: new, without: removed)
    let risky = kept.filter { !$0.isHarmless }
    if !risky.options.isEmpty, try !stored.isOwn(in: directory) {
      let hosts = risky.contains(.hosts) ? stored.hostFileText.flatMap { try? HostFile.parse(text: $0, name: "") } : nil
      let problem = """
        \(directory.relativePath): was launched with \(risky.text)\
        \(hosts.map { " (hosts: \($0.map(\.address).joined(separator: ", ")))" } ?? ""), but your home has no record \
        that you stored these options for this directory and study
        """
      guard new.launcher != nil || LaunchSettings.Name.launchers.allSatisfy(removed.contains) else {
        throw HeatsweepError(
          "\(problem); check them, and give those that you want, with --local to train on this machine")
      }
      Logger.console.notice("\(problem); they are not used")
      kept = kept.filter(\.isHarmless)
    }
    let settings = LaunchSettings(options: kept.options + new.options)
    try settings.validateStoredValues()
    try self.init(settings, mode: mode, formerHosts: kept.contains(.hosts) ? stored.hostFileText : nil)
    isResumed = true
    hookDirectory = kept[.onFinish]?.directory
  }

  /// - Parameter formerHosts: the host file's contents at the last launch; `nil` if the user has named it now.
  private init(_ given: LaunchSettings, mode: Mode, formerHosts: String?) throws {
    try given.requireConsistent(in: mode)
    self.mode = mode
    settings = mode == .dryRun ? given : try Self.namingCluster(in: given)
    hostFile = try given.paths(.hosts).last.map { path in
      guard let formerHosts else { return try HostFile(path: path) }
      return try HostFile(path: path, formerText: formerHosts) { Logger.console.warning("\($0)") }
    }
    advertisedAddresses = try given.values(.advertise).map(AdvertisedAddress.init)
    guard given.contains(.externalWorkers) else {
      endpoint = try given.value(.bind).map(Endpoint.init(forHosts:))
      return
    }
    endpoint = try given.value(.bind).map { try Endpoint($0) }
    let keys = given.keys
    if let endpoint, endpoint.usesNetwork, localWorkers == 0, try keys.list().isEmpty {
      throw HeatsweepError(
        """
        \(endpoint): no worker can connect, since there are no keys in \(keys.url.path); create one with 'heatsweep \
        keys make NAME'
        """)
    }
  }

  /// Adds the current context and namespace of `kubectl`, so that resuming never sends the images to another cluster.
  private static func namingCluster(in given: LaunchSettings) throws -> LaunchSettings {
    guard given.contains(.kubernetes), !given.contains(.context) || !given.contains(.namespace) else { return given }
    let kubectl = try Kubectl(context: given.value(.context), namespace: given.value(.namespace))
    guard !kubectl.context.isEmpty else { return given }
    let directory = FileManager.default.currentDirectoryPath
    let current = [
      LaunchSettings.Option(name: .context, values: [kubectl.context], directory: directory),
      LaunchSettings.Option(name: .namespace, values: [kubectl.namespace], directory: directory),
    ]
    return LaunchSettings(options: given.options + current.filter { !given.contains($0.name) })
  }

  /// A line for the user who resumes a study by its directory.
  var resumptionLine: String {
    let place = settings.launcher == nil ? " on this machine" : ""
    return "resuming\(place)" + (settings.options.isEmpty ? "" : " with \(settings.text)")
  }

  /// Stores the launch in an output directory, which must be locked and contain the study.
  func store(in directory: URL) throws {
    try StoredLaunch.write(settings, hostFileText: hostFile?.text, to: directory)
  }

  /// Runs the command of `--on-finish` for a stored study that cannot start.
  package func announceFailure(_ error: any Error, of directory: URL) {
    guard let command = settings.value(.onFinish), let status = try? StudyDirectory.status(of: directory) else {
      return
    }
    StudyEnding(state: .failed, trials: status.trials, verdict: "\(error)")
      .run(command, in: hookDirectory, study: status.study, directory: directory)
  }

  /// Returns the shell command that resumes the study of a directory.
  static func resumeCommand(for directory: URL) -> String {
    [CommandLine.arguments[0], "run", directory.relativePath].map(\.shellWord).joined(separator: " ")
  }
}

extension Endpoint {
  /// Reads the value of `--bind` for workers on other hosts, which cannot use a local socket.
  package init(forHosts text: String) throws {
    try self.init(text)
    guard usesNetwork else { throw UsageError("--bind: expected tcp://HOST:PORT, found \(self)") }
  }
}
