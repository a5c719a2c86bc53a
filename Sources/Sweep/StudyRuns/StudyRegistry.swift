import Files
import Foundation
import Launchers

/// The output directories of the studies that the user has ever run on this machine, or submitted to Slurm from any
/// machine with the same home directory. Each path has its own file.
package enum StudyRegistry {
  /// The folder of the entries. There is one per host, since hosts may share a home directory.
  private static let folder = UserDirectory.state.appending(path: "studies/\(ProcessInfo.processInfo.hostName)")

  /// The folder of further entries for the studies whose last run was on Slurm, which all login nodes can read.
  private static let slurmFolder = UserDirectory.state.appending(path: "slurm-studies")

  /// Records a directory. Errors are ignored, since a study must also run without a home directory.
  package static func add(_ directory: URL) {
    let path = Data(directory.absoluteURL.resolvingSymlinksInPath().path.utf8)
    let isOnSlurm = SlurmJobs(directory: directory).isSubmitted
    if !isOnSlurm { unlink(slurmFolder.appending(path: sha256(path)).path) }
    for folder in isOnSlurm ? [folder, slurmFolder] : [folder] {
      try? folder.makeDirectory()
      try? DurableFile.write(path, to: folder.appending(path: sha256(path)).path)
    }
  }

  /// The directories, the most recently started first. Some may no longer exist: they are not checked, since their file
  /// systems may hang.
  package static var directories: [URL] {
    [folder, slurmFolder].flatMap(entries).sorted { $0.start > $1.start }.map(\.directory).uniqued()
  }

  private static func entries(in folder: URL) -> [(directory: URL, start: Date)] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
    // Hidden files are the temporary files of `DurableFile`.
    return names.filter { !$0.hasPrefix(".") }.compactMap { name -> (directory: URL, start: Date)? in
      let file = folder.appending(path: name).path
      guard let path = try? String(contentsOfFile: file, encoding: .utf8),
        let start = try? FileManager.default.attributesOfItem(atPath: file)[.modificationDate] as? Date
      else { return nil }
      return (URL(filePath: path), start)
    }
  }
}
