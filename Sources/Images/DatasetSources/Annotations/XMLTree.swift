import CExpat
import Foundation

/// An element of an XML document. Its attributes are stored as children, before the child elements.
struct XMLTree {
  /// The maximum nesting depth. Annotations use four levels.
  fileprivate static let maxDepth = 50

  let name: String
  fileprivate(set) var text = ""
  fileprivate(set) var children: [XMLTree] = []
}

extension XMLTree {
  init(parsing data: Data, file: String) throws {
    guard let parser = XML_ParserCreate(nil) else { throw DatasetError(file, "no memory for a parser") }
    defer { XML_ParserFree(parser) }
    let builder = XMLTreeBuilder(parser)
    // `builder` outlives the calls of the handlers, which end with `XML_Parse`.
    XML_SetUserData(parser, Unmanaged.passUnretained(builder).toOpaque())
    XML_SetElementHandler(
      parser, { XMLTreeBuilder.from($0).begin($1, attributes: $2) }, { data, _ in XMLTreeBuilder.from(data).end() })
    XML_SetCharacterDataHandler(parser) { XMLTreeBuilder.from($0).append($1, count: Int($2)) }
    let status = data.withUnsafeBytes { bytes in
      // `AnnotationFiles` limits the size to less than `Int32.max`, so this chunk is the final one (`isFinal` is 1).
      XML_Parse(parser, bytes.bindMemory(to: CChar.self).baseAddress, Int32(clamping: bytes.count), 1)
    }
    guard status == XML_STATUS_OK, let root = withExtendedLifetime(builder, { builder.root }) else {
      let reason = XML_ErrorString(XML_GetErrorCode(parser)).map { String(cString: $0) } ?? "it is invalid"
      throw DatasetError("\(file) line \(XML_GetCurrentLineNumber(parser))", "the XML cannot be read: \(reason)")
    }
    self = root
  }

  subscript(_ name: String) -> XMLTree? { children.first { $0.name == name } }

  /// Returns the text of the first child with this name, without surrounding spaces; `nil` if it is missing or empty.
  func text(_ name: String) -> String? {
    let text = self[name]?.text.trimmingCharacters(in: .whitespacesAndNewlines)
    return text?.isEmpty == false ? text : nil
  }

  /// Returns the number in a child. Errors begin with `errorLocation`, which names the file and the element.
  func number(_ name: String, errorLocation: String) throws -> Double {
    let value = text(name)
    guard let number = value.flatMap({ Double($0) }), number.isFinite else {
      throw DatasetError("\(errorLocation): `\(name)`", expected: "a number", found: value.map(quoted) ?? "nothing")
    }
    return number
  }

  /// Returns the point whose coordinates are the numbers in two children.
  func point(_ x: String, _ y: String, errorLocation: String) throws -> Outline.Point {
    Outline.Point(x: try number(x, errorLocation: errorLocation), y: try number(y, errorLocation: errorLocation))
  }

  /// Returns the size in the children `height` and `width`; `nil` if it is out of range.
  func size(errorLocation: String) throws -> PixelSize? {
    let height = try number("height", errorLocation: errorLocation)
    return PixelSize(declaredHeight: height, width: try number("width", errorLocation: errorLocation))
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
    // Expat passes back the user data, which is not null.
    Unmanaged<XMLTreeBuilder>.fromOpaque(data!).takeUnretainedValue()
  }

  /// - Parameter attributes: alternating names and values, then a null pointer.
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
    // Expat reports an end tag only after its start tag.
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
