import Foundation

/// The page on which a user corrects masks.
package enum MaskPage {
  package static let styles = [DashboardPage.style, DashboardPage.text(PackageResources.masks_css)]
  package static let scripts = [DashboardPage.tokenScript, DashboardPage.text(PackageResources.masks_js)]

  private static let document = DashboardPage.document(
    PackageResources.masks_html, styles: ["style.css": styles[0], "masks.css": styles[1]],
    scripts: ["token.js": scripts[0], "masks.js": scripts[1]]
  )

  /// Returns the page with the data that its script shows.
  package static func html(data: some Encodable) throws -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    // A `<` in the name of a class or a file could end the script element.
    let json = String(decoding: try encoder.encode(data), as: UTF8.self).replacing("<", with: "\\u003c")
    return document.replacing(/(<script type="application\/json" id="data">)[^<]*/) { "\($0.1)\(json)" }
  }
}
