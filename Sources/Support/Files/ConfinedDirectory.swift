import Foundation

/// A directory whose paths must not lead out of it, since another person may have prepared its contents.
///
/// It may contain regular files, folders, and symbolic links to these. The directory itself may be a link.
package struct ConfinedDirectory {
  private let root: String

  package init(_ url: URL) {
    root = url.path
  }

  /// Checks the way to a relative path, and all that lies below it. The path need not exist.
  /// - Throws: `HeatsweepError` for a link that leads out, and for a pipe, socket or device.
  package func check(_ path: String) throws {
    var visited: Set<[UInt8]> = []
    let start = Self.components(of: path)
    var pending = [(path: start, file: try resolve(start))]
    while let (path, folder) = pending.popLast() {
      // Links may form cycles. Bytes are compared, since equal strings can name different files.
      let isRepeated = path != folder && !visited.insert(Array(location(of: folder).utf8)).inserted
      guard !isRepeated, type(of: folder) == S_IFDIR else { continue }
      for name in try names(in: folder) {
        pending.append((path + [name], try resolve([name], from: folder)))
      }
    }
  }

  /// Returns the path without links to which some names lead from a folder.
  private func resolve(_ names: [String], from folder: [String] = []) throws -> [String] {
    let maxLinkCount = 40  // That of Linux.
    var linkCount = 0
    var file = folder
    var remaining = names[...]
    while let name = remaining.popFirst() {
      file.append(name)
      guard name != ".." else { throw HeatsweepError("\(location(of: file)): expected a path without `..`") }
      switch type(of: file) {
      case S_IFREG, S_IFDIR: break
      case nil where errno != ENAMETOOLONG: break
      case nil: throw refusal(of: file, "has too long a path; remove it")
      case S_IFLNK:
        linkCount += 1
        guard linkCount <= maxLinkCount, let target = target(ofLink: file) else {
          throw refusal(of: file, "is a symbolic link that does not stay in \(root); remove it, or put a copy there")
        }
        remaining = (target + remaining)[...]
        file = []
      default: throw refusal(of: file, "is a pipe, socket or device; remove it")
      }
    }
    return file
  }

  /// Returns the target of a link relative to the directory; `nil` if it may be outside.
  private func target(ofLink link: [String]) -> [String]? {
    // Bytes that are not UTF-8 are replaced when they are read, so that another file would be checked.
    guard let text = try? FileManager.default.destinationOfSymbolicLink(atPath: location(of: link)),
      !text.unicodeScalars.contains("\u{FFFD}")
    else { return nil }
    let names = Self.components(of: text)
    let target: ArraySlice<String>
    if text.utf8.first == UInt8(ascii: "/") {
      let base = Self.components(of: URL(filePath: root).resolvingSymlinksInPath().path)
      guard names.starts(with: base) else { return nil }
      target = names.dropFirst(base.count)
    } else {
      let levels = names.prefix { $0 == ".." }.count
      guard levels < link.count else { return nil }
      target = link.dropLast(levels + 1) + names.dropFirst(levels)
    }
    // Where `name/..` leads depends on whether `name` is a link, which may change.
    return target.contains("..") ? nil : Array(target)
  }

  private func names(in folder: [String]) throws -> [String] {
    do {
      return try FileManager.default.contentsOfDirectory(atPath: location(of: folder))
    } catch {
      // A folder that is gone, or that this user cannot enter, leads nowhere.
      guard access(location(of: folder), X_OK) == 0 else { return [] }
      throw refusal(of: folder, "cannot be checked for symbolic links: \(reason(of: error))")
    }
  }

  /// Returns the file type of `lstat`; `nil` if it fails.
  private func type(of file: [String]) -> mode_t? {
    var status = stat()
    return lstat(location(of: file), &status) == 0 ? status.st_mode & S_IFMT : nil
  }

  private func location(of file: [String]) -> String {
    "\(root)/\(file.joined(separator: "/"))"
  }

  private func refusal(of file: [String], _ problem: String) -> HeatsweepError {
    HeatsweepError("\(location(of: file).replacing("\n", with: "\\n")): \(problem)")
  }

  /// Splits at bytes, since a slash and a combining mark are one `Character`.
  private static func components(of path: String) -> [String] {
    path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }.filter { $0 != "." }
  }
}

extension URL {
  /// Returns a file that belongs to this one and lies beside it, such as the weights of an ONNX file.
  ///
  /// Both may be symbolic links into one folder, as in the cache of Hugging Face.
  /// - Throws: `HeatsweepError` if the name leads elsewhere, or to anything but a regular file. It need not exist.
  package func sibling(named name: String) throws -> URL {
    let file = deletingLastPathComponent().appending(path: name)
    guard let status = file.fileStatus else { return file }
    let folders = [
      deletingLastPathComponent().resolvingSymlinksInPath(), resolvingSymlinksInPath().deletingLastPathComponent(),
    ]
    let folder = file.resolvingSymlinksInPath().deletingLastPathComponent()
    guard status.st_mode & S_IFMT == S_IFREG, folders.map(\.path).contains(folder.path) else {
      throw HeatsweepError(
        "\(file.path): expected a regular file beside \(lastPathComponent), not a link to another place; copy it there")
    }
    return file
  }
}
