import Cluster
import Datasets
import Files
import Foundation
import Processes
import Studies
import TrialResults

extension StudyDirectory {
  private var testsFile: URL { OutputEntry.externalTests.url(in: url) }

  /// The results of `readExternalTests()`; empty if they cannot be read. The report then has a warning.
  package var externalTests: [ExternalTest] { (try? readExternalTests()) ?? [] }

  /// Returns the stored results of the current models, oldest first.
  /// - Throws: `DecodingError` if the file is damaged, and other errors if it cannot be read.
  func readExternalTests() throws -> [ExternalTest] {
    try readAllExternalTests().map { stored in
      var test = stored
      test.removeOutdatedResults(records)
      for experiment in study.experiments {
        test.updateMetrics(of: experiment, records: records)
      }
      return test
    }
  }

  /// Returns all stored results, including those of models that are older or newer than `records`.
  private func readAllExternalTests() throws -> [ExternalTest] {
    guard FileManager.default.fileExists(atPath: testsFile.path) else { return [] }
    return try JSONDecoder().decode([ExternalTest].self, from: Data(contentsOf: testsFile)).map { stored in
      var test = stored
      test.dataset = FileRelocation(near: url).relocated(test.dataset)
      return test
    }
  }

  /// The external test sets of the study file, and previously used ones that lack results for some models.
  package var pendingExternalTests: [ExternalDataset] {
    let trials = records.filter(\.isIncluded).map(\.trial)
    let incomplete = externalTests.filter { test in trials.contains { !test.hasResults(of: $0) } }
    let others = incomplete.map(\.dataset).filter { !study.external.contains(where: $0.hasSameImages) }
    return study.external + others
  }

  /// Adds the results on a test set under a lock, so that the results of a test that runs at the same time are kept.
  func store(_ test: ExternalTest, warn: (String) -> Void) throws {
    try FileLock.withLock(url.appending(path: ".external.lock").path) {
      var others: [ExternalTest] = []
      do {
        others = try readAllExternalTests()
      } catch is DecodingError {
        let backup = "\(testsFile.path).damaged-\(Int(Date().timeIntervalSince1970))"
        try DurableFile.rename(testsFile.path, to: backup)
        warn("\(testsFile.path): the file is damaged, and is kept as \(backup); repeat the tests on other test sets")
      }
      var test = test
      test.name = Self.name(of: test, among: others)
      let tests = others.filter { $0.name != test.name } + [test]
      try DurableFile.write(try JSONEncoder.stable.encode(tests), to: testsFile.path)
    }
  }

  /// Returns the previous name of a test set, or else the shortest suffix of its path, plus its file pattern, that
  /// is not taken. A folder that was moved, with the same images and labels, replaces its old results.
  private static func name(of test: ExternalTest, among tests: [ExternalTest]) -> String {
    let dataset = test.dataset
    if let earlier = tests.first(where: { $0.dataset.hasSameImages(as: dataset) }) { return earlier.name }
    let location = URL(fileURLWithPath: dataset.path)
    let filePattern = dataset.selection.map { " \($0.text)" }.joined()
    let kept = tests.filter { FileManager.default.fileExists(atPath: $0.dataset.path) || !$0.hasSameContents(as: test) }
    // CSV files of different datasets often have the same name, so the name of their folder is added.
    let minLength = location.hasDirectoryPath ? 1 : 2
    let maxLength = max(location.pathComponents.count - 1, 1)  // The first component is "/".
    for length in stride(from: minLength, through: maxLength, by: 1) {
      let name = location.pathComponents.suffix(length).joined(separator: "/") + filePattern
      if !kept.contains(where: { $0.name == name }) { return name }
    }
    return location.path + filePattern
  }
}

extension ExternalTest {
  /// Returns whether both tests have the same images and labels, whatever their paths.
  func hasSameContents(as other: ExternalTest) -> Bool {
    guard imageCounts == other.imageCounts else { return false }
    return predictions.allSatisfy { experiment, ours in
      guard let theirs = other.predictions[experiment] else { return true }
      return ours.fingerprints == theirs.fingerprints && ours.trueClasses == theirs.trueClasses
    }
  }
}
