import DatasetSources
import Datasets
import Demos
import Foundation
import Images
import Testing

/// Masks wherever public datasets have them.
@Suite struct MaskLayoutTests {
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
      let patterns = [images, masks].map { $0.replacing("C", with: "{label}").replacing("N", with: "{id}") }
      let prepared = try set.folder.prepare("root: .\nimages: '\(patterns[0])'\nmasks: '\(patterns[1])'")
      expectLesions(prepared, images: images)
    }
  }

  @Test func `several masks of an image are merged, and a mask without an image is ignored`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/images/C (N).png", masks: "C/mask/C (N)_mask.png")
      try set.writeMask(11, to: "benign/mask/benign (100)_mask_1.png")
      try set.writeMask(0, to: "benign/mask/benign (7)_mask.png")
      let prepared = try set.folder.prepare("images: '{label}/images/{id}.png'\nmasks: '{label}/mask/{id}_mask*.png'")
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
      let image = try #require(try set.folder.prepare("folder: .\nmasks: gt").byName["malignant/100.png"])
      #expect(image.mask == nil)
    }
  }

  @Test func `masks with other names are paired by a pattern`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png", masks: "segmentations/x9N.png")
      let prepared = try set.folder.prepare("images: '{label}/{id}.png'\nmasks: 'segmentations/x9{id}.png'")
      expectLesions(prepared, images: "C/N.png")
    }
  }

  @Test func `silhouettes with the same names in all classes are images`() throws {
    try LesionFolder.with { set in
      for number in LesionFolder.numbers {
        try set.writeMask(number, to: "\(LesionFolder.label(number))/\(number / 2).png")
      }
      let prepared = try set.folder.prepareByConvention()
      #expect(prepared.byName.count == 12 && !prepared.hasWarning("as masks do"))
    }
  }

  @Test func `class that looks like masks is read as a class, with a warning`() throws {
    try LesionFolder.with { set in
      try set.write(images: "photo/N.png", masks: "sketch/N.png")
      let prepared = try set.folder.prepareByConvention()
      #expect(prepared.byName.count == 24 && prepared.summary.classes == ["photo", "sketch"])
      let warning = "12 images have at most 8 pixel values, as masks do, such as `sketch/100.png`"
      #expect(prepared.seriousWarnings.contains(warning), "\(prepared.seriousWarnings)")
    }
  }

  @Test func `masks in the folder masks need a pattern if their suffix is unusual`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png", masks: "masks/C/N_roi.png")
      #expect(set.folder.message("folder: .")?.hasSuffix("Describe both by patterns in `images` and `masks`") == true)
      let prepared = try set.folder.prepare("images: '{label}/{id}.png'\nmasks: 'masks/{label}/{id}_roi.png'")
      expectLesions(prepared, images: "C/N.png")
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
      let prepared = try set.folder.prepare("folder: images\nmasks: \(folder)")
      #expect(prepared.training.format.hasSoftMasks)
      #expect(prepared.hasWarning("are used as weights"))
    }
  }
}

/// Classes and patients in the names of files.
@Suite struct NamePatternTests {
  @Test func `error for a pattern without a label shows the values of its fields`() throws {
    try LesionFolder.with { set in
      try set.write(images: "cxr/x_N_D.png", masks: "masks/x_N_D.png")
      let line = #"images: "cxr/x_{id}_{label}.png""#
      let masks = #"masks: "masks/x_{id}_{field1}.png""#
      let expected = [
        "set: the images have no labels. Add `{label}` to `images`, or a `table` with the labels, or `label_from_mask`",
        #"images: "cxr/x_{id}_{field1}.png""#,
        masks,
        "12 images, 12 with a mask:",
        "  {id}      12 values from 100 to 111 (1 each)",
        "  {field1}  0 (6), 1 (6)",
      ]
      let error = message { _ = try set.folder.prepare("\(expected[1])\n\(masks)") } ?? ""
      let lines = error.replacing(set.url.path, with: "set").components(separatedBy: "\n")
      #expect(lines == expected)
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

  @Test func `class can be the beginning of the name`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C_N.png")
      #expect(try set.folder.prepare("images: '{label}_*.png'").labels["malignant_101.png"] == "malignant")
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
      let table = "table: truth.csv\ncolumns: {image: image_id, label: melanoma}"
      let prepared = try set.folder.prepare("\(table)\nmasks: \(masks.prefix { $0 != "/" })")
      expectLesions(prepared, images: "resized_images/s_N.jpg", label: "D")
      #expect(prepared.hasWarning("Left out 2 of 14 rows of the table, whose images are absent, such as `s_900`"))

      let unmasked = try set.folder.prepare("\(table)\nimages: resized_images/*")
      #expect(unmasked.byName.count == 12 && unmasked.byName.values.allSatisfy { $0.mask == nil })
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
  func `table in another folder finds its images below the root`(path: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "scans/N.png")
      let rows = LesionFolder.numbers.map { LesionFolder.path("\(path),C\n", $0).replacing("SET", with: set.url.path) }
      try set.folder.write("filename,diagnosis\n" + rows.joined(), to: "lists/images.csv")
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
      let yaml = """
        images: "{patient}/{patient}_Image/{patient}.bmp"
        masks: "{patient}/{patient}_lesion/{patient}_lesion.bmp"
        table: cases.csv
        columns: {patient: Name, label: Diagnosis}
        """
      try set.folder.write("Name,Diagnosis,Note,Note\nd1,a,,\n", to: "cases.csv")
      #expect(set.folder.message(yaml)?.contains("unique column") == true)
      try set.writeTable(header: "Name,Diagnosis", row: "dN,C", more: [","], to: "cases.csv")
      expectLesions(try set.folder.prepare(yaml), images: "dN/dN_Image/dN.bmp")
    }
  }

  @Test func `column of masks may omit their folder`() throws {
    try LesionFolder.with { set in
      try set.write(images: "scans/caseN.png", masks: "scans/caseN_tumor.png")
      try set.writeMask(11, to: "scans/case100_other1.png")
      try set.writeTable(
        header: "CaseID,Image_filename,Has_mask,Mask_tumor_filename,Diagnosis,Classification",
        row: "N,caseN.png,yes,caseN_tumor.png,type N,C", to: "clinical.csv")
      let columns = "{image: Image_filename, mask: Mask_tumor_filename, label: Classification}"
      expectLesions(try set.folder.prepare("table: clinical.csv\ncolumns: \(columns)"), images: "scans/caseN.png")
    }
  }

  @Test(arguments: ["s_N,C", "s_N.png,C"])
  func `first row of a table without a header is an image`(row: String) throws {
    try LesionFolder.with { set in
      try set.write(images: "s_N.png", masks: "s_N_mask.png")
      try set.writeTable(header: nil, row: row, to: "list.csv")
      let table = "table: list.csv\ncolumns: {image: 1, label: 2}"
      expectLesions(try set.folder.prepare("\(table)\nmasks: ."), images: "s_N.png")
      #expect(try set.folder.prepare(table).byName.count == 12)
    }
  }

  @Test func `table of other properties does not replace folders of classes`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/sN.png")
      try set.writeTable(header: "name,age", row: "sN,N", to: "ages.csv")
      #expect(try set.folder.prepareByConvention().training.format.classes == ["benign", "malignant"])
    }
  }

  @Test func `several columns of labels are rejected with the line that trains them`() throws {
    try LesionFolder.with { set in
      try set.write(images: "N.png")
      try set.writeTable(header: "scan,Edema,Mass", row: "N.png,D,1", to: "findings.csv")
      let yaml = "table: findings.csv\ncolumns: {image: scan}"
      #expect(set.folder.message(yaml)?.hasSuffix("or `labels: [NAME, ...]` if each label has a column") == true)
      let manifest = try DatasetLister(settings("\(yaml)\nlabels: [Edema, Mass]", in: set.url)).manifest()
      #expect(manifest.labels == ["Edema", "Mass"])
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
    let data = try settings("folder: old\nmasks: old", in: set.url)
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
      var dataset = ExternalDataset(path: set.url.appending(path: "new/images.csv").path)
      dataset.maskFolder = set.url.appending(path: "new").path
      let images = try preprocessing.labeledImages(of: dataset) { warnings.append($0) }
      #expect(images.count == 11 && !images.hasMask.contains(false))
      try #require(warnings.count == 2, "\(warnings)")
      #expect(warnings[0].contains("Left out 1 of 13 rows"))
      #expect(warnings[1].contains("mask `101_gt.png`"))
    }
  }
}
