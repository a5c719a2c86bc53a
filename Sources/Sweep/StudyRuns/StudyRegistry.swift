import Files
import Foundation

/// The output directories of the studies that the user has ever run on this machine. Each path has its own file.
package enum StudyRegistry {
  /// The folder of the entries. There is one per host, since hosts may share a home directory.
  private static let folder = UserDirectory.state.appending(path: "studies/\(ProcessInfo.processInfo.hostName)")

  /// Records a directory. Errors are ignored, since a study must also run without a home directory.
  package static func add(_ directory: URL) {
    let path = Data(directory.absoluteURL.resolvingSymlinksInPath().path.utf8)
    try? folder.makeDirectory(mode: 0o700)
    try? DurableFile.write(path, to: folder.appending(path: sha256(path)).path)
  }

  /// The directories, the most recently started first. Some may no longer exist: they are not checked, since their file
  /// systems may hang.
  package static var directories: [URL] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
    // Hidden files are the temporary files of `DurableFile`.
    let entries = names.filter { !$0.hasPrefix(".") }.compactMap { name -> (directory: URL, start: Date)? in
      let file = folder.appending(path: name).path
      guard let path = try? String(contentsOfFile: file, encoding: .utf8),
        let start = try? FileManager.default.attributesOfItem(atPath: file)[.modificationDate] as? Date
      else { return nil }
      return (URL(filePath: path), start)
    }
    return entries.sorted { $0.start > $1.start }.map(\.directory)
  }
}
