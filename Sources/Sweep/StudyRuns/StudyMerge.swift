import Cluster
import Coordination
import Documents
import Files
import Foundation
import Studies
import TrialResults

/// Combines output directories that each have results for some trials of one study, such as its shards.
package struct StudyMerge {
  private let inputs: [StudyDirectory]
  private var reference: StudyDirectory { inputs[0] }

  /// Throws `HeatsweepError` unless the directories have the same study, with the same images and weights.
  /// - Precondition: `directories` is not empty.
  package init(shards directories: [URL]) throws {
    inputs = try directories.map(StudyDirectory.init)
    for input in inputs {
      guard !input.stored.isRunning else {
        throw HeatsweepError("\(input.url.path): the study is still running; wait for it, or stop it")
      }
      if let reason = Shard.reasonNotShardable(of: input.records.map(\.trial)) {
        throw HeatsweepError("\(input.url.path): cannot be merged: \(reason)")
      }
      let changes = try Self.differences(of: input, from: reference)
      guard changes.isEmpty else {
        throw HeatsweepError(
          """
          \(input.url.path): differs from \(reference.url.path) in \(changes.joined(separator: ", ")); only parts of \
          the same study, with the same images, can be merged
          """)
      }
    }
  }

  /// Returns the first fields of the study file that are found to differ. Files are compared by digest, not by path.
  private static func differences(of input: StudyDirectory, from first: StudyDirectory) throws -> [String] {
    guard input.stored.trials.map(\.id) == first.stored.trials.map(\.id) else {
      return ["its experiments, arms or trials_per_arm"]
    }
    for (stored, expected) in zip(input.stored.trials, first.stored.trials)
    where stored.plan.identity != expected.plan.identity {
      let trial = try Trial(payload: stored.plan.payload)
      return try trial.trainingChanges(since: Trial(payload: expected.plan.payload)).map(\.description)
    }

    func changed<Value: Equatable>(_ field: String, _ setting: (Experiment) -> Value) -> String? {
      input.study.experiments.map(setting) == first.study.experiments.map(setting) ? nil : field
    }

    return [
      changed("evaluation", \.evaluation),
      changed("data.positive", \.source.format.positiveClass),
      changed("data.group", \.source.customDataset?.group?.digest),
      changed("min_validation_accuracy", \.minValidationAccuracy),
      changed("min_selection_accuracy", \.minSelectionAccuracy),
      input.study.equivalenceMargin == first.study.equivalenceMargin ? nil : "equivalence_margin",
      input.study.plannedComparisons == first.study.plannedComparisons ? nil : "comparisons",
    ].compactMap(\.self)
  }

  /// Creates an output directory with each trial's first result, or else its first failure or cancellation.
  /// - Returns: warnings for the user.
  package func write(to output: URL) throws -> [String] {
    let existingFiles = (try? FileManager.default.contentsOfDirectory(atPath: output.path)) ?? []
    guard existingFiles.isEmpty else {
      throw HeatsweepError("\(output.path): is not empty; choose a new directory with --output")
    }
    // The directory is renamed into place when it is complete.
    let staging = URL(filePath: DurableFile.temporaryPath(for: output.path))
    try staging.makeDirectory()
    defer { try? FileManager.default.removeItem(at: staging) }
    let outcomes = reference.stored.trials.indices.compactMap(outcome)
    do {
      for (input, trial) in outcomes {
        try copyFiles(of: trial, from: input, to: staging)
      }
      try copyIfPresent(OutputEntry.datasets.url(in: reference.url), to: OutputEntry.datasets.url(in: staging))
    } catch {
      throw HeatsweepError(error, at: output.path)
    }
    try StudyStore(directory: staging, sweep: mergedSweep()).adopt(outcomes.map(\.trial))
    let externalWarnings = try writeExternalTests(to: staging)
    try DurableFile.rename(staging.path, to: output.path)
    return warnings(missingCount: reference.stored.trials.count - outcomes.count, output: output) + externalWarnings
  }

  /// Returns the study with the post hoc edits of all inputs.
  private func mergedSweep() throws -> Sweep {
    let plan = inputs.reduce(into: reference.analysisPlan) { $0.merge($1.analysisPlan, of: reference.study) }
    let sweep = reference.stored.sweep
    return try Sweep(
      name: sweep.name, studyText: sweep.studyText, resolvedStudy: sweep.resolvedStudy,
      analysisPlan: JSONEncoder.stable.encode(plan), trials: sweep.trials)
  }

  private func outcome(ofTrial number: Int) -> (input: StudyDirectory, trial: StoredTrial)? {
    let candidates = inputs.map { (input: $0, trial: $0.stored.trials[number]) }
    return candidates.first { $0.trial.state == .done }
      ?? candidates.first { $0.trial.state == .failed || $0.trial.state == .cancelled }
  }

  private func copyFiles(of trial: StoredTrial, from input: StudyDirectory, to output: URL) throws {
    let source = OutputEntry.modelDirectory(ofTrial: trial.id, in: input.url)
    let target = OutputEntry.modelDirectory(ofTrial: trial.id, in: output)
    for name in source.fileStatus == nil ? [] : try FileManager.default.contentsOfDirectory(atPath: source.path) {
      try copyIfPresent(source.appending(path: name), to: target.appending(path: name))
    }
    try copyIfPresent(
      URL(filePath: StudyLogs(of: input.url).path(ofTrial: trial.id)),
      to: URL(filePath: StudyLogs(of: output).path(ofTrial: trial.id)))
  }

  private func copyIfPresent(_ source: URL, to target: URL) throws {
    guard source.fileStatus.map({ $0.st_mode & S_IFMT }) == S_IFREG else { return }
    try target.deletingLastPathComponent().makeDirectory()
    // A link that stays in its directory may lead out of another one, so its target is copied.
    try FileManager.default.copyItem(at: source.resolvingSymlinksInPath(), to: target)
  }

  /// Merges the external tests that all inputs have results of.
  /// - Returns: warnings about those that are left out.
  private func writeExternalTests(to output: URL) throws -> [String] {
    let all = inputs.map(\.externalTests)
    let merged = all[0].compactMap { first -> ExternalTest? in
      var test = first
      for tests in all.dropFirst() {
        // A name is only the end of a path, so it is ambiguous.
        guard let other = tests.first(where: { $0.name == test.name }), test.hasSameContents(as: other) else {
          return nil
        }
        test.merge(other)
      }
      return test
    }
    var lines = inputs.filter { (try? $0.readExternalTests()) == nil }.map { input in
      "\(input.url.path): \(OutputEntry.externalTests.rawValue) cannot be read, so its test sets are left out"
    }
    let omitted = Set(all.joined().map(\.name)).subtracting(merged.map(\.name))
    for name in omitted.sorted() {
      lines.append("the test set '\(name)' is left out, since not all directories have it; run `heatsweep test` again")
    }
    guard !merged.isEmpty else { return lines }
    try DurableFile.write(try JSONEncoder.stable.encode(merged), to: OutputEntry.externalTests.url(in: output).path)
    return lines
  }

  private func warnings(missingCount: Int, output: URL) -> [String] {
    let differing = reference.stored.trials.filter { trial in
      Set(inputs.compactMap { $0.stored.trials[trial.number].resultDigest }).count > 1
    }
    var lines = differing.map { "the directories have different results of \($0.id); the first one is used" }
    if missingCount > 0 {
      let command = "heatsweep run \(output.relativePath.shellWord)"
      lines.append("results are missing for \(missingCount.counted("trial")); to train the rest, run: \(command)")
    }
    return lines
  }
}
