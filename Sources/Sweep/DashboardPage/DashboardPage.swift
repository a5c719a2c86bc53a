/// The dashboard's web page as a single document, so that it needs nothing but the program that serves it.
///
/// `embedInCode` in `Package.swift` embeds the files beside this one in the program. `page.html` can be opened in an
/// editor or browser as it is.
package enum DashboardPage {
  /// The contents of the `<style>` element. A content security policy allows it by its digest.
  package static let style = text(PackageResources.style_css)

  /// The contents of the `<script>` elements, allowed in the same way.
  package static var scripts: [String] { scriptsByName.map(\.value) }

  /// The script that all pages need for their token.
  package static let tokenScript = text(PackageResources.token_js)

  private static let scriptsByName = [
    "helpers.js": PackageResources.helpers_js, "progress.js": PackageResources.progress_js,
    "charts.js": PackageResources.charts_js, "plots.js": PackageResources.plots_js,
    "tables.js": PackageResources.tables_js, "results.js": PackageResources.results_js,
    "heatmaps.js": PackageResources.heatmaps_js, "connection.js": PackageResources.connection_js,
    "logs.js": PackageResources.logs_js, "search.js": PackageResources.search_js,
    "token.js": PackageResources.token_js,
  ].mapValues(text)

  package static let html = document(PackageResources.page_html, styles: ["style.css": style], scripts: scriptsByName)

  static func text(_ bytes: [UInt8]) -> String {
    String(decoding: bytes, as: UTF8.self)
  }

  /// Replaces the references to styles and scripts by their contents.
  static func document(_ page: [UInt8], styles: [String: String], scripts: [String: String]) -> String {
    var html = text(page)
    for (name, style) in styles {
      html.replace(#"<link rel="stylesheet" href="\#(name)">"#, with: "<style>\(style)</style>")
    }
    for (name, script) in scripts {
      html.replace(#"<script src="\#(name)"></script>"#, with: "<script>\(script)</script>")
    }
    return html
  }
}
