import Documents
import Files
import Foundation
import Logging
import ModelExchange
import Report
import Studies
import StudyRuns
import Terminal

extension StudyDirectory {
  static func defaultURL(study name: String) -> URL {
    URL(filePath: "heatsweep-output-\(name)")
  }

  /// Reads a study, which takes seconds for thousands of trials.
  package init(showingProgress url: URL) throws {
    self = try ProgressLine.showing("Reading the results") { try StudyDirectory(url) }
  }

  /// Calls `writeReport`, which takes minutes for thousands of trials or classes.
  package func writeReportShowingProgress(
    format: StudyReport.Format = .html
  ) throws -> (report: StudyReport, file: URL, warnings: [String]) {
    try ProgressLine.showing("Writing the report") { try writeReport(format: format) }
  }

  /// - Parameter path: the output directory, or the study file or folder of images that was run.
  package init(ofStudy path: String) throws {
    let url = URL(filePath: path)
    guard !Self.containsStudy(url) else {
      try self.init(url)
      return
    }
    var isFolder: ObjCBool = false
    guard FileManager.default.fileExists(atPath: url.path, isDirectory: &isFolder) else {
      throw HeatsweepError("\(path): no such file or directory")
    }
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw HeatsweepError("\(path): \(advice)") }

    guard !isFolder.boolValue else {
      self = try Self.study(ofFolder: path)
      return
    }
    // The study is not resolved, since the files that it names may be missing.
    let output = Self.defaultURL(study: try StudyFile(path: path).unresolved.name)
    guard Self.containsStudy(output) else { throw Self.missingStudyError(path, in: output.relativePath) }
    try self.init(output)
  }

  /// Returns the study that was run last, of those in the current directory whose images are in a folder. A folder has
  /// several if it was run with other options, and folders with the same name have studies such as `scans` and
  /// `scans-2`.
  private static func study(ofFolder path: String) throws -> StudyDirectory {
    let folder = URL(filePath: path)
    let name = StudyDraft.name(of: folder)
    let names = (try? FileManager.default.contentsOfDirectory(atPath: ".")) ?? []
    var studies: [StudyDirectory] = []
    for output in names.sorted().map({ URL(filePath: $0) }) where containsStudy(output) {
      do {
        let results = try StudyDirectory(output)
        if results.isStudy(of: folder) { studies.append(results) }
      } catch {
        if output.relativePath == defaultURL(study: name).relativePath { throw error }
        // This may be a later study of the folder, or one of another folder.
        guard output.relativePath.hasPrefix(defaultURL(study: Self.stem(ofName: name)).relativePath) else { continue }
        Logger.console.warning("ignoring \(output.relativePath), which may be a later study of \(path): \(error)")
      }
    }
    guard let last = studies.max(by: { $0.lastRunTime ?? 0 < $1.lastRunTime ?? 0 }) else {
      throw missingStudyError(path, in: "the current directory")
    }
    return last
  }

  /// Returns the beginning that the names of all studies of a folder have in common.
  private static func stem(ofName name: String) -> String {
    String(name.prefix(30))
  }

  /// Returns whether the images or their table are in a folder. A study of a subfolder belongs to the folder only if it
  /// is named after the folder.
  private func isStudy(of folder: URL) -> Bool {
    let components = folder.resolvingSymlinksInPath().pathComponents
    let isNamesake = study.name.hasPrefix(Self.stem(ofName: StudyDraft.name(of: folder)))
    return study.experiments.compactMap { $0.source.customDataset?.settings.source.path }.contains { path in
      let source = URL(filePath: path).resolvingSymlinksInPath()
      var isFolder: ObjCBool = false
      let isFile = FileManager.default.fileExists(atPath: source.path, isDirectory: &isFolder) && !isFolder.boolValue
      let root = source.pathComponents.dropLast(isFile ? 1 : 0)
      return root.starts(with: components) && (root.count == components.count || isNamesake)
    }
  }

  private static func missingStudyError(_ path: String, in place: String) -> HeatsweepError {
    HeatsweepError("\(path): has no trained model in \(place); to train some, run: heatsweep run \(path.shellWord)")
  }
}
