import Cluster
import Dashboard
import Files
import Foundation
import Launchers
import Logging
import StudyRuns
import ZeroMQ

/// The validated options that say where and how a study runs, from a command line or from its output directory.
package struct LaunchConfiguration: Sendable {
  /// Whether the study runs in the foreground, in the background, or not at all. It is not stored.
  package enum Mode: Sendable {
    /// The study runs in the foreground.
    case attached

    /// The study runs in the background once its files, images and hosts have been validated.
    case detached

    /// The manifests for Kubernetes are printed, and nothing runs.
    case dryRun
  }

  package let mode: Mode

  /// The options as text, to store them, to pass them to other processes, and to read those that are plain strings.
  package let settings: LaunchSettings

  /// The part of `settings` that comes from the output directory, and not from the command line.
  private(set) var inheritedSettings = LaunchSettings(options: [])

  /// The numbers, the device and the directories among the settings, which are valid or not regardless of the backend.
  package let options: ParsedOptions

  /// The contents of the file that `--hosts` names; `nil` for other backends.
  package let hostFile: HostFile?

  /// The address to listen on; `nil` to choose one automatically.
  package let endpoint: Endpoint?

  /// The addresses of `--advertise`, which workers try first to reach the coordinator.
  let advertisedAddresses: [AdvertisedAddress]

  /// The address of the dashboard; `nil` for none.
  let webAddress: WebAddress?

  /// The number of workers on this machine; `nil` for the default, which depends on the device.
  var localWorkers: Int? { options.workers ?? (settings.backend == .local ? nil : 0) }

  /// The interpreter on this machine that can import PyTorch.
  var python: String { settings.value(.python) ?? TrainingDevice.defaultPython }

  /// Creates the configuration that a command line describes. For Kubernetes, this may run `kubectl`.
  package init(_ settings: LaunchSettings, mode: Mode) throws {
    try self.init(settings, options: settings.validateValues(), mode: mode, readHostFile: HostFile.init(path:))
  }

  /// Creates the configuration that resumes an output directory: its stored options, overridden by a command line.
  /// - Parameter removed: the stored options that the command line unsets.
  package init(
    resuming directory: URL, with new: LaunchSettings, without removed: [LaunchSettings.Name], mode: Mode
  ) throws {
    // Without stored options, the store may still be incomplete, because its first coordinator was killed.
    if StoredLaunch.file(in: directory).fileStatus != nil {
      // This throws if a newer heatsweep wrote the directory, whose unknown options would otherwise look like
      // corruption, or if only an older one can continue its study.
      try StoreHeader(directory: directory).removedFeatures.requireNone()
    }
    guard let stored = try StoredLaunch.read(in: directory) else {
      try self.init(new, mode: mode)
      return
    }
    // The directory may come from someone else, so options that run commands are kept only if this user stored them.
    let kept = try stored.trustedSettings(in: directory, overriddenBy: new, removing: removed)
    let settings = LaunchSettings(options: kept.options + new.options)
    try self.init(settings, options: settings.validateStoredValues(), mode: mode) { path in
      // The stored contents replace a host file that is gone, or that other users may have changed.
      guard kept.contains(.hosts), let text = stored.hostFileText else { return try HostFile(path: path) }
      return try HostFile(path: path, previousText: text) { Logger.console.warning("\($0)") }
    }
    inheritedSettings = kept
  }

  private init(
    _ settings: LaunchSettings, options: ParsedOptions, mode: Mode, readHostFile: (String) throws -> HostFile
  ) throws {
    try settings.validateCombination(in: mode)
    self.mode = mode
    self.settings = mode == .dryRun ? settings : try Self.pinningCluster(in: settings)
    self.options = options
    // The path appears in messages, which are shorter with a relative one.
    hostFile = try settings.value(.hosts).map { try readHostFile(URL.currentDirectory().abbreviating($0)) }
    advertisedAddresses = try settings.values(.advertise).map(AdvertisedAddress.init)
    webAddress = try settings.value(.web).map { try WebAddress($0) }
    endpoint = try settings.value(.bind).map { text in
      try settings.backend == .externalWorkers ? Endpoint(text) : Endpoint(forHosts: text)
    }
    if settings.backend == .externalWorkers { try requireWorkerKeys() }
  }

  /// Throws `HeatsweepError` if the study depends on workers on other machines, and none could authenticate.
  private func requireWorkerKeys() throws {
    guard let endpoint, endpoint.usesNetwork, localWorkers == 0, try options.keyDirectory.list().isEmpty else { return }
    throw HeatsweepError(
      """
      \(endpoint): no worker can connect, since there are no keys in \(options.keyDirectory.url.path); create one with \
      'heatsweep keys make NAME'
      """)
  }

  /// Adds the current context and namespace of `kubectl`, so that resuming never sends the images to another cluster.
  private static func pinningCluster(in settings: LaunchSettings) throws -> LaunchSettings {
    guard settings.contains(.kubernetes), !settings.contains(.context) || !settings.contains(.namespace) else {
      return settings
    }
    let target = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace)).target
    guard !target.context.isEmpty else { return settings }
    let current = LaunchSettings([.context: [target.context], .namespace: [target.namespace]])
    return LaunchSettings(options: settings.options + current.options.filter { !settings.contains($0.name) })
  }
}

extension Endpoint {
  /// Reads the value of `--bind` for workers on other hosts, which cannot use a local socket.
  package init(forHosts text: String) throws {
    try self.init(text)
    guard usesNetwork else { throw UsageError("--bind: expected tcp://HOST:PORT, found \(self)") }
  }
}
