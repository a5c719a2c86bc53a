import Cluster
import Coordination
import Documents
import Files
import Foundation
import Studies
import TrialResults

/// Combines output directories with parts of one study, such as its shards.
package struct StudyMerge {
  private let parts: [StudyDirectory]

  /// Throws `HeatsweepError` unless the directories have the same study, with the same images and weights.
  package init(of directories: [URL]) throws {
    parts = try directories.map(StudyDirectory.init)
    for part in parts {
      guard !part.stored.isRunning else {
        throw HeatsweepError("\(part.url.path): the study is still running; wait for it, or stop it")
      }
      if let reason = Shard.shardingError(of: part.records.map(\.trial)) {
        throw HeatsweepError("\(part.url.path): cannot be merged: \(reason)")
      }
      let changes = try Self.differences(of: part, from: parts[0])
      guard changes.isEmpty else {
        throw HeatsweepError(
          """
          \(part.url.path): differs from \(parts[0].url.path) in \(changes.joined(separator: ", ")); only parts of the \
          same study, with the same images, can be merged
          """)
      }
    }
  }

  /// Returns the fields of the study file that differ. Paths may differ, since files are compared by their digests.
  private static func differences(of part: StudyDirectory, from first: StudyDirectory) throws -> [String] {
    guard part.storedTrials.map(\.id) == first.storedTrials.map(\.id) else {
      return ["its experiments, arms or trials_per_arm"]
    }
    for (stored, reference) in zip(part.storedTrials, first.storedTrials)
    where stored.plan.identity != reference.plan.identity {
      let trial = try Trial(payload: stored.plan.payload)
      return try trial.trainingChanges(since: Trial(payload: reference.plan.payload)).map(\.description)
    }

    func differs<Value: Equatable>(_ setting: (Experiment) -> Value) -> Bool {
      part.study.experiments.map(setting) != first.study.experiments.map(setting)
    }

    let fields = [
      (name: "evaluation", differs: differs(\.evaluation)),
      (name: "data.group", differs: differs(\.source.customDataset?.group?.digest)),
      (name: "min_validation_accuracy", differs: differs(\.minValidationAccuracy)),
      (name: "min_selection_accuracy", differs: differs(\.minSelectionAccuracy)),
      (name: "comparisons", differs: part.study.plannedComparisons != first.study.plannedComparisons),
    ]
    return fields.filter(\.differs).map(\.name)
  }

  /// Creates an output directory with the first result of each trial or, without any, its first failure.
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
    let outcomes = parts[0].storedTrials.indices.compactMap(outcome)
    do {
      for (part, trial) in outcomes {
        try copyFiles(of: trial, from: part, to: staging)
      }
      let datasets = StudyDirectory.datasetsFileName
      try copyIfPresent(parts[0].url.appending(path: datasets), to: staging.appending(path: datasets))
    } catch {
      throw HeatsweepError(error, at: output.path)
    }
    try StudyStore(directory: staging, sweep: parts[0].stored.sweep).adopt(outcomes.map(\.trial))
    let externalWarnings = try writeExternalTests(to: staging)
    try DurableFile.rename(staging.path, to: output.path)
    return warnings(missingCount: parts[0].storedTrials.count - outcomes.count, output: output) + externalWarnings
  }

  private func outcome(ofTrial number: Int) -> (part: StudyDirectory, trial: StoredTrial)? {
    let candidates = parts.map { (part: $0, trial: $0.storedTrials[number]) }
    return candidates.first { $0.trial.state == .done }
      ?? candidates.first { $0.trial.state == .failed || $0.trial.state == .cancelled }
  }

  private func copyFiles(of trial: StoredTrial, from part: StudyDirectory, to output: URL) throws {
    try copyIfPresent(
      StudyDirectory.modelDirectory(ofTrial: trial.id, in: part.url),
      to: StudyDirectory.modelDirectory(ofTrial: trial.id, in: output))
    try copyIfPresent(
      URL(filePath: StudyLogs(of: part.url).path(ofTrial: trial.id)),
      to: URL(filePath: StudyLogs(of: output).path(ofTrial: trial.id)))
  }

  private func copyIfPresent(_ source: URL, to target: URL) throws {
    guard FileManager.default.fileExists(atPath: source.path) else { return }
    try target.deletingLastPathComponent().makeDirectory()
    try FileManager.default.copyItem(at: source, to: target)
  }

  /// Merges the external tests that all parts have run.
  /// - Returns: warnings about those that are left out.
  private func writeExternalTests(to output: URL) throws -> [String] {
    let all = parts.map(\.externalTests)
    let merged = all[0].compactMap { first -> ExternalTest? in
      var test = first
      for tests in all.dropFirst() {
        guard let other = tests.first(where: { $0.name == test.name && $0.imageCounts == test.imageCounts }) else {
          return nil
        }
        test.merge(other)
      }
      return test
    }
    var lines = parts.filter { (try? $0.readExternalTests()) == nil }.map { part in
      "\(part.url.path): \(StudyDirectory.externalFileName) cannot be read, so that its test sets are left out"
    }
    let omitted = Set(all.joined().map(\.name)).subtracting(merged.map(\.name))
    for name in omitted.sorted() {
      lines.append("the test set '\(name)' is left out, since not all directories have it; run `heatsweep test` again")
    }
    guard !merged.isEmpty else { return lines }
    let file = output.appending(path: StudyDirectory.externalFileName)
    try DurableFile.write(try JSONEncoder.stable.encode(merged), to: file.path)
    return lines
  }

  private func warnings(missingCount: Int, output: URL) -> [String] {
    let differing = parts[0].storedTrials.filter { trial in
      Set(parts.compactMap { $0.storedTrials[trial.number].resultDigest }).count > 1
    }
    var lines = differing.map { "the directories have different results of \($0.id); the first one is used" }
    if missingCount > 0 {
      let command = "heatsweep run \(output.relativePath.shellWord)"
      lines.append("no directory has finished \(missingCount.counted("trial")); to train the rest, run: \(command)")
    }
    return lines
  }
}
