import Documents
import Foundation
import Images

/// A format of annotation files. Everything about it stands beside its decoder. To add one, write a new file, and add
/// the type to `annotationFormats`.
protocol AnnotationFormat: Sendable {
  /// The name of the format in errors and study files, such as `COCO`.
  static var name: String { get }

  /// The extension of the files in lower case, with its period.
  static var fileExtension: String { get }

  /// The meaning of the coordinates, which other tools may write differently in files that look the same.
  static var convention: String { get }

  /// - Returns: `nil` if the contents have another format.
  init?(_ contents: AnnotationContents) throws

  /// - Parameter path: the path of the file in the folder of annotations; `location` is its whole path.
  func addImages(to annotations: inout AnnotationFiles, path: String, location: String) throws
}

/// All formats of annotations, in the order in which they are listed.
private let annotationFormats: [any AnnotationFormat.Type] = [
  COCOFile.self, PascalVOCFile.self, YOLOFile.self, LabelMeFile.self, CVATFile.self, LabelStudioFile.self,
]

/// The contents of a file, by which its format is recognized.
enum AnnotationContents {
  case json(any Decoder, fields: Set<String>)
  case xml(XMLTree)
  case text(String)

  fileprivate func parsed() throws -> (any AnnotationFormat)? {
    for format in annotationFormats {
      if let annotations = try format.init(self) { return annotations }
    }
    return nil
  }
}

/// The annotations of a file or a folder.
package struct AnnotationFiles {
  package static let formats = annotationFormats.map { $0.name }.list("or")

  package static let fileExtensions = annotationFormats.map { $0.fileExtension }.uniqued()

  var images: [AnnotatedImage] = []

  /// The categories that the files list or use, in the order in which they occur.
  var categories: [String] = []

  /// A sentence for each format of the files, which says how its coordinates are read.
  private(set) var conventions: Set<String> = []

  /// JSON, XML and text files without annotations.
  private(set) var otherFiles: [String] = []

  /// The files of a folder that cannot be read, by their paths in it.
  private(set) var damagedFiles: [(path: String, error: DatasetError)] = []

  let folder: URL

  /// All files in the folder; empty if the user has named a single file.
  let paths: [String]

  /// The classes of YOLO files; `nil` until the first YOLO file is read.
  var yoloClasses: YOLOClasses?

  /// The maximum size of a file. The annotations of COCO's 118,000 training images take 470 MB.
  private static let maxBytes = 2_000_000_000

  init(path: String) throws {
    let url = URL(filePath: path)
    guard let kind = DatasetFolder.kind(of: path) else { throw DatasetError(path, "file not found") }
    if kind == .directory {
      folder = url
      paths = try FileTree(below: url).visibleFiles
      for file in paths where Self.hasExtension(file) && !YOLOClasses.isClassFile(file) {
        do {
          try add(file)
        } catch let error as DatasetError {
          damagedFiles.append((file, error))
        }
      }
    } else {
      folder = url.deletingLastPathComponent()
      paths = []
      try add(url.lastPathComponent)
    }
    images.removeAll { $0.objects.isEmpty }
    guard !images.isEmpty else {
      if let first = damagedFiles.first { throw first.error }
      let formats = Self.fileExtensions.map { fileExtension in
        let names = annotationFormats.filter { $0.fileExtension == fileExtension }.map { $0.name }
        return "\(names.list("or")) (\(fileExtension))"
      }
      throw DatasetError(
        path, expected: "annotated objects: \(formats.list("and"))",
        found: otherFiles.first.map { "other contents in \(quoted($0))" } ?? "none")
    }
    categories = (categories + images.flatMap(\.objects).map(\.category)).uniqued()
  }

  /// Whether a file has the extension of annotations, in any case.
  package static func hasExtension(_ path: String) -> Bool {
    fileExtensions.contains(where: path.lowercased().hasSuffix)
  }

  private mutating func add(_ path: String) throws {
    let location = folder.appending(path: path).path
    let data = try withErrorLocation(location) {
      try DocumentFile.data(path: location, expected: "annotations", maxBytes: Self.maxBytes)
    }
    let annotations: (any AnnotationFormat)?
    // The format shows in the first character that is neither white space nor a byte order mark.
    switch data.first(where: { !" \t\r\n\u{FEFF}".utf8.contains($0) }) {
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      do {
        annotations = try JSONDecoder().decode(JSONAnnotations.self, from: data).annotations
      } catch {
        throw DatasetError(location, decoding: error, in: data)
      }
    case UInt8(ascii: "<"):
      annotations = try AnnotationContents.xml(XMLTree(parsing: data, file: location)).parsed()
    // An empty text file stands for an image without objects.
    case nil where path.lowercased().hasSuffix(".txt"): return
    case nil: throw DatasetError(location, "the file is empty")
    default:
      annotations = try String(validating: data, as: UTF8.self).flatMap { try AnnotationContents.text($0).parsed() }
    }
    guard let annotations else {
      otherFiles.append(path)
      return
    }
    let format = type(of: annotations)
    conventions.insert("Annotations are read as \(format.name): \(format.convention) of the image as it is displayed.")
    try annotations.addImages(to: &self, path: path, location: location)
  }
}

/// A JSON file, which is parsed only once, since it may be large.
private struct JSONAnnotations: Decodable {
  private struct AnyValue: Decodable {
    init(from decoder: any Decoder) {}
  }

  /// The annotations in the file; `nil` for other contents.
  let annotations: (any AnnotationFormat)?

  init(from decoder: any Decoder) throws {
    // Some files contain a list of objects with the same fields.
    let object = (try? [String: AnyValue](from: decoder)) ?? (try? [[String: AnyValue]](from: decoder))?.first ?? [:]
    annotations = try AnnotationContents.json(decoder, fields: Set(object.keys)).parsed()
  }
}

extension DatasetError {
  /// Returns a description of the position at which JSON is invalid, which `JSONDecoder` does not state; `nil` for
  /// valid JSON.
  private static func syntaxProblem(in data: Data) -> String? {
    do {
      _ = try JSONSerialization.jsonObject(with: data)
      return nil
    } catch {
      let details = (error as NSError).userInfo[NSDebugDescriptionErrorKey] as? String
      return "the JSON is invalid" + (details.map { ": \($0)" } ?? "")
    }
  }

  fileprivate init(_ location: String, decoding error: any Error, in data: Data) {
    let codingPath: [any CodingKey]
    let problem: String
    switch error {
    case DecodingError.keyNotFound(let key, let context):
      codingPath = context.codingPath
      problem = "missing field `\(key.stringValue)`"
    case DecodingError.typeMismatch(let type, let context), DecodingError.valueNotFound(let type, let context):
      // Ends, for example, with `found a string instead.` or `found null value instead`.
      let found = context.debugDescription.firstMatch(of: /found (.+?)( value)? instead/).map { String($0.1) }
      let expected =
        if type == String.self {
          "text"
        } else if type == Double.self || type == Int.self {
          "a number"
        } else {
          "other contents"
        }
      codingPath = context.codingPath
      problem = "expected \(expected)" + (found.map { ", found \($0)" } ?? "")
    case DecodingError.dataCorrupted(let context):
      codingPath = context.codingPath
      problem = Self.syntaxProblem(in: data) ?? context.debugDescription
    default:
      self.init(location, reading: error)
      return
    }
    var path = ""
    for key in codingPath {
      if let index = key.intValue {
        path += "[\(index)]"
      } else {
        path += path.isEmpty ? key.stringValue : ".\(key.stringValue)"
      }
    }
    self.init(path.isEmpty ? location : "\(location): \(path)", problem)
  }
}

/// An image with the objects that annotations mark in it.
struct AnnotatedImage {
  /// Possible paths of the image, the most likely first.
  var paths: [String]

  /// The size to which the coordinates refer; `nil` if the annotations state none.
  var size: PixelSize?

  var objects: [AnnotatedObject]

  /// The paths, also without the prefix that Label Studio gives to uploaded files, such as `3f2a1b9c-cat.jpg`.
  var imagePaths: [ImagePath] {
    let imagePaths = paths.map(ImagePath.init)
    let withoutPrefixes = imagePaths.compactMap { path -> ImagePath? in
      guard let match = path.name.wholeMatch(of: /[0-9a-f]{8}-(.+)/) else { return nil }
      return ImagePath(String(match.1))
    }
    return imagePaths + withoutPrefixes
  }
}

struct AnnotatedObject {
  /// The name of the object's class in the annotations, such as `ruler`. Not related to the classes of the dataset.
  var category: String

  var outline: Outline
}
