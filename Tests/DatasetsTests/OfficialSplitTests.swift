import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import StudyTestKit
import TestKit
import Testing

/// The shipped study files, on imitations of their datasets with 60 patients and two images of each.
@Suite struct OfficialSplitTests {
  private static let numbers = Array(0..<120)

  private static func split(_ number: Int) -> DatasetSplit {
    number < 72 ? .training : number < 96 ? .validation : .test
  }

  /// Returns the settings of a shipped study that was copied into a folder, for small images.
  private func settings(of study: String, in folder: ImageFolder, label: String) throws -> DatasetSettings {
    let text = try String(contentsOf: repositoryRoot.appending(path: "cluster/studies/\(study).yaml"), encoding: .utf8)
    let lines = text.split(separator: "\n").drop { $0 != "    data:" }.dropFirst().prefix { $0 != "    arms:" }
    let data = lines.joined(separator: "\n").replacing("[224, 224]", with: "[32, 32]")
    var settings = try DatasetsTests.settings(data, in: folder.url)
    settings.label = label
    return settings
  }

  /// Expects the official test images, no patient in two splits, the right positives, and no warning.
  private func expect(_ dataset: PreparedDataset, paths: [String], isPositive: (Int) -> Bool?) {
    let images = paths.map { dataset.byName[$0] }
    let expected = Self.numbers.map(isPositive)
    #expect(images.map { $0.map { !$0.label.hasPrefix("no ") } } == expected)
    #expect(dataset.names[.test] == Self.numbers.filter { $0 >= 96 && expected[$0] != nil }.map { paths[$0] }.sorted())
    #expect((0..<60).allSatisfy { Set([images[2 * $0], images[2 * $0 + 1]].compactMap { $0?.split }).count < 2 })
    let warnings = dataset.summary.warnings.filter(\.canOverturnConclusion).map(\.text)
    #expect(warnings.filter { !$0.hasPrefix("Images whose label is uncertain") } == [])
  }

  @Test(arguments: ["images", "images_001/images"]) func `NIH has its lists, and boxes by another name`(parent: String)
    throws
  {
    let names = Self.numbers.map { "0000\(100 + $0 / 2)_00\($0 % 2).png" }
    try ImageFolder.withNoise(names.map { "\(parent)/\($0)" }) { folder in
      let header = """
        Image Index,Finding Labels,Follow-up #,Patient ID,Patient Age,Patient Gender,View Position,\
        OriginalImage[Width,Height],OriginalImagePixelSpacing[x,y]
        """
      let rows = Self.numbers.map {
        let findings = ["Infiltration|Mass", "No Finding", "Infiltration", "Mass", "No Finding"][$0 % 5]
        return
          "\(names[$0]),\(findings),\($0 % 2),\(100 + $0 / 2),\(40 + $0 / 6),M,PA,\(2500 + $0 % 13),2048,0.143,0.143"
      }
      try folder.write(header, rows, to: "Data_Entry_2017_v2020.csv")
      let boxes = [100, 105].map { "\(names[$0]),Infiltrate,2.5,2.5,8,8" }
      try folder.write("Image Index,Finding Label,Bbox [x,y,w,h],,,", boxes, to: "BBox_List_2017.csv")
      try folder.write(names[..<96].joined(separator: "\n"), to: "train_val_list.txt")
      try folder.write(names[96...].joined(separator: "\n"), to: "test_list.txt")
      let dataset = try settings(of: "nih", in: folder, label: "Infiltration").prepare(seed: 1)
      expect(dataset, paths: names.map { "\(parent)/\($0)" }) { [0, 2].contains($0 % 5) }
      #expect(dataset.sets.test.hasMask.count { $0 } == 2)
    }
  }

  @Test func `CheXpert is tested on its second table`() throws {
    let paths = Self.numbers.map {
      "\($0 < 96 ? "train" : "valid")/patient00\(100 + $0 / 2)/study\(1 + $0 % 2)/view1_frontal.jpg"
    }
    try ImageFolder.withNoise(paths) { folder in
      let header = """
        Path,Sex,Age,Frontal/Lateral,AP/PA,No Finding,Cardiomegaly,Edema,Consolidation,Atelectasis,Pleural Effusion,\
        Support Devices
        """
      let rows = Self.numbers.map { number in
        let values = number < 96 ? ["1.0", "0.0", "1.0", "", "-1.0"] : ["1.0", "0.0", "1.0", "0.0", "0.0"]
        let cells = (0..<6).map { values[(number + $0 + 4) % 5] }.joined(separator: ",")
        return "CheXpert-v1.0-small/\(paths[number]),Female,\(40 + number / 6),Frontal,AP,,\(cells)"
      }
      try folder.write(header, Array(rows[..<96]), to: "train.csv")
      try folder.write(header, Array(rows[96...]), to: "valid.csv")
      let dataset = try settings(of: "chexpert", in: folder, label: "Edema").prepare(seed: 1)
      expect(dataset, paths: paths) { $0 < 96 && $0 % 5 == 4 ? nil : [0, 2].contains($0 % 5) }
      #expect(dataset.account.size == "120 images of 60 patients")
    }
  }

  @Test func `MIMIC-CXR has its splits and its labels in two tables`() throws {
    let ids = Self.numbers.map {
      (image: "0\(7000 + $0)-bde0afdd", study: 5_000_000 + $0 / 2, patient: 1000 + 15 * ($0 / 2))
    }
    let paths = ids.map { "p\($0.patient / 100)/p\($0.patient)/s\($0.study)/\($0.image).jpg" }
    try ImageFolder.withNoise(paths.map { "files/\($0)" }) { folder in
      let splits = zip(Self.numbers, ids).map {
        "\($1.image),\($1.study),\($1.patient),\(["train", "validate", "test"][Self.split($0).index])"
      }
      try folder.write("dicom_id,study_id,subject_id,split", splits, to: "mimic-cxr-2.0.0-split.csv")
      // As in the real dataset, a study lacks its labels.
      let labels = (1..<60).map { "\(ids[2 * $0].patient),\(ids[2 * $0].study),\(["1.0", "0.0", ""][$0 % 3]),,1.0" }
      try folder.write("subject_id,study_id,Edema,No Finding,Fracture", labels, to: "mimic-cxr-2.0.0-chexpert.csv")
      let dataset = try settings(of: "mimic-cxr", in: folder, label: "Edema").prepare(seed: 1)
      expect(dataset, paths: paths) { $0 < 2 ? nil : $0 / 2 % 3 == 0 }
      #expect(dataset.names[.validation] == paths[72..<96].sorted())
    }
  }

  @Test func `VOC has three lists without extensions`() throws {
    let ids = Self.numbers.map { "00\(1000 + $0)" }
    let paths = ids.map { "\($0).jpg" }
    try ImageFolder.withNoise(paths.map { "JPEGImages/\($0)" }) { folder in
      let box = "<bndbox><xmin>3</xmin><ymin>3</ymin><xmax>18</xmax><ymax>18</ymax></bndbox>"
      for (number, id) in ids.enumerated() {
        let objects = [["cat"], ["dog"], ["cat", "dog"]][number / 2 % 3].map {
          "<object><name>\($0)</name>\(box)</object>"
        }
        try folder.write("<annotation>\(objects.joined())</annotation>", to: "Annotations/\(id).xml")
      }
      for (split, name) in zip(DatasetSplit.allCases, ["train", "val", "test"]) {
        let lines = Self.numbers.filter { Self.split($0) == split }.map { "\(ids[$0])\n" }
        try folder.write(lines.joined(), to: "ImageSets/Main/\(name).txt")
      }
      let dataset = try settings(of: "voc", in: folder, label: "cat").prepare(seed: 1)
      expect(dataset, paths: paths) { $0 / 2 % 3 != 1 }
      #expect(dataset.names[.validation] == Array(paths[72..<96]))
    }
  }

  @Test(arguments: [
    ("a/1\nb/2", "a/1.png", "is in both training and test"), ("a/1", "2", "can be `a/2.png` or `b/2.png`"),
    ("a/1", "c/9", "expected names of images"),
  ])
  func `list that does not identify its images is refused`(training: String, test: String, problem: String) throws {
    try ImageFolder.withNoise(["a/1.png", "a/2.png", "b/2.png", "b/3.png"]) { folder in
      try folder.write(training, to: "train.txt")
      try folder.write(test, to: "test.txt")
      #expect(folder.message("folder: .\nsplit: {training: train.txt, test: test.txt}")?.contains(problem) == true)
    }
  }

  @Test func `list replaces only its own split, and its lines may end with a class`() throws {
    let paths = (0..<24).map { "\($0 < 16 ? "train" : "test")/\($0 % 2 == 0 ? "cat" : "dog")/\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      try folder.write(paths[..<4].map { "\($0) 1\n" }.joined(), to: "val.txt")
      #expect(try folder.prepare("folder: .\nsplit: {validation: val.txt}").splits.map(\.images.count) == [12, 4, 8])
    }
  }

  @Test func `table of folds must keep patients together, and a partial one is a warning`() throws {
    try ImageFolder.withNoise((0..<24).map { "\($0).png" }) { folder in
      try folder.write("image,label,patient", (0..<24).map { "\($0).png,\($0 / 2 % 2),\($0 / 2)" }, to: "t.csv")
      let yaml = "table: t.csv\nsplit: {folds: 3, table: f.csv}"
      try folder.write("image,fold", (0..<24).map { "\($0),\($0 % 3)" }, to: "f.csv")
      #expect(folder.message(yaml)?.contains("is in the folds 0 and 1") == true)
      try folder.write("image,fold", (0..<12).map { "\($0),\($0 / 4)" }, to: "f.csv")
      #expect(try folder.prepare(yaml).seriousWarnings.contains("not in the table of splits"))
      #expect(folder.message(yaml.replacing("3", with: "4"))?.contains("the numbers of 4 folds") == true)
    }
  }

  @Test func `row without a partner in the first table is kept`() throws {
    try ImageFolder.withNoise((0..<24).map { "\($0).png" }) { folder in
      try folder.write("image,label", (0..<12).map { "\($0).png,\($0 % 2)" }, to: "a.csv")
      try folder.write("label,image,note", (11..<25).map { "\($0 % 2),\($0).png,new" }, to: "b.csv")
      let dataset = try folder.prepare("table: [a.csv, b.csv]")
      #expect(dataset.labels == Dictionary(uniqueKeysWithValues: (0..<24).map { ("\($0).png", "\($0 % 2)") }))
      #expect(dataset.account.omissions.map { $0.hasPrefix("Left out 1 of 25 rows") } == [true])
    }
  }

  @Test func `table of splits is never matched on its row numbers`() throws {
    try ImageFolder.withNoise((0..<24).map { "\($0).png" }) { folder in
      try folder.write("scan,label", (0..<24).map { "\($0),\($0 % 2)" }, to: "t.csv")
      let rows = (0..<24).map { "\($0),\(23 - $0),\($0 < 4 ? "test" : "train")" }
      let yaml = "table: t.csv\ncolumns: {image: scan}\nsplit: {table: s.csv}"
      for header in ["id,scan,split", "profile_id,scan,split", "id,image_id,split"] {
        try folder.write(header, rows, to: "s.csv")
        #expect(try folder.prepare(yaml).names[.test] == ["20.png", "21.png", "22.png", "23.png"], "\(header)")
      }
      for header in ["id,photo,split", "image_id,scan,split", "scan,image_id,split"] {
        try folder.write(header, rows, to: "s.csv")
        #expect(folder.message(yaml)?.contains("not clear which column names the images") == true, "\(header)")
      }
    }
  }

  @Test(arguments: [".png", "/1.png"])
  func `absent mask with a path of another machine is not taken from another folder`(end: String) throws {
    let files =
      (0..<24).flatMap { ["images/c\($0)\(end)", "lungs/c\($0)\(end)"] } + (1..<24).map { "tumors/c\($0)\(end)" }
    try ImageFolder.withNoise(files) { folder in
      let rows = (0..<24).map { "/home/anna/images/c\($0)\(end),\($0 % 2),/home/anna/tumors/c\($0)\(end)" }
      try folder.write("image,label,mask", rows, to: "t.csv")
      let manifest = try DatasetLister(DatasetsTests.settings("table: t.csv", in: folder.url)).manifest()
      let withoutMask = manifest.entries.filter { if case .unusable = $0.mask { true } else { false } }
      #expect(manifest.entries.count == 24 && withoutMask.map(\.name) == ["images/c0\(end)"])
    }
  }

  @Test func `tables in different folders must not use the same name`() throws {
    try ImageFolder.withNoise((0..<24).flatMap { ["a/\($0).png", "b/\($0).png"] }) { folder in
      for site in ["a", "b"] {
        try folder.write(
          "image,label", (0..<24).map { "\($0).png,\($0 % 2 == 0 ? site : "Mass")" }, to: "\(site)/t.csv")
      }
      #expect(folder.message("table: [a/t.csv, b/t.csv]\nlabels: all")?.contains("`0.png` is also in") == true)
    }
  }

  @Test func `tables are joined on all digits of long identifiers`() throws {
    try ImageFolder.withNoise((0..<24).map { "\($0).png" }) { folder in
      let first = 100_000_000_000_000_000
      try folder.write("image,accession", (0..<24).map { "\($0).png,\(first + $0)" }, to: "a.csv")
      try folder.write("accession,label", (0..<24).map { "\(first + $0),\($0 % 2)" }, to: "b.csv")
      let labels = try folder.prepare("table: [a.csv, b.csv]").labels
      #expect(labels == Dictionary(uniqueKeysWithValues: (0..<24).map { ("\($0).png", "\($0 % 2)") }))
    }
  }

  @Test func `further patients in a joined table are counted, and are no lost images`() throws {
    try ImageFolder.withNoise((0..<24).map { "\($0).png" }) { folder in
      try folder.write("image,patient", (0..<24).map { "\($0).png,\($0 / 2)" }, to: "a.csv")
      try folder.write("patient,label", (0..<20).map { "\($0),\($0 % 2)" }, to: "b.csv")
      let dataset = try folder.prepare("table: [a.csv, b.csv]")
      #expect(dataset.account.omissions.map { $0.hasPrefix("Rows that belong to no image: 8") } == [true])
      #expect(!dataset.seriousWarnings.contains("left out"))
    }
  }

  @Test(arguments: [
    ",image_id", "Export\nrow,image_id", "\"Export, 2024\",\nrow,image_id", "\"Serial\nnumber\",image_id",
  ])
  func `title is skipped, and a header is not`(start: String) throws {
    try ImageFolder.withNoise((0..<24).map { "\($0 % 2 == 0 ? "cat" : "dog")/\($0).png" }) { folder in
      try folder.write(start, (0..<4).map { "\($0),\(20 + $0)" }, to: "test.csv")
      let names = try folder.prepare("folder: .\nsplit: {test: test.csv}").names[.test]
      #expect(names == ["cat/20.png", "cat/22.png", "dog/21.png", "dog/23.png"])
    }
  }

  @Test(arguments: ["", "folds: 5, "]) func `table of an earlier run keeps images in their splits`(folds: String) throws
  {
    let paths = Self.numbers.map { "photos/\($0 % 2 == 0 ? "cat" : "dog")/\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      func parts(_ split: String) throws -> Set<Substring> {
        let table = try folder.prepare("folder: photos\n\(split)").splitTable
        return Set(String(decoding: table, as: UTF8.self).split(whereSeparator: \.isNewline))
      }

      let random = folds.isEmpty ? "" : "split: {folds: 5}"
      try folder.prepare("folder: photos\n\(random)").splitTable.write(to: folder.url.appending(path: "splits.csv"))
      let earlier = try parts(random)
      try folder.write(speckles(1024), to: "photos/cat/0a.png")
      #expect(try !parts(random).isSuperset(of: earlier))
      let kept = try parts("split: {\(folds)table: splits.csv}")
      #expect(kept.isSuperset(of: earlier) && kept.count == earlier.count + 1)
    }
  }
}
