import CExpat
import Foundation

/// An XML file in the format of the Pascal VOC challenge (Everingham et al., 2010): the objects of an image.
struct PascalVOCFile: AnnotationFormat {
  static let name = "Pascal VOC"
  static let convention = "a box is two corners in pixels, from 1,"
  static let fileExtension = ".xml"
  private let root: XMLTree

  init?(_ contents: AnnotationContents) {
    guard case .xml(let root) = contents, root.name == "annotation" else { return nil }
    self.root = root
  }

  func addImages(to annotations: inout AnnotationFiles, path: String, location: String) throws {
    func side(_ name: String) -> Double? {
      root["size"]?.text(name).flatMap { Double($0) }
    }

    let objects = try root.children.filter { $0.name == "object" }.enumerated().map { index, object in
      AnnotatedObject(
        category: object.text("name") ?? "object",
        outline: try Self.outline(object, location: "\(location): object \(index + 1)"))
    }
    annotations.images.append(
      AnnotatedImage(
        paths: [path, root.text("filename")].compactMap { $0 },
        size: PixelSize(statedHeight: side("height"), width: side("width")), objects: objects))
  }

  private static func outline(_ object: XMLTree, location: String) throws -> Outline {
    if let polygon = object["polygon"] {
      let points = try points(polygon, location: location)
      if points.count >= 3 { return .polygons([points]) }
    }
    guard let box = object["bndbox"] else { throw DatasetError(location, "missing element `bndbox`") }
    let first = try box.point("xmin", "ymin", location)
    let last = try box.point("xmax", "ymax", location)
    // Pixels are counted from 1, and the box includes the pixels at `xmax` and `ymax`.
    return .box(left: first.x - 1, top: first.y - 1, right: last.x, bottom: last.y)
  }

  /// The corners of a polygon: `<x1>`, `<y1>`, `<x2>`, ... or, in other tools, elements `<pt>` with `<x>` and `<y>`.
  private static func points(_ polygon: XMLTree, location: String) throws -> [Outline.Point] {
    let corners = polygon.children.filter { $0.name == "pt" }
    guard corners.isEmpty else { return try corners.map { try $0.point("x", "y", location) } }
    let count = polygon.children.count { $0.name.hasPrefix("x") }
    return try (1..<count + 1).map { try polygon.point("x\($0)", "y\($0)", location) }
  }
}

/// An element of an XML document. Its attributes are its first children.
struct XMLTree {
  /// The limit of nesting. Annotations use four levels.
  fileprivate static let maxDepth = 50

  let name: String
  fileprivate(set) var text = ""
  fileprivate(set) var children: [XMLTree] = []

  fileprivate init(name: String, text: String = "") {
    self.name = name
    self.text = text
  }

  init(parsing data: Data, file: String) throws {
    guard let parser = XML_ParserCreate(nil) else { throw DatasetError(file, "no memory for a parser") }
    defer { XML_ParserFree(parser) }
    let builder = XMLTreeBuilder(parser)
    // `builder` outlives the calls of the handlers, which end with `XML_Parse`.
    XML_SetUserData(parser, Unmanaged.passUnretained(builder).toOpaque())
    XML_SetElementHandler(
      parser, { XMLTreeBuilder.from($0).begin($1, attributes: $2) }, { data, _ in XMLTreeBuilder.from(data).end() })
    XML_SetCharacterDataHandler(parser) { XMLTreeBuilder.from($0).append($1, count: Int($2)) }
    let isParsed = data.withUnsafeBytes { bytes in
      // The status is 1 if the document is valid. `AnnotationFiles` limits the size to less than `Int32.max`.
      XML_Parse(parser, bytes.bindMemory(to: CChar.self).baseAddress, Int32(clamping: bytes.count), 1).rawValue == 1
    }
    guard isParsed, let root = withExtendedLifetime(builder, { builder.root }) else {
      let reason = XML_ErrorString(XML_GetErrorCode(parser)).map { String(cString: $0) } ?? "it is invalid"
      throw DatasetError("\(file) line \(XML_GetCurrentLineNumber(parser))", "the XML cannot be read: \(reason)")
    }
    self = root
  }

  subscript(_ name: String) -> XMLTree? { children.first { $0.name == name } }

  /// The text of the first child of this name, without surrounding spaces; `nil` if it is missing or empty.
  func text(_ name: String) -> String? {
    let text = self[name]?.text.trimmingCharacters(in: .whitespacesAndNewlines)
    return text?.isEmpty == false ? text : nil
  }

  func number(_ name: String, _ location: String) throws -> Double {
    let value = text(name)
    guard let number = value.flatMap({ Double($0) }), number.isFinite else {
      throw DatasetError("\(location): `\(name)`", expected: "a number", found: value.map(quoted) ?? "nothing")
    }
    return number
  }

  /// The point whose coordinates are the numbers in two children.
  func point(_ x: String, _ y: String, _ location: String) throws -> Outline.Point {
    Outline.Point(x: try number(x, location), y: try number(y, location))
  }

  /// The size that the children `height` and `width` state; `nil` if it is out of range.
  func size(_ location: String) throws -> PixelSize? {
    PixelSize(statedHeight: try number("height", location), width: try number("width", location))
  }
}

/// Builds a tree from the events of a parser.
private final class XMLTreeBuilder {
  private let parser: XML_Parser

  /// The elements whose end has not been reached, outermost first.
  private var open: [XMLTree] = []

  private(set) var root: XMLTree?

  init(_ parser: XML_Parser) {
    self.parser = parser
  }

  static func from(_ data: UnsafeMutableRawPointer?) -> XMLTreeBuilder {
    // Expat passes the pointer that it got, which is not null.
    Unmanaged<XMLTreeBuilder>.fromOpaque(data!).takeUnretainedValue()
  }

  /// - Parameter attributes: names and values by turns, then a null pointer.
  func begin(_ name: UnsafePointer<CChar>?, attributes: UnsafeMutablePointer<UnsafePointer<CChar>?>?) {
    guard open.count < XMLTree.maxDepth else {
      XML_StopParser(parser, 0)
      return
    }
    var element = XMLTree(name: name.map { String(cString: $0) } ?? "")
    var next = attributes
    while let attribute = next, let name = attribute[0], let value = attribute[1] {
      element.children.append(XMLTree(name: String(cString: name), text: String(cString: value)))
      next = attribute + 2
    }
    open.append(element)
  }

  func end() {
    // Expat reports an end only after the beginning.
    guard let element = open.popLast() else { return }
    if open.isEmpty {
      root = element
    } else {
      open[open.count - 1].children.append(element)
    }
  }

  func append(_ text: UnsafePointer<CChar>?, count: Int) {
    guard let text, !open.isEmpty else { return }
    let bytes = UnsafeRawBufferPointer(start: text, count: count)
    open[open.count - 1].text += String(decoding: bytes, as: UTF8.self)
  }
}
