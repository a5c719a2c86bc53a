import Documents
import Foundation
import Images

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
    guard let kind = PathKind(of: path) else { throw DatasetError(path, "file not found") }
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
      let text = String(validating: data.trimmingPrefix("\u{FEFF}".utf8), as: UTF8.self)
      annotations = try text.flatMap { try AnnotationContents.text($0).parsed() }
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
