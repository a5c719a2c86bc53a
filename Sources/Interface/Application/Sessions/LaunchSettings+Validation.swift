import Coordination

extension LaunchSettings {
  /// The options of `sbatch` with which heatsweep could not start or find its jobs, and the fix for each.
  private static let unsupportedSbatchOptions: [(long: String, short: String?, fix: String)] = [
    ("--array", "-a", "give the number of workers with --slurm"),
    ("--clusters", "-M", "set SLURM_CLUSTERS instead, also for 'status' and 'stop'"),
    ("--job-name", "-J", "heatsweep finds the jobs by their names"),
    ("--wait", "-W", "wait with 'heatsweep status --watch'"),
    ("--wrap", nil, "give commands with --prologue"),
  ]

  /// Throws `UsageError` if an option has an invalid value.
  package func validateValues() throws {
    try options.forEach(Self.validate)
    try cache.validate()
  }

  /// Calls `validateValues()` for options that were read from an output directory.
  func validateStoredValues() throws {
    do {
      try validateValues()
    } catch let error as UsageError {
      throw UsageError("the stored options are invalid: \(error.description.firstLine)")
    }
  }

  /// Throws `UsageError` if the options do not fit together. Call it after the stored options have been added.
  package func validateCombination(in mode: Launch.Mode) throws {
    let backendOptions = Name.backendOptions.filter(contains)
    guard backendOptions.count <= 1 else {
      throw UsageError("expected either \(backendOptions[0].flag) or \(backendOptions[1].flag)")
    }
    try options.map(\.name).forEach(requireSupportedByBackend)
    if backend == .kubernetes, !contains(.image) { throw UsageError("--kubernetes requires --image") }
    if backend == .kubernetes, contains(.web) {
      throw UsageError("--web cannot be used with --kubernetes; remove it, or add --without web if it is stored")
    }
    if backend != .kubernetes, mode == .dryRun {
      throw UsageError("--dry-run requires --kubernetes; to check a study, run 'heatsweep check'")
    }
    if backend == .externalWorkers, !contains(.bind) { throw UsageError("--external-workers requires --bind") }
    if let workers = number(.workers) {
      try UsageError.require("--workers", workers, in: (backend == .local ? 1 : 0)...1024)
    }
  }

  private func requireSupportedByBackend(_ name: Name) throws {
    guard !name.backends.contains(backend) else { return }
    if name.backends.contains(.local), let current = backend.option {
      throw UsageError(
        """
        \(name.flag) cannot be used with \(current.flag); to run a study on this machine instead, resume it with --local
        """)
    }
    let subject = name == .sbatch ? "what follows -- is for sbatch, and" : name.flag
    throw UsageError("\(subject) requires \(name.backends.compactMap(\.option?.flag).joined(separator: " or "))")
  }

  private static func validate(_ option: Option) throws {
    @discardableResult func parseValues<Value>(by parse: (String) -> Value?) throws -> [Value] {
      try option.values.map { text in
        if let value = parse(text) { return value }
        throw UsageError("\(option.name.flag): the value '\(text.sanitized(maxLength: 100))' is invalid")
      }
    }

    func requireIntegers(in range: ClosedRange<Int>) throws {
      for number in try parseValues(by: Int.init) {
        try UsageError.require(option.name.flag, number, in: range)
      }
    }

    switch option.name {
    case .threads: try requireIntegers(in: 1...1024)
    case .workersPerGPU: try requireIntegers(in: 1...32)
    case .slurm: try requireIntegers(in: 1...10_000)
    case .kubernetes: try requireIntegers(in: 1...1000)
    // Only the syntax of these is checked here; `validateCombination` and `CacheSettings` check the ranges.
    case .workers: try parseValues(by: Int.init)
    case .cacheLimit: try parseValues(by: Double.init)
    case .device: try parseValues(by: DeviceSetting.init)
    case .image:
      guard let image = option.values.first(where: { $0.wholeMatch(of: /\w[\w.\/:@-]*/) == nil }) else { break }
      throw UsageError("--image: expected a name such as REGISTRY/heatsweep:TAG, found '\(image)'")
    case .coordinatorOption, .sbatch: try validate(sbatchArguments: option.values)
    default: break
    }
  }

  private static func validate(sbatchArguments arguments: [String]) throws {
    for (previous, argument) in zip([""] + arguments, arguments) {
      let name = argument.prefix { $0 != "=" }
      let unsupported = unsupportedSbatchOptions.first { $0.long == name || $0.short == String(name.prefix(2)) }
      if let unsupported { throw UsageError("\(argument): this option cannot be passed to sbatch; \(unsupported.fix)") }
      // `sbatch` would run an argument that is neither an option nor its value as the job's script.
      let isValue = previous.hasPrefix("-") && !previous.contains("=")
      guard argument.hasPrefix("-") || isValue else {
        throw UsageError(
          "\(argument): expected an option of sbatch, such as --partition=gpu; give commands with --prologue")
      }
    }
  }
}
