import Documents

/// A format of annotation files. To add one, write a type that conforms, and list it in `annotationFormats`.
protocol AnnotationFormat: Sendable {
  /// The name of the format in errors and study files, such as `COCO`.
  static var name: String { get }

  /// The extension of the files in lower case, with its period.
  static var fileExtension: String { get }

  /// A phrase that tells users how coordinates are read, since other tools use similar files with other conventions.
  static var coordinateDescription: String { get }

  /// - Returns: `nil` if the contents have another format.
  init?(_ contents: AnnotationContents) throws

  func images(in file: AnnotationFile) throws -> [AnnotatedImage]

  /// The locations in the file of the annotations for which it names no image, such as `annotations[3]`.
  var annotationsWithoutImage: [String] { get }
}

extension AnnotationFormat {
  var annotationsWithoutImage: [String] { [] }
}

/// The file from which annotations were parsed.
struct AnnotationFile {
  /// The path relative to the folder of annotations.
  let path: String

  /// The full path, for errors.
  let location: String

  /// The class names that the folder's YOLO files share. A failure is thrown only when a YOLO file is read.
  let yoloClasses: Result<YOLOClasses, any Error>
}

/// All formats of annotations, in the order in which they are tried, and shown in messages.
let annotationFormats: [any AnnotationFormat.Type] = [
  COCOFile.self, PascalVOCFile.self, YOLOFile.self, LabelMeFile.self, CVATFile.self, LabelStudioFile.self,
]

/// The contents of a file, by which its format is recognized.
enum AnnotationContents {
  /// A JSON document, with the keys of its top-level object, or of the first object in its top-level array.
  case json(any Decoder, fields: Set<String>)
  case xml(XMLTree)
  case text(String)

  /// Returns the annotations in the first format that recognizes the contents; `nil` if none does.
  func parsed() throws -> (any AnnotationFormat)? {
    for format in annotationFormats {
      if let annotations = try format.init(self) { return annotations }
    }
    return nil
  }
}
