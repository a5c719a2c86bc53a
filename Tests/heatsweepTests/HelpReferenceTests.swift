import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// References to files of the repository in the help texts of all commands.
  @Suite struct HelpReferenceTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// The help texts as one line, with `README` as a file name.
    private func helpTexts() throws -> String {
      // As JSON, in which slashes and line breaks are escaped.
      try sandbox.run("--experimental-dump-help").output.replacing("\\/", with: "/").replacing("\\n", with: " ")
        .replacing(/\s+/, with: " ").replacing(/README(?!\.md)/, with: "README.md")
    }

    private func content(of file: Substring) throws -> String {
      let isInManual = !file.contains("/") && file != "README.md"
      let folder = isInManual ? DocumentationPage.manual : repositoryRoot
      return try String(contentsOf: folder.appending(path: String(file)), encoding: .utf8)
    }

    @Test func `files named in help texts exist`() throws {
      let files = try helpTexts().matches(of: /(?:[\w-]+\/)*[\w-]+\.md|scripts\/[\w-]+/).map(\.output)
      #expect(files.contains("exporting.md"))
      // Studies write `report.md`.
      for file in files where file != "report.md" {
        #expect(throws: Never.self) { try content(of: file) }
      }
    }

    /// Texts of the form "FILE has SUBJECT".
    @Test(arguments: [("PyTorch code", "load_state_dict")])
    func `files have the content that help texts refer to`(subject: String, content text: String) throws {
      let references = try helpTexts().matches(of: /([\w\/-]+\.md) has (?:the )?([\w ]+)/)
        .filter { $0.output.2.hasPrefix(subject) }
      #expect(!references.isEmpty)
      for reference in references {
        #expect(try content(of: reference.output.1).contains(text), "\(reference.output.1)")
      }
    }
  }
}
