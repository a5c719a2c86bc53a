import DatasetSources
import Foundation
import Logging
import Studies
import StudyRuns
import Terminal

/// Finds the studies of a folder of images among the output directories in the current directory.
///
/// A folder has several studies if `heatsweep run` was called on it with different options. Their names alone do not
/// identify them, since two folders called `scans` have the studies `scans` and `scans-2`.
struct FolderStudyFinder {
  let path: String

  private var folder: URL { URL(filePath: path) }
  private var studyName: String { StudyDraft.name(of: folder) }

  /// The start of the names of all studies of the folder, with or without a suffix such as `-2`.
  private var namePrefix: String { String(studyName.prefix(FolderStudy.numberedNamePrefixLength)) }

  /// Returns the study that was run last; `nil` if the folder has none.
  func latestStudy() throws -> StudyDirectory? {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: ".")) ?? []
    let directories = names.sorted().map { URL(filePath: $0) }.filter { StudyDirectory.containsStudy($0) }
    let studies = try directories.compactMap(readStudy).filter { belongsToFolder($0.study) }
    return studies.max { ($0.stored.header.lastRunTime ?? 0) < ($1.stored.header.lastRunTime ?? 0) }
  }

  /// Returns `nil` for a study that cannot be read, since it may belong to another folder.
  /// - Throws: only if `directory` is the folder's default output directory.
  private func readStudy(in directory: URL) throws -> StudyDirectory? {
    do {
      return try StudyDirectory(directory)
    } catch {
      let name = directory.relativePath
      if name == StudyDirectory.defaultName(study: studyName) { throw error }
      if name.hasPrefix(StudyDirectory.defaultName(study: namePrefix)) {
        Logger.console.warning("ignoring \(name), which may be a later study of \(path): \(error)")
      }
      return nil
    }
  }

  /// Returns whether the images or their CSV file of labels are in the folder. A study of a subfolder belongs to the
  /// folder only if it is named after the folder.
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
