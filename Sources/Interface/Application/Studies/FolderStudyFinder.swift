import DatasetSources
import Foundation
import Logging
import Studies
import StudyRuns
import Terminal

/// Finds the studies of a folder of images among the output directories in the current directory.
///
/// A folder has several studies if it was run with other options. Their names alone do not identify them, since two
/// folders called `scans` have the studies `scans` and `scans-2`.
struct FolderStudyFinder {
  /// `FolderStudy` shortens a long name before it appends a number, but keeps at least this many characters.
  private static let namePrefixLength = 30

  let path: String

  private var folder: URL { URL(filePath: path) }
  private var studyName: String { StudyDraft.name(of: folder) }
  private var namePrefix: String { String(studyName.prefix(Self.namePrefixLength)) }

  /// Returns the study that was run last; `nil` if the folder has none.
  func latestStudy() throws -> StudyDirectory? {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: ".")) ?? []
    let outputs = names.sorted().map { URL(filePath: $0) }.filter { StudyDirectory.containsStudy($0) }
    return try outputs.compactMap(study).max { $0.stored.header.lastRunTime ?? 0 < $1.stored.header.lastRunTime ?? 0 }
  }

  /// Reads a study; `nil` if it belongs to another folder. A study that cannot be read is an error only in the folder's
  /// default output directory, since any other may belong to another folder.
  private func study(in output: URL) throws -> StudyDirectory? {
    do {
      let results = try StudyDirectory(output)
      return belongsToFolder(results.study) ? results : nil
    } catch let error where output.relativePath != StudyDirectory.defaultURL(study: studyName).relativePath {
      if output.relativePath.hasPrefix(StudyDirectory.defaultURL(study: namePrefix).relativePath) {
        Logger.console.warning("ignoring \(output.relativePath), which may be a later study of \(path): \(error)")
      }
      return nil
    }
  }

  /// Returns whether the images or their table are in the folder. A study of a subfolder belongs to the folder only if
  /// it is named after the folder.
  private func belongsToFolder(_ study: Study) -> Bool {
    let components = folder.resolvingSymlinksInPath().pathComponents
    let isNamedAfterFolder = study.name.hasPrefix(namePrefix)
    return study.experiments.compactMap { $0.source.customDataset?.settings.source.path }.contains { sourcePath in
      let source = URL(filePath: sourcePath).resolvingSymlinksInPath()
      let root = source.pathComponents.dropLast(PathKind(of: source.path) == .file ? 1 : 0)
      return root.starts(with: components) && (root.count == components.count || isNamedAfterFolder)
    }
  }
}
