import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// Tables beside their images, for 30 patients with two studies of two images each.
@Suite struct DescribedTableTests {
  private static let numbers = Array(0..<120)

  /// The second layout is that of MIMIC-CXR-JPG, whose outer folders are the first digits of the patients.
  @Test(arguments: [("", ""), ("pGROUP/pPATIENT/", "*/p{patient}/")])
  func `table with a row per study keeps the studies of a patient together`(parent: String, pattern: String) throws {
    let paths = Self.numbers.map { number in
      let patient = 1000 + 30 * (number / 4)
      let folders = parent.replacing("GROUP", with: "\(patient / 100)").replacing("PATIENT", with: "\(patient)")
      return "\(folders)s\(5000 + number / 2)/\(7000 + number).png"
    }
    try ImageFolder.withNoise(paths.map { "files/\($0)" }) { folder in
      let rows = (0..<60).map { "\(1000 + 30 * ($0 / 2)),\(5000 + $0),\($0 / 2 % 2),\($0 / 4 % 2)" }
      try folder.write("subject_id,study_id,Edema,Fracture", rows, to: "labels.csv")
      let dataset = try folder.prepare(
        """
        images: files/\(pattern)s{study}/*.png
        table: labels.csv
        columns: {patient: subject_id, study: study_id}
        labels: all
        """)
      #expect(dataset.findings == ["Edema", "Fracture"] && dataset.account.size == "120 images of 30 patients")
      #expect(dataset.dividedCount { paths.firstIndex(of: $0).map { $0 / 4 } } == 0)
    }
  }

  @Test func `table is joined on the stated column, even if another one matches more images`() throws {
    try ImageFolder.withNoise(Self.numbers.map { "all/img_\($0).png" }) { folder in
      let rows = Self.numbers.map { "\($0),\($0 == 0 ? 1000 : 7 * $0 % 120),\(7 * $0 % 120 / 60)" }
      try folder.write("no,image_id,label", rows, to: "t.csv")
      let labels = try folder.prepare("images: all/img_{id}.png\ntable: t.csv\ncolumns: {id: image_id}").labels
      #expect(labels == Dictionary(uniqueKeysWithValues: (1..<120).map { ("img_\($0).png", "\($0 / 60)") }))
    }
  }

  @Test(arguments: ["patient_id", "donor", "c3"])
  func `column of any name keeps its images together, but only if it is stated`(name: String) throws {
    try withTable("label,\(name)") {
      "\($0 / 4 % 2),\($0 / 4)"
    } check: { folder, paths in
      let patient = { (path: String) in paths.firstIndex(of: path).map { $0 / 4 } }
      #expect(try folder.prepare("table: t.csv\ncolumns: {patient: \(name)}").dividedCount(patient: patient) == 0)
      let unstated = try folder.prepare("table: t.csv")
      #expect(unstated.dividedCount(patient: patient) > 10 && !unstated.summary.arePatientsStated)
    }
  }

  private func withTable(_ header: String, _ row: (Int) -> String, check: (ImageFolder, [String]) throws -> Void) throws
  {
    let paths = Self.numbers.map { "images/\(7000 + 37 * $0 % 120).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,\(header)", Self.numbers.map { "\(paths[$0]),\(row($0))" }, to: "t.csv")
      try check(folder, paths)
    }
  }

  @Test func `folder that the table does not list is counted`() throws {
    let paths = Self.numbers.map { "batch\($0 / 40)/\(7000 + $0).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,label", (0..<80).map { "\(paths[$0]),\($0 % 2)" }, to: "t.csv")
      #expect(try folder.prepare("table: t.csv").hasWarning("no row in the table: 40, such as `batch2/7080.png`"))
    }
  }

  /// The table's folder is beside the folders of its images, or beside their parent, which has an unlisted folder.
  @Test(arguments: [false, true]) func `unlisted images are counted outside the table's folder`(hasParent: Bool) throws
  {
    let paths = Self.numbers.map { (hasParent ? "images/batch\($0 / 40)" : "batch\($0 % 2)") + "/\(7000 + $0).png" }
    try ImageFolder.withNoise(paths) { folder in
      try FileManager.default.createDirectory(at: folder.url.appending(path: "t"), withIntermediateDirectories: true)
      let rows = (0..<80).map { "\(folder.url.path)/\(paths[$0]),\($0 / 40)" }
      try folder.write("image,label", rows, to: "t/t.csv")
      let prepared = try folder.prepare("table: t/t.csv\nroot: t")
      #expect(prepared.hasWarning("no row in the table: 40, such as `batch\(hasParent ? 2 : 0)/7080.png`"))
    }
  }

  @Test func `row that a joined table lacks has neither a site nor a box`() throws {
    try withTable("label") {
      "\($0 % 2)"
    } check: { folder, paths in
      try folder.write(
        "image,site,xmin,ymin,xmax,ymax", (0..<60).map { "\(paths[$0]),s\($0 / 30),2,2,9,9" }, to: "u.csv")
      let entries = try DatasetLister(settings("table: [t.csv, u.csv]", in: folder.url)).manifest().entries
      #expect(Set(entries.map(\.site)) == ["s0", "s1", nil] && entries.count { $0.mask != nil } == 60)
    }
  }

  @Test(arguments: [("annotator", ""), ("comment", "comment,note")])
  func `second table is the test set, even if it has other columns`(training: String, test: String) throws {
    try ImageFolder.withNoise(Self.numbers.map { "images/\($0).png" }) { folder in
      let rows = Self.numbers.map { "images/\($0).png,\($0 % 2)" }
      try folder.write("image,label,\(training)", rows[..<90].map { "\($0),anna" }, to: "train.csv")
      let (header, cells) = test.isEmpty ? ("", "") : (",\(test)", ",,new")
      try folder.write("image,label\(header)", rows[90...].map { $0 + cells }, to: "test.csv")
      let dataset = try folder.prepare("table: [train.csv, test.csv]\nsplit: {training: train.csv, test: test.csv}")
      #expect(dataset.byName.count == 120 && dataset.names[.test] == (90..<120).map { "images/\($0).png" }.sorted())
    }
  }

  @Test func `names of splits are splits, even in a column of folds`() throws {
    try ImageFolder.withNoise(Self.numbers.map { "\($0).png" }) { folder in
      let rows = Self.numbers.map { "\($0).png,\($0 % 2),\($0 < 70 ? "train" : $0 < 90 ? "val" : "test")" }
      try folder.write("image,label,fold", rows, to: "t.csv")
      #expect(try folder.prepare("table: t.csv\ncolumns: {split: fold}").splits.map(\.images.count) == [70, 20, 30])
      #expect(folder.message("table: t.csv\nsplit: {folds: fold}")?.contains("are splits, and not folds") == true)
    }
  }

  @Test func `patients are in the names of the files, and labels in a table that omits their folders`() throws {
    let patients = Self.numbers.map { $0 < 20 ? $0 / 2 : $0 }
    let names = Self.numbers.map { "\(1000 + patients[$0])_\(["OD", "OI"][$0 % 2])_f" }
    try ImageFolder.withNoise(Self.numbers.map { "FUNDUS/FUNDUS\(1 + $0 / 20)/\(names[$0]).png" }) { folder in
      try folder.write("Name,DME", Self.numbers.map { "\(names[$0]),\(patients[$0] % 2)" }, to: "FUNDUS.csv")
      let table = "table: FUNDUS.csv\ncolumns: {image: Name, label: DME}"
      for line in ["images: FUNDUS/*/{patient}_*.png", "patients: '{patient}_*'"] {
        #expect(try folder.prepare("\(table)\n\(line)").account.size == "120 images of 110 patients", "\(line)")
      }
    }
  }

  @Test func `annotations of the same objects in two formats cause a warning, unless one is named`() throws {
    let paths = (0..<20).map { "images/\(["Fractured", "Non_fractured"][$0 % 2])/IMG\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let box = "<bndbox><xmin>9</xmin><ymin>9</ymin><xmax>24</xmax><ymax>24</ymax></bndbox>"
      for number in stride(from: 0, to: 20, by: 2) {
        let object = "<object><name>fracture</name>\(box)</object>"
        try folder.write(
          "<annotation><filename>IMG\(number).png</filename>\(object)</annotation>",
          to: "Annotations/VOC/IMG\(number).xml")
        try folder.write("0 0.5 0.5 0.5 0.5", to: "Annotations/YOLO/IMG\(number).txt")
      }
      for format in ["", "VOC", "YOLO"] {
        let dataset = try folder.prepare("folder: images\nannotations: Annotations/\(format)")
        #expect(dataset.seriousWarnings.contains("several formats") == format.isEmpty)
        #expect(dataset.byName["Fractured/IMG2.png"]?.mask?.count { $0 != 0 } == 256)
      }
    }
  }
}
