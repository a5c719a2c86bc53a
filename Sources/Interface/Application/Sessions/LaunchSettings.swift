import Files
import Foundation

/// The options of a launch in the form in which they are stored, changed and shown. They mean the same in any working
/// directory, and are checked before they are used, whether they come from a command line or from a file.
package struct LaunchSettings: Codable, Equatable {
  /// The options, in the order in which they are shown. `--detach` is none of them: it is about one terminal.
  package enum Name: String, Codable, CaseIterable {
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
    package static let launchers: [Name] = [.hosts, .slurm, .kubernetes, .externalWorkers]

    package var spelling: String { self == .sbatch ? "--" : "--\(rawValue)" }

    /// The launchers that the option is for, with `nil` for this machine; `nil` if it does not depend on the launcher.
    package var launchers: [Name?]? {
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

  package struct Option: Codable, Equatable {
    package let name: Name

    /// A value for each time that the option is given; none for a flag.
    package var values: [String]

    /// The working directory in which the option was given, where its commands run.
    package let directory: String

    package init(name: Name, values: [String], directory: String) {
      self.name = name
      self.values = values
      self.directory = directory
    }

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

  package let options: [Option]

  package init(options: [Option] = []) {
    self.options = options
  }

  /// The option that says where workers run; `nil` for this machine.
  package var launcher: Name? { Name.launchers.first(where: contains) }

  /// The arguments of a command line with these options.
  var words: [String] { Name.allCases.compactMap { self[$0] }.flatMap(\.words) }

  /// The options as the user would type them, safe to print on a terminal.
  package var text: String { words.map(\.shellWord).joined(separator: " ").sanitized(maxLength: 10_000) }

  subscript(name: Name) -> Option? {
    options.first { $0.name == name }
  }

  package func contains(_ name: Name) -> Bool {
    self[name] != nil
  }

  package func filter(_ isIncluded: (Option) -> Bool) -> LaunchSettings {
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
}
