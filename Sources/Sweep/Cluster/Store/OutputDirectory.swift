import Coordination
import Files
import Foundation

/// The check that an output directory passes before it is used: none of heatsweep's files in it leads out of it.
///
/// Each command checks all entries first. What is opened again and again while it runs, such as logs, locks and the
/// files of workers, is also checked each time. Files that users have added beside the entries are never opened.
package struct OutputDirectory: Sendable {
  private let url: URL

  package init(_ url: URL) {
    self.url = url
  }

  /// Checks all entries. If the store is from a version with another layout, the error says that instead.
  package func check() throws {
    do {
      try check(OutputEntry.allCases)
    } catch {
      if OutputEntry.store.url(in: url).fileStatus != nil { _ = try StoreHeader(directory: url) }
      throw error
    }
  }

  /// Checks entries with all that lies below them.
  /// - Throws: `HeatsweepError` for a symbolic link that leads out, and for a pipe, socket or device.
  package func check(_ entries: [OutputEntry]) throws {
    for name in entries.flatMap(\.names) {
      try ConfinedDirectory(url).check(name)
    }
  }

  /// Returns the location of a relative path, after the same check.
  package func file(_ path: String) throws -> URL {
    try ConfinedDirectory(url).check(path)
    return url.appending(path: path)
  }
}

extension OutputEntry {
  /// The entry's own name, and those of the files that SQLite opens beside a database.
  fileprivate var names: [String] {
    (rawValue.contains(".sqlite") ? ["", "-wal", "-shm", "-journal"] : [""]).map { rawValue + $0 }
  }
}
