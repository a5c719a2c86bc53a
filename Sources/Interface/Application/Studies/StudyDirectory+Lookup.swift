import DatasetSources
import Documents
import Files
import Foundation
import ModelExchange
import Studies
import StudyRuns

extension StudyDirectory {
  static func defaultURL(study name: String) -> URL {
    URL(filePath: "heatsweep-output-\(name)")
  }

  /// Reads the study that a user means by a path.
  /// - Parameter path: the output directory, or the study file or folder of images that was run.
  package init(ofStudy path: String) throws {
    let url = URL(filePath: path)
    guard !Self.containsStudy(url) else {
      try self.init(url)
      return
    }
    guard let kind = PathKind(of: url.path) else { throw HeatsweepError("\(path): no such file or directory") }
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw HeatsweepError("\(path): \(advice)") }
    if kind == .directory {
      let latest = try FolderStudyFinder(path: path).latestStudy()
      guard let latest else { throw Self.missingStudyError(path, in: "the current directory") }
      self = latest
    } else {
      // Only the name is read from the study file, since its images and weights may be missing.
      let output = Self.defaultURL(study: try StudyFile(path: path).unresolved.name)
      guard Self.containsStudy(output) else { throw Self.missingStudyError(path, in: output.relativePath) }
      try self.init(output)
    }
  }

  private static func missingStudyError(_ path: String, in place: String) -> HeatsweepError {
    HeatsweepError("\(path): has no trained model in \(place); to train some, run: heatsweep run \(path.shellWord)")
  }
}
