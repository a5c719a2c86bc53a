import CExpat
import Foundation
import Processes

/// An element of an XML document. Its attributes are stored as children, before the child elements. Names have no
/// prefixes of namespaces.
package struct XMLTree {
  package let name: String
  package fileprivate(set) var text = ""
  package fileprivate(set) var children: [XMLTree] = []
}

extension XMLTree {
  /// - Parameter consume: receives each finished element, and returns whether to leave it out of the tree.
  package init(parsing data: Data, file: String, consume: @escaping (XMLTree) throws -> Bool = { _ in false }) throws {
    try DocumentFile.check(.values, counting: "<=", in: data, path: file)
    guard let parser = XML_ParserCreate(nil) else { throw DocumentError(file: file, "no memory for a parser") }
    defer { XML_ParserFree(parser) }
    let builder = XMLTreeBuilder(parser, file: file, consume: consume)
    // `builder` outlives the calls of the handlers, which end with `XML_Parse`.
    XML_SetUserData(parser, Unmanaged.passUnretained(builder).toOpaque())
    XML_SetElementHandler(
      parser, { XMLTreeBuilder.from($0).begin($1, attributes: $2) }, { data, _ in XMLTreeBuilder.from(data).end() })
    XML_SetCharacterDataHandler(parser) { XMLTreeBuilder.from($0).append($1, count: Int($2)) }
    let status = data.withUnsafeBytes { bytes in
      // The size of a file is limited to less than `Int32.max`, so this chunk is the final one (`isFinal` is 1).
      XML_Parse(parser, bytes.bindMemory(to: CChar.self).baseAddress, Int32(clamping: bytes.count), 1)
    }
    if let error = builder.error { throw error }
    guard status == XML_STATUS_OK, let root = withExtendedLifetime(builder, { builder.root }) else {
      let reason = XML_ErrorString(XML_GetErrorCode(parser)).map { String(cString: $0) } ?? "it is invalid"
      throw DocumentError(file: file, line: Int(XML_GetCurrentLineNumber(parser)), "the XML cannot be read: \(reason)")
    }
    self = root
  }

  package subscript(_ name: String) -> XMLTree? { children.first { $0.name == name } }

  /// Returns the text of the first child with this name, without surrounding spaces; `nil` if it is missing or empty.
  package func text(_ name: String) -> String? {
    let text = self[name]?.text.trimmingCharacters(in: .whitespacesAndNewlines)
    return text?.isEmpty == false ? text : nil
  }
}

/// Builds a tree from the events of a parser.
private final class XMLTreeBuilder {
  private let parser: XML_Parser
  private let file: String
  private let consume: (XMLTree) throws -> Bool

  /// The elements whose end has not been reached, outermost first.
  private var open: [XMLTree] = []

  private(set) var root: XMLTree?

  private(set) var error: (any Error)? {
    didSet { XML_StopParser(parser, 0) }
  }

  init(_ parser: XML_Parser, file: String, consume: @escaping (XMLTree) throws -> Bool) {
    self.parser = parser
    self.file = file
    self.consume = consume
  }

  static func from(_ data: UnsafeMutableRawPointer?) -> XMLTreeBuilder {
    // Expat passes back the user data, which is not null.
    Unmanaged<XMLTreeBuilder>.fromOpaque(data!).takeUnretainedValue()
  }

  /// - Parameter attributes: alternating names and values, then a null pointer.
  func begin(_ name: UnsafePointer<CChar>?, attributes: UnsafeMutablePointer<UnsafePointer<CChar>?>?) {
    guard open.count < InputLimit.nesting.value else {
      error = DocumentError(file: file, "expected \(InputLimit.nesting.expectation), found more")
      return
    }

    func local(_ name: UnsafePointer<CChar>) -> String {
      String(cString: strchr(name, Int32(UInt8(ascii: ":"))).map { UnsafePointer($0 + 1) } ?? name)
    }

    var element = XMLTree(name: name.map(local) ?? "")
    var next = attributes
    while let attribute = next, let name = attribute[0], let value = attribute[1] {
      element.children.append(XMLTree(name: local(name), text: String(cString: value)))
      next = attribute + 2
    }
    open.append(element)
  }

  func end() {
    // Expat reports an end tag only after its start tag.
    guard let element = open.popLast() else { return }
    do {
      if open.isEmpty {
        root = element
      } else if try !consume(element) {
        open[open.count - 1].children.append(element)
      }
    } catch {
      self.error = error
    }
  }

  func append(_ text: UnsafePointer<CChar>?, count: Int) {
    guard let text, !open.isEmpty else { return }
    let bytes = UnsafeRawBufferPointer(start: text, count: count)
    open[open.count - 1].text += String(decoding: bytes, as: UTF8.self)
  }
}
