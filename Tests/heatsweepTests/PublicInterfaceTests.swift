import Foundation
import TestKit
import Testing

/// What other packages can use, which they will rely on.
struct PublicInterfaceTests {
  private struct Declaration {
    let file: URL

    /// On one line, without the body.
    let signature: String

    let hasDocumentation: Bool
  }

  private let declarations: [Declaration]

  init() throws {
    let sources = repositoryRoot.appending(path: "Sources")
    let files = try FileManager.default.subpathsOfDirectory(atPath: sources.path).filter { $0.hasSuffix(".swift") }
    declarations = try files.sorted().flatMap { try Self.declarations(in: sources.appending(path: $0)) }
  }

  /// Finds the declarations that are `public` or `open`, and the cases of a public enumeration.
  private static func declarations(in file: URL) throws -> [Declaration] {
    let text = try String(contentsOf: file, encoding: .utf8)
    guard text.contains("public ") || text.contains("open ") else { return [] }
    let lines = text.components(separatedBy: "\n")
    let isEnumeration = text.contains("public enum ")
    let modifier =
      /\s*(?:@\S+ |final |static |nonisolated )*(?:public|open) (?:\w+(?:\(set\))? )*(?:init|subscript|\w+ )/
    var declarations: [Declaration] = []
    for (index, line) in lines.enumerated() {
      let isCase = isEnumeration && line.hasPrefix("  case ")
      guard isCase || line.prefixMatch(of: modifier) != nil else { continue }
      var signature = ""
      for line in lines[index...] {
        signature += " \(line.prefix { $0 != "{" })"
        if signature.ranges(of: "(").count == signature.ranges(of: ")").count { break }
      }
      let normalized = signature.split(separator: " ").joined(separator: " ").replacing("( ", with: "(")
      declarations.append(
        Declaration(
          file: file, signature: normalized.replacing(" )", with: ")"),
          hasDocumentation: index > 0 && lines[index - 1].contains("///")))
    }
    return declarations
  }

  @Test func `only the library has public declarations, and each has a doc comment`() {
    for declaration in declarations {
      let place = "\(declaration.file.lastPathComponent): \(declaration.signature)"
      #expect(declaration.file.pathComponents.contains("HeatsweepKit"), "\(place): make it `package`")
      #expect(declaration.hasDocumentation, "\(place)")
    }
  }

  @Test func `public declarations are those that are listed`() throws {
    let list = repositoryRoot.appending(path: "Tests/heatsweepTests/Golden/public-interface.txt")
    let listed = Set(try String(contentsOf: list, encoding: .utf8).split(separator: "\n").map(String.init))
    let found = Set(declarations.map { "\($0.file.lastPathComponent): \($0.signature)" })
    #expect(found.subtracting(listed).sorted() == [], "if other packages need these, add them to \(list.path)")
    #expect(listed.subtracting(found).sorted() == [], "removing these breaks other packages")
  }
}
