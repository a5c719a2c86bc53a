import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Testing

extension PreparedDataset {
  /// The warnings that `run` and the report show, as one text.
  var seriousWarnings: String { summary.warnings.filter(\.canOverturnConclusion).map(\.text).joined(separator: "\n") }

  /// Returns the number of patients whose images are in several splits.
  /// - Parameter patients: the patient of each image, by its name.
  func dividedCount(of patients: [String: Int]) -> Int {
    Dictionary(grouping: byName) { patients[$0.key] }.values.count { Set($0.map(\.value.split)).count > 1 }
  }
}

/// What is proposed for a folder, and what is left to the user, for 30 patients with two studies of two images each.
@Suite struct ProposalTests {
  private static let numbers = Array(0..<120)

  private static func patients(_ paths: [String]) -> [String: Int] {
    Dictionary(uniqueKeysWithValues: zip(paths, numbers.map { $0 / 4 }))
  }

  private func withStudies(in parent: (Int) -> String, _ body: (DatasetSurvey, [String]) throws -> Void) throws {
    let paths = Self.numbers.map { "files/\(parent($0 / 4))s\(5000 + $0 / 2)/\(7000 + $0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let rows = (0..<60).map { "\(1000 + 30 * ($0 / 2)),\(5000 + $0),\($0 / 2 % 2),\($0 / 4 % 2)" }
      try folder.write("subject_id,study_id,Edema,Fracture", rows, to: "labels.csv")
      try body(DatasetSurvey(folder: folder.url.path), paths)
    }
  }

  @Test func `of a study and its patient, the patient counts`() throws {
    try withStudies { _ in
      ""
    } _: { survey, paths in
      let dataset = try survey.settings.prepare(seed: 1)
      #expect(!survey.needsChoice && dataset.account.size == "120 images of 30 patients")
      #expect(dataset.dividedCount(of: Self.patients(paths)) == 0)
    }
  }

  @Test func `folders that may be classes are offered beside the labels of a table`() throws {
    try withStudies {
      "p\(10 + 3 * $0 / 10)/p\(1000 + 30 * $0)/"
    } _: { survey, _ in
      #expect(survey.needsChoice && survey.proposals.map(\.labels) == [["Edema", "Fracture"], []])
      let dataset = try survey.proposals[0].settings.prepare(seed: 1)
      #expect(dataset.account.size == "120 images of 30 patients")
    }
  }

  @Test(arguments: [0, 1, 20], [false, true])
  func `columns that match the paths about equally well are both offered`(absentCount: Int, hasFolders: Bool) throws {
    let labels = Self.numbers.map { $0 < 60 ? "benign" : "malignant" }
    try ImageFolder.withNoise(Self.numbers.map { "\(hasFolders ? labels[$0] : "all")/img_\($0).png" }) { folder in
      let rows = Self.numbers.map { row in
        let image = 7 * row % 120
        return "\(row),\(row < absentCount ? 1000 + row : image),\(hasFolders ? "P\(image / 4)" : labels[image])"
      }
      try folder.write("no,image_id,\(hasFolders ? "patient_id" : "label")", rows, to: "t.csv")
      let names = try DatasetSurvey(folder: folder.url.path).proposals.map { $0.name.split(separator: " ").last }
      #expect(names == ["`no`", "`image_id`"])
    }
  }

  @Test(arguments: [0, 1]) func `tables with equal labels are both offered if their splits differ`(shift: Int) throws {
    try ImageFolder.withNoise(Self.numbers.map { "\($0).png" }) { folder in
      for (name, offset) in [("a.csv", 0), ("b.csv", shift)] {
        let rows = Self.numbers.map { "\($0).png,\($0 % 2),\(["train", "val", "test"][($0 + offset) % 3])" }
        try folder.write("image,label,split", rows, to: name)
      }
      let names = try DatasetSurvey(folder: folder.url.path).proposals.map(\.name)
      #expect(Set(names).count == 1 + shift && names.count == 1 + shift, "\(names)")
    }
  }

  @Test(arguments: ["index,tile_id", "No,X-ray", "image_index,image_id", "image_no,patient_id"])
  func `names of columns do not settle which one numbers the images`(header: String) throws {
    try ImageFolder.withNoise(Self.numbers.map { "img_\($0).png" }) { folder in
      let rows = Self.numbers.map { "\($0),\($0 == 0 ? 1000 : 7 * $0 % 120),\($0 / 60)" }
      try folder.write("\(header),label", rows, to: "t.csv")
      #expect(try DatasetSurvey(folder: folder.url.path).proposals.count == 2)
    }
  }

  @Test func `column of ages that matches 70 of 120 images is not offered as the join key`() throws {
    try ImageFolder.withNoise(Self.numbers.map { "img_\($0).png" }) { folder in
      try folder.write("id,age,label", Self.numbers.map { "\($0),\(20 + 11 * $0 % 70),\($0 % 2)" }, to: "t.csv")
      #expect(try DatasetSurvey(folder: folder.url.path).proposals.count == 1)
    }
  }

  @Test(arguments: [4, 20]) func `donor of several subjects keeps their images together`(size: Int) throws {
    let paths = Self.numbers.map { "\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let rows = Self.numbers.map { "\($0).png,\($0 / size % 2),\(500 + $0),D\($0 / size)" }
      try folder.write("image,label,subject_id,donor", rows, to: "t.csv")
      #expect(try folder.survey().dividedCount(of: Self.patients(paths)) == 0)
    }
  }

  @Test func `few kinds of biopsies do not replace the patients`() throws {
    try ImageFolder.withNoise(Self.numbers.map { "\($0).png" }) { folder in
      let rows = Self.numbers.map { "\($0).png,\($0 / 2 % 2),P\($0 / 2),kind\($0 / 24)" }
      try folder.write("image,label,patient_id,biopsy", rows, to: "t.csv")
      #expect(try Set(folder.survey().sets.all.patientNames).count == 60)
    }
  }

  @Test(arguments: ["ID", "Tier", "c3"]) func `column of any name keeps its images together`(name: String) throws {
    let paths = Self.numbers.map { "\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,label,\(name)", Self.numbers.map { "\($0).png,\($0 / 4 % 2),\($0 / 4)" }, to: "t.csv")
      let guessed = try folder.prepare("table: t.csv")
      #expect(guessed.dividedCount(of: Self.patients(paths)) == 0)
      #expect(guessed.account.rows.filter(\.isGuess).map(\.topic) == ["patient"])
      #expect(try folder.prepare("table: t.csv\npatients: none").dividedCount(of: Self.patients(paths)) > 10)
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

  @Test func `type of a finding is offered, and the type of a scanner is not`() throws {
    try withTable("tumor_type,stain,scanner_type") {
      "t\($0 % 3),s\($0 / 60),m\($0 / 30)"
    } check: { folder, _ in
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(survey.needsChoice && survey.proposals.map(\.classes) == [["t0", "t1", "t2"], ["s0", "s1"]])
    }
  }

  @Test func `label that lacks a threshold is offered beside the folders`() throws {
    let paths = Self.numbers.map { "\(["north", "south"][$0 % 2])/\(7000 + $0).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,target", Self.numbers.map { "\(paths[$0]),0.\(100 + 7 * $0)" }, to: "t.csv")
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(survey.needsChoice && survey.proposals.map { $0.name.contains("`target`") } == [true, false])
    }
  }

  @Test func `folder that the table does not list is counted`() throws {
    let paths = Self.numbers.map { "batch\($0 / 40)/\(7000 + $0).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,label", (0..<80).map { "\(paths[$0]),\($0 % 2)" }, to: "t.csv")
      let warnings = try folder.prepare("table: t.csv").seriousWarnings
      #expect(warnings.contains("no row in the table: 40, such as `batch2/7080.png`"), "\(warnings)")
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
      let warnings = try folder.prepare("table: t/t.csv\nroot: t").seriousWarnings
      #expect(warnings.contains("no row in the table: 40, such as `batch\(hasParent ? 2 : 0)/7080.png`"), "\(warnings)")
    }
  }

  @Test func `row that a joined table lacks has neither a site nor a box`() throws {
    try withTable("label") {
      "\($0 % 2)"
    } check: { folder, paths in
      try folder.write(
        "image,site,xmin,ymin,xmax,ymax", (0..<60).map { "\(paths[$0]),s\($0 / 30),2,2,9,9" }, to: "u.csv")
      let entries = try settings("table: [t.csv, u.csv]", in: folder.url).manifest().entries
      #expect(Set(entries.map(\.site)) == ["s0", "s1", nil] && entries.count { $0.mask != nil } == 60)
    }
  }

  @Test func `test table may lack a column of the training table`() throws {
    try ImageFolder.withNoise(Self.numbers.map { "images/\($0).png" }) { folder in
      let rows = Self.numbers.map { "images/\($0).png,\($0 % 2)" }
      try folder.write("image,label,annotator", rows[..<90].map { "\($0),anna" }, to: "train.csv")
      try folder.write("image,label", Array(rows[90...]), to: "test.csv")
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(!survey.needsChoice && survey.definesSplits && survey.imageCount == 120)
    }
  }

  @Test(arguments: ["site_subject_id", "center_patient_id", "hospital_number", "hospital", "center_name"])
  func `column that mentions a site is the patient, unless the site is its last word`(name: String) throws {
    try ImageFolder.withNoise(Self.numbers.map { "images/\($0).png" }) { folder in
      let rows = Self.numbers.map { "images/\($0).png,\($0 / 3 % 2),\(700 + $0 / 3)" }
      try folder.write("image,label,\(name)", rows, to: "t.csv")
      let size = ["hospital", "center_name"].contains(name) ? "120 images" : "120 images of 40 patients"
      #expect(try folder.prepare("table: t.csv").account.size == size)
    }
  }

  @Test(arguments: ["mouse", "source_video"])
  func `few subjects are kept together if their column says what they are`(name: String) throws {
    try withTable("label,\(name)") {
      "\($0 / 60),\($0 / 20)"
    } check: { folder, _ in
      let dataset = try folder.survey()
      #expect(dataset.account.size == "120 images of 6 patients")
    }
  }

  @Test(arguments: [
    ("age_at_biopsy", "N", 30), ("sequence", "TN", 5), ("weight", "N kg", 30), ("date", "2020/01/N", 20),
  ])
  func `measurements and protocols are no patients`(name: String, form: String, count: Int) throws {
    try withTable("label,\(name)") {
      "\($0 % 2),\(form.replacing("N", with: "\(10 + $0 / 2 % count)"))"
    } check: { folder, _ in
      let dataset = try folder.prepare("table: t.csv")
      #expect(dataset.account.size == "120 images")
    }
  }

  @Test func `patient counts if an outer identifier has too few values to split`() throws {
    try withTable("label,plate_id,patient_id") {
      "\($0 < 96 ? "a" : "b"),\($0 / 12),\($0 / 4)"
    } check: { folder, paths in
      for dataset in [try folder.survey(), try folder.prepare("table: t.csv")] {
        #expect(dataset.dividedCount(of: Self.patients(paths)) == 0 && dataset.seriousWarnings.contains("`plate_id`"))
      }
    }
  }

  @Test func `identifier in the table is offered beside the patient in the paths`() throws {
    let paths = Self.numbers.map { "images/patient\(100 + $0 / 4)_\($0 % 4).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("image,label,reader_id", Self.numbers.map { "\(paths[$0]),\($0 / 60),\($0 % 23)" }, to: "t.csv")
      let survey = try DatasetSurvey(folder: folder.url.path)
      let counts = try survey.proposals.map { try $0.settings.prepare(seed: 1).dividedCount(of: Self.patients(paths)) }
      #expect(counts.contains(0) && (survey.needsChoice || counts == [0]))
    }
  }

  @Test(arguments: [
    (["cat", "dog"], "x,y", false), (["cat", "dog"], "category", false), (["contrast", "non_contrast"], "tumor", true),
    (["cat", "dog"], "class", true), (["benign", "malignant"], "tumor", false), (["normal", "otitis"], "ruler", false),
    (["low_dose", "normal_dose"], "tumor", true),
  ])
  func `folders are in doubt only if a column could be the label instead`(
    names: [String], header: String, isInDoubt: Bool
  ) throws {
    let paths = Self.numbers.map { "\(names[$0 % 2])/\(7000 + $0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let rows = Self.numbers.map {
        "\(paths[$0]),\(["x,y": "\($0),\(3 * $0)", "category": "Animals"][header] ?? "\($0 / 60)")"
      }
      try folder.write("file,\(header)", rows, to: "t.csv")
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(survey.needsChoice == isInDoubt && survey.proposals.last?.classes == names)
    }
  }

  @Test(arguments: ["", "0"]) func `second table is the test set only if it has labels`(label: String) throws {
    try ImageFolder.withNoise(Self.numbers.map { "images/\($0).png" }) { folder in
      let rows = Self.numbers.map { "images/\($0).png,\($0 < 90 || !label.isEmpty ? "\($0 % 2)" : "")" }
      let training = rows[..<90].enumerated().map { "\($1),\($0 == 7 ? "blurred" : "")" }
      try folder.write("image,label,comment", training, to: "train.csv")
      try folder.write("image,label,comment,note", rows[90...].map { "\($0),,new" }, to: "test.csv")
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(!survey.needsChoice && survey.definesSplits == !label.isEmpty)
      #expect(survey.imageCount == (label.isEmpty ? 90 : 120))
    }
  }

  @Test func `names of splits are splits, even in a column of folds`() throws {
    try ImageFolder.withNoise(Self.numbers.map { "\($0).png" }) { folder in
      let rows = Self.numbers.map { "\($0).png,\($0 % 2),\($0 < 70 ? "train" : $0 < 90 ? "val" : "test")" }
      try folder.write("image,label,fold", rows, to: "t.csv")
      #expect(try folder.survey().splits.map(\.images.count) == [70, 20, 30])
      #expect(folder.message("table: t.csv\nsplit: {folds: fold}")?.contains("are splits, and not folds") == true)
    }
  }

  @Test func `number at the start of some names is the patient, and the folders of uploads are only offered`() throws {
    let patients = Self.numbers.map { $0 < 20 ? $0 / 2 : $0 }
    let names = Self.numbers.map { "\(1000 + patients[$0])_\(["OD", "OI"][$0 % 2])_f" }
    let paths = Self.numbers.map { "FUNDUS/FUNDUS\(1 + $0 / 20)/\(names[$0]).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write("Name,DME", Self.numbers.map { "\(names[$0]),\(patients[$0] % 2)" }, to: "FUNDUS.csv")
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(survey.needsChoice && survey.proposals.map(\.classes.count) == [2, 6])
      #expect(try survey.proposals[0].settings.prepare(seed: 1).account.size == "120 images of 110 patients")
    }
  }

  @Test(arguments: ["A", "A-B-A"]) func `parts of hashes that are equal by chance are no patients`(form: String) throws
  {
    var random = RandomGenerator(seed: 1)
    let paths = (0..<200).map { number in
      let name = form.replacing(/[AB]/) { String(String(random.next(), radix: 16).suffix($0.0 == "A" ? 8 : 2)) }
      return "\(["cat", "dog"][number % 2])/\(name).png"
    }
    try ImageFolder.withNoise(paths) { folder in
      let dataset = try folder.survey()
      #expect(dataset.account.size == "200 images" && dataset.seriousWarnings == "")
    }
  }

  @Test func `annotations of the same objects in two formats are two readings`() throws {
    try ImageFolder.withNoise((0..<20).map { "images/\(["Fractured", "Non_fractured"][$0 % 2])/IMG\($0).png" }) {
      folder in
      let box = "<bndbox><xmin>9</xmin><ymin>9</ymin><xmax>24</xmax><ymax>24</ymax></bndbox>"
      for number in stride(from: 0, to: 20, by: 2) {
        let object = "<object><name>fracture</name>\(box)</object>"
        try folder.write(
          "<annotation><filename>IMG\(number).png</filename>\(object)</annotation>",
          to: "Annotations/VOC/IMG\(number).xml")
        try folder.write("0 0.5 0.5 0.5 0.5", to: "Annotations/YOLO/IMG\(number).txt")
      }
      let survey = try DatasetSurvey(folder: folder.url.path)
      #expect(survey.needsChoice && Set(survey.proposals.map(\.name)).count == 2)
      #expect(survey.proposals.map { $0.settings.annotations?.split(separator: "/").last } == ["VOC", "YOLO"])
      #expect(
        try folder.prepare("folder: images\nannotations: Annotations").seriousWarnings.contains("several formats"))
    }
  }
}
