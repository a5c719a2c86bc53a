import Documents
import Foundation

/// The class names of YOLO files, which themselves contain only class numbers.
struct YOLOClasses {
  /// Names by class number; `nil` if there is no file with names. The numbers then serve as names.
  private let names: [Int: String]?

  /// The path of the file with the names, for errors; empty if there is none.
  private let file: String

  private static let fileNames = ["classes.txt", "obj.names", "data.yaml", "data.yml"]

  /// Whether a file contains class names instead of objects.
  static func isClassFile(_ path: String) -> Bool {
    fileNames.contains { path == $0 || path.hasSuffix("/\($0)") }
  }

  /// Reads the class files among the `paths` in `folder`, or else the nearest one up to two levels above.
  init(folder: URL, paths: [String]) throws {
    let pathsInFolder = paths.filter(Self.isClassFile)
    let parent = folder.deletingLastPathComponent()
    // `folder` is included, since `paths` is empty if the user gave a single file.
    let folders = [folder, parent, parent.deletingLastPathComponent()]
    let filesAbove = folders.flatMap { folder in Self.fileNames.map { folder.appending(path: $0) } }
      .filter { FileManager.default.fileExists(atPath: $0.path) }
    let files = pathsInFolder.isEmpty ? Array(filesAbove.prefix(1)) : pathsInFolder.map { folder.appending(path: $0) }
    let all = try files.map { (file: $0.path, names: try Self.names(in: $0.path)) }
    names = all.first?.names
    file = all.first?.file ?? ""
    if let other = all.first(where: { $0.names != all[0].names }) {
      throw DatasetError(other.file, "the class names differ from those in \(file)")
    }
  }

  func name(of number: Int, location: String) throws -> String {
    guard let names else { return "\(number)" }
    guard let name = names[number] else { throw DatasetError(location, "\(file) has no name for class \(number)") }
    return name
  }

  private static func names(in path: String) throws -> [Int: String] {
    try withErrorLocation(path) {
      let text = try DocumentFile.text(path: path, expected: "class names", maxBytes: 1_000_000)
      guard path.hasSuffix(".yaml") || path.hasSuffix(".yml") else {
        let lines = text.split(whereSeparator: \.isNewline).map(trimmed)
        return Dictionary(uniqueKeysWithValues: zip(0..., lines.filter { !$0.isEmpty }))
      }
      let document = try DocumentField(document: text, file: path, expected: "class names")
      let names = document.node.fields?.first { $0.name.text == "names" }?.value
      // The names are a list, or a mapping from numbers to names.
      if let list = names?.list { return Dictionary(uniqueKeysWithValues: zip(0..., list.compactMap(\.text))) }
      let fields = (names?.fields ?? []).compactMap { field -> (Int, String)? in
        guard let key = field.name.text, let number = Int(key), let name = field.value.text else { return nil }
        return (number, name)
      }
      guard !fields.isEmpty else { throw DatasetError(path, "missing field `names` with the class names") }
      return Dictionary(fields, uniquingKeysWith: { first, _ in first })
    }
  }
}
