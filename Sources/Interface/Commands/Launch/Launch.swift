import Cluster
import Files
import Foundation
import Logging
import ZeroMQ

/// How a study is launched: its checked options, from a command line or from its output directory.
struct Launch {
  let options: LaunchOptions
  let settings: LaunchSettings
  let hostFile: HostFile?

  /// The address to listen on; `nil` to leave it to the launcher.
  let endpoint: Endpoint?

  let advertisedAddresses: [AdvertisedAddress]

  /// The directory in which `--on-finish` runs; `nil` for the current one.
  var hookDirectory: String?

  /// The number of workers on this machine; `nil` for the default, which depends on the device.
  var localWorkers: Int? { options.workers ?? (settings.launcher == nil ? nil : 0) }

  var usesSlurm: Bool { settings.launcher == .slurm }

  /// The launch that a command line describes.
  init(_ options: LaunchOptions) throws {
    try self.init(options, LaunchSettings(options), formerHosts: nil)
  }

  /// The last launch of an output directory, as a command line changes it.
  /// - Parameter removed: the stored options that the command line switches off.
  /// - Throws: `HeatsweepError` with the stored options if they may do harm, the user has not stored them, and the
  ///   command line does not say where to train either.
  init(resuming directory: URL, with given: LaunchOptions, without removed: [LaunchSettings.Name]) throws {
    guard let stored = try StoredLaunch.read(in: directory) else {
      try self.init(given)
      return
    }
    let new = LaunchSettings(given)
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
    var options = try settings.parsed()
    options.unattended.detach = given.unattended.detach
    options.kubernetes.isDryRun = given.kubernetes.isDryRun
    try self.init(options, settings, formerHosts: kept.contains(.hosts) ? stored.hostFileText : nil)
    hookDirectory = kept[.onFinish]?.directory
  }

  /// - Parameter formerHosts: the host file's contents at the last launch; `nil` if the user has named it now.
  private init(_ options: LaunchOptions, _ settings: LaunchSettings, formerHosts: String?) throws {
    try options.requireConsistent()
    self.options = try Self.namingCluster(in: options)
    let cluster = LaunchSettings(self.options).filter { [.context, .namespace].contains($0.name) }
    self.settings = LaunchSettings(options: settings.options + cluster.options.filter { !settings.contains($0.name) })
    if let path = options.hosts.path, let formerHosts {
      hostFile = try HostFile(path: path, formerText: formerHosts) { Logger.console.warning("\($0)") }
    } else {
      hostFile = try options.hosts.hostFile()
    }
    advertisedAddresses = try options.addresses.addresses()
    guard options.hasExternalWorkers else {
      endpoint = try options.hosts.endpoint()
      return
    }
    endpoint = try options.hosts.bind.map { try Endpoint($0) }
    let keys = options.sweep.keys.directory
    if let endpoint, endpoint.usesNetwork, localWorkers == 0, try keys.list().isEmpty {
      throw HeatsweepError(
        """
        \(endpoint): no worker can connect, since there are no keys in \(keys.url.path); create one with 'heatsweep \
        keys make NAME'
        """)
    }
  }

  /// Adds the current context and namespace of `kubectl`, so that resuming never sends the images to another cluster.
  private static func namingCluster(in given: LaunchOptions) throws -> LaunchOptions {
    let cluster = given.kubernetes
    guard cluster.workerCount != nil, !cluster.isDryRun, cluster.context == nil || cluster.namespace == nil else {
      return given
    }
    let kubectl = try Kubectl(context: cluster.context, namespace: cluster.namespace)
    guard !kubectl.context.isEmpty else { return given }
    var options = given
    options.kubernetes.context = kubectl.context
    options.kubernetes.namespace = kubectl.namespace
    return options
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

  /// Returns the shell command that resumes the study of a directory.
  static func resumeCommand(for directory: URL) -> String {
    [CommandLine.arguments[0], "run", directory.relativePath].map(\.shellWord).joined(separator: " ")
  }
}
