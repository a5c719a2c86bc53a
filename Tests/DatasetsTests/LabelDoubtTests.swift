import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import StudyTestKit
import Testing

/// A doubt that changes labels is a misreading, which stops a run, and the line in its message settles it.
@Suite struct LabelDoubtTests {
  private static let paths = (0..<60).map { "images/\($0).png" }

  /// A table, the words of its doubt, and the numbers of positive and of all images after the line that settles it.
  struct Doubt: CustomTestStringConvertible {
    let header: String

    /// The rows of the images, which take these in turn. A semicolon and a space separate the rows of one image.
    let rows: [String]

    var yaml = "table: t.csv\nlabels: [Mass]"
    let line: String
    let counts: [Int]

    var testDescription: String { "\(rows) in \(yaml)" }
  }

  private static let boxes = "label,xmin,ymin,xmax,ymax"
  private static let readers = ["Mass,2,2,9,9; Edema,1,1,5,5", "No finding,,,,", "Mass,2,2,9,9; No finding,,,,"]
  private static let uncertain = "disputed_labels: uncertain"
  private static let missing = #"label_values: {"": missing}"#

  private static let doubts = [
    Doubt(header: "label", rows: ["Mass", "Edema", "Edema;Mass"], line: #"label_separator: ";""#, counts: [40, 60]),
    Doubt(header: "label", rows: ["Mass", "none", "Edema+Mass"], line: #"label_separator: "+""#, counts: [40, 60]),
    Doubt(header: "label", rows: ["Mass", "none", "Mass;"], line: #"label_separator: ";""#, counts: [40, 60]),
    Doubt(
      header: "label", rows: ["Mass", "none", "Nodule/Mass"], yaml: "table: t.csv\nlabels: all",
      line: "label_aliases: {\(YAMLText.scalar("Nodule/Mass")): \(YAMLText.scalar("Nodule/Mass"))}", counts: [20, 60]),
    Doubt(header: "label", rows: ["Mass", "none", "Edema & Mass"], line: #"label_separator: "&""#, counts: [40, 60]),
    Doubt(
      header: "label", rows: ["Mass", "none", "Edema and Mass"], line: #"label_separator: " ""#, counts: [40, 60]),
    Doubt(
      header: "rad_id,\(boxes)", rows: ["A,Mass,2,2,9,9", "A,Edema,1,1,5,5", "A,Mass,2,2,9,9; B,Edema,1,1,5,5"],
      line: uncertain, counts: [20, 40]),
    Doubt(header: "label", rows: ["Mass", "No Finding", ""], line: missing, counts: [20, 40]),
    Doubt(header: "Mass,Edema", rows: ["1,0", "0,1", ",1"], line: missing, counts: [20, 40]),
    Doubt(header: "Mass,No Finding", rows: ["1,", ",1", ","], line: missing, counts: [20, 20]),
    Doubt(header: boxes, rows: readers, line: uncertain, counts: [20, 40]),
    Doubt(
      header: boxes, rows: readers, yaml: "images: images/*\nannotations: t.csv\nlabels: all", line: uncertain,
      counts: [20, 40]),
    Doubt(header: "Mass,Edema", rows: ["1,0; 1,1", "0,1", "1,1; 0,1"], line: uncertain, counts: [20, 40]),
    Doubt(header: "label", rows: ["Mass; Edema", "Edema", "Mass|Edema; Edema"], line: uncertain, counts: [20, 40]),
  ]

  private func withTable(_ header: String, _ rows: [String], check: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let lines = Self.paths.enumerated().flatMap { number, path in
        rows[number % rows.count].components(separatedBy: "; ").map { "\(path),\($0)" }
      }
      try folder.write("image,\(header)", lines, to: "t.csv")
      try check(folder)
    }
  }

  private func masses(_ yaml: String, in folder: ImageFolder) throws -> PreparedDataset {
    var settings = try settings(yaml, in: folder.url)
    settings.label = "Mass"
    return try settings.prepare(seed: 1)
  }

  /// Returns the numbers of positive images and of all images whose value is known.
  private func counts(_ yaml: String, in folder: ImageFolder) throws -> [Int] {
    let manifest = try DatasetLister(settings(yaml, in: folder.url)).manifest()
    #expect(manifest.notes(ofKinds: .contradiction) == [])
    let classes = manifest.entries.compactMap { $0.labels["Mass"].classIndex }
    return [classes.reduce(0, +), classes.count]
  }

  @Test(arguments: doubts) func `doubt names the line that settles it, and stops a test too`(doubt: Doubt) throws {
    try withTable(doubt.header, doubt.rows) { folder in
      let dataset = try masses(doubt.yaml, in: folder)
      #expect(dataset.misreadings.contains("`\(doubt.line)`"), "\(dataset.misreadings)")
      #expect(try counts("\(doubt.yaml)\n\(doubt.line)", in: folder) == doubt.counts)
      guard doubt.yaml.hasPrefix("table"), !doubt.line.contains("separator") else { return }
      let model = Preprocessing(try settings(doubt.yaml, in: folder.url), format: dataset.test.format)
      var external = ExternalDataset(path: folder.url.appending(path: "t.csv").path)
      external.patients = .eachFile
      #expect(try ImageList(external, for: model.shared(byLabels: ["Mass"])).obstacle?.contains("test set") == true)
      var settled = external
      settled.labelRules = try LabelPolicy(rules: DocumentField(document: doubt.line, file: "", expected: ""))
      #expect(try ImageList(settled, for: model.shared(byLabels: ["Mass"])).obstacle == nil)
      external.headerPatients = nil
      #expect(try ImageList(external, for: model.shared(byLabels: ["Mass"])).obstacle == nil, "a stored test goes on")
    }
  }

  @Test(arguments: [
    ("label", ["Mass", "Edema;Hernia", "Hernia"]), ("label", ["Mass; Edema", "Edema", ""]),
    ("Mass,Edema", ["1,0; n/a,0", "0,1; 0,0", "0,"]), ("Mass,Edema", ["x,", ",x", ","]),
  ])
  func `nothing is in doubt if the wanted labels are clear`(header: String, rows: [String]) throws {
    try withTable(header, rows) { folder throws in
      #expect(try counts("table: t.csv\nlabels: [Mass]", in: folder) == [20, 60])
    }
  }

  @Test func `label of several words is not lost in a list, nor divided by the advice`() throws {
    try withTable("label", ["Mass", "Pleural Effusion", "Edema and Pleural Effusion"]) { folder throws in
      let text = try masses("table: t.csv\nlabels: [Mass, Pleural Effusion]", in: folder).misreadings
      #expect(text.contains("put `|` between them"), "\(text)")
    }
  }

  @Test func `test set can return to the default separator`() throws {
    var policy = LabelPolicy()
    policy.separators = ";"
    for (line, separators) in [(Self.uncertain, ";"), (#"label_separator: "|""#, "|")] {
      policy.adopt(try LabelPolicy(rules: DocumentField(document: line, file: "", expected: "")))
      #expect(policy.separators == separators)
    }
  }

  @Test func `label for normal images does not dispute itself`() throws {
    try withTable(Self.boxes, ["Mass,2,2,9,9", "normal,2,2,9,9"]) { folder throws in
      #expect(try counts("images: images/*\nannotations: t.csv\nlabels: [normal, Mass]", in: folder) == [30, 60])
    }
  }

  @Test func `files of one name share no label unasked, also if the row has a patient`() throws {
    try ImageFolder.withNoise((0..<40).map { "\($0 / 20)/\($0 % 20).png" }) { folder throws in
      try folder.write("id,label,patient", (0..<20).map { "\($0),\(["ill", "well"][$0 % 2]),p\($0)" }, to: "t.csv")
      #expect(try folder.prepare("images: '*/{id}.png'\ntable: t.csv").misreadings.contains("Files of one name"))
    }
  }

  @Test func `annotators of Label Studio may disagree`() throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let box = #"{"result": [{"value": {"x": 9, "y": 9, "width": 30, "height": 30, "rectanglelabels": ["Mass"]}}]}"#
      let none = #"{"result": []}"#
      let answers = ["\(box), \(box)", "\(none), \(none)", "\(box), \(none)"]
      let tasks = Self.paths.enumerated().map {
        #"{"data": {"image": "\#($1)"}, "annotations": [\#(answers[$0 % 3])]}"#
      }
      try folder.write("[\(tasks.joined(separator: ","))]", to: "a.json")
      let yaml = "images: images/*\nannotations: a.json\nlabels: all"
      #expect(try masses(yaml, in: folder).misreadings.contains("annotations disagree on a label: 20"))
      #expect(try counts(yaml + "\ndisputed_labels: positive", in: folder) == [40, 60])
    }
  }

  @Test func `mask of a label disputes a negative row`() throws {
    try withTable("Mass,Edema", ["1,0", "0,1", "0,0"]) { folder in
      for number in 0..<60 where number % 3 != 1 {
        try folder.write((0..<1024).map { $0 < 200 ? 255 : 0 }, to: "masks/Mass/\(number).png")
      }
      let yaml = "images: 'images/{id}.png'\nmasks: 'masks/{label}/{id}.png'\ntable: t.csv\nlabels: [Mass]"
      #expect(try masses(yaml, in: folder).misreadings.contains("a mask of a label, but are negative: 20"))
      let settled = try masses(yaml + "\ndisputed_labels: positive", in: folder)
      #expect(settled.misreadings == "" && settled.sets.all.classIndices.reduce(0, +) == 40)
    }
  }

  @Test func `annotations that do not fit make no image negative`() throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      for number in 0..<30 {
        try folder.write(number < 20 ? "0 0.5 0.5 0.6 0.6" : "0 0,5 0,5 0,6 0,6", to: "labels/\(number).txt")
      }
      let yaml = "images: images/*\nannotations: labels\nlabels: all\nlabel_aliases: {0: Mass}"
      #expect(try masses(yaml, in: folder).misreadings.contains("have their name: 10"))
      #expect(try counts(yaml + "\nlabel_values: {'': negative}", in: folder) == [20, 60])
    }
  }

  @Test func `labels come from one format of annotations`() throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let box = "<bndbox><xmin>9</xmin><ymin>9</ymin><xmax>24</xmax><ymax>24</ymax></bndbox>"
      for number in 0..<30 {
        let object = "<filename>\(number).png</filename><object><name>Mass</name>\(box)</object>"
        try folder.write("<annotation>\(object)</annotation>", to: "all/VOC/\(number).xml")
        try folder.write("0 0.5 0.5 0.5 0.5", to: "all/labels/\(number).txt")
      }
      let yaml = "images: images/*\nlabels: all\nannotations: all"
      #expect(try masses(yaml, in: folder).misreadings.contains("several formats"))
      #expect(try counts(yaml + "/VOC", in: folder) == [30, 60])
    }
  }

  @Test func `word for an unknown class is a class only if it is listed`() throws {
    try ImageFolder.withNoise((0..<30).map { "\(["ill", "well", "unsure"][$0 % 3])/\($0).png" }) { folder throws in
      #expect(try folder.prepare("folder: .").misreadings.contains("`classes: [ill, well]`"))
      #expect(try folder.prepare("folder: .\nclasses: [ill, well, unsure]").misreadings == "")
    }
  }

  @Test func `row does not overrule the label in a path`() throws {
    let paths = (0..<20).map { "\(["ill", "well"][$0 % 2])/\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let rows = paths.enumerated().map { "\($1),\($0 % 2 == 0 && $0 > 4 ? "ill" : "well")" }
      try folder.write("image,label", rows, to: "t.csv")
      let text = try folder.prepare("images: '{label}/*.png'\ntable: t.csv").misreadings
      #expect(text.contains("different labels: 3"), "\(text)")
      #expect(try folder.prepare("images: '*/*.png'\ntable: t.csv").misreadings == "")
    }
  }
}

extension PreparedDataset {
  /// The warnings that stop a run, as one text.
  var misreadings: String { summary.warnings.filter { $0.topic == .misreading }.map(\.text).joined(separator: "\n") }
}
