import DatasetSources
import Datasets
import Foundation
import Images
import Testing

@Suite struct WildcardPatternTests {
  @Test(
    arguments: [
      ("{a}/{a}_{b}.nii", "x_1/x_1_ED.nii", ["a": "x_1", "b": "ED"]),
      ("{a}/{a}_{b}.nii", "x/y_ED.nii", nil),
      ("{a}_{b}.png", "x_1_2.png", ["a": "x_1", "b": "2"]),
      ("{a}_*.png", "x_1_2.png", ["a": "x"]),
      ("*_{a}.png", "x_1_2.png", ["a": "2"]),
      ("{a}.png", "x/1.png", nil),
      ("{a}/*.png", "x/y/1.png", ["a": "x"]),
      ("{a}.*", "x.1.nii.gz", ["a": "x.1"]),
      (#"{a,\D+}{b,\d{2}}*"#, "cat123.png", ["a": "cat", "b": "12"]),
      ("{{x}} ({a}).png", "{x} (7).png", ["a": "7"]),
      ("M\u{FC}ller/{a}.png", "Mu\u{308}ller/1.png", ["a": "1"]),
    ] as [(String, String, [String: String]?)])
  func `fields get their values`(text: String, path: String, values: [String: String]?) throws {
    let pattern = try WildcardPattern(text)
    #expect(pattern.values(in: [path]) == [values])
    #expect(pattern.text == text)
  }

  @Test(arguments: [
    ("images: '{label/*.png'", "data.images: expected a field such as `{label}` at `{label/*.png`"),
    ("images: '{label,(}/*.png'", "invalid regular expression"),
    ("images: '{label,a)|(b}/*.png'", "invalid regular expression"),
    ("images: {label}", "a pattern of paths in quotation marks"),
    ("folder: .\nmasks: '{id}.png'", "a `masks` pattern requires an `images` pattern"),
    ("images: '{id}.png'\nlabel_from_mask: value", "it needs a pattern in `masks`"),
    ("images: '{label}/{id}.png'\nmasks: '{id}.png'\nlabel_from_mask: value", "`label` already defines the classes"),
    ("images: '{id}.jpg'\nmasks: '{id}.png'\nlabel_from_mask: value\ncounterexamples: .", "only masks define classes"),
    ("folder: .\npatients: 'p[0-9]+'", "expected `none`, or a pattern with `{patient}`"),
    ("images: '{id}.png'\ntable: acdc.json\ncolumns: {patent: Id}", "did you mean"),
  ])
  func `invalid fields are rejected`(yaml: String, problem: String) {
    let message = message { _ = try settings(yaml) }
    #expect(message?.contains(problem) == true, "\(message ?? "")")
  }
}

@Suite struct PatternLayoutTests {
  /// Two views of each patient, with one mask for both, and a table with a row per patient.
  private func withClinic(_ body: (LesionFolder) throws -> Void) throws {
    try LesionFolder.with { set in
      try set.write(images: "Train/0N/0N_rest.png", masks: "Train/0N/0N_seg.png")
      try set.write(images: "Train/0N/0N_stress.png")
      try set.writeTable(header: "Id,Category,Weight", row: "N,C,N", more: ["7,benign,1"], to: "patients.csv")
      try body(set)
    }
  }

  private let clinic = """
    images: Train/{patient}/{patient}_{view}.png
    masks: Train/{patient}/{patient}_seg.png
    table: patients.csv
    columns: {patient: Id, label: Category}
    """

  @Test func `table of patients is joined, and masks are no images`() throws {
    try withClinic { set in
      let prepared = try set.folder.prepare(clinic)
      #expect(prepared.byName.count == 24)
      for (_, images) in prepared.splits {
        for index in 0..<images.count {
          let patient = images.patientNames[index]
          let number = try #require(Int(patient)) - 100
          #expect(images.names[index] == "\(patient)/\(patient)_\(images.viewNames[index]).png")
          #expect(images.className(of: index) == LesionFolder.label(number))
          #expect(images.mask(of: index) == LesionFolder.mask(number))
        }
      }
      #expect(
        prepared.hasWarning("Left out 1 of 13 rows of the table, whose images are absent, such as `7` in line 14"))
      #expect(prepared.summary.text.contains("  {view}     rest (12), stress (12)\n"), "\(prepared.summary.text)")
    }
  }

  @Test func `class whose images are all absent is named`() throws {
    try withClinic { set in
      #expect(try !set.folder.prepare(clinic).hasWarning("All images of"))
      try set.writeTable(header: "Id,Category,Weight", row: "N,C,N", more: ["7,cyst,1"], to: "patients.csv")
      #expect(try set.folder.prepare(clinic).hasWarning("`cyst` are absent"))
      let more = (10..<30).map { "\($0),cyst\($0),1" }
      try set.writeTable(header: "Id,Category,Weight", row: "N,C,N", more: more, to: "patients.csv")
      #expect(try set.folder.prepare(clinic).hasWarning("`cyst17` and 12 more are absent"))
    }
  }

  @Test func `views of a patient can be volumes`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        let mask = LesionFolder.mask(number, value: 1).map(Int16.init)
        for (shift, view) in ["rest", "stress"].enumerated() {
          let values = speckles(1024 + 2 * number + shift).suffix(1024).map(Int16.init)
          for (suffix, values) in [("", values), ("_seg", mask)] {
            let volume = SmallVolume(extents: [32, 32, 3], values: values + values + values)
            try set.folder.write(volume.file, to: LesionFolder.path("N/N_\(view)\(suffix).nii", number))
          }
        }
      }
      try set.writeTable(header: "Id,Category,Weight", row: "N,C,N", to: "patients.csv")
      let prepared = try set.folder.prepare(
        """
        images: "{patient}/{patient}_{view}.nii"
        masks: "{patient}/{patient}_{view}_seg.nii"
        table: patients.csv
        columns: {patient: Id, label: Category}
        """)
      #expect(prepared.account.size == "72 images of 12 patients")
      #expect(Set(prepared.sets.all.viewNames) == ["rest", "stress"])
      let slice = prepared.byName["101/101_stress.nii slice 2"]
      #expect(slice?.label == "malignant" && slice?.mask == LesionFolder.mask(1, value: 1))
    }
  }

  @Test func `files and rows that do not fit are counted or rejected`() throws {
    try withClinic { set in
      try set.writeImage(0, to: "Train/0200/0200_rest.png")
      try set.writeMask(0, to: "Train/0201/0201_seg.png")
      try set.writeImage(1, to: "Train/cover.png")
      let prepared = try set.folder.prepare(clinic)
      #expect(prepared.hasWarning("Left out images that have no row in the table: 1, such as `0200/0200_rest.png`"))
      #expect(prepared.hasWarning("There are masks but no images for 1 patient."))
      #expect(prepared.hasWarning("Ignored images that match no pattern: 1, such as `cover.png`"))
      let cases = [
        ("_{view}.png", "_{view}.jpg", "`images`: `{patient}/{patient}_{view}.jpg` matches no file"),
        ("_seg.png", "_gt.png", "`masks`: `{patient}/{patient}_gt.png` matches no file"),
        ("patient: Id, ", "", "no column matches a placeholder in the paths"),
        (
          "patient: Id, label: Category", "patient: Category", "no row matches the `{patient}` in the path of any image"
        ),
        ("{patient}/{patient}_seg", "*_seg", "In `images` and `masks`, give the same name"),
      ]
      for (old, new, problem) in cases {
        let message = set.folder.message(clinic.replacing(old, with: new))
        #expect(message?.contains(problem) == true, "\(message ?? "")")
      }
      try set.writeTable(header: "Id,Category", row: "N,C", more: ["100,malignant"], to: "patients.csv")
      #expect(set.folder.message(clinic)?.contains("line 14: `100` is already listed in line 2 with another") == true)
    }
  }

  @Test func `new images get the patterns of the training images`() throws {
    try withClinic { set in
      let data = try settings(clinic, in: set.url)
      let preprocessing = Preprocessing(data, format: try data.prepare(seed: 1).training.format)
      try set.write(images: "new/N/N_rest.png")
      try set.writeTable(header: "Id,Category", row: "N,C", to: "new/patients.csv")
      try set.writeMask(0, to: "new/100/100_seg.png")
      let path = set.url.appending(path: "new").path
      let lists = try [ImageList(paths: [path], for: preprocessing), ImageList(.init(path: path), for: preprocessing)]
      for images in try lists.map({ try preprocessing.read($0).images }) {
        #expect(images.patientNames == LesionFolder.numbers.map { "\(100 + $0)" })
        #expect(Set(images.viewNames) == ["rest"])
      }
      // A file that is taken for a mask gets no prediction, which must not go unnoticed.
      #expect(lists[0].omissions.contains { $0.text.contains("`100/100_seg.png`") }, "\(lists[0].omissions)")
      // The table is still joined on the names if an option states other patients.
      var separate = ExternalDataset(path: path)
      separate.patients = .eachFile
      let files = try preprocessing.labeledImages(of: separate)
      #expect(files.patientNames == [] && files.classIndices == LesionFolder.numbers.map { $0 % 2 })
      let pattern = try WildcardPattern("{patient}.png")
      let error = message {
        _ = try ImageList(paths: [path + "/a.jpg"], patients: .patterns([pattern]), for: preprocessing)
      }
      #expect(error?.contains("the pattern `{patient}.png` does not match") == true)
    }
  }

  @Test func `masks define the classes`() throws {
    try LesionFolder.with { set in
      try set.write(images: "images/N.png")
      for number in LesionFolder.numbers {
        try set.writeMask(number, to: LesionFolder.path("masks/N.png", number), value: UInt8(number % 3))
      }
      try set.writeImage(0, to: "images/both.png")
      try set.write(zip(LesionFolder.mask(0, value: 1), LesionFolder.mask(11, value: 2)).map(max), to: "masks/both.png")
      try set.writeImage(1, to: "images/unmasked.png")
      let lines = "images: images/{id}.png\nmasks: masks/{id}.png\nlabel_from_mask: "
      let names = ["100", "101", "102", "both"].map { "images/\($0).png" }
      let cases = [
        ("value", ["empty", "1", "2", nil]),
        ("presence", ["empty", "marked", "marked", "marked"]),
        ("presence\nrelevant: [2]", ["empty", "empty", "marked", "marked"]),
      ]
      for (rule, expected) in cases {
        let data = try settings(lines + rule, in: set.url)
        let prepared = try data.prepare(seed: 1)
        #expect(names.map { prepared.labels[$0] } == expected)
        #expect(prepared.hasWarning("Left out images without a mask, which would define their class: 1"))
        #expect(prepared.hasWarning("several values, since an image has one class: 1") == (rule == "value"))
        let external = try Preprocessing(data, format: prepared.training.format)
          .labeledImages(of: ExternalDataset(path: set.url.path))
        #expect(external.count == prepared.labels.count)
        #expect(external.names.firstIndex(of: names[2]).map(external.className) == expected[2])
      }
    }
  }

  @Test func `folder of masks is a class only if it is not described as masks`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png", masks: "masks/N.png")
      let line = "images: '{label}/*.png'"
      #expect(try set.folder.prepare(line + "\nmasks: masks").training.format.classes == ["benign", "malignant"])
      #expect(try set.folder.prepare(line).seriousWarnings.contains("12 images have at most 8 pixel values"))
      #expect(try set.folder.prepare(line + "\nclasses: [benign, masks]").byName.count == 18)
    }
  }

  /// As in BUS-UCLM.
  @Test func `table is joined on the name of the file, whose fields mean something else`() throws {
    try LesionFolder.with { set in
      for counter in ["000", "001"] {
        try set.write(images: "images/abN_\(counter).png", masks: "masks/abN_\(counter).png")
      }
      let others = LesionFolder.numbers.map { LesionFolder.path("abN_001.png;normal", $0) }
      try set.writeTable(header: "Image;Label", row: "abN_000.png;C", more: others, to: "list.csv")
      let prepared = try set.folder.prepare(
        "images: images/{patient}_{id}.png\nmasks: masks/{patient}_{id}.png\ntable: list.csv")
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 12)
      #expect(
        prepared.labels["images/ab101_000.png"] == "malignant" && prepared.labels["images/ab101_001.png"] == "normal")
      #expect(prepared.byName["images/ab101_001.png"]?.mask == LesionFolder.mask(1))
    }
  }

  @Test func `equal names are one patient in any folder`() throws {
    try LesionFolder.with { set in
      try set.write(images: "a/patientN.png")
      try set.write(images: "b/patientN.png")
      let summary = try set.folder.prepare("images: '{label}/{patient}.png'").summary
      #expect(summary.splits.reduce(0) { $0 + $1.patientCount } == 12)
    }
  }

  @Test func `splits come from the paths`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        try set.writeImage(number, to: LesionFolder.path("\(number < 8 ? "train" : "test")/N-C.png", number))
      }
      let names = try set.folder.prepare("images: '{split}/*-{label}.png'").names[.test]
      #expect(names == (8..<12).map { LesionFolder.path("test/N-C.png", $0) })
    }
  }

  @Test func `neighboring slices of a patient are no copies`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        for slice in 0..<3 {
          var pixels = zip(LesionFolder.mask(number), speckles(1024 + 9 * number).suffix(1024)).map { $0 / 2 + $1 / 4 }
          pixels[0] = UInt8(slice)
          try set.write(pixels, to: LesionFolder.path("C/N_\(slice).png", number))
        }
      }
      #expect(try set.folder.prepare("images: '{label}/{patient}_{slice}.png'").summary.grouping == nil)
    }
  }
}

/// Layouts of public datasets whose paths have several fields.
@Suite struct PathFieldTests {
  @Test func `folders of patients with views get the class from a table`() throws {
    try LesionFolder.with { set in
      for view in ["rest", "stress"] {
        try set.write(images: "Train/N/N_\(view).png", masks: "Train/N/N_\(view)_seg.png")
        try set.writeImage(0, to: "Test/200/200_\(view).png")
      }
      try set.writeTable(header: "Id,Category,Sex", row: "N,C,D", to: "patients.csv")
      let prepared = try set.folder.prepare(
        """
        images: Train/{patient}/{patient}_{view}.png
        masks: Train/{patient}/{patient}_{view}_seg.png
        table: patients.csv
        columns: {patient: Id, label: Category}
        """)
      #expect(prepared.account.size == "24 images of 12 patients")
      for view in ["rest", "stress"] {
        expectLesions(prepared, images: "N/N_\(view).png", count: 24)
      }
    }
  }

  @Test func `visits are joined to a table of their patients`() throws {
    try LesionFolder.with { set in
      for slice in 1...3 {
        try set.write(images: "AB_N_2010N/AB_N_2010N_\(slice).png", masks: "AB_N_2010N/AB_N_2010N_\(slice)_mask.png")
      }
      let rows = LesionFolder.numbers.map { LesionFolder.path("AB_N,D,\($0 < 6 ? "old" : "new"),N", $0) }
      try set.folder.write("Patient,grade,kind,age", rows, to: "data.csv")
      let prepared = try set.folder.prepare(
        """
        images: "{patient}_{id}/{patient}_{id}_{slice}.png"
        masks: "{patient}_{id}/{patient}_{id}_{slice}_mask.png"
        table: data.csv
        columns: {label: grade}
        """)
      #expect(prepared.account.size == "36 images of 12 patients")
      expectLesions(prepared, images: "AB_N_2010N/AB_N_2010N_2.png", label: "D", count: 36)
    }
  }

  @Test func `folders of classes can be in those of the patients`() throws {
    try LesionFolder.with { set in
      for view in ["ct", "mr"] {
        try set.write(images: "STS_N/\(view)/scan.png", masks: "STS_N/\(view)/scan_mask.png")
      }
      let yaml = "images: '{patient}/{label}/scan.png'\nmasks: '{patient}/{label}/scan_mask.png'"
      let prepared = try set.folder.prepare(yaml)
      #expect(prepared.account.size == "24 images of 12 patients")
      expectLesions(prepared, images: "STS_N/mr/scan.png", label: "mr", count: 24)
    }
  }

  @Test func `any field can be the class`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        let name = LesionFolder.path("set_N_C_\(["ax", "co", "sa"][number % 3])_t1.png", number)
        try set.writeImage(number, to: "images/\(name)")
        try set.writeMask(number, to: "masks/\(name)")
      }
      for (fields, label) in [("{label}_{plane}", "malignant"), ("{kind}_{label}", "co")] {
        let yaml = "images: images/set_{id}_\(fields)_t1.png\nmasks: masks/set_{id}_*.png"
        let image = try set.folder.prepare(yaml).byName["images/set_101_malignant_co_t1.png"]
        #expect(image?.label == label && image?.mask == LesionFolder.mask(1))
      }
    }
  }

  @Test func `folder of the mask can be the class`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        try set.writeImage(number, to: LesionFolder.path("images/r\(number / 4)/N.png", number))
        try set.writeMask(
          number, to: LesionFolder.path("outlines/C/N-1-disc.png", number))
      }
      let images = try set.folder.prepare("images: images/*/{id}.png\nmasks: outlines/{label}/{id}-1-disc.png").byName
      for number in LesionFolder.numbers {
        let image = images[LesionFolder.path("images/r\(number / 4)/N.png", number)]
        #expect(image?.label == LesionFolder.label(number) && image?.mask == LesionFolder.mask(number))
      }
    }
  }

  @Test func `letter before a patient's number can be the class`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        for slice in 0..<3 {
          try set.writeImage(number, to: "Case_\(number < 6 ? "N" : "P")0\(10 + number)_slice00\(slice).png")
        }
      }
      let prepared = try set.folder.prepare("images: 'Case_{label,[A-Z]}{patient}_slice{slice}.png'")
      #expect(prepared.summary.classes == ["N", "P"] && prepared.account.size == "36 images of 12 patients")
    }
  }

  @Test func `second table pairs masks whose names are not those of their images`() throws {
    try LesionFolder.with { set in
      try set.write(images: "images/scan-N.png")
      let rows = try LesionFolder.numbers.map { number in
        let path = "masks/x\(977 - 3 * number)y.png"
        try set.writeMask(number, to: path)
        return "scan-\(100 + number).png,\(path)\n"
      }
      try set.folder.write("Source,Outline\n" + rows.joined(), to: "outlines.csv")
      try set.writeTable(header: "filename,finding", row: "scan-N.png,C", to: "findings.csv")
      let lines = """
        images: images/{id}.png
        masks: masks/{mask}.png
        table: findings.csv
        columns: {id: filename, label: finding}
        mask_table: outlines.csv
        mask_columns: {mask: Outline
        """
      expectLesions(try set.folder.prepare(lines + ", id: Source}"), images: "images/scan-N.png")
      let withImageField = (lines + ", id: Source}").replacing("{id", with: "{image").replacing(" id:", with: " image:")
      #expect(try set.folder.prepare(withImageField).byName.values.allSatisfy { $0.mask != nil })
      #expect(set.folder.message(lines + "}")?.hasSuffix("specifies no column for a field of `images`") == true)

      // A mask with two rows is one mask.
      try set.folder.write("Source,Outline\n" + (rows + rows).joined(), to: "outlines.csv")
      #expect(try !set.folder.prepare(lines + ", id: Source}").hasWarning("Merged the masks"))
    }
  }

  @Test func `folder that is named like an image file is searched`() throws {
    try LesionFolder.with { set in
      try set.folder.write("", to: "series.dcm/1.dcm")
      #expect(try FileTree(below: set.url).files == ["series.dcm/1.dcm"])
    }
  }

  @Test func `one-hot columns are the label beside a known column in another case`() throws {
    try ImageFolder.withNoise(["1.png", "2.png"]) { folder in
      try folder.write("image,Split,cat,dog\n1.png,train,1,0\n2.png,test,0,1\n", to: "labels.csv")
      let manifest = try DatasetLister(settings("table: labels.csv", in: folder.url)).manifest()
      #expect(manifest.entries.map(\.label) == ["cat", "dog"])
    }
  }

  @Test func `collections with their own splits and masks can be the classes`() throws {
    try LesionFolder.with { set in
      for folder in ["challenge/train", "challenge/test", "atlas/train", "atlas/test"] {
        try set.write(images: "\(folder)/images/N.png", masks: "\(folder)/labels/N.png")
      }
      let yaml = "images: '{label}/{split}/images/{id}.png'\nmasks: '{label}/{split}/labels/{id}.png'"
      let prepared = try set.folder.prepare(yaml)
      expectLesions(prepared, images: "atlas/test/images/N.png", label: "atlas", count: 48)
      #expect(prepared.test.count == 24 && prepared.test.names.allSatisfy { $0.contains("/test/") })
    }
  }

  @Test(arguments: ["N", "N-D"])
  func `class of several words before numbers is read whole`(ending: String) throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        let breed = ["pit_bull", "pit_pony", "pug"][number % 3]
        try set.writeImage(number, to: LesionFolder.path("\(breed)_\(ending).png", number))
      }
      let prepared = try set.folder.prepare("images: '{label}_{id}.png'")
      #expect(prepared.training.format.classes == ["pit_bull", "pit_pony", "pug"])
    }
  }

  @Test func `a few odd names do not hide the class`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C_N-l.png")
      try set.write(images: "C_2N-r.png")
      for (number, name) in ["1-benign", "2-benign", "1-malignant"].enumerated() {
        try set.writeImage(number, to: "\(name)_\(number)-l.png")
      }
      let line = "images: '{label}_*.png'"
      #expect(try set.folder.prepare("\(line)\nclasses: [benign, malignant]").byName.count == 24)
    }
  }

  @Test func `folder of images beside smaller ones gets its annotations`() throws {
    try LesionFolder.with { set in
      for number in 0..<160 {
        let name = "\(LesionFolder.label(number))_\(number)"
        try set.writeImage(number % 12, to: "\(number < 156 ? "images" : "check_images")/\(name).png")
        try set.folder.write("0 0.5 0.5 0.25 0.25\n", to: "labels/\(name).txt")
      }
      try set.writeImage(0, to: "figures/workflow.png")
      let yaml = "images: 'images/{label}_*.png'\nannotations: labels"
      let images = try set.folder.prepare(yaml).byName
      #expect(images.count == 156 && images.values.allSatisfy { $0.mask != nil })
      try set.folder.write("0 0.5 0.5 0.25 0.25\nwrong\n", to: "labels/\(LesionFolder.label(0))_0.txt")
      let message = set.folder.message(yaml)
      #expect(message?.contains("line 2: expected a class number") == true, "\(message ?? "")")
    }
  }

  @Test func `colors of masks define the classes`() throws {
    try LesionFolder.with { set in
      try set.write(images: "images/N.png")
      for number in LesionFolder.numbers {
        let colors = LesionFolder.mask(number).flatMap { value -> [UInt8] in
          number < 6 ? [value, 0, 0] : [0, value, 0]
        }
        let mask = try PNGWriter.encode(colors, width: LesionFolder.side, height: LesionFolder.side, as: .rgb)
        try set.folder.write(mask, to: LesionFolder.path("masks/N.png", number))
      }
      let labels = try set.folder.prepare("images: images/{id}.png\nmasks: masks/{id}.png\nlabel_from_mask: value")
        .labels
      #expect(labels["images/100.png"] == "#ff0000" && labels["images/111.png"] == "#00ff00")
    }
  }

  @Test func `table of one folder is a doubt if it is joined to others with the same numbers`() throws {
    try LesionFolder.with { set in
      for name in ["set 1", "set 2"] {
        try set.write(images: "\(name)/N.png", masks: "\(name)/N_mask.png")
      }
      try set.writeTable(header: "number,class", row: "N,C", to: "labels of set 2.csv")
      let table = "table: labels of set 2.csv\ncolumns: {id: number, label: class}"
      let one = "images: set 2/{id}.png\nmasks: set 2/{id}_mask.png\n\(table)"
      expectLesions(try set.folder.prepare(one), images: "N.png")
      let both = "images: '*/{id,\\d+}.png'\n\(table)"
      #expect(try set.folder.prepare(both).misreadings.contains("get their label from one row: 24"))
    }
  }
}
