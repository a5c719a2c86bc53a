import Datasets
import Foundation
import Images
import Testing

@Suite struct SiteTests {
  /// Runs `body` with the images `SITE/CLASS/NUMBER.png` of 40 patients.
  private func withSites(_ sites: [String], _ body: (ImageFolder) throws -> Void) throws {
    let paths = sites.indices.map { "\(sites[$0])/\($0.isMultiple(of: 2) ? "a" : "b")/\($0).png" }
    try inTemporaryDirectory { try body(ImageFolder($0, paths)) }
  }

  private let images = "images: '{site}/{label}/{patient}.png'\n"

  @Test(arguments: [2, 4]) func `each site is tested by models that have not seen it`(count: Int) throws {
    let sites = (0..<40).map { "h\($0 / 2 % count)" }
    try withSites(sites) { folder in
      let prepared = try folder.prepare(images + "split: {folds: site}")
      #expect(prepared.foldCount == count)
      for fold in 0..<count {
        let sets = prepared.sets.fold(fold, of: count)
        let others = Set((0..<count).filter { $0 != fold }.map { "h\($0)" })
        let names = DatasetSplit.allCases.map { prepared.columns[0].subset(sets.positions(of: $0)).texts }
        #expect(names[2] == [String](repeating: "h\(fold)", count: 40 / count))
        #expect(Set(names[0]) == others && Set(names[1]) == others)
        #expect(sets.test.names.allSatisfy { $0.hasPrefix("h\(fold)/") })
        #expect(sets.training.count == 4 * sets.validation.count)
        #expect(Set(sets.training.names + sets.validation.names + sets.test.names).count == 40)
      }
      #expect(prepared.summary.text.contains("Not shown to be associated with the class: `site`"))
    }
  }

  @Test func `site that reveals the class causes a warning`() throws {
    // Of 20 patients per class, 18 are at its own site.
    let sites = (0..<40).map { $0.isMultiple(of: 2) == ($0 >= 4) ? "east" : "west" }
    try withSites(sites) { folder in
      let prepared = try folder.prepare(images + "split: {folds: 4}")
      #expect(prepared.summary.screening.columns.map(\.patientCounts) == [[[18, 2], [2, 18]]])
      let warning = prepared.summary.warnings.first { $0.testSetBias == "the site is associated with the class" }
      #expect(warning?.text.contains("set `split: {folds: site}`") == true)
    }
  }

  @Test func `spellings of a site are one fold`() throws {
    try withSites((0..<40).map { ["east", "West", "EAST", "West"][$0 / 2 % 4] }) { folder in
      let prepared = try folder.prepare(images + "split: {folds: site}")
      #expect(prepared.foldCount == 2 && prepared.test.count == 20)
    }
  }

  @Test func `equal names at two sites are one patient, with a warning`() throws {
    let paths = (0..<40).map { "\($0 < 20 ? "east" : "west")/\($0.isMultiple(of: 2) ? "a" : "b")/\($0 % 20).png" }
    try inTemporaryDirectory { url in
      let prepared = try ImageFolder(url, paths).prepare(images)
      #expect(prepared.sets.all.imagesByPatient.count == 20)
      #expect(prepared.hasWarning("20 names of patients occur at several sites") && prepared.hasWarning("put the site"))
    }
  }

  @Test func `folds need sites that leave every class for training`() throws {
    let sites = (0..<40).map { $0.isMultiple(of: 2) ? "east" : "west" }
    try withSites(sites) { folder in
      let folds = "split: {folds: site}"
      #expect(
        folder.message(images + folds)?.contains("without the site `east`, too few patients of class `a`") == true)
      #expect(folder.message("images: '*/{label}/*.png'\n" + folds)?.contains("has no site") == true)
    }
  }
}

/// What `heatsweep check` shows of mask values and labels.
@Suite struct ConventionTests {
  @Test(
    arguments: [
      ([0, 1, 255], "as in Pascal VOC. If it does so here, set `relevant: [1]`"),
      (
        [2, 1, 3],
        "In trimaps, 2 is the background and 3 the border. If the masks are trimaps, set `relevant: [1, 3]`"
      ),
      ([255, 0, 128], "as in inverted masks. If it is the background here, set `irrelevant: [255]`"),
      ([0, 1, 2], "To use only some, set for example `relevant: [2]`"),
    ] as [([UInt8], String)])
  func `mask values are shown with their areas and common meanings`(values: [UInt8], remark: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png")
      try set.write((0..<1024).map { values[$0 < 768 ? 0 : $0 < 960 ? 1 : 2] }, to: "mask.png")
      try set.writeTable(header: "image,label,mask", row: "C/N.png,C,mask.png", to: "images.csv")
      let prepared = try set.folder.prepare("table: images.csv")
      let areas = prepared.summary.maskValues
      #expect(values.map { value in areas.first { $0.name == "\(value)" }?.fraction } == [0.75, 0.1875, 0.0625])
      #expect(areas.allSatisfy { $0.meaning == ($0.name == "0" ? "background" : "relevant") })
      #expect(prepared.hasWarning(remark))
      let line = try #require(remark.split(separator: "`").last)
      #expect(try !set.folder.prepare("table: images.csv\n\(line)").hasWarning(remark))
    }
  }

  @Test func `labels are shown with what became of them`() throws {
    let labels = ["1", "0", "1", "0", "1", "0", "-1", "-1", "-1", "", "NaN", "unknown", "unknown", "unknown"]
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, labels.indices.map { "\($0).png" })
      try folder.write("image,label\n" + labels.enumerated().map { "\($0).png,\($1)\n" }.joined(), to: "images.csv")
      let prepared = try folder.prepare("table: images.csv")
      #expect(prepared.seriousWarnings.contains("`-1`") && prepared.seriousWarnings.contains("set `classes: [0, 1]`"))
      let expected = """
        Label in the table  became                      files
        (empty)             left out: no label              1
        -1                  left out: not in `classes`      3
        0                   class 0                         3
        1                   class 1                         3
        NaN                 left out: no label              1
        unknown             left out: not in `classes`      3
        """
      let text = try folder.prepare("table: images.csv\nclasses: [0, 1]").summary.text
      #expect(text.contains(expected), "\(text)")
    }
  }
}
