import Foundation
import Report
import TestKit
import Testing

/// Layout of the report in a browser, on screens and on paper.
@Suite(.integration(if: Chromium.path != nil, "no Chromium (Debian: chromium) is installed"), .serialized)
struct BrowserTests {
  private static let page = Result { try SyntheticStudy.evidence().report().html() }

  @Test(arguments: Medium.allCases)
  func `page has no layout problems`(medium: Medium) throws {
    let page = try Self.page.get()
    let inspection = try Inspection(of: page, on: medium)
    #expect(inspection.viewport == Double(medium.width))
    #expect(inspection.width <= inspection.viewport, "the page is too wide for the \(medium)")
    #expect(inspection.figures == page.components(separatedBy: "<figure").count - 1)
    #expect(inspection.drawings > inspection.figures)
    #expect(inspection.emptyDrawings == [])
    #expect(inspection.clippedTexts == [])
    #expect(inspection.overlappingTexts == [])
    #expect(inspection.lowContrastTexts == [])
    #expect(inspection.invalidTicks == [])
    #expect(inspection.singlePointCharts == [])
    #expect(inspection.tables > 0 && inspection.tableOverflow <= 1, "a table must be scrolled on the \(medium)")
    #expect(inspection.errors == [])
  }

  /// On a laptop with 1366 x 768 pixels.
  @Test func `finding, table and next step fit on the first screen`() throws {
    let (marked, directory) = try PatientStudy(.init(skills: [2, 2], foldCount: 5, markEffects: [4, 0])).write()
    defer { try? FileManager.default.removeItem(at: directory) }
    let arms = PatientStudy(.init(skills: [1, 1, 2, 3, 0.5, 1], externalSkills: [[1, 1, 2, 0, 0.5, 1.2]]))
    let search = SyntheticStudy(trials: [20], armNames: ["cce"])
    for report in [SyntheticStudy().report(), arms.report(), marked, search.report()] {
      let bottoms = try Inspection(of: try report.html(), on: .laptop).headlineBottoms
      #expect(bottoms.count == 3 && bottoms.allSatisfy { $0 < 768 }, "\(bottoms)")
    }
  }

  @Test(arguments: Medium.allCases) func `each image stays in a row with its heatmaps`(medium: Medium) throws {
    let page = try BrowserPage(width: medium.width, isPrinted: medium == .print)
    try page.load(html: SyntheticStudy(trials: [3]).report().html())
    let tops: [Double] = try page.evaluate(
      "[...document.querySelectorAll('#heatmaps .plot:has(image)')].map((plot) => plot.getBoundingClientRect().top)")
    let rowLengths = Dictionary(grouping: tops, by: \.self).values.map(\.count)
    #expect(!tops.isEmpty && rowLengths.allSatisfy { $0.isMultiple(of: 3) }, "\(tops)")
  }

  @Test func `heatmap enlarges on a click, and shrinks on the next`() throws {
    let page = try BrowserPage(width: Medium.laptop.width)
    try page.load(html: SyntheticStudy(trials: [3]).report().html())
    let heatmap = "#heatmaps .plot image"
    let width = "document.querySelector('\(heatmap)').getBoundingClientRect().width"
    let original: Double = try page.evaluate(width)
    try page.click(heatmap)
    #expect(try page.evaluate(width, as: Double.self) > 1.25 * original)
    try page.click(heatmap)
    #expect(try abs(page.evaluate(width, as: Double.self) - original) < 1)
  }

  @Test func `inspection finds layout problems`() throws {
    let page = """
      <!DOCTYPE html><html><body style="margin:0"><div style="width:2000px;color:#aaa">wide</div><figure id="bad">
      <svg class="plot" width="100" height="100" viewBox="0 0 100 100"><text x="90" y="50">sticks out</text>
      <text x="92" y="52">and runs into it</text></svg><svg class="plot" width="0" height="0"/></figure>
      <script>throw new Error("broken")</script></body></html>
      """
    let inspection = try Inspection(of: page, on: .phone)
    #expect(inspection.width >= 2000)
    #expect(
      inspection.emptyDrawings.count == 1 && inspection.clippedTexts.count == 2
        && inspection.overlappingTexts.count == 1)
    #expect(inspection.lowContrastTexts == ["DIV: wide"])
    #expect(inspection.errors.contains { $0.contains("broken") })
  }

  @Test func `report can be printed`() throws {
    let page = try BrowserPage(width: Medium.laptop.width)
    try page.load(html: SyntheticStudy().report().html())
    let pdf = try page.pdf()
    #expect(pdf.starts(with: Data("%PDF-".utf8)))
    #expect(pdf.count > 50_000)
    let pages = String(decoding: pdf, as: UTF8.self).matches(of: /\/Type ?\/Page\b/).count
    #expect((2...7).contains(pages), "\(pages) pages")
  }
}
