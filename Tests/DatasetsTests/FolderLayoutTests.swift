import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

@Suite struct FolderLayoutTests {
  private func inFolder(_ paths: [String], _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { try body(ImageFolder($0.appending(path: "photos"), paths)) }
  }

  /// The paths of `count` images in each folder.
  private func images(_ folders: [String], _ count: Int = 3) -> [String] {
    folders.flatMap { folder in (0..<count).map { "\(folder)/\($0).jpg" } }
  }

  private func prepare(_ folder: ImageFolder, _ yaml: String = "") throws -> PreparedDataset {
    try folder.prepare("folder: .\n\(yaml)")
  }

  @Test func `folders are classes, and other files are ignored`() throws {
    try inFolder(images(["10", "9/2023/May", "9"])) { folder in
      let otherFiles = [
        ".DS_Store", "9/Thumbs.db", "10/notes.txt", "10/._0.jpg", "__MACOSX/10/0.jpg", "empty/.keep",
        "heatsweep-explain/photos-baseline-00/0.png", "9/@eaDir/0.jpg/SYNOPHOTO_THUMB_M.jpg", "@Recycle/old/0.jpg",
        "#recycle/0.jpg", "$RECYCLE.BIN/S-1-5-21/$R0.jpg", ".Trashes/501/0.jpg", "heatsweep-audit-a-b/0.png",
      ]
      for file in otherFiles {
        try folder.write("no image", to: file)
      }
      try folder.write(speckles(32 * 32), to: "cover.png")
      let prepared = try prepare(folder)
      #expect(prepared.training.format.classes == ["9", "10"])
      #expect(prepared.labels.values.count { $0 == "9" } == 6 && prepared.labels.count == 9)
      #expect(prepared.labels["9/2023/May/0.jpg"] == "9")
      let notes = prepared.summary.warnings.map(\.text)
      #expect(notes.contains("Ignored files that are not images: 1, such as `9/Thumbs.db`."), "\(notes)")
      #expect(notes.contains("Ignored images outside the folders of classes: 1, such as `cover.png`."), "\(notes)")
    }
  }

  @Test(arguments: [["train", "val", "test"], ["Training", "validation", "testing"], ["train", "valid", "test"]])
  func `folders of splits are recognized`(splits: [String]) throws {
    try inFolder(images(splits.flatMap { ["\($0)/cat", "\($0)/dog"] }, 1) + ["other/cat/0.jpg"]) { folder in
      let prepared = try prepare(folder)
      #expect(prepared.names[.training] == ["\(splits[0])/cat/0.jpg", "\(splits[0])/dog/0.jpg"])
      #expect(prepared.names[.validation] == ["\(splits[1])/cat/0.jpg", "\(splits[1])/dog/0.jpg"])
      #expect(prepared.names[.test] == ["\(splits[2])/cat/0.jpg", "\(splits[2])/dog/0.jpg"])
      #expect(prepared.hasWarning("Left out images outside the splits: 1, such as `other/cat/0.jpg`."))
    }
  }

  @Test func `folders of splits can be in those of the classes`() throws {
    try inFolder(images(["cat/Train", "dog/Train", "cat/Test", "dog/Test"])) { folder in
      let prepared = try prepare(folder)
      #expect(prepared.training.format.classes == ["cat", "dog"])
      #expect(prepared.names[.test]?.count == 6)
      #expect(prepared.names[.test]?.allSatisfy { $0.contains("/Test/") } == true)
    }
    // Not all images are in folders of splits, so that the description ignores these.
    try inFolder(images(["cat/train", "dog/train", "cat/test", "dog"])) { folder in
      let prepared = try folder.prepare("images: '{label}/*'")
      #expect(prepared.byName.count == 12)
      #expect(prepared.names[.test]?.allSatisfy { $0.hasPrefix("cat/test") } == false)
    }
  }

  /// Writes annotations as tools for object detection export them: a file in each folder.
  /// - Parameter objects: the image and the category of each object, the same in every folder.
  private func annotate(_ folder: ImageFolder, _ splits: [String], _ objects: [(image: Int, category: Int)]) throws {
    let names = ["eggs", "fertile", "infertile", "ruler"].enumerated().map { #"{"id": \#($0), "name": "\#($1)"}"# }
    let images = (0..<6).map { #"{"id": \#($0), "file_name": "\#($0).jpg", "width": 32, "height": 32}"# }
    let boxes = objects.map { #"{"image_id": \#($0), "category_id": \#($1), "bbox": [\#(4 * $1), 4, 4, 8]}"# }
    for split in splits {
      try folder.write(
        """
        {"images": [\(images.joined(separator: ","))], "annotations": [\(boxes.joined(separator: ","))],
         "categories": [\(names.joined(separator: ","))]}
        """, to: "\(split)/_annotations.coco.json")
    }
  }

  @Test func `annotated objects define the classes of images without folders`() throws {
    let splits = ["train", "valid", "test"]
    try inFolder(splits.flatMap { split in (0..<6).map { "\(split)/\($0).jpg" } }) { folder in
      // Image 4 has two classes, and image 5 no object.
      let objects = [(0, 1), (1, 2), (2, 1), (3, 2), (3, 2), (4, 1), (4, 2)]
      try annotate(folder, splits, objects)
      let lines = "images: '{split}/*'\nannotations: .\n"
      let prepared = try folder.prepare(lines)
      #expect(prepared.training.format.classes == ["fertile", "infertile"])
      #expect(Set(prepared.names[.test] ?? []) == Set((0..<4).map { "test/\($0).jpg" }))
      #expect(prepared.labels["train/3.jpg"] == "infertile")
      #expect(prepared.byName["train/3.jpg"]?.mask?.count { $0 != 0 } == 32)
      let notes = prepared.summary.warnings.map(\.text)
      #expect(notes.contains("Ignored images without annotated objects: 3, such as `test/5.jpg`."), "\(notes)")

      // Irrelevant objects do not define classes.
      try annotate(folder, splits, objects + [(0, 3), (2, 3), (5, 3)])
      let withRulers = try folder.prepare(lines + "irrelevant: [ruler]")
      #expect(withRulers.labels == prepared.labels)
      #expect(withRulers.byName["train/0.jpg"]?.mask?.count { $0 != 0 } == 32)
      let selected = try folder.prepare(lines + "classes: [infertile, fertile]")
      #expect(selected.labels == prepared.labels)

      // Masks can come from files.
      for split in splits {
        for number in 0..<6 {
          try folder.write((0..<32 * 32).map { UInt8($0 < 100 ? 255 : 0) }, to: "../masks/\(split)/\(number).png")
        }
      }
      let masked = try folder.prepare(lines + "classes: [fertile, infertile]\nmasks: ../masks\nirrelevant: [255]")
      #expect(masked.labels == prepared.labels)
      #expect(masked.byName["train/0.jpg"]?.mask?.count { $0 == 255 } == 100)
    }
    try inFolder(images(["cat", "dog"])) { folder in
      try annotate(folder, ["."], [(0, 1)])
      try folder.write(speckles(32 * 32), to: "../masks/cat/0.png")
      let message = message { _ = try prepare(folder, "annotations: .\nmasks: ../masks") }
      #expect(message?.contains("Remove `annotations`, which has no effect") == true, "\(message ?? "")")
    }
  }

  /// The layouts of Ultralytics and of Roboflow.
  @Test(arguments: [("images/SPLIT", "labels/SPLIT"), ("SPLIT/images", "SPLIT/labels")])
  func `datasets of YOLO are read with their splits, classes and boxes`(images: String, labels: String) throws {
    let paths = ["train", "val", "test"].flatMap { split in
      (0..<4).map { "\(images.replacing("SPLIT", with: split))/\(split.count)\($0).jpg" }
    }
    try inFolder(paths) { folder in
      for split in ["train", "val", "test"] {
        for number in 0..<4 {
          let text = "\(number % 2) 0.25 0.5 0.25 0.125\n"
          try folder.write(text, to: "\(labels.replacing("SPLIT", with: split))/\(split.count)\(number).txt")
        }
      }
      try folder.write("train: images/train\nval: images/val\nnc: 2\nnames: ['cat', 'dog']\n", to: "data.yaml")
      let yaml = "root: .\nimages: '\(images.replacing("SPLIT", with: "{split}"))/*'\nannotations: ."
      let survey = try DatasetSurvey(settings(yaml, in: folder.url))
      #expect(survey.classes == ["cat", "dog"] && survey.hasMasks && survey.definesSplits)
      let prepared = try folder.prepare(yaml)
      #expect(prepared.names[.test]?.count == 4 && prepared.labels[paths[1]] == "dog")
      #expect(prepared.byName[paths[1]]?.mask?.count { $0 != 0 } == 32)
      #expect(!prepared.summary.warnings.contains { $0.text.contains(".txt") })
    }
  }

  @Test func `validation images of Tiny ImageNet have their classes in a table`() throws {
    let training = ["n01443537", "n01629819"].flatMap { name in
      (0..<3).map { "train/\(name)/images/\(name)_\($0).JPEG" }
    }
    let others = (0..<4).map { "val/images/val_\($0).JPEG" } + ["test/images/test_0.JPEG"]
    try inFolder(training + others) { folder in
      let rows = (0..<4).map { "val_\($0).JPEG\t\($0 % 2 == 0 ? "n01443537" : "n01629819")\t0\t32\t44\t62\n" }
      try folder.write(rows.joined(), to: "val/val_annotations.txt")
      try folder.write("n01443537_0.JPEG\t0\t10\t63\t58\n", to: "train/n01443537/n01443537_boxes.txt")
      let lines = """
        images: ["{split}/{label}/images/*", "{split}/images/*"]
        table: val/val_annotations.txt
        columns: {image: 1, label: 2}
        """
      let prepared = try folder.prepare(lines)
      #expect(prepared.training.format.classes == ["n01443537", "n01629819"])
      #expect(prepared.labels["val/images/val_1.JPEG"] == "n01629819")
      // Those of the test are secret.
      #expect(prepared.names[.training]?.count == 6 && prepared.byName.count == 10)
      #expect(prepared.names[.test]?.allSatisfy { $0.hasPrefix("val/") } == true)
      #expect(prepared.hasWarning("Left out images that have no row in the table: 1, such as `test/images/test_0"))
    }
  }

  @Test func `augmented copies of a photograph are in one split`() throws {
    let patients = "patients: '{patient}_jpg.rf.*.jpg'"
    let copies = ["cat", "dog"].flatMap { name in
      (0..<8).flatMap { photograph in ["a1", "b2", "c3"].map { "\(name)/\(name)\(photograph)_jpg.rf.\($0).jpg" } }
    }
    try inFolder(copies) { folder in
      let prepared = try prepare(folder, patients)
      let photographs = prepared.names.values.map { names in Set(names.map { $0.split(separator: ".")[0] }) }
      #expect(photographs.map(\.count).reduce(0, +) == 16)
    }
    let splits = ["train", "val", "test"].flatMap { split in
      ["cat", "dog"].map { "\(split)/\($0)/\($0)1_jpg.rf.\(split).jpg" }
    }
    try inFolder(splits) { folder in
      let problem = message { _ = try prepare(folder, patients) }
      #expect(problem?.contains("images of patient `cat1` are in several splits") == true, "\(problem ?? "")")
    }
  }

  @Test func `missing folder of a split is replaced by images of another`() throws {
    try inFolder(images(["train/cat", "train/dog", "test/cat", "test/dog"])) { folder in
      let prepared = try prepare(folder)
      #expect(prepared.names[.test]?.allSatisfy { $0.hasPrefix("test/") } == true)
      #expect(prepared.names[.validation]?.allSatisfy { $0.hasPrefix("train/") } == true)
    }
    try inFolder(images(["train/cat", "train/dog", "val/cat", "val/dog"])) { folder in
      let prepared = try prepare(folder)
      #expect(prepared.names[.training]?.count == 6)
      #expect(prepared.names[.test]?.allSatisfy { $0.hasPrefix("val/") } == true)
    }
    try inFolder(images(["train/cat", "train/dog"])) { folder in
      let classes = try prepare(folder).training.format.classes
      #expect(classes == ["cat", "dog"])
    }
  }

  @Test func `validation images without a class are chosen again`() throws {
    try inFolder(images(["train/cat", "train/dog", "val/cat", "test/cat", "test/dog"])) { folder in
      let prepared = try prepare(folder)
      #expect(prepared.names[.test]?.count == 6)
      let validation = Set((prepared.names[.validation] ?? []).compactMap { prepared.labels[$0] })
      #expect(validation == ["cat", "dog"])
      #expect(
        prepared.summary.warnings.contains { $0.text.hasPrefix("The dataset's validation images lack the class `dog`") }
      )
    }
    try inFolder(images(["train/cat", "train/dog", "val/cat", "val/dog", "test/cat"])) { folder in
      #expect(
        message { _ = try prepare(folder) }?.hasSuffix(
          "no images of class `dog` in test; every split needs every class") == true)
    }
  }

  @Test func `class can have the name of a split`() throws {
    try inFolder(images(["train", "car"])) { folder in
      let classes = try prepare(folder).training.format.classes
      #expect(classes == ["car", "train"])
    }
  }

  @Test func `masks are not taken for images of a class`() throws {
    // The layout of a public dataset of ultrasound images.
    try inFolder(images(["benign", "malignant"])) { folder in
      let mask = (0..<32 * 32).map { UInt8($0 < 200 ? 255 : 0) }
      for name in ["benign", "malignant"] {
        for number in 0..<3 {
          try folder.write(mask, to: "\(name)/\(number)_mask.png")
        }
      }
      let prepared = try prepare(folder, "masks: .")
      #expect(prepared.byName.count == 6)
      #expect(prepared.byName["benign/1.jpg"]?.mask?.count { $0 == 255 } == 200)
    }
    // Only the folder `masks` contains masks; others are classes.
    try inFolder(images(["cat", "dog", "masks/cat", "masks/dog"])) { folder in
      let classes = try DatasetSurvey(settings("folder: .", in: folder.url)).classes
      #expect(classes == ["cat", "dog"])
    }
    try inFolder(images(["mask", "no mask"])) { folder in
      let classes = try prepare(folder).training.format.classes
      #expect(classes == ["mask", "no mask"])
    }
  }

  @Test func `links to images and folders are followed`() throws {
    try inTemporaryDirectory { outer in
      let archive = try ImageFolder(outer.appending(path: "archive"), images(["a", "b"]))
      let folder = try ImageFolder(outer.appending(path: "photos"), [])
      for number in 0..<3 {
        try folder.link("a/\(number).jpg", to: archive.url.appending(path: "a/\(number).jpg"))
      }
      try folder.link("b", to: archive.url.appending(path: "b"))
      // Must not lead to endless search.
      try folder.link("a/loop", to: folder.url)
      let labels = try prepare(folder, "classes: [a, b]").labels
      #expect(labels["b/0.jpg"] == "b" && labels["a/0.jpg"] == "a")
    }
  }

  @Test func `folders without classes are rejected`() throws {
    let expected = "expected a folder per class with images, such as PHOTOS/cat and PHOTOS/dog, found "
    let cases: [(paths: [String], found: String)] = [
      ([], "no images"),
      (["0.jpg", "1.jpg"], "images outside of folders"),
      (images(["cat"]), "only `cat`"),
    ]
    for (paths, found) in cases {
      try inFolder(paths) { folder in
        try folder.write("no image", to: "notes.txt")
        let path = folder.url.standardizedFileURL.path
        let message = message { _ = try prepare(folder) }?.replacingOccurrences(of: path, with: "PHOTOS")
        #expect(message?.hasPrefix("PHOTOS: \(expected)\(found). `heatsweep check FOLDER`") == true, "\(message ?? "")")
      }
    }
  }
}
