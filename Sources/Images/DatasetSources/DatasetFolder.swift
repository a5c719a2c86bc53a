import Foundation

/// The folder of a dataset. Files outside are rejected, so that a downloaded table cannot include private files in a
/// study.
struct DatasetFolder {
  let url: URL
  private let resolvedPath: String

  /// Whether links and paths may lead out of the folder: if the user has named it in the study file, and so trusts it.
  let followsLinks: Bool

  /// The end of errors about files outside the folder.
  private let advice: String

  /// - Parameter advice: a sentence for errors about files outside the folder; empty for none.
  init(_ url: URL, followsLinks: Bool = false, advice: String = "") {
    self.url = url
    self.followsLinks = followsLinks
    self.advice = advice.isEmpty ? "" : ". \(advice)"
    resolvedPath = Self.resolve(url.path) ?? url.path
  }

  /// The URL of a file in the folder, by its relative or absolute path; `location` is the path's source, for errors.
  func file(_ path: String, location: String) throws -> URL {
    guard let file = try existingFile(path, location: location) else {
      throw missingFileError(path, location: location)
    }
    return file
  }

  func missingFileError(_ path: String, location: String) -> DatasetError {
    let link = Self.brokenLinkProblem(url(of: path))
    return DatasetError(location, link ?? "file not found: \(quoted(path))").caused(by: .missingFile)
  }

  /// The problem if a file is a link whose target does not exist.
  static func brokenLinkProblem(_ file: URL) -> String? {
    guard let target = try? FileManager.default.destinationOfSymbolicLink(atPath: file.path), resolve(file.path) == nil
    else { return nil }
    return "the link \(quoted(file.lastPathComponent)) leads to \(quoted(target)), which does not exist"
  }

  /// Returns a file as `file` does, or `nil` if it does not exist.
  func existingFile(_ path: String, location: String) throws -> URL? {
    let relativePath = relativePath(path)
    let isAbsolute = relativePath.hasPrefix("/")
    let isInside = !isAbsolute && !relativePath.split(separator: "/").contains("..")
    guard !relativePath.isEmpty, !path.utf8.contains(0), isInside || followsLinks else {
      throw DatasetError(
        location, "expected a relative path inside the dataset's folder, without `..`, found \(quoted(path))\(advice)")
    }
    let file = self.url(of: path).standardizedFileURL
    guard let realPath = Self.resolve(file.path) else { return nil }
    guard followsLinks || Self.prefix(realPath).hasPrefix(Self.prefix(resolvedPath)) else {
      throw DatasetError(location, "the link \(quoted(path)) leads outside the dataset's folder\(advice)")
    }
    // Reading a pipe or a device might never end.
    let attributes = try? FileManager.default.attributesOfItem(atPath: realPath)
    guard attributes?[.type] as? FileAttributeType == .typeRegular else {
      throw DatasetError(location, "not a regular file: \(quoted(path))").caused(by: .damagedFile)
    }
    return file
  }

  /// Returns the pixels of a DICOM file; `nil` for other files, and for folders.
  private func slice(_ path: String, location: String) throws -> PixelSource? {
    guard PathKind(of: url(of: path).path) != .directory else { return nil }
    let found = try file(path, location: location)
    guard FileManager.default.isReadableFile(atPath: found.path) else {
      throw DatasetError(location, "no permission to read \(quoted(path))").caused(by: .damagedFile)
    }
    guard let pixels = PixelSource(file: found), pixels.isDICOM else { return nil }
    return pixels
  }

  /// Returns the volume in a folder of DICOM files; `nil` if the path is not a folder with a series.
  /// - Parameter notes: receives the notes about files that are left out.
  func series(_ path: String, location: String, notes: inout [ManifestNote]) throws -> PixelSource? {
    guard ImageFileName(path).fileExtension == nil,
      let names = try? FileManager.default.contentsOfDirectory(atPath: url(of: path).path)
    else { return nil }
    var files: [ImageFile] = []
    var errors: [any Error] = []
    for name in names.sorted() {
      do {
        guard let pixels = try slice("\(path)/\(name)", location: location) else { continue }
        files.append(ImageFile(path: "\(path)/\(name)", pixels: pixels))
      } catch {
        if !name.hasPrefix(".") { errors.append(error) }
      }
    }
    let scans = Scans(files)
    let volumes = scans.images
    guard volumes.contains(where: \.pixels.isVolume) else { return nil }
    // A file that cannot be read may be a slice, which the volume would lack.
    if let error = errors.first { throw error }
    guard volumes.count == 1 else {
      throw DatasetError(
        location, expected: "one DICOM series in \(quoted(path))",
        found: "\(volumes.count) series or images. Describe the files by a pattern in `images`")
    }
    notes += scans.notes.filter { $0.kind == .omission }
    return volumes[0].pixels
  }

  private func url(of path: String) -> URL {
    let path = relativePath(path)
    return path.hasPrefix("/") ? URL(fileURLWithPath: path) : url.appendingPathComponent(path)
  }

  /// The path relative to the folder. Absolute paths outside the folder are returned unchanged.
  func relativePath(_ path: String) -> String {
    guard path.hasPrefix("/") else { return path }
    let prefix = [url.path, resolvedPath].map(Self.prefix).first { path.hasPrefix($0) }
    return prefix.map { String(path.dropFirst($0.count)) } ?? path
  }

  private static func prefix(_ folder: String) -> String {
    folder.hasSuffix("/") ? folder : folder + "/"
  }

  /// The path with links resolved, or `nil` if it does not exist.
  static func resolve(_ path: String) -> String? {
    guard let pointer = realpath(path, nil) else { return nil }
    defer { free(pointer) }
    return String(cString: pointer)
  }
}
