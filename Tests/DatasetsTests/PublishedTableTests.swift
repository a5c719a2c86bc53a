import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// Tables of public datasets, with a few rows in their original form.
@Suite struct PublishedTableTests {
  private func inFolder(_ paths: [String], _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { try body(ImageFolder($0, paths)) }
  }

  /// Sagawa et al., 2020.
  @Test func `metadata.csv of Waterbirds is read with its splits and groups`() throws {
    let names = (0..<12).map { "001.Black_footed_Albatross/Black_Footed_Albatross_00\($0 + 10)_18.jpg" }
    try inFolder(names) { folder in
      let rows = names.enumerated().map { number, name in
        "\(number + 1),\(name),\(number % 2),\(number / 2 % 3),\(number / 6),/b/bamboo_forest/000000\(number + 10).jpg"
      }
      try folder.write(
        "img_id,img_filename,y,split,place,place_filename\n" + rows.joined(separator: "\n"), to: "metadata.csv")
      let prepared = try folder.prepare("table: metadata.csv\ncolumns: {image: img_filename, label: y, group: place}")
      #expect(prepared.names[.training] == [names[0], names[1], names[6], names[7]])
      #expect(prepared.names[.validation] == [names[2], names[3], names[8], names[9]])
      #expect(prepared.training.format.classes == ["0", "1"])
      #expect(prepared.training.format.groups == ["0", "1"])
      #expect(try folder.conventionalSettings() == nil)
      let expected = """
        metadata.csv: missing columns `image` and `label`; the table has `img_id`, `img_filename`, `y`, `split`, \
        `place`, `place_filename`. Use these names in its header, or in a study file set \
        `columns: {image: NAME, label: NAME}`, or `labels: [NAME, ...]` if each label \
        has a column
        """
      #expect(folder.message("table: metadata.csv") == expected)
    }
  }

  /// Wang et al., 2017. The header has commas within names, and each line ends with one.
  @Test func `Data_Entry_2017.csv of NIH's chest X-rays is read`() throws {
    let names = (1...8).map { "0000000\($0)_000.png" }
    // The published archives have a folder each.
    try inFolder(names.enumerated().map { "images_00\($0 / 4 + 1)/images/\($1)" }) { folder in
      let findings = [
        "No Finding", "Effusion", "No Finding", "Effusion", "No Finding", "Effusion", "Effusion|Infiltration", "Hernia",
      ]
      let rows = zip(names, findings).enumerated().map { number, row in
        "\(row.0),\(row.1),0,\(number + 1),058Y,M,PA,2682,2749,0.143,0.143,"
      }
      try folder.write(
        """
        Image Index,Finding Labels,Follow-up #,Patient ID,Patient Age,Patient Gender,View \
        Position,OriginalImage[Width,Height],OriginalImagePixelSpacing[x,y],

        """ + rows.joined(separator: "\n") + "\n", to: "Data_Entry_2017.csv")
      let yaml = "table: Data_Entry_2017.csv\ncolumns: {image: Image Index, label: Finding Labels, patient: Patient ID}"
      let prepared = try folder.prepare(yaml + "\nclasses: [No Finding, Effusion]")
      #expect(prepared.labels["images_002/images/00000005_000.png"] == "No Finding")
      #expect(prepared.summary.excludedCount == 2)
      #expect(!prepared.summary.warnings.contains { $0.text.contains("no patient") })
      #expect(
        folder.message(yaml)
          == """
          Data_Entry_2017.csv line 8: the label `Effusion|Infiltration` lists several classes. To train a binary \
          classifier for each label, set `labels: all`. To keep \
          only images with a single class, list the classes, such as `classes: [Effusion, Hernia]`
          """
      )
    }
  }

  /// Tschandl et al., 2018.
  @Test func `HAM10000_metadata.csv is read with images in two folders`() throws {
    let ids = (0..<8).map { "ISIC_002741\($0)" }
    try inFolder(ids.enumerated().map { "HAM10000_images_part_\($0 / 4 + 1)/\($1).jpg" }) { folder in
      // Two lesions have two images.
      let lesions = ["0118", "2730", "0118", "2730", "1466", "2761", "5132", "1396"]
      let rows = zip(ids, lesions).enumerated().map { number, row in
        "HAM_000\(row.1),\(row.0),\(number % 2 == 0 ? "bkl" : "nv"),histo,80.0,male,scalp"
      }
      try folder.write(
        "lesion_id,image_id,dx,dx_type,age,sex,localization\n" + rows.joined(separator: "\n"),
        to: "HAM10000_metadata.csv")
      let yaml = "table: HAM10000_metadata.csv\ncolumns: {image: image_id, label: dx"
      let prepared = try folder.prepare(yaml + ", patient: lesion_id}")
      #expect(prepared.labels["HAM10000_images_part_2/ISIC_0027415.jpg"] == "nv")
      #expect(!prepared.summary.warnings.contains { $0.text.contains("lesion_id") })
      #expect(prepared.account.size == "8 images of 6 patients")
    }
  }

  /// Codella et al., 2018, and Combalia et al., 2019.
  @Test func `ground truth of ISIC has a column per class`() throws {
    let ids = (0..<8).map { "ISIC_002430\($0)" }
    try inFolder(ids.map { "ISIC2018_Task3_Training_Input/\($0).jpg" }) { folder in
      let rows = ids.indices.map { "\(ids[$0]),\($0 % 2 == 0 ? "1.0,0.0" : "0.0,1.0"),0.0,0.0,0.0,0.0,0.0" }
      // Spreadsheet programs may write rows of empty cells.
      let text = "image,MEL,NV,BCC,AKIEC,BKL,DF,VASC\n" + rows.joined(separator: "\n") + "\n,,,,,,,\n"
      try folder.write(text, to: "truth.csv")
      let prepared = try folder.prepare("table: truth.csv")
      #expect(prepared.training.format.classes == ["MEL", "NV"])
      #expect(prepared.labels["ISIC2018_Task3_Training_Input/ISIC_0024301.jpg"] == "NV")
      #expect(prepared.summary.screening == ColumnScreening())
      #expect(try DatasetSurvey(settings("table: truth.csv", in: folder.url)).classes == ["MEL", "NV"])

      // An image of two classes, and columns that need not be classes.
      try folder.write(text.replacing("1.0,0.0,0.0", with: "1.0,1.0,0.0"), to: "truth.csv")
      #expect(folder.message("table: truth.csv")?.contains("`labels: [NAME, ...]` if each label has a column") == true)
      let sexes = ids.indices.map { "\(ids[$0]),arm,\($0 % 2),\(1 - $0 % 2)\n" }
      try folder.write("image,place,male,female\n" + sexes.joined(), to: "truth.csv")
      #expect(folder.message("table: truth.csv")?.hasPrefix("truth.csv: missing column `label`; the table has") == true)
    }
  }

  /// Irvin et al., 2019: 1 is positive, 0 negative and -1 uncertain; other findings are not mentioned.
  @Test func `uncertain and missing labels of CheXpert are left out of its classes`() throws {
    let paths = (1...9).map { "train/patient0000\($0)/study1/view1_frontal.jpg" }
    try inFolder(paths) { folder in
      let labels = ["1.0", "0.0", "", "1.0", "0.0", "-1.0", "1.0", "0.0", ""]
      let rows = zip(paths, labels).map { "CheXpert-v1.0-small/\($0),Female,68,Frontal,AP,1.0,\($1)\n" }
      try folder.write("Path,Sex,Age,Frontal/Lateral,AP/PA,Edema,Pleural Effusion\n" + rows.joined(), to: "train.csv")
      let prepared = try folder.prepare(
        "table: train.csv\ncolumns: {image: Path, label: Pleural Effusion}\nclasses: [0.0, 1.0]")
      #expect(prepared.training.format.classes == ["0.0", "1.0"] && prepared.byName.count == 6)
      let warnings = prepared.summary.warnings.map(\.text)
      #expect(warnings.contains { $0.hasPrefix("Left out 2 images without a label, such as ") }, "\(warnings)")
    }
    // In CelebA, -1 is a class.
    let names = (0..<6).map { "\($0).jpg" }
    try inFolder(names) { folder in
      let rows = names.enumerated().map { "\($1),\($0 % 2 == 0 ? 1 : -1)\n" }
      try folder.write("image,label\n" + rows.joined(), to: "images.csv")
      #expect(try folder.prepare("table: images.csv").training.format.classes == ["-1", "1"])
    }
  }

  /// Shih et al., 2019. Several rows have a box each of the same image.
  @Test func `boxes of RSNA's pneumonia challenge are merged`() throws {
    let ids = (0..<8).map { "0004cfab-14fd-4e49-80ba-63a80b6bddd\($0)" }
    try inFolder(ids.map { "stage_2_train_images/\($0).png" }) { folder in
      let rows = ids.enumerated().map { number, id in
        number % 2 == 0 ? "\(id),,,,,0\n" : "\(id),2.0,3.0,10.0,5.0,1\n\(id),20.0,3.0,4.0,20.0,1\n"
      }
      let header = "patientId,x,y,width,height,Target\n"
      try folder.write(header + rows.joined(), to: "stage_2_train_labels.csv")
      let yaml = "table: stage_2_train_labels.csv\ncolumns: {image: patientId, label: Target}"
      let images = try folder.prepare(yaml).byName
      #expect(images.count == 8)
      let mask = (0..<32 * 32).map { pixel -> UInt8 in
        let (row, column) = (pixel / 32, pixel % 32)
        let isInFirst = row >= 3 && row < 8 && column >= 2 && column < 12
        let isInSecond = row >= 3 && row < 23 && column >= 20 && column < 24
        return isInFirst || isInSecond ? 1 : 0
      }
      #expect(images["stage_2_train_images/\(ids[1]).png"]?.mask == mask)
      #expect(images["stage_2_train_images/\(ids[0]).png"]?.mask == nil)
      #expect(try DatasetSurvey(settings(yaml, in: folder.url)).hasMasks)
      try folder.write(header + rows.joined() + "\(ids[1]),2.0,3.0,10.0,5.0,0\n", to: "stage_2_train_labels.csv")
      let problem = "line 14: `\(ids[1])` is already listed in line 3 with another `label`"
      #expect(folder.message(yaml)?.contains(problem) == true)
    }
  }

  @Test func `boxes in a table with masks are ignored`() throws {
    let names = (0..<8).map { "\($0).png" }
    try inFolder(names) { folder in
      let mask = (0..<32 * 32).map { UInt8($0 < 100 ? 1 : 0) }
      try folder.write(mask, to: "mask.png")
      let rows = names.enumerated().map { "\($1),mask.png,1,2,9,9,\($0 % 2)\n" }
      try folder.write("image,mask,xmin,ymin,xmax,ymax,label\n" + rows.joined(), to: "images.csv")
      #expect(try folder.prepare("table: images.csv").byName["0.png"]?.mask == mask)
    }
  }

  /// Deitsch et al., 2019. The table has no header, and its labels are the probabilities that a cell is defective.
  @Test func `labels.csv of ELPV is read with a threshold`() throws {
    let names = (1...8).map { "images/cell000\($0).png" }
    try inFolder(names) { folder in
      let labels = ["1.0", "0.0", "0.6666666666666666", "0.3333333333333333"]
      let rows = names.enumerated().map { "\($1)  \(labels[$0 % 4])                 \($0 < 4 ? "mono" : "poly")\n" }
      try folder.write(rows.joined(), to: "labels.csv")
      #expect(
        folder.message("table: labels.csv")
          == """
          labels.csv: the first row is not a header. Set the columns by their numbers, such as `columns: {image: 1, \
          label: 2}`
          """
      )
      let yaml = "table: labels.csv\ncolumns: {image: 1, label: 2}"
      #expect(
        folder.message(yaml)
          == """
          labels.csv: the labels are 4 different numbers, such as `0.3333333333333333`, and heatsweep has no \
          regression. Set `label_threshold` to divide them into two classes, or list the classes in `classes`
          """)
      let prepared = try folder.prepare(yaml + "\nlabel_threshold: 0.5")
      #expect(prepared.training.format.classes == ["below 0.5", "from 0.5"])
      #expect(prepared.labels[names[2]] == "from 0.5" && prepared.labels[names[3]] == "below 0.5")
      #expect(folder.message(yaml + "\nclasses: [\"0.0\", \"1.0\"]")?.contains("have too few images") == true)
    }
  }
}
