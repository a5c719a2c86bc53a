import Files
import Foundation

/// The options that say where and how a study runs, as they are stored, merged and shown: as unchecked text,
/// with absolute paths. `LaunchConfiguration` validates them, whether they come from a command line or from a file.
package struct LaunchSettings: Codable, Equatable, Sendable {
  /// Where the workers run: on this machine, on SSH hosts, on a cluster, or wherever the user starts them.
  package enum Backend: String, CaseIterable {
    case local, hosts, slurm, kubernetes
    case externalWorkers = "external-workers"

    /// The option of the same name, which selects the backend; `nil` for the default, `local`.
    package var option: Name? { Name(rawValue: rawValue) }
  }

  /// The options of `heatsweep run`, whose help describes them, in the order in which they are shown. `--detach` is not
  /// stored, since it applies to one invocation.
  package enum Name: String, Codable, CaseIterable, Sendable {
    case hosts, slurm, kubernetes, image, patch, context, namespace
    case externalWorkers = "external-workers"
    case bind, advertise, keys, workers
    case workersPerGPU = "workers-per-gpu"
    case threads, device, python, cache
    case cacheLimit = "cache-limit"
    case web, tensorboard
    case noSharedFeatures = "no-shared-features"
    case onFinish = "on-finish"
    case prologue

    /// An option of `sbatch` for the coordinator's job.
    case coordinatorOption = "coordinator-option"

    /// The arguments after `--`, which are passed to `sbatch` for the workers' jobs.
    case sbatch

    package static let backendOptions = Backend.allCases.compactMap(\.option)

    /// The option as it is typed, such as `--threads`.
    package var flag: String { self == .sbatch ? "--" : "--\(rawValue)" }

    /// The backends to which the option applies.
    var backends: [Backend] {
      switch self {
      case .hosts: [.hosts]
      case .externalWorkers: [.externalWorkers]
      case .slurm, .prologue, .coordinatorOption, .sbatch: [.slurm]
      case .kubernetes, .image, .patch, .context, .namespace: [.kubernetes]
      case .bind: [.hosts, .slurm, .externalWorkers]
      case .advertise: [.slurm, .externalWorkers]
      case .keys, .workers, .workersPerGPU: [.local, .hosts, .externalWorkers]
      case .threads, .device, .python, .cache, .cacheLimit, .web, .tensorboard, .noSharedFeatures, .onFinish:
        Backend.allCases
      }
    }

    var isBackendSpecific: Bool { backends != Backend.allCases }
  }

  struct Option: Codable, Equatable, Sendable {
    let name: Name

    /// A value for each time that the option is given; empty if it takes no value, such as `--tensorboard`.
    let values: [String]

    /// The working directory in which the option was given, where a shell command in its value runs.
    let directory: String

    /// Whether the option may come from an untrusted file: it runs no program, names no file, and listens on no
    /// external address.
    var isSafeInUntrustedFile: Bool {
      switch name {
      case .workers, .workersPerGPU, .threads, .device, .cacheLimit, .tensorboard, .noSharedFeatures: true
      // A port without an address binds to the loopback interface.
      case .web: values.allSatisfy { Int($0) != nil }
      case .hosts, .slurm, .externalWorkers, .bind, .advertise, .keys, .python, .cache, .onFinish, .prologue,
        .coordinatorOption, .sbatch, .kubernetes, .image, .patch, .context, .namespace:
        false
      }
    }

    /// The option as command-line arguments. A value that starts with `-` is written as `--name=value`.
    fileprivate var arguments: [String] {
      switch name {
      case .sbatch: ["--"] + values
      case .externalWorkers, .tensorboard, .noSharedFeatures: [name.flag]
      default:
        // Empty values are omitted, since the parser would read the next argument instead.
        values.filter { !$0.isEmpty }.flatMap { $0.hasPrefix("-") ? ["\(name.flag)=\($0)"] : [name.flag, $0] }
      }
    }
  }

  let options: [Option]

  init(options: [Option]) {
    self.options = options
  }

  /// - Parameters:
  ///   - values: the values of each option that is set; an empty array for an option that takes no value.
  ///   - directory: the working directory for the shell commands of `--on-finish` and `--prologue`.
  package init(_ values: [Name: [String]], in directory: String = FileManager.default.currentDirectoryPath) {
    options = Name.allCases.compactMap { name in
      values[name].map { Option(name: name, values: $0, directory: directory) }
    }
  }

  /// The backend whose option is set; `.local` if none is.
  package var backend: Backend { Backend.allCases.first { $0.option.map(contains) == true } ?? .local }

  var arguments: [String] { Name.allCases.compactMap { self[$0] }.flatMap(\.arguments) }

  func arguments(for names: Name...) -> [String] {
    filter { names.contains($0.name) }.arguments
  }

  /// The options as the user would type them, safe to print on a terminal.
  package var text: String { arguments.map(\.shellWord).joined(separator: " ").sanitized(maxLength: 10_000) }

  subscript(name: Name) -> Option? {
    options.first { $0.name == name }
  }

  package func contains(_ name: Name) -> Bool {
    self[name] != nil
  }

  func values(_ name: Name) -> [String] {
    self[name]?.values ?? []
  }

  /// Returns the last value of an option; `nil` if it is not given.
  func value(_ name: Name) -> String? {
    values(name).last
  }

  func filter(_ isIncluded: (Option) -> Bool) -> LaunchSettings {
    LaunchSettings(options: options.filter(isIncluded))
  }

  /// Returns the stored options that stay in effect with a new command line. If it changes the backend, the options
  /// that were specific to the old one are dropped.
  /// - Parameter removed: the options that the command line unsets.
  func inherited(by new: LaunchSettings, removing removed: [Name]) -> LaunchSettings {
    let remaining = filter { !removed.contains($0.name) }
    // `.local` also means that the command line names no backend.
    let newBackend = new.backend == .local ? remaining.backend : new.backend
    let compatible = newBackend == backend ? remaining : remaining.filter { !$0.name.isBackendSpecific }
    return compatible.filter { !new.contains($0.name) }
  }
}
