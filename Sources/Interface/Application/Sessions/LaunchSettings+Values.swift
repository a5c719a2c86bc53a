import Cluster
import Coordination
import Files
import Foundation
import Studies

/// The values of the options. A number is `nil` if its option is not given; `validateValues()` rejects other text.
extension LaunchSettings {
  /// Returns the value of an option that takes one; `nil` if it is not given.
  package func value(_ name: Name) -> String? {
    self[name]?.values.last
  }

  package func values(_ name: Name) -> [String] {
    self[name]?.values ?? []
  }

  func number(_ name: Name) -> Int? {
    value(name).flatMap { Int($0) }
  }

  /// Returns the paths of an option as the user would type them in the current directory, for messages.
  func paths(_ name: Name) -> [String] {
    values(name).map(URL.currentDirectory().abbreviating)
  }

  package var cache: CacheSettings {
    CacheSettings(path: value(.cache), limit: value(.cacheLimit).flatMap { Double($0) })
  }

  package var keys: KeyDirectory { value(.keys).map { KeyDirectory(URL(filePath: $0)) } ?? .standard }

  /// Returns the device of the workers.
  /// - Throws: `HeatsweepError` if the option contradicts the study file.
  package func device(for study: StudyDevice) throws -> DeviceSetting {
    let given = value(.device).flatMap(DeviceSetting.init) ?? .auto
    switch (study, given) {
    case (.cpu, .auto), (.cpu, .cpu): return .cpu
    case (.gpu, .auto): return .gpu
    case (.cpu, _), (.gpu, .cpu):
      throw HeatsweepError("--device \(given.rawValue): the study file sets `device: \(study.rawValue)`")
    case (.auto, _), (.any, _), (.gpu, _): return given
    }
  }
}

/// The checks of the options.
extension LaunchSettings {
  /// The options that take an integer, and their ranges.
  private static let ranges: KeyValuePairs<Name, ClosedRange<Int>> = [
    .threads: 1...1024, .workersPerGPU: 1...32, .slurm: 1...10_000, .kubernetes: 1...1000,
  ]

  /// The options of `sbatch` with which jobs would not be found or not run, and the remedy for each.
  private static let refusedOptions: [(long: String, short: String?, advice: String)] = [
    ("--array", "-a", "give the number of workers with --slurm"),
    ("--clusters", "-M", "set SLURM_CLUSTERS instead, also for 'status' and 'stop'"),
    ("--job-name", "-J", "heatsweep finds the jobs by their names"),
    ("--wait", "-W", "wait with 'heatsweep status --watch'"),
    ("--wrap", nil, "give commands with --prologue"),
  ]

  /// Throws `UsageError` if an option has an invalid value.
  package func validateValues() throws {
    for option in options {
      if let value = option.values.first(where: { !option.name.accepts($0) }) {
        throw UsageError("\(option.name.spelling): the value '\(value.sanitized(maxLength: 100))' is invalid")
      }
    }
    for (name, range) in Self.ranges {
      if let number = number(name) { try UsageError.require(name.spelling, number, in: range) }
    }
    try cache.validate()
    if let image = value(.image), image.wholeMatch(of: /\w[\w.\/:@-]*/) == nil {
      throw UsageError("--image: expected a name such as REGISTRY/heatsweep:TAG, found '\(image)'")
    }
    try Self.validate(sbatchOptions: values(.coordinatorOption))
    try Self.validate(sbatchOptions: values(.sbatch))
  }

  /// Calls `validateValues()` for options that were read from an output directory.
  func validateStoredValues() throws {
    do {
      try validateValues()
    } catch let error as UsageError {
      throw UsageError("the stored options are invalid: \(error.description.firstLine)")
    }
  }

  private static func validate(sbatchOptions words: [String]) throws {
    for (previous, word) in zip([""] + words, words) {
      for (long, short, advice) in refusedOptions
      where word.prefix(while: { $0 != "=" }) == long || short.map(word.hasPrefix) == true {
        throw UsageError("\(word): this option cannot be passed to sbatch; \(advice)")
      }
      // `sbatch` would take a word that is neither an option nor its value for the script, and run that instead.
      guard word.hasPrefix("-") || (previous.hasPrefix("-") && !previous.contains("=")) else {
        throw UsageError(
          "\(word): expected an option of sbatch, such as --partition=gpu; give commands with --prologue")
      }
    }
  }

  /// Throws `UsageError` if the options do not fit together. A command line alone need not pass, since it may
  /// lack options that a directory has stored.
  package func requireConsistent(in mode: Launch.Mode) throws {
    let launchers = Name.launchers.filter(contains)
    guard launchers.count <= 1 else {
      throw UsageError("expected either \(launchers[0].spelling) or \(launchers[1].spelling)")
    }
    for name in options.map(\.name) {
      guard let allowed = name.launchers, !allowed.contains(launcher) else { continue }
      guard allowed.contains(nil) else {
        let subject = name == .sbatch ? "what follows -- is for sbatch, and" : name.spelling
        throw UsageError(
          "\(subject) requires \(allowed.compactMap { $0?.spelling }.joined(separator: " or "))")
      }
      throw UsageError(
        """
        \(name.spelling) cannot be used with \(launchers[0].spelling); to run a study on this machine instead, resume \
        it with --local
        """)
    }
    if launcher == .kubernetes {
      if !contains(.image) { throw UsageError("--kubernetes requires --image") }
      if contains(.web) {
        throw UsageError("--web cannot be used with --kubernetes; remove it, or add --without web if it is stored")
      }
    } else if mode == .dryRun {
      throw UsageError("--dry-run requires --kubernetes; to check a study, run 'heatsweep check'")
    }
    if contains(.externalWorkers), !contains(.bind) { throw UsageError("--external-workers requires --bind") }
    if let workers = number(.workers) {
      try UsageError.require("--workers", workers, in: (launcher == nil ? 1 : 0)...1024)
    }
  }
}

extension LaunchSettings.Name {
  /// Returns whether a text has the type of the option's values.
  fileprivate func accepts(_ value: String) -> Bool {
    switch self {
    case .workers, .workersPerGPU, .threads, .slurm, .kubernetes: Int(value) != nil
    case .cacheLimit: Double(value) != nil
    case .device: DeviceSetting(rawValue: value) != nil
    default: true
    }
  }
}
