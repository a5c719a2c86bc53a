import Foundation
import TestKit

/// Screen sizes and paper on which the report is read.
enum Medium: String, CaseIterable, Sendable {
  case phone, laptop, dark, print

  /// Width in pixels; for print, A4 without margins at 96 pixels per inch.
  var width: Int {
    switch self {
    case .phone: 390
    case .laptop, .dark: 1366
    case .print: 695
    }
  }
}

/// Layout problems of a page, found in a browser.
struct Inspection: Decodable {
  /// Available width and width of the page, in pixels.
  var viewport: Double

  var width: Double
  var figures: Int
  var drawings: Int

  /// Number of tables of the comparisons.
  var tables: Int

  /// Drawings and images without a visible size.
  var emptyDrawings: [String]

  /// Texts that extend beyond their drawing or overlap.
  var clippedTexts: [String]

  var overlappingTexts: [String]

  /// Tick labels outside the possible range, and charts with a single marker.
  var invalidTicks: [String]

  var singlePointCharts: [String]

  /// Lower edges of the title, the verdict's table and the next step, in pixels.
  var headlineBottoms: [Double]

  /// Width by which the first table of the comparisons must be scrolled, in pixels.
  var tableOverflow: Double

  /// Texts with a contrast below 4.5.
  var lowContrastTexts: [String] = []

  /// Errors of scripts and resources.
  var errors: [String]

  private enum CodingKeys: CodingKey {
    case viewport, width, figures, drawings, tables, emptyDrawings, clippedTexts, overlappingTexts, invalidTicks
    case singlePointCharts, headlineBottoms, tableOverflow, errors
  }

  init(of html: String, on medium: Medium) throws {
    let page = try BrowserPage(
      width: medium.width, isDark: medium == .dark, isPrinted: medium == .print, script: Self.errorListener)
    try page.load(html: html)
    self = try JSONDecoder().decode(Self.self, from: Data(page.evaluate(Self.inspection, as: String.self).utf8))
    lowContrastTexts = try page.lowContrastTexts()
    errors += page.consoleErrors
  }

  /// Catches errors of images, which aren't logged.
  private static let errorListener = #"""
    globalThis.errors = [];
    addEventListener("error", (event) => errors.push(String(event.message || event.target.tagName)), true);
    """#

  private static let inspection = #"""
    (() => {
      for (const details of document.querySelectorAll("details")) details.open = true;
      const name = (element) => (element.closest("figure")?.id ?? "?") + ": " + element.textContent.slice(0, 40);
      const emptyDrawings = [], clippedTexts = [], overlappingTexts = [], invalidTicks = [], singlePointCharts = [];
      const drawings = [...document.querySelectorAll("figure svg.plot")];
      for (const drawing of drawings) {
        const box = drawing.getBoundingClientRect();
        if (box.width < 40 || box.height < 40) emptyDrawings.push(name(drawing));
        for (const image of drawing.querySelectorAll("image")) {
          const own = image.getBoundingClientRect();
          if (own.width < 20 || own.height < 20) emptyDrawings.push(name(image));
        }
        const isDifference = drawing.closest("figure").id.endsWith("-forest-plot");
        for (const tick of drawing.querySelectorAll("text.tick")) {
          const percentage = /^(−?[\d.]+)\u00a0%$/.exec(tick.textContent);
          const value = percentage ? Number(percentage[1].replace("−", "-")) : 0;
          if (value > 100 || value < (isDifference ? -100 : 0)) invalidTicks.push(name(tick));
        }
        if (drawing.querySelector(".axis") && !drawing.querySelector("path.curve")) {
          const marks = [...drawing.querySelectorAll(".mark")].filter((mark) => \#
    !mark.nextElementSibling?.matches(".row-label"));
          if (marks.length === 1) singlePointCharts.push(name(drawing));
        }
        const texts = [...drawing.querySelectorAll("text")].map((text) => [text, text.getBoundingClientRect()]);
        for (const [text, own] of texts)
          if (own.left < box.left - 1 || own.right > box.right + 1 || own.top < box.top - 1 || own.bottom > \#
    box.bottom + 1)
            clippedTexts.push(name(text));
        texts.forEach(([text, own], index) => {
          for (const [other, its] of texts.slice(index + 1)) {
            const width = Math.min(own.right, its.right) - Math.max(own.left, its.left);
            const height = Math.min(own.bottom, its.bottom) - Math.max(own.top, its.top);
            if (width > 2 && height > 3) overlappingTexts.push(name(text) + " | " + other.textContent.slice(0, 40));
          }
        });
      }
      const table = document.querySelector("#comparisons .table");
      return JSON.stringify({
        viewport: innerWidth, width: document.documentElement.scrollWidth, figures: \#
    document.querySelectorAll("figure").length,
        drawings: drawings.length, tables: document.querySelectorAll("#comparisons .table").length, emptyDrawings, \#
    clippedTexts,
        overlappingTexts, invalidTicks, singlePointCharts, errors, tableOverflow: table ? table.scrollWidth - \#
    table.clientWidth : 0,
        headlineBottoms: [...document.querySelectorAll("h1, #verdict, #next")] \#
    .map((element) => element.getBoundingClientRect().bottom),
      });
    })()
    """#
}
