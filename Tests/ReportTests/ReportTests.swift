import Files
import Foundation
import Report
import Studies
import Testing

#if canImport(FoundationXML)
  import FoundationXML
#endif

@Suite struct ReportTests {
  /// Collects elements, text and attributes of a page with an XML parser.
  final class Reader: NSObject, XMLParserDelegate {
    var elements: [String] = []
    var attributes: [(name: String, value: String)] = []
    var text = ""

    func parser(
      _ parser: XMLParser, didStartElement elementName: String, namespaceURI: String?, qualifiedName qName: String?,
      attributes attributeDict: [String: String]
    ) {
      elements.append(elementName)
      attributes += attributeDict.map { ($0.key, $0.value) }
    }

    func parser(_ parser: XMLParser, foundCharacters string: String) {
      text += string
    }

    /// Returns `nil` if the page is not well-formed.
    static func read(_ html: String) -> Reader? {
      let parser = XMLParser(data: Data(html.utf8))
      let reader = Reader()
      parser.delegate = reader
      return parser.parse() ? reader : nil
    }
  }

  @Test func `page of a full study is well-formed and contains all sections`() throws {
    let html = try SyntheticStudy().report().html()
    let page = try #require(Reader.read(html))
    for heading in [
      "Other experiments", "Tests for shortcuts", "Comparisons and the chosen model", "All metrics",
      "Figures: experiment size",
      "Figures: experiment marker", "Study design",
      "Excluded trials", "References", "Reproducibility", "Study file",
    ] {
      #expect(page.text.contains(heading), "\(heading)")
    }
    // For both experiments heatmaps, gallery, distributions, learning rates, training,
    // gradient norms and example images; and the marker interventions of the second. Both arms are equally accurate,
    // so that there is no trade-off.
    #expect(page.elements.count { $0 == "figure" } == 15)
    #expect(page.elements.count { $0 == "figcaption" } == 15)
    #expect(page.text.contains("10\u{A0}% warm-up, cosine decay"))
    #expect(page.text.contains("worker exited with signal 9"))
    #expect(page.text.contains("the loss is not finite in epoch 2, step 31"))
  }

  @Test func `page is self-contained and has no scripts`() throws {
    let html = try SyntheticStudy(trials: [4, 4]).report().html()
    let page = try #require(Reader.read(html))
    #expect(!page.elements.contains("script"))
    #expect(!page.elements.contains("link"))
    let addresses = page.attributes.filter { ["src", "href", "xlink:href", "srcset", "data"].contains($0.name) }.map(
      \.value)
    for prefix in ["data:image/png;base64,", "data:text/csv;"] {
      #expect(addresses.contains { $0.hasPrefix(prefix) })
    }
    for address in addresses {
      #expect(
        address.hasPrefix("data:image/png;base64,") || address.hasPrefix("data:text/csv;"), "\(address.prefix(60))")
    }
    #expect(!html.contains("url(") && !html.contains("@import"))
  }

  @Test func `every drawing has a text alternative`() throws {
    let html = try SyntheticStudy(trials: [4, 4]).report().html()
    let drawings = html.components(separatedBy: "<svg ").dropFirst().filter {
      !$0.prefix { $0 != ">" }.contains("aria-hidden=\"true\"")
    }
    let page = try #require(Reader.read(html))
    #expect(drawings.count > page.elements.count { $0 == "figure" })
    for drawing in drawings {
      #expect(drawing.prefix { $0 != ">" }.contains("role=\"img\""))
      #expect(
        drawing.prefixMatch(of: /[^>]*><title>[^<]+<\/title><desc>[^<]+<\/desc>/) != nil, "\(drawing.prefix(200))")
    }
    // Images are part of a drawing and described by it.
    #expect(page.elements.contains("image") && !page.elements.contains("img"))
  }

  @Test func `headings are in order, tables have headers and identifiers are unique`() throws {
    let html = try SyntheticStudy.evidence(trials: 4).report().html()
    let page = try #require(Reader.read(html))
    let levels = page.elements.compactMap { name in name.count == 2 && name.hasPrefix("h") ? Int(name.suffix(1)) : nil }
    #expect(levels.first == 1 && levels.count { $0 == 1 } == 1)
    for (level, next) in zip(levels, levels.dropFirst()) {
      #expect(next <= level + 1)
    }
    let tables = html.components(separatedBy: "<table>").dropFirst().map { $0.components(separatedBy: "</table>")[0] }
    #expect(tables.count > 5)
    for table in tables {
      #expect(table.contains("<caption>") && table.contains("<th scope=\"col\""))
      let rows = table.components(separatedBy: "<tr>").dropFirst(2)
      #expect(!rows.isEmpty && rows.allSatisfy { $0.hasPrefix("<th scope=\"row\"") })
    }
    let identifiers = page.attributes.filter { $0.name == "id" }.map(\.value)
    #expect(identifiers.contains("comparisons") && Set(identifiers).count == identifiers.count)
  }

  @Test func `page over the size limit omits images and says so`() throws {
    var study = SyntheticStudy(trials: [3])
    #expect(try study.report().html().utf8.count < StudyReport.maxPageBytes)
    // Noise doesn't compress: 400 images of 57 kB each.
    let noisy = try #require(study.examples.last { $0.rank != nil })
    study.examples += (0..<400).map { index in
      var random = SyntheticStudy.Noise(state: UInt64(index))
      var example = noisy
      example.pixels = example.pixels.map { _ in UInt8(random.uniform() * 255) }
      example.map = example.map.map { _ in Float(random.uniform()) }
      return example
    }
    let html = try study.report().html()
    #expect(html.utf8.count < StudyReport.maxPageBytes)
    #expect(html.contains("The best, median and worst heatmaps are omitted"))
    #expect(html.contains("id=\"size-maps\"") && !html.contains("id=\"size-gallery\""))
    for index in study.examples.indices {
      study.examples[index].rank = nil
      study.examples[index].prediction = "NOR 90 %"
      study.examples[index].isError = true
    }
    let bare = try study.report().html()
    #expect(bare.utf8.count < StudyReport.maxPageBytes)
    #expect(bare.contains("All images and heatmaps are omitted") && !bare.contains("id=\"size-maps\""))
  }

  @Test func `names from a study file are escaped`() throws {
    let hostile = "</title><script>alert(\"1\")</script>&amp;'\u{1}"
    var study = SyntheticStudy(trials: [4, 4], armNames: [hostile, "x\" onload=\"y", "]]>-->"])
    study.study.name = hostile
    for index in study.records.indices {
      study.records[index].failure = hostile
    }
    let html = try study.report(text: "name: \(hostile)\n").html()
    let page = try #require(Reader.read(html))
    #expect(!page.elements.contains("script"))
    #expect(!html.contains("<script") && !html.contains("\" onload=\""))
    #expect(page.text.contains("</title><script>alert(\"1\")</script>&amp;'\u{FFFD}"))
  }

  @Test func `report is independent of the order of records`() throws {
    let first = SyntheticStudy(trials: [5, 5]).report()
    var shuffled = SyntheticStudy(trials: [5, 5])
    shuffled.records.reverse()
    #expect(try first.html() == shuffled.report().html())
    #expect(try first.summaryJSON() == shuffled.report().summaryJSON())
  }
}

@Suite struct WritingTests {
  /// Runs `body` with a temporary directory.
  private func inDirectory(_ body: (URL) throws -> Void) throws {
    let directory = FileManager.default.temporaryDirectory.appendingPathComponent(
      "heatsweep-report-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    try body(directory)
  }

  @Test func `writing replaces old files and leaves no temporary ones`() throws {
    try inDirectory { directory in
      let report = SyntheticStudy(trials: [3]).report()
      try Data("old".utf8).write(to: directory.appendingPathComponent("summary.json"))
      try report.write(to: directory)
      try report.write(to: directory)
      let names = try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted()
      #expect(names == ["curves.csv", "figures", "images.csv", "report.html", "results.csv", "summary.json"])
      let summary = try Data(contentsOf: directory.appendingPathComponent("summary.json"))
      #expect(try summary == report.summaryJSON())
      let csv = try String(contentsOf: directory.appendingPathComponent("results.csv"), encoding: .utf8)
      #expect(csv.split(separator: "\n").count == 7)
    }
  }

  @Test func `every figure has a standalone SVG file and a data file`() throws {
    try inDirectory { directory in
      let report = SyntheticStudy.evidence(trials: 4).report()
      #expect(try report.write(to: directory).lastPathComponent == "report.html")
      let html = try String(contentsOf: directory.appendingPathComponent("report.html"), encoding: .utf8)
      let figures = directory.appendingPathComponent("figures")
      let names = try FileManager.default.contentsOfDirectory(atPath: figures.path)
      let elements = html.components(separatedBy: "<figure").dropFirst()
      #expect(names.count > 20 && names.count == 2 * elements.count)
      for name in names where name.hasSuffix(".svg") {
        let file = figures.appendingPathComponent(name)
        let svg = try String(contentsOf: file, encoding: .utf8)
        #expect(ReportTests.Reader.read(svg) != nil, "\(name)")
        #expect(svg.contains("xmlns=\"http://www.w3.org/2000/svg\"") && !svg.contains("var("))
        let csv = try String(
          contentsOf: file.deletingPathExtension().appendingPathExtension("csv"), encoding: .utf8)
        #expect(csv.split(separator: "\n").count > 1, "\(name)")
        let isShown = elements.contains { $0.hasPrefix(" id=\"\(name.dropLast(4))\"") }
        #expect(isShown, "\(name)")
      }
    }
  }

  @Test func `format selects the report's file`() throws {
    try inDirectory { directory in
      let report = SyntheticStudy(trials: [3]).report()
      let summary = try report.write(to: directory, format: .json)
      #expect(summary.lastPathComponent == "summary.json")
      #expect(
        try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted() == [
          "curves.csv", "images.csv", "results.csv", "summary.json",
        ])
      #expect(try report.write(to: directory).lastPathComponent == "report.html")
    }
  }

  @Test func `missing directory throws an error with the file's path`() throws {
    try inDirectory { directory in
      let missing = directory.appendingPathComponent("nowhere")
      let error = try #require(throws: FileError.self) { try SyntheticStudy(trials: [2]).report().write(to: missing) }
      #expect(error.description.contains(missing.appendingPathComponent("results.csv").path))
      #expect(error.description.contains("No such file or directory"))
      #expect(!error.description.contains("\n"))
    }
  }

  @Test func `file that cannot be replaced stays and is named in the error`() throws {
    try inDirectory { directory in
      // A nonempty directory can't be replaced by a file, even by root.
      let blocked = directory.appendingPathComponent("summary.json")
      try FileManager.default.createDirectory(
        at: blocked.appendingPathComponent("inside"), withIntermediateDirectories: true)
      let error = try #require(throws: FileError.self) {
        try SyntheticStudy(trials: [2]).report().write(to: directory)
      }
      #expect(error.description.contains(blocked.path))
      #expect(FileManager.default.fileExists(atPath: directory.appendingPathComponent("results.csv").path))
      #expect(FileManager.default.fileExists(atPath: blocked.appendingPathComponent("inside").path))
    }
  }
}
