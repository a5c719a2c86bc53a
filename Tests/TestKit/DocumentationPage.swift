import Foundation

/// A Markdown file of the repository.
package struct DocumentationPage: Sendable {
  package static let manual = repositoryRoot.appending(path: "Sources/Interface/HeatsweepKit/Manual.docc")

  /// Lines between fences.
  package struct CodeBlock: Sendable {
    package let language: String
    package var lines: [String] = []

    package var text: String { lines.map { $0 + "\n" }.joined() }
  }

  package let url: URL
  package let text: String

  /// The lines outside of code blocks.
  package private(set) var prose: [String] = []

  package private(set) var codeBlocks: [CodeBlock] = []

  package init(_ url: URL) throws {
    self.url = url.standardizedFileURL
    text = try String(contentsOf: url, encoding: .utf8)
    var isInBlock = false
    for line in text.components(separatedBy: "\n") {
      if line.hasPrefix("```") {
        isInBlock.toggle()
        if isInBlock { codeBlocks.append(CodeBlock(language: String(line.dropFirst(3)))) }
      } else if isInBlock {
        codeBlocks[codeBlocks.count - 1].lines.append(line)
      } else {
        prose.append(line)
      }
    }
  }

  /// A page of the manual, such as `tutorial`.
  package init(named name: String) throws {
    try self.init(Self.manual.appending(path: "\(name).md"))
  }

  package static func readme() throws -> DocumentationPage {
    try DocumentationPage(repositoryRoot.appending(path: "README.md"))
  }

  package static func all() throws -> [DocumentationPage] {
    let folders = [manual, repositoryRoot.appending(path: "cluster"), repositoryRoot.appending(path: ".github")]
    let files = try folders.flatMap { folder in
      try FileManager.default.subpathsOfDirectory(atPath: folder.path)
        .filter { $0.hasSuffix(".md") && !$0.contains(".build") }.map { folder.appending(path: $0) }
    }
    return try [readme()] + files.map(DocumentationPage.init)
  }

  /// Relative to the repository.
  package var path: String { String(url.path.dropFirst(repositoryRoot.path.count + 1)) }

  package func code(in language: String) -> [CodeBlock] {
    codeBlocks.filter { $0.language == language }
  }

  /// The targets of links and figures.
  package var links: [String] {
    prose.flatMap { $0.matches(of: /\]\(([^)\s]+)\)|^\[[^\]]+\]: (\S+)/) }.compactMap { $0.1 ?? $0.2 }.map(String.init)
  }

  /// The names that GitHub gives the headings.
  package var anchors: [String] {
    prose.compactMap { $0.wholeMatch(of: /#+ (.*)/)?.1 }.map { heading in
      heading.lowercased().replacing(/[^\w\- ]/, with: "").replacing(" ", with: "-")
    }
  }
}
