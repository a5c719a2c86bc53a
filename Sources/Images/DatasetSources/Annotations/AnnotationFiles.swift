import Documents
import Foundation

/// The annotations of a file or a folder.
package struct AnnotationFiles {
  /// The names of all formats as one phrase, for messages.
  package static let formats = annotationFormats.map { $0.name }.list("or")

  package static let fileExtensions = annotationFormats.map { $0.fileExtension }.uniqued()

  /// The images that the files list, with or without objects.
  private(set) var images: [AnnotatedImage] = []

  /// The categories that the files list or use for objects with an area, in the order in which they occur.
  private(set) var categories: [String] = []

  /// A note for the user per annotation format found, which says how its coordinates are interpreted.
  private(set) var formatNotes: Set<String> = []

  /// JSON, XML and text files without annotations.
  private(set) var unrecognizedFiles: [String] = []

  /// The annotations for which their file names no image.
  private(set) var annotationsWithoutImage: [(file: String, location: String)] = []

  /// The unreadable files, with paths relative to the folder.
  private(set) var damagedFiles: [(path: String, error: DatasetError)] = []

  /// The files of each format, and the names of the images that they annotate.
  private var contentsByFormat: [String: (files: [String], images: Set<String>)] = [:]

  let path: String

  /// The path of the annotations or, if several formats describe the same image, the file or folder of each format.
  package var sources: [String] {
    let all = contentsByFormat.sorted { $0.key < $1.key }.map(\.value)
    let names = all.flatMap(\.images)
    guard Set(names).count < names.count else { return [path] }
    return all.map { files, _ in
      files.count == 1 ? files[0] : files.reduce(files[0]) { $0.commonPrefix(with: $1) }.parentFolder
    }
  }

  /// The message that several formats describe the same image; `nil` if they do not.
  var severalFormatsMessage: DatasetMessage? {
    let sources = sources
    guard sources.count > 1 else { return nil }
    let paths = sources.map { "`\($0)`" }.list("or")
    let areApart = sources.firstDuplicate(by: \.self) == nil
    let fix = areApart ? "Set `annotations` to \(paths)" : "Move all formats but one to another folder"
    return "Images are annotated in several formats, and the objects of all formats are combined. \(fix)."
  }

  /// The names of the formats, grouped by their file extension, for errors.
  private static let formatDescriptions = fileExtensions.map { fileExtension in
    let names = annotationFormats.filter { $0.fileExtension == fileExtension }.map { $0.name }
    return "\(names.list("or")) (\(fileExtension))"
  }

  package init(path: String) throws {
    self.path = path
    let url = URL(filePath: path)
    switch PathKind(of: path) {
    case .directory: try addFiles(below: url)
    case .file where CSVTable.hasTableExtension(path):
      let table = try BoxTable(path: path)
      images = table.images
      formatNotes = [table.formatNote]
    case .file:
      let classes = Result { try YOLOClasses(folder: url.deletingLastPathComponent(), paths: []) }
      try add(AnnotationFile(path: url.lastPathComponent, location: url.path, yoloClasses: classes))
    case nil: throw DatasetError(path, "file not found")
    }
    guard images.contains(where: \.hasOutlines) else {
      if let first = damagedFiles.first { throw first.error }
      throw DatasetError(
        path, expected: "annotated objects: \(Self.formatDescriptions.list("and"))",
        found: unrecognizedFiles.first.map { "an unrecognized format in \(quoted($0))" } ?? "none")
    }
    categories = (categories + images.flatMap(\.objects).filter { $0.outline != nil }.map(\.category)).uniqued()
  }

  /// Whether a file has an annotation file extension, ignoring case.
  package static func hasAnnotationExtension(_ path: String) -> Bool {
    fileExtensions.contains(where: path.lowercased().hasSuffix)
  }

  private mutating func addFiles(below url: URL) throws {
    let files = try FileTree(below: url).visibleFiles
    let classes = Result { try YOLOClasses(folder: url, paths: files) }
    for file in files where Self.hasAnnotationExtension(file) && !YOLOClasses.isClassFile(file) {
      do {
        try add(AnnotationFile(path: file, location: url.appending(path: file).path, yoloClasses: classes))
      } catch let error as DatasetError {
        damagedFiles.append((file, error))
      }
    }
  }

  private mutating func add(_ file: AnnotationFile) throws {
    let data = try withErrorLocation(file.location) {
      try DocumentFile.data(path: file.location, expected: "annotations", limit: .annotationBytes)
    }
    guard let firstByte = data.first(where: { (0x21...0x7E).contains($0) }) else {
      // An empty text file stands for an image without objects.
      guard file.path.lowercased().hasSuffix(".txt") else { throw DatasetError(file.location, "the file is empty") }
      images.append(AnnotatedImage(paths: [file.path], objects: []))
      return
    }
    guard let annotations = try Self.parse(data, firstByte: firstByte, location: file.location) else {
      unrecognizedFiles.append(file.path)
      return
    }
    let format = type(of: annotations)
    formatNotes.insert(
      "Annotations are read as \(format.name): \(format.coordinateDescription) of the image as it is displayed.")
    let listed = try annotations.images(in: file)
    images += listed
    contentsByFormat[format.name, default: ([], [])].files.append(file.location)
    contentsByFormat[format.name]?.images.formUnion(listed.filter(\.hasOutlines).compactMap(\.matchKeys.first?.name))
    annotationsWithoutImage += annotations.annotationsWithoutImage.map { (file.path, $0) }
    // Only COCO files list their categories, including those without objects.
    categories += (annotations as? COCOFile)?.categories?.map(\.name) ?? []
  }

  /// - Parameter firstByte: the first visible character of ASCII, which determines the syntax.
  private static func parse(_ data: Data, firstByte: UInt8, location: String) throws -> (any AnnotationFormat)? {
    switch firstByte {
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      try withErrorLocation(location) { try DocumentFile.check(.values, counting: ",:[{", in: data, path: location) }
      do {
        return try JSONDecoder().decode(JSONAnnotations.self, from: data).annotations
      } catch {
        _ = try withErrorLocation(location) { try DocumentFile.text(of: data, path: location) }
        throw DatasetError(location, decoding: error, in: data)
      }
    case UInt8(ascii: "<"):
      return try AnnotationContents.xml(withErrorLocation(location) { try XMLTree(parsing: data, file: location) })
        .parsed()
    default:
      let text = try? DocumentFile.text(of: data, path: location)
      return try text.flatMap { try AnnotationContents.text($0).parsed() }
    }
  }
}

/// A JSON file, which is parsed only once, since it may be large.
private struct JSONAnnotations: Decodable {
  /// The annotations in the file; `nil` if its format is not recognized.
  let annotations: (any AnnotationFormat)?

  init(from decoder: any Decoder) throws {
    // Only the keys are needed. Some files contain a list of objects with the same keys.
    typealias Object = [String: Lenient<String>]
    let object = (try? Object(from: decoder)) ?? (try? [Object](from: decoder))?.first ?? [:]
    annotations = try AnnotationContents.json(decoder, fields: Set(object.keys)).parsed()
  }
}
