import Cluster
import Dashboard
import Files
import Foundation
import Launchers
import Logging
import Terminal
import ZeroMQ

/// The validated options that say where and how a study runs, from a command line or from its output directory.
package struct LaunchConfiguration {
  /// What the command does with its terminal. Unlike the settings, this is not stored.
  package enum Mode {
    /// The study runs in the foreground.
    case attached

    /// The study runs in the background once its files, images and hosts have been validated.
    case detached

    /// The manifests for Kubernetes are printed, and nothing runs.
    case dryRun
  }

  package let mode: Mode
  package let settings: LaunchSettings
  package let parsed: ParsedOptions
  package let hostFile: HostFile?

  /// The address to listen on; `nil` to choose one automatically.
  package let endpoint: Endpoint?

  /// The addresses of `--advertise`, which workers try first to reach the coordinator.
  let advertisedAddresses: [AdvertisedAddress]

  /// The address of the dashboard; `nil` for none.
  let webAddress: WebAddress?

  /// The number of workers on this machine; `nil` for the default, which depends on the device.
  var localWorkers: Int? { parsed.workers ?? (settings.backend == .local ? nil : 0) }

  /// Creates the configuration that a command line describes.
  package init(_ settings: LaunchSettings, mode: Mode) throws {
    try settings.validateValues()
    try self.init(settings, mode: mode, readHostFile: HostFile.init(path:))
  }

  /// Creates the configuration that resumes an output directory: its stored options, overridden by a command line.
  /// - Parameter removed: the stored options that the command line unsets.
  package init(
    resuming directory: URL, with new: LaunchSettings, without removed: [LaunchSettings.Name], mode: Mode
  ) throws {
    // This throws for a directory that a newer heatsweep wrote, whose unknown options would look like corruption.
    _ = try StoreHeader(directory: directory)
    guard let stored = try StoredLaunch.read(in: directory) else {
      try self.init(new, mode: mode)
      return
    }
    let kept = try stored.trustedSettings(in: directory, overriddenBy: new, removing: removed)
    let settings = LaunchSettings(options: kept.options + new.options)
    try settings.validateStoredValues()
    try self.init(settings, mode: mode) { path in
      guard kept.contains(.hosts), let text = stored.hostFileText else { return try HostFile(path: path) }
      return try HostFile(path: path, previousText: text) { Logger.console.warning("\($0)") }
    }
  }

  private init(_ settings: LaunchSettings, mode: Mode, readHostFile: (String) throws -> HostFile) throws {
    try settings.validateCombination(in: mode)
    self.mode = mode
    self.settings = mode == .dryRun ? settings : try Self.pinningCluster(in: settings)
    parsed = try ParsedOptions(settings)
    hostFile = try settings.value(.hosts).map(URL.currentDirectory().abbreviating).map(readHostFile)
    advertisedAddresses = try settings.values(.advertise).map(AdvertisedAddress.init)
    webAddress = try settings.value(.web).map { try WebAddress($0) }
    endpoint = try settings.value(.bind).map { text in
      try settings.backend == .externalWorkers ? Endpoint(text) : Endpoint(forHosts: text)
    }
    if settings.backend == .externalWorkers { try requireWorkerKeys() }
  }

  /// Throws `HeatsweepError` if the study depends on workers on other machines, and none could authenticate.
  private func requireWorkerKeys() throws {
    guard let endpoint, endpoint.usesNetwork, localWorkers == 0, try parsed.keyDirectory.list().isEmpty else { return }
    throw HeatsweepError(
      """
      \(endpoint): no worker can connect, since there are no keys in \(parsed.keyDirectory.url.path); create one with \
      'heatsweep keys make NAME'
      """)
  }

  /// Adds the current context and namespace of `kubectl`, so that resuming never sends the images to another cluster.
  private static func pinningCluster(in settings: LaunchSettings) throws -> LaunchSettings {
    guard settings.contains(.kubernetes), !settings.contains(.context) || !settings.contains(.namespace) else {
      return settings
    }
    let kubectl = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace)).target
    guard !kubectl.context.isEmpty else { return settings }
    let current = LaunchSettings([.context: [kubectl.context], .namespace: [kubectl.namespace]])
    return LaunchSettings(options: settings.options + current.options.filter { !settings.contains($0.name) })
  }

  /// Returns the commands that control a study in the background, as indented lines.
  static func usageHints(for directory: URL) -> String {
    let path = directory.relativePath.shellWord
    return """
        progress: heatsweep status \(path) --watch
        messages: heatsweep logs \(path)
        to stop:  heatsweep stop \(path)
      """
  }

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
