import DatasetSources
import Documents
import Files
import Foundation

/// A folder of masks with a list of the digests that heatsweep has written, so that it replaces none that a user has
/// painted.
package struct WrittenMasks {
  private let folder: URL

  package init(of subject: MaskSubject, in directory: URL) {
    folder = directory.appending(path: subject.folderName)
  }

  private var list: URL { folder.appending(path: "heatsweep-digests.txt") }

  /// Throws `HeatsweepError` if the folder has a mask that `record` has not seen.
  package func requireUnchanged() throws {
    let written = Set(((try? String(contentsOf: list, encoding: .utf8)) ?? "").split(separator: "\n").map(String.init))
    let changed = try (FileManager.default.subpaths(atPath: folder.path) ?? []).filter { name in
      let file = folder.appending(path: name)
      guard name.hasSuffix(".png"), PathKind(of: file.path) == .file else { return false }
      return try !written.contains(Self.digest(of: Data(contentsOf: file), named: name))
    }
    guard let first = changed.min() else { return }
    throw HeatsweepError(
      """
      \(folder.relativePath): \(changed.count.counted("mask")) may have been corrected by hand, such as \
      \(first.safeForLine), and would be replaced; delete the folder, or move it away to keep its masks
      """)
  }

  /// Adds a mask to the list, on any thread. That comes before writing it, so that an interrupted command can be
  /// repeated.
  func record(_ file: Data, named name: String) throws {
    let descriptor = open(list.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0o644)
    guard descriptor >= 0 else { throw FileError(path: list.path, action: "write", code: errno) }
    try FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
      .write(contentsOf: Data("\(Self.digest(of: file, named: name))\n".utf8))
  }

  /// The name counts too, since one mask may be copied over another. A table may spell it with `./`.
  private static func digest(of file: Data, named name: String) -> String {
    let path = name.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    return blake2b(Data(path.utf8) + file)
  }
}
