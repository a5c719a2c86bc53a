import Cluster
import Files
import Foundation
import Logging
import StudyRuns
import Terminal

extension StudySession {
  /// Applies the edits of the study file since the last run to the output directory, or archives its results.
  /// A backend calls this after it has found its GPU or cluster, so that a failure to do so archives nothing.
  func applyStudyEdits() throws {
    try StudyDirectory.checkForUnrelatedFiles(in: directory)
    guard StudyDirectory.containsStudy(directory) else { return }
    let lock = try StudyStore.lock(directory)
    defer { withExtendedLifetime(lock) {} }
    do {
      let changes = try ProgressLine.showing("Checking the stored trials", during: studyRun.applyEdits)
      if let changes { Logger.console.info("\(changes)") }
    } catch let conflict as EditConflict {
      guard archivesOldResults else { throw HeatsweepError("\(directory.path): \(conflict.message)") }
      try archiveResults(because: conflict)
    }
  }

  /// Renames the output directory by appending the first free number, as in `results.1`.
  private func archiveResults(because conflict: EditConflict) throws {
    var number = 1
    var archive: URL { directory.deletingLastPathComponent().appending(path: "\(directory.lastPathComponent).\(number)") }
    while FileManager.default.fileExists(atPath: archive.path) {
      number += 1
    }
    try FileManager.default.moveItem(at: directory, to: archive)
    Logger.console.info(
      """
      since the last run, the images or settings have changed (\(conflict.changeList)); training new models. The \
      earlier results are now in \(archive.relativePath)
      """)
  }
}
