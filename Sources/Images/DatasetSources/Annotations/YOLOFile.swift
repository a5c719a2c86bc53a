import Documents
import Foundation

/// A text file in the format of YOLO: an object per line, as a class number and fractions of the image's sides.
struct YOLOFile: AnnotationFormat {
  static let name = "YOLO"
  static let convention = "a box is center, width and height as fractions"
  static let fileExtension = ".txt"
  private let text: String

  /// The first line that is not empty consists of at least five numbers.
  init?(_ contents: AnnotationContents) {
    guard case .text(let text) = contents,
      let line = text.split(whereSeparator: \.isNewline).first(where: { $0.contains { !$0.isWhitespace } })
    else { return nil }
    let words = line.split(whereSeparator: \.isWhitespace)
    guard words.count >= 5, words.allSatisfy({ Double($0) != nil }) else { return nil }
    self.text = text
  }

  func addImages(to annotations: inout AnnotationFiles, path: String, location: String) throws {
    let classes = try annotations.yoloClasses ?? YOLOClasses(folder: annotations.folder, paths: annotations.paths)
    annotations.yoloClasses = classes
    var objects: [AnnotatedObject] = []
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
      let words = line.split(whereSeparator: \.isWhitespace)
      guard !words.isEmpty else { continue }
      let location = "\(location) line \(index + 1)"
      // NumPy also writes class numbers as decimals.
      guard let classNumber = Double(words[0]).flatMap({ Int(exactly: $0) }), classNumber >= 0 else {
        throw DatasetError(location, expected: "a class number", found: quoted(String(words[0])))
      }
      let numbers = try words.dropFirst().map { word in
        // Boxes can extend slightly beyond the image's edge.
        guard let number = Double(word), (-0.5...1.5).contains(number) else {
          throw DatasetError(location, expected: "fractions of the image's sides, 0 to 1", found: quoted(String(word)))
        }
        return number
      }
      objects.append(
        AnnotatedObject(
          category: try classes.name(of: classNumber, location: location),
          outline: try Self.outline(numbers, location: location)))
    }
    // Coordinates are fractions of the sides, so that they refer to an image of 1 x 1.
    annotations.images.append(
      AnnotatedImage(paths: [path], size: PixelSize(rows: 1, columns: 1), objects: objects))
  }

  private static func outline(_ numbers: [Double], location: String) throws -> Outline {
    // A sixth number on the line is the confidence of a prediction.
    if numbers.count == 4 || numbers.count == 5 {
      let x = numbers[0]
      let y = numbers[1]
      let width = numbers[2]
      let height = numbers[3]
      return .box(left: x - width / 2, top: y - height / 2, right: x + width / 2, bottom: y + height / 2)
    }
    guard numbers.count >= 6, numbers.count.isMultiple(of: 2) else {
      throw DatasetError(
        location, expected: "a class number with center and size of a box, or with x and y of each corner of a polygon",
        found: "\(numbers.count + 1) numbers")
    }
    return .polygons([try Outline.points(numbers, location: location)])
  }
}

/// The class names of YOLO files, which themselves contain only class numbers.
struct YOLOClasses {
  /// Names by class number; `nil` if there is no file with names. The numbers then serve as names.
  private let names: [Int: String]?

  private let file: String

  private static let fileNames = ["classes.txt", "obj.names", "data.yaml", "data.yml"]

  /// Whether a file contains class names instead of objects.
  static func isClassFile(_ path: String) -> Bool {
    fileNames.contains { path == $0 || path.hasSuffix("/\($0)") }
  }

  /// Reads the names from one of `paths`, all files in the folder, or from a file in it or at most two levels above.
  init(folder: URL, paths: [String]) throws {
    let pathsInFolder = paths.filter(Self.isClassFile)
    let parent = folder.deletingLastPathComponent()
    // Includes `folder`, since `paths` is empty if the user gave a single file.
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
        let lines = text.split(whereSeparator: \.isNewline).map { $0.trimmingCharacters(in: .whitespaces) }
        return numbered(lines.filter { !$0.isEmpty })
      }
      let document = try DocumentField(document: text, file: path, expected: "class names")
      let names = document.node.fields?.first { $0.name.text == "names" }?.value
      // The names are a list, or a mapping from numbers to names.
      if let list = names?.list { return numbered(list.compactMap(\.text)) }
      let fields = (names?.fields ?? []).compactMap { field -> (Int, String)? in
        guard let key = field.name.text, let number = Int(key), let name = field.value.text else { return nil }
        return (number, name)
      }
      guard !fields.isEmpty else { throw DatasetError(path, "missing field `names` with the class names") }
      return Dictionary(fields, uniquingKeysWith: { first, _ in first })
    }
  }

  private static func numbered(_ names: [String]) -> [Int: String] {
    Dictionary(uniqueKeysWithValues: names.enumerated().map { ($0, $1) })
  }
}
