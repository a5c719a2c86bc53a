import Foundation

/// The folder of a dataset. By default, files outside are rejected, so that a table cannot expose private files.
struct DatasetFolder {
  let url: URL
  private let resolvedPath: String

  /// Whether symbolic links and paths may lead outside. A folder that the user has named in the study file is trusted.
  let allowsOutsidePaths: Bool

  /// The text that is appended to errors about files outside the folder.
  private let advice: String

  init(_ url: URL, allowsOutsidePaths: Bool = false, advice: String? = nil) {
    self.url = url
    self.allowsOutsidePaths = allowsOutsidePaths
    self.advice = advice.map { ". \($0)" } ?? ""
    resolvedPath = Self.resolve(url.path) ?? url.path
  }

  /// Returns the URL for a relative or absolute path. `location` is where the path is listed, for errors.
  func file(_ path: String, location: String) throws -> URL {
    if let file = try existingFile(path, location: location) { return file }
    throw missingFileError(path, location: location)
  }

  func missingFileError(_ path: String, location: String, advice: String = "") -> DatasetError {
    let cause = path.isEmpty ? "expected a path, found an empty cell" : Self.danglingLinkMessage(url(of: path))
    return DatasetError(location, cause ?? "file not found: \(quoted(path))\(advice)").caused(by: .missingFile)
  }

  /// Returns an error message if a file is a symbolic link whose target does not exist.
  static func danglingLinkMessage(_ file: URL) -> String? {
    guard let target = try? FileManager.default.destinationOfSymbolicLink(atPath: file.path), resolve(file.path) == nil
    else { return nil }
    return "the link \(quoted(file.lastPathComponent)) leads to \(quoted(target)), which does not exist"
  }

  /// Returns the URL for a path like `file(_:location:)`, but `nil` instead of an error if the file does not exist.
  func existingFile(_ path: String, location: String) throws -> URL? {
    let relativePath = relativePath(path)
    let isAbsolute = relativePath.hasPrefix("/")
    let isInside = !isAbsolute && !relativePath.split(separator: "/").contains("..")
    guard !relativePath.isEmpty, !path.utf8.contains(0), isInside || allowsOutsidePaths else {
      throw DatasetError(
        location, "expected a relative path inside the dataset's folder, without `..`, found \(quoted(path))\(advice)")
    }
    let file = self.url(of: path).standardizedFileURL
    guard let realPath = Self.resolve(file.path) else { return nil }
    guard allowsOutsidePaths || realPath.withTrailingSlash.hasPrefix(resolvedPath.withTrailingSlash) else {
      throw DatasetError(location, "the link \(quoted(path)) leads outside the dataset's folder\(advice)")
    }
    // Reading a pipe or a device might never end.
    let attributes = try? FileManager.default.attributesOfItem(atPath: realPath)
    guard attributes?[.type] as? FileAttributeType == .typeRegular else {
      throw DatasetError(location, "not a regular file: \(quoted(path))").caused(by: .damagedFile)
    }
    return file
  }

  /// Returns the URL for a path without checking that it exists or is inside the folder.
  func url(of path: String) -> URL {
    let path = relativePath(path)
    return path.hasPrefix("/") ? URL(fileURLWithPath: path) : url.appendingPathComponent(path)
  }

  /// Returns the path relative to the folder. Absolute paths outside the folder are returned unchanged.
  func relativePath(_ path: String) -> String {
    guard path.hasPrefix("/") else { return path }
    let prefix = [url.path, resolvedPath].map(\.withTrailingSlash).first { path.hasPrefix($0) }
    return prefix.map { String(path.dropFirst($0.count)) } ?? path
  }

  /// Returns the path with symbolic links resolved, or `nil` if it does not exist.
  static func resolve(_ path: String) -> String? {
    guard let pointer = realpath(path, nil) else { return nil }
    defer { free(pointer) }
    return String(cString: pointer)
  }
}
