import Documents
import Foundation

/// The class names of YOLO files, which themselves contain only class numbers.
struct YOLOClasses {
  /// The file with the names by class number; `nil` if there is none. The numbers then serve as names.
  private let file: (path: String, names: [Int: String])?

  private static let fileNames = ["classes.txt", "obj.names", "data.yaml", "data.yml"]

  /// Whether a file contains class names instead of objects.
  static func isClassFile(_ path: String) -> Bool {
    fileNames.contains { path == $0 || path.hasSuffix("/\($0)") }
  }

  /// Reads the class files among the `paths` in `folder`, or else the nearest one up to two levels above.
  init(folder: URL, paths: [String]) throws {
    let classPaths = paths.filter(Self.isClassFile)
    let parent = folder.deletingLastPathComponent()
    // `folder` is included, since `paths` is empty if the user gave a single file.
    let folders = [folder, parent, parent.deletingLastPathComponent()]
    let nearbyFiles = folders.flatMap { folder in Self.fileNames.map { folder.appending(path: $0) } }
      .filter { FileManager.default.fileExists(atPath: $0.path) }
    let files = classPaths.isEmpty ? Array(nearbyFiles.prefix(1)) : classPaths.map { folder.appending(path: $0) }
    let classFiles = try files.map { (path: $0.path, names: try Self.names(in: $0.path)) }
    if let other = classFiles.first(where: { $0.names != classFiles[0].names }) {
      throw DatasetError(other.path, "the class names differ from those in \(classFiles[0].path)")
    }
    file = classFiles.first
  }

  func name(of number: Int, location: String) throws -> String {
    guard let (path, names) = file else { return "\(number)" }
    guard let name = names[number] else { throw DatasetError(location, "\(path) has no name for class \(number)") }
    return name
  }

  private static func names(in path: String) throws -> [Int: String] {
    try withErrorLocation(path) {
      let text = try DocumentFile.text(path: path, expected: "class names")
      guard path.hasSuffix(".yaml") || path.hasSuffix(".yml") else {
        let content = text.trimmingCharacters(in: .whitespacesAndNewlines)
        let lines = content.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map(trimmed)
        return content.isEmpty ? [:] : try numbered(lines, path: path)
      }
      let document = try DocumentField(document: text, file: path, expected: "class names")
      // The numbers of a box with keypoints cannot be told from those of a polygon.
      guard document.node.fields?.contains(where: { $0.name.text == "kpt_shape" }) != true else {
        throw DatasetError(path, "keypoints (`kpt_shape`) are not supported. Export boxes or polygons instead")
      }
      let names = document.node.fields?.first { $0.name.text == "names" }?.value
      // The names are a list, or a mapping from numbers to names.
      if let list = names?.list { return try numbered(list.map { $0.text ?? "" }, path: path) }
      let fields = (names?.fields ?? []).compactMap { field -> (Int, String)? in
        guard let key = field.name.text, let number = Int(key), let name = field.value.text else { return nil }
        return (number, name)
      }
      guard !fields.isEmpty else { throw DatasetError(path, "missing field `names` with the class names") }
      return Dictionary(fields, uniquingKeysWith: { first, _ in first })
    }
  }

  /// Numbers the names from 0. A gap is an error, since tools disagree on whether it takes a number.
  private static func numbered(_ names: [String], path: String) throws -> [Int: String] {
    if let gap = names.firstIndex(of: "") { throw DatasetError(path, "the name of class \(gap) is missing") }
    return Dictionary(uniqueKeysWithValues: zip(0..., names))
  }
}
