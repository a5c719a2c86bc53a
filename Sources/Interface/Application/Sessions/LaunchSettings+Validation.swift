extension LaunchSettings {
  private static let maxLocalWorkers = 1024

  /// The options of `sbatch` with which heatsweep could not start or find its jobs, and the fix for each.
  private static let unsupportedSbatchOptions: [(long: String, short: String?, fix: String)] = [
    ("--array", "-a", "set the number of workers with --slurm"),
    ("--clusters", "-M", "set SLURM_CLUSTERS instead, also for 'status' and 'stop'"),
    ("--job-name", "-J", "heatsweep finds the jobs by their names"),
    ("--wait", "-W", "wait with 'heatsweep status --watch'"),
    ("--wrap", nil, "pass setup commands with --prologue"),
  ]

  /// Returns the parsed options. Throws `UsageError` if an option has an invalid value.
  @discardableResult package func validateValues() throws -> ParsedOptions {
    let parsed = try ParsedOptions(self)
    if let invalid = values(.image).first(where: { $0.wholeMatch(of: /\w[\w.\/:@-]*/) == nil }) {
      throw UsageError("--image: expected a name such as REGISTRY/heatsweep:TAG, found '\(invalid)'")
    }
    try Self.validate(sbatchArguments: values(.coordinatorOption))
    try Self.validate(sbatchArguments: values(.sbatch))
    return parsed
  }

  /// Calls `validateValues()` for options that an earlier run has saved in its output directory.
  func validateStoredValues() throws -> ParsedOptions {
    do {
      return try validateValues()
    } catch let error as UsageError {
      throw UsageError("the stored options are invalid: \(error.description.firstLine)")
    }
  }

  /// Throws `UsageError` if the options do not fit together. Call it after merging those of an earlier run.
  package func validateCombination(in mode: LaunchConfiguration.Mode) throws {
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
    if let workers = try ParsedOptions(self).workers {
      try UsageError.require("--workers", workers, in: (backend == .local ? 1 : 0)...Self.maxLocalWorkers)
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
    if name == .sbatch { throw UsageError("the arguments after -- are for sbatch, and require --slurm") }
    throw UsageError("\(name.flag) requires \(name.backends.compactMap(\.option?.flag).joined(separator: " or "))")
  }

  /// Catches common mistakes only: abbreviated options are not recognized, nor which options take a value.
  private static func validate(sbatchArguments arguments: [String]) throws {
    for (previous, argument) in zip([""] + arguments, arguments) {
      let name = argument.prefix { $0 != "=" }
      let unsupported = unsupportedSbatchOptions.first { $0.long == name || $0.short == String(name.prefix(2)) }
      if let unsupported { throw UsageError("\(argument): this option cannot be passed to sbatch; \(unsupported.fix)") }
      // `sbatch` would run an argument that is neither an option nor its value as the job's script.
      let isValue = previous.hasPrefix("-") && !previous.contains("=")
      guard argument.hasPrefix("-") || isValue else {
        throw UsageError(
          "\(argument): expected an option of sbatch, such as --partition=gpu; pass setup commands with --prologue")
      }
    }
  }
}
