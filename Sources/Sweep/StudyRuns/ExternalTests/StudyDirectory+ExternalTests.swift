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
      test.removeOutdatedResults(records + replacedRecords)
      return test
    }
  }

  /// Returns all stored results, including those of models that are older or newer than `records`.
  private func readAllExternalTests() throws -> [ExternalTest] {
    guard FileManager.default.fileExists(atPath: testsFile.path) else { return [] }
    return try JSONDecoder().decode([ExternalTest].self, from: Data(contentsOf: testsFile)).map { stored in
      guard stored.isValid(in: study) else {
        throw DecodingError.dataCorrupted(
          DecodingError.Context(codingPath: [], debugDescription: "invalid predictions"))
      }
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
    try FileLock.withLock(OutputDirectory(url).file(OutputEntry.externalTestLock.rawValue).path) {
      var others: [ExternalTest] = []
      do {
        others = try readAllExternalTests()
      } catch is DecodingError {
        let backup = "\(testsFile.path).damaged-\(Int(Date().timeIntervalSince1970))"
        try DurableFile.rename(testsFile.path, to: backup)
        warn("\(testsFile.path): the file is damaged, and is kept as \(backup); repeat the tests on other test sets")
      }
      var test = test
      for earlier in others where isMoved(earlier, to: test) {
        test.keepOtherModels(of: earlier)
        others.removeAll { $0.name == earlier.name }
      }
      test.name = Self.name(of: test, among: others)
      if let earlier = others.first(where: { $0.name == test.name }) { test.keepOtherModels(of: earlier) }
      // Nothing could remove a test whose images were all excluded, and later models would repeat it.
      let isKept = test.hasEvidence || study.external.contains(where: test.dataset.hasSameImages)
      let tests = others.filter { $0.name != test.name } + (isKept ? [test] : [])
      try DurableFile.write(try JSONEncoder.stable.encode(tests), to: testsFile.path)
    }
  }

  /// Returns whether a test set is an earlier one that has moved here, and would otherwise count twice.
  private func isMoved(_ earlier: ExternalTest, to test: ExternalTest) -> Bool {
    !study.external.contains(where: earlier.dataset.hasSameImages)
      && !FileManager.default.fileExists(atPath: earlier.dataset.path)
      && earlier.predictions.allSatisfy { test.predictions[$0.key]?.labeledImages == $0.value.labeledImages }
  }

  /// Returns the previous name of a test set, or else the shortest suffix of its path, plus its file pattern, that
  /// is not taken.
  private static func name(of test: ExternalTest, among tests: [ExternalTest]) -> String {
    let dataset = test.dataset
    if let earlier = tests.first(where: { $0.dataset.hasSameImages(as: dataset) }) { return earlier.name }
    var location = URL(fileURLWithPath: dataset.path)
    // Python writes a data frame into a folder with its name.
    if location.lastPathComponent == "table.csv" { location.deleteLastPathComponent() }
    let filePattern = dataset.selection.map { " \($0.text)" }.joined()
    // CSV files of different datasets often have the same name, so the name of their folder is added.
    let minLength = location.hasDirectoryPath ? 1 : 2
    let maxLength = max(location.pathComponents.count - 1, 1)  // The first component is "/".
    for length in stride(from: minLength, through: maxLength, by: 1) {
      let name = location.pathComponents.suffix(length).joined(separator: "/") + filePattern
      if !tests.contains(where: { $0.name == name }) { return name }
    }
    return location.path + filePattern
  }
}

extension ExternalTest.Predictions {
  /// The pixels and the class of each image, whatever their paths.
  fileprivate var labeledImages: Set<[UInt64]> { Set(zip(fingerprints, trueClasses).map { [$0, UInt64($1)] }) }
}
