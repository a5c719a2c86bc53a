import Foundation

/// A page on which a person corrects masks or chooses counterexamples.
package struct EditorPage: Sendable {
  package static let masks = Self(PackageResources.masks_html, scriptName: "masks.js", PackageResources.masks_js)
  package static let errors = Self(PackageResources.errors_html, scriptName: "errors.js", PackageResources.errors_js)

  package let styles = [DashboardPage.style, DashboardPage.text(PackageResources.editor_css)]
  package let scripts: [String]
  private let document: String

  private init(_ page: [UInt8], scriptName: String, _ script: [UInt8]) {
    scripts = [PackageResources.editor_js, script].map(DashboardPage.text)
    document = DashboardPage.document(
      page, styles: ["style.css": styles[0], "editor.css": styles[1]],
      scripts: ["editor.js": scripts[0], scriptName: scripts[1]])
  }

  /// Returns the page with the data that its script shows.
  package func html(data: some Encodable) throws -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    // A `<` in the name of a class or a file could end the script element.
    let json = String(decoding: try encoder.encode(data), as: UTF8.self).replacing("<", with: "\\u003c")
    return document.replacing(/(<script type="application\/json" id="data">)[^<]*/) { "\($0.1)\(json)" }
  }
}
