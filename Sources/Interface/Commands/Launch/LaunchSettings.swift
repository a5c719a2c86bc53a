import ArgumentParser
import Coordination
import Files
import Foundation

/// The options of a launch in the form in which they are stored, changed and shown. They mean the same in any working
/// directory, and are parsed and checked like a command line before they are used.
struct LaunchSettings: Codable, Equatable {
  /// The options, in the order in which they are shown. `--detach` is none of them: it is about one terminal.
  enum Name: String, Codable, CaseIterable, ExpressibleByArgument {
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
    case coordinatorOption = "coordinator-option"

    /// What follows `--`.
    case sbatch

    /// The options that say where workers run. Without one of them, they run on this machine.
    static let launchers: [Name] = [.hosts, .slurm, .kubernetes, .externalWorkers]

    var spelling: String { self == .sbatch ? "--" : "--\(rawValue)" }

    /// The launchers that the option is for, with `nil` for this machine; `nil` if it does not depend on the launcher.
    var launchers: [Name?]? {
      switch self {
      case .hosts, .slurm, .kubernetes, .externalWorkers: [self]
      case .image, .patch, .context, .namespace: [.kubernetes]
      case .bind: [.hosts, .slurm, .externalWorkers]
      case .advertise: [.slurm, .externalWorkers]
      case .keys, .workers, .workersPerGPU: [nil, .hosts, .externalWorkers]
      case .prologue, .coordinatorOption, .sbatch: [.slurm]
      case .threads, .device, .python, .cache, .cacheLimit, .web, .tensorboard, .noSharedFeatures, .onFinish: nil
      }
    }
  }

  struct Option: Codable, Equatable {
    let name: Name

    /// A value for each time that the option is given; none for a flag.
    var values: [String]

    /// The working directory in which the option was given, where its commands run.
    let directory: String

    /// Whether the option is safe to take from anybody: it runs no program, names no file, and opens no network.
    var isHarmless: Bool {
      switch name {
      case .workers, .workersPerGPU, .threads, .device, .cacheLimit, .tensorboard, .noSharedFeatures: true
      // A port alone is one of the loopback interface.
      case .web: values.allSatisfy { Int($0) != nil }
      case .hosts, .slurm, .externalWorkers, .bind, .advertise, .keys, .python, .cache, .onFinish, .prologue,
        .coordinatorOption, .sbatch, .kubernetes, .image, .patch, .context, .namespace:
        false
      }
    }

    /// No value can be mistaken for another option.
    fileprivate var words: [String] {
      switch name {
      case .sbatch: ["--"] + values
      case .externalWorkers, .tensorboard, .noSharedFeatures: [name.spelling]
      default:
        // The parser would take the next word for an empty value.
        values.filter { !$0.isEmpty }.flatMap { $0.hasPrefix("-") ? ["\(name.spelling)=\($0)"] : [name.spelling, $0] }
      }
    }
  }

  var options: [Option] = []

  /// The option that says where workers run; `nil` for this machine.
  var launcher: Name? { Name.launchers.first(where: contains) }

  /// The arguments of a command line with these options.
  var words: [String] { Name.allCases.compactMap { self[$0] }.flatMap(\.words) }

  /// The options as the user would type them, safe to print on a terminal.
  var text: String { words.map(\.shellWord).joined(separator: " ").sanitized(maxLength: 10_000) }

  subscript(name: Name) -> Option? {
    options.first { $0.name == name }
  }

  func contains(_ name: Name) -> Bool {
    self[name] != nil
  }

  func filter(_ isIncluded: (Option) -> Bool) -> LaunchSettings {
    LaunchSettings(options: options.filter(isIncluded))
  }

  /// Returns the stored options that a command line leaves in effect. Another launcher does not inherit the options
  /// that were chosen for this one.
  /// - Parameter removed: the options that the command line switches off.
  func remaining(beside given: LaunchSettings, without removed: [Name]) -> LaunchSettings {
    let newLauncher = given.launcher ?? launcher.flatMap { removed.contains($0) ? nil : $0 }
    return filter { option in
      let isOfOldLauncher = newLauncher != launcher && option.name.launchers != nil
      return !isOfOldLauncher && !given.contains(option.name) && !removed.contains(option.name)
    }
  }

  /// Throws `ValidationError` if a value is invalid.
  func parsed() throws -> LaunchOptions {
    do {
      return try LaunchOptions.parse(words)
    } catch {
      throw ValidationError("the stored options are invalid: \(LaunchOptions.message(for: error).firstLine)")
    }
  }
}

extension LaunchSettings {
  init(_ given: LaunchOptions) {
    let directory = FileManager.default.currentDirectoryPath
    self.init(
      options: Name.allCases.compactMap { name in
        Self.values(of: name, in: given).map { Option(name: name, values: $0, directory: directory) }
      })
  }

  /// Returns `nil` if the option is not given.
  private static func values(of name: Name, in given: LaunchOptions) -> [String]? {
    func value(_ value: (some CustomStringConvertible)?) -> [String]? {
      value.map { [$0.description] }
    }

    func path(_ path: String?) -> [String]? {
      value(path.map { $0.isEmpty ? $0 : URL(filePath: $0).absoluteURL.path })
    }

    func list(_ values: [String]) -> [String]? {
      values.isEmpty ? nil : values
    }

    func flag(_ isSet: Bool) -> [String]? {
      isSet ? [] : nil
    }

    let python = given.sweep.device.pythonOption.givenPython
    return switch name {
    case .hosts: path(given.hosts.path)
    case .slurm: value(given.slurm.workerCount)
    case .kubernetes: value(given.kubernetes.workerCount)
    case .image: value(given.kubernetes.image)
    case .patch: list(given.kubernetes.patches.flatMap { path($0) ?? [] })
    case .context: value(given.kubernetes.context)
    case .namespace: value(given.kubernetes.namespace)
    case .externalWorkers: flag(given.hasExternalWorkers)
    case .bind: value(given.hosts.bind)
    case .advertise: list(given.addresses.advertise)
    case .keys: path(given.sweep.keys.keys)
    case .workers: value(given.workers)
    case .workersPerGPU: value(given.sweep.givenWorkersPerGPU)
    case .threads: value(given.sweep.givenThreads)
    case .device: value(given.sweep.device.givenDevice?.rawValue)
    // A name without a slash is looked up on the `PATH`.
    case .python: python?.contains("/") == true ? path(python) : value(python)
    case .cache: path(given.sweep.cache.cache)
    case .cacheLimit: value(given.sweep.cache.givenLimit)
    case .web: value(given.sweep.web)
    case .tensorboard: flag(given.sweep.writesTensorBoard)
    case .noSharedFeatures: flag(given.sweep.computesFeaturesPerHost)
    case .onFinish: value(given.unattended.onFinish)
    case .prologue: list(given.slurm.prologue)
    case .coordinatorOption: list(given.slurm.coordinatorOptions)
    case .sbatch: list(given.slurm.workerOptions)
    }
  }
}
