import DatasetSources
import Datasets
import Demos
import Foundation
import Images
import Testing

/// Expects that a dataset has exactly the images of a `LesionFolder`, each with its own mask and class.
private func expectLesions(
  _ prepared: PreparedDataset, images: String, label: String = "C", sourceLocation: SourceLocation = #_sourceLocation
) {
  let found = prepared.byName
  #expect(found.count == LesionFolder.numbers.count, "\(found.keys.sorted())", sourceLocation: sourceLocation)
  for number in LesionFolder.numbers {
    let image = found[LesionFolder.path(images, number)]
    let hasOwnMask = image?.mask == LesionFolder.mask(number)
    #expect(hasOwnMask, "\(number)", sourceLocation: sourceLocation)
    #expect(image?.label == LesionFolder.path(label, number), sourceLocation: sourceLocation)
  }
}

/// Masks wherever public datasets have them.
@Suite struct MaskRecognitionTests {
  @Test(arguments: [
    ("C/images/C (N).png", "C/mask/C (N)_mask.png"),
    ("repository/data/C/images/N.png", "repository/data/C/mask/N_mask.png"),
    ("C/caseN.png", "C/caseN_tumor.png"),
    ("C/img_N.png", "C/mask_N.png"),
    ("scans/C/N.png", "outlines/C/N.png"),
    ("C/N.png", "contours/N.png"),
    ("C/pN/image.png", "C/pN/mask.png"),
    ("C/N.jpg", "C/N.png"),
  ])
  func `masks are paired with their images and are no class`(images: String, masks: String) throws {
    try LesionFolder.with { set in
      try set.write(images: images, masks: masks)
      expectLesions(try set.survey(), images: images)
      guard images.hasPrefix("C/") else { return }
      expectLesions(try set.folder.prepare("folder: ."), images: images)
      let unmasked = try set.folder.prepare("folder: .\nmasks: none").byName
      #expect(unmasked.count == 12 && unmasked.values.allSatisfy { $0.mask == nil })
    }
  }

  @Test func `several masks of an image are merged, and a mask without an image is ignored`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/images/C (N).png", masks: "C/mask/C (N)_mask.png")
      try set.writeMask(11, to: "benign/mask/benign (100)_mask_1.png")
      try set.writeMask(0, to: "benign/mask/benign (7)_mask.png")
      let prepared = try set.survey()
      let united = zip(LesionFolder.mask(0), LesionFolder.mask(11)).map { max($0, $1) }
      #expect(prepared.byName["benign/images/benign (100).png"]?.mask == united)
      #expect(prepared.byName.count == 12)
      #expect(prepared.hasWarning("Merged the masks of 1 image with more than one mask."))
      #expect(prepared.hasWarning("Ignored masks that match no image"))
      #expect(prepared.hasWarning(": 1, such as `benign/mask/benign (7)_mask.png`"))
    }
  }

  @Test func `mask does not go to an image with the same name in another class`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png", masks: "gt/C/N.png")
      try FileManager.default.moveItem(
        at: set.url.appending(path: "benign/100.png"), to: set.url.appending(path: "malignant/100.png"))
      let image = try #require(try set.survey().byName["malignant/100.png"])
      #expect(image.mask == nil)
    }
  }

  @Test func `folder of masks with other names is no class`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png", masks: "segmentations/x9N.png")
      #expect(try set.survey().training.format.classes == ["benign", "malignant"])
    }
  }

  @Test func `silhouettes with the same names in all classes are images`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        try set.writeMask(number, to: "\(LesionFolder.label(number))/\(number / 2).png")
      }
      #expect(try set.survey().byName.count == 12)
    }
  }

  @Test func `listed class is not taken for masks`() throws {
    try LesionFolder.with { set in
      try set.write(images: "photo/N.png", masks: "sketch/N.png")
      #expect(set.folder.message("folder: .")?.contains("list all classes in `classes`") == true)
      #expect(try set.folder.prepare("folder: .\nclasses: [photo, sketch]").byName.count == 24)
    }
  }

  @Test func `folder masks beside the classes is used`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png", masks: "masks/C/N_roi.png")
      expectLesions(try set.folder.prepare("folder: ."), images: "C/N.png")
      expectLesions(try set.folder.prepare("folder: .\nmasks: auto"), images: "C/N.png")
      expectLesions(try set.folder.prepare("folder: .\nmasks: masks"), images: "C/N.png")
    }
  }

  @Test func `search without masks is rejected`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png")
      #expect(set.folder.message("folder: .\nmasks: auto")?.contains("no file looks like a mask") == true)
    }
  }

  @Test(arguments: ["masks", "gaze"])
  func `fading masks are weights`(folder: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "images/C/N.png")
      for number in LesionFolder.numbers {
        let weights = LesionFolder.distances(number).map { (distance: Double) in UInt8(255 * exp(-pow(distance / 6, 2)))
        }
        try set.write(weights, to: LesionFolder.path("\(folder)/C/N.png", number))
      }
      let prepared = try set.survey()
      #expect(prepared.training.format.hasSoftMasks)
      #expect(prepared.hasWarning("are used as weights"))
    }
  }
}

/// Classes and patients in the names of files.
@Suite struct NamePatternTests {
  @Test func `only candidate for the class is taken, unless it describes the patient`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C_N.png")
      #expect(try set.survey().labels["malignant_101.png"] == "malignant")
      #expect(try !DatasetSurvey(folder: set.url.path).needsChoice)
    }
    try LesionFolder.with { set in
      try set.write(images: "N.png")
      try set.writeTable(header: "scan,sex,weight", row: "N.png,D,N", to: "patients.csv")
      #expect(try DatasetSurvey(folder: set.url.path).needsChoice)
    }
  }

  @Test func `error offers the line that takes the class from the name`() throws {
    try LesionFolder.with { set in
      try set.write(images: "cxr/x_N_D.png", masks: "masks/x_N_D.png")
      let line = #"images: "cxr/x_{id}_{label}.png""#
      let masks = #"masks: "masks/x_{id}_{field1}.png""#
      let expected = [
        "set: the class is not clear: no field is `label`",
        #"images: "cxr/x_{id}_{field1}.png""#,
        masks,
        "12 images, 12 with a mask:",
        "  {id}      12 values from 100 to 111 (1 each)",
        "  {field1}  0 (6), 1 (6)",
        "Each of these could be the class. To choose one, add the lines below it to `data` in the study file:",
        "  {field1}: 0 (6), 1 (6)",
        "      \(line)",
      ]
      let error = message { _ = try set.folder.prepare("\(expected[1])\n\(masks)") } ?? ""
      let lines = error.replacing(set.url.path, with: "set").components(separatedBy: "\n")
      #expect(lines.dropLast() == expected[...])
      #expect(lines.last?.hasSuffix("set `label_from_mask: value`.") == true)
      expectLesions(try set.folder.prepare("\(line)\n\(masks)"), images: "cxr/x_N_D.png", label: "D")
    }
  }

  @Test func `pattern finds the patients and the classes in the names`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        try set.writeImage(number, to: "ab\(number / 2)-\(number)-\(number < 6 ? "ill" : "well").png")
      }
      let prepared = try set.folder.prepare("images: '{patient}-{id}-{label}.png'")
      #expect(prepared.training.format.classes == ["ill", "well"])
      #expect(prepared.training.patientNames == prepared.training.names.map { String($0.prefix(3)) })
    }
  }

  @Test func `files are selected by their paths`() throws {
    try LesionFolder.with { set in
      try set.write(images: "cxr/a_N_D.png", masks: "masks/a_N_D.png")
      try set.write(images: "cxr/b_N_D.png", masks: "masks/b_N_D.png")
      let yaml = "images: 'cxr/b_{id}_{label}.png'\nmasks: 'masks/b_{id}_*.png'"
      expectLesions(try set.folder.prepare(yaml), images: "cxr/b_N_D.png", label: "D")
    }
  }
}

/// Tables that are matched with the files beside them.
@Suite struct TableMatchingTests {
  @Test(arguments: ["resized_masks/s_N_segmentation.png", "outlines/s_N.png"])
  func `absent images are counted and left out`(masks: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "resized_images/s_N.jpg", masks: masks)
      // The mask of an absent image must not stand in for it.
      try set.writeMask(0, to: masks.replacing("N", with: "900"))
      try set.writeTable(header: "image_id,melanoma\ns_900,0", row: "s_N,D", more: ["s_901,1"], to: "truth.csv")
      let prepared = try set.survey()
      expectLesions(prepared, images: "resized_images/s_N.jpg", label: "D")
      #expect(prepared.hasWarning("Left out 2 of 14 rows of the table, whose images are absent, such as `s_900`"))

      let unmasked = try set.folder.prepare("table: truth.csv\ncolumns: {image: image_id, label: melanoma}")
      #expect(unmasked.byName.values.allSatisfy { $0.mask == nil })
    }
  }

  @Test func `numbers match names with zeros in front`() throws {
    try LesionFolder.with { set in
      try set.write(images: "00N.png")
      try set.writeTable(header: "image,label", row: "N,D", to: "images.csv")
      let labels = try set.folder.prepare("table: images.csv").labels
      #expect(labels.count == 12 && labels["00103.png"] == "1")
    }
  }

  @Test func `error for a single class counts the absent images`() throws {
    try LesionFolder.with { set in
      try set.writeImage(0, to: "100.png")
      try set.writeTable(header: "image,label", row: "N.png,D", to: "images.csv")
      #expect(set.folder.message("table: images.csv")?.contains("found 1: `0`. Left out 11 of 12 rows") == true)
    }
  }

  @Test(arguments: ["../scans/N.png", "SET/scans/N.png"])
  func `folder with only a table names the line that finds its images`(path: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "scans/N.png")
      let rows = LesionFolder.numbers.map { LesionFolder.path("\(path),C\n", $0).replacing("SET", with: set.url.path) }
      try set.folder.write("filename,diagnosis\n" + rows.joined(), to: "lists/images.csv")
      let error = message { _ = try DatasetSurvey(folder: set.url.path + "/lists") } ?? ""
      #expect(error.contains("images.csv: the table is not beside") && error.contains("root: FOLDER}`"), "\(error)")
      let columns = "columns: {image: filename, label: diagnosis}"
      let labels = try set.folder.prepare("table: lists/images.csv\nroot: .\n\(columns)").labels
      #expect(labels.count == 12 && labels["scans/101.png"] == "malignant")
    }
  }

  @Test func `table without any existing image is rejected`() throws {
    try LesionFolder.with { set in
      try set.writeTable(header: "image,label", row: "N.png,C", to: "images.csv")
      #expect(set.folder.message("table: images.csv") == "images.csv line 2: column `image`: file not found: `100.png`")
    }
  }

  @Test func `table names the folders of cases`() throws {
    try LesionFolder.with { set in
      try set.write(images: "dN/dN_Image/dN.bmp", masks: "dN/dN_lesion/dN_lesion.bmp")
      try set.folder.write("", to: "cases.xlsx")
      let lines = set.surveyError()
      #expect(lines.contains(#"masks: "{patient}/{patient}_lesion/{patient}_lesion.bmp""#), "\(lines)")
      #expect(lines.last == "If the workbook `cases.xlsx` has the classes, save it as CSV in the same folder.")
      try set.folder.write("Name,Diagnosis,Note,Note\nd1,a,,\n", to: "cases.csv")
      let last = set.surveyError().last ?? ""
      #expect(last.hasPrefix("If the table `cases.csv` has the classes") && last.contains("unique column"), "\(last)")
      try set.writeTable(header: "Name,Diagnosis", row: "dN,C", more: [","], to: "cases.csv")
      expectLesions(try set.survey(), images: "dN/dN_Image/dN.bmp")
    }
  }

  @Test func `column of masks is found by its name and its cells`() throws {
    try LesionFolder.with { set in
      try set.write(images: "scans/caseN.png", masks: "scans/caseN_tumor.png")
      try set.writeMask(11, to: "scans/case100_other1.png")
      try set.writeTable(
        header: "CaseID,Image_filename,Has_mask,Mask_tumor_filename,Diagnosis,Classification",
        row: "N,caseN.png,yes,caseN_tumor.png,type N,C", to: "clinical.csv")
      expectLesions(try set.survey(), images: "scans/caseN.png")
    }
  }

  @Test(arguments: ["s_N,C", "s_N.png,C"])
  func `first row of a table without a header is an image`(row: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "s_N.png", masks: "s_N_mask.png")
      try set.writeTable(header: nil, row: row, to: "list.csv")
      expectLesions(try set.survey(), images: "s_N.png")
      #expect(try set.folder.prepare("table: list.csv\ncolumns: {image: 1, label: 2}").byName.count == 12)
    }
  }

  @Test func `table of other properties does not replace folders of classes`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/sN.png")
      try set.writeTable(header: "name,age", row: "sN,N", to: "ages.csv")
      #expect(try set.survey().training.format.classes == ["benign", "malignant"])
    }
  }

  @Test func `several columns of labels are rejected with the line that trains all`() throws {
    try LesionFolder.with { set in
      try set.write(images: "N.png")
      try set.writeTable(header: "scan,Edema,Mass", row: "N.png,D,1", to: "findings.csv")
      let expected = """
        set/findings.csv line 3: the image has the labels `Edema` and `Mass`. To train a binary classifier for each \
        label, set `labels: all`
        """
      #expect(set.folder.message("table: findings.csv\ncolumns: {image: scan}") == String(expected.dropFirst(4)))
      #expect(try DatasetSurvey(folder: set.url.path).name.contains("column `Edema`"))
    }
  }
}

/// External test sets in the same layouts.
@Suite struct ExternalLayoutTests {
  /// The preprocessing of a model that was trained on the folder `old`, whose masks have the value 1.
  private func preprocessing(_ set: LesionFolder) throws -> Preprocessing {
    for number in LesionFolder.numbers {
      try set.writeImage(number, to: LesionFolder.path("old/D/N.png", number))
      try set.writeMask(number, to: LesionFolder.path("old/D/N_mask.png", number), value: 1)
    }
    let data = try settings("folder: old\nmasks: auto", in: set.url)
    return Preprocessing(data, format: try data.prepare(seed: 1).training.format)
  }

  @Test func `selected files have their masks, whatever the mask values of the training images`() throws {
    try LesionFolder.with { set in
      let preprocessing = try preprocessing(set)
      try set.write(images: "cxr/b_N_D.png", masks: "masks/b_N_D.png")
      var dataset = ExternalDataset(path: set.url.path)
      dataset.layout = DatasetLayout(
        root: set.url.path, images: [try WildcardPattern("cxr/b_{id}_{label}.png")],
        masks: try WildcardPattern("masks/b_{id}_*.png"))
      let images = try preprocessing.labeledImages(of: dataset)
      #expect(images.names == LesionFolder.numbers.map { LesionFolder.path("cxr/b_N_D.png", $0) })
      #expect(images.classIndices == LesionFolder.numbers.map { $0 % 2 })
      for number in LesionFolder.numbers {
        #expect(images.mask(of: .inside, image: number) == LesionFolder.mask(number).map { $0 != 0 })
      }
    }
  }

  @Test func `absent images and images with unusable masks are left out and named`() throws {
    try LesionFolder.with { set in
      let preprocessing = try preprocessing(set)
      try set.write(images: "new/N.png", masks: "new/N_gt.png")
      try set.folder.write("no image", to: "new/101_gt.png")
      try set.writeTable(header: "image,label", row: "N.png,D", more: ["9.png,0"], to: "new/images.csv")
      var warnings: [String] = []
      let images = try preprocessing.labeledImages(at: set.url.appending(path: "new").path) { warnings.append($0) }
      #expect(images.count == 11 && !images.hasMask.contains(false))
      try #require(warnings.count == 2, "\(warnings)")
      #expect(warnings[0].contains("Left out 1 of 13 rows"))
      #expect(warnings[1].contains("mask `101_gt.png`"))
    }
  }
}
