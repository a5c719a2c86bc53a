import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Labels are read as the study file says, and what is left out is counted.
@Suite struct LabelMeaningTests {
  private static let numbers = Array(0..<120)
  private static let paths = numbers.map { "images/\($0).png" }

  private func withTable(_ header: String, _ row: (Int) -> String, check: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      try folder.write("image,\(header)", Self.numbers.map { "\(Self.paths[$0]),\(row($0))" }, to: "t.csv")
      try check(folder)
    }
  }

  private func dataset(of label: String, _ yaml: String, in folder: ImageFolder) throws -> PreparedDataset {
    var settings = try settings(yaml, in: folder.url)
    settings.label = label
    return try settings.prepare(seed: 1)
  }

  private func square(side: Int) -> [UInt8] { (0..<1024).map { $0 / 32 < side && $0 % 32 < side ? 255 : 0 } }

  /// Returns the number of images whose mask has each area.
  private func maskAreas(in dataset: PreparedDataset) -> [Int: Int] {
    let areas = dataset.byName.values.compactMap { $0.mask?.count { $0 > 0 } }.filter { $0 > 0 }
    return Dictionary(grouping: areas, by: \.self).mapValues(\.count)
  }

  @Test func `spaces separate labels only if the study file says so, and otherwise are a doubt`() throws {
    try withTable("label") {
      [$0 < 60 ? "healthy" : "No Finding", "scab", "spot", "scab spot"][$0 % 4]
    } check: { folder in
      let unstated = try dataset(of: "scab", "table: t.csv\nlabels: [scab, spot]", in: folder)
      #expect(unstated.sets.all.classIndices.reduce(0, +) == 30)
      #expect(unstated.misreadings.contains(#"set `label_separator: " "`"#))
      let stated = try dataset(of: "scab", "table: t.csv\nlabels: [scab, spot]\nlabel_separator: ' '", in: folder)
      #expect(stated.sets.all.classIndices.reduce(0, +) == 60 && stated.seriousWarnings == "")
      #expect(!stated.labelSummaries.map(\.name).contains("Finding"))
    }
  }

  @Test func `value without a meaning is refused until it gets one`() throws {
    try withTable("Edema,Mass") {
      "\($0 % 3),\($0 % 2)"
    } check: { folder in
      #expect(folder.message("table: t.csv\nlabels: [Edema]")?.contains("line 4: column `Edema`: `2` is not") == true)
      let stated = try dataset(of: "Edema", "table: t.csv\nlabels: [Edema]\nlabel_values: {2: positive}", in: folder)
      #expect(stated.sets.all.classIndices.reduce(0, +) == 80)
    }
  }

  @Test func `image without a row in a joined table has no label, whatever the values mean`() throws {
    try withTable("patient") {
      "p\($0)"
    } check: { folder in
      let rows = (0..<90).map { "\(Self.paths[$0]),\($0 % 2 == 0 ? "1" : "n/a"),\($0 % 3 / 2)" }
      try folder.write("image,Edema,Mass", rows, to: "u.csv")
      let yaml = "table: [t.csv, u.csv]\nlabels: [Edema]\nlabel_values: {n/a: negative}"
      let classes = try dataset(of: "Edema", yaml, in: folder).sets.all.classIndices
      #expect(classes.count == 90 && classes.reduce(0, +) == 45)
    }
  }

  @Test func `list of labels has the same missing values as a column, and the same doubt about blanks`() throws {
    try withTable("label") {
      ["Edema", "Mass|Edema", "No Finding", "Mass", "unknown", ""][$0 % 6]
    } check: { folder in
      let unstated = try dataset(of: "Edema", "table: t.csv\nlabels: [Edema]", in: folder)
      #expect(unstated.sets.all.count == 100 && unstated.misreadings.contains("Blank cells"))
      let stated = try dataset(of: "Edema", "table: t.csv\nlabels: [Edema]\nlabel_values: {'': missing}", in: folder)
      #expect(stated.sets.all.count == 80 && !stated.seriousWarnings.contains("Blank cells"))
    }
  }

  /// The first 40 images have an object.
  @Test(arguments: [(40, 120), (80, 80)])
  func `unlisted images are negative only if the annotations list no negative ones`(listed: Int, used: Int) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let images = (0..<listed).map { #"{"id": \#($0), "file_name": "\#(Self.paths[$0])"}"# }.joined(separator: ",")
      let objects = (0..<40).map { #"{"image_id": \#($0), "category_id": 1, "bbox": [2, 2, 9, 9]}"# }
      try folder.write(
        """
        {"images": [\(images)], "annotations": [\(objects.joined(separator: ","))],
         "categories": [{"id": 1, "name": "Nodule"}]}
        """, to: "coco.json")
      let nodules = try dataset(of: "Nodule", "images: images/*.png\nannotations: coco.json\nlabels: all", in: folder)
      #expect(nodules.sets.all.count == used && nodules.sets.all.classIndices.reduce(0, +) == 40)
      #expect(nodules.seriousWarnings.contains("Left out images without annotations: 40") == (used < 120))
      #expect(nodules.account.omissions.contains { $0.contains("as having no objects: 80") } == (used == 120))
    }
  }

  /// The first 20 images have a box, the next 20 only a point, and the next 40 nothing. The rest were not annotated.
  @Test(arguments: ["cvat.xml", "studio.json", "boxes.csv"])
  func `object without an area is a label, and a skipped image has none`(file: String) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      func lines(_ count: Int, _ objects: [String], _ line: (String, String) -> String) -> [String] {
        (0..<count).map { line(Self.paths[$0], objects[min($0 / 20, objects.count - 1)]) }
      }
      let shapes = [
        #"<box label="Nodule" xtl="2" ytl="2" xbr="9" ybr="9"/>"#, #"<points label="Nodule" points="3,3"/>"#, "",
      ]
      let results = [
        #""result": [{"value": {"x": 9, "y": 9, "width": 30, "height": 30, "rectanglelabels": ["Mass", "Nodule"]}}]"#,
        #""result": [{"value": {"x": 9, "y": 9, "width": 1, "keypointlabels": ["Nodule"]}}]"#, #""result": []"#,
        #""result": []"#, #""result": [], "was_cancelled": true"#,
      ]
      let images = lines(80, shapes) { #"<image name="\#($0)" width="32" height="32">\#($1)</image>"# }
      let tasks = lines(120, results) { #"{"data": {"image": "\#($0)"}, "annotations": [{\#($1)}]}"# }
      let rows = lines(80, ["Nodule,2,2,9,9", "Nodule,,,,", "No finding,,,,"]) { "\($0),\($1)\n" }
      let texts = [
        "cvat.xml": "<annotations>\(images.joined())</annotations>", "studio.json": "[\(tasks.joined(separator: ","))]",
        "boxes.csv": "image,label,xmin,ymin,xmax,ymax\n" + rows.joined(),
      ]
      try folder.write(texts[file, default: ""], to: file)
      let nodules = try dataset(of: "Nodule", "images: images/*.png\nannotations: \(file)\nlabels: all", in: folder)
      #expect(nodules.sets.all.count == 80 && nodules.sets.all.classIndices.reduce(0, +) == 40)
      #expect(maskAreas(in: nodules).values.reduce(0, +) == 20)
      #expect(Set(nodules.labelSummaries.map(\.name)).isSubset(of: ["Mass", "Nodule"]))
    }
  }

  @Test(arguments: ["studio.json", "labelme"]) func `tag of an image is a label`(path: String) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let values = [#""x": 9, "y": 9, "width": 30, "height": 30, "rectanglelabels""#, #""choices""#]
      let tasks = Self.numbers.map { number in
        let result = number < 40 ? #"{"value": {\#(values[number / 20]): ["Nodule"]}}"# : ""
        return #"{"data": {"image": "\#(Self.paths[number])"}, "annotations": [{"result": [\#(result)]}]}"#
      }
      try folder.write("[\(tasks.joined(separator: ","))]", to: "studio.json")
      for number in Self.numbers {
        let box = number < 20 ? #"{"label": "Nodule", "points": [[2, 2], [9, 9]], "shape_type": "rectangle"}"# : ""
        let flags = #"{"Nodule": \#((20..<40).contains(number))}"#
        try folder.write(#"{"shapes": [\#(box)], "flags": \#(flags)}"#, to: "labelme/\(number).json")
      }
      let nodules = try dataset(of: "Nodule", "images: images/*.png\nannotations: \(path)\nlabels: all", in: folder)
      #expect(nodules.sets.all.count == 120 && nodules.sets.all.classIndices.reduce(0, +) == 40)
    }
  }

  @Test func `images that are not annotated are left out if others are tagged as normal`() throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      let values = [
        #""x": 9, "y": 9, "width": 30, "height": 30, "rectanglelabels": ["Nodule"]"#, #""choices": ["Normal"]"#,
      ]
      let tasks = (0..<60).map {
        #"{"data": {"image": "\#(Self.paths[$0])"}, "annotations": [{"result": [{"value": {\#(values[$0 / 30])}}]}]}"#
      }
      try folder.write("[\(tasks.joined(separator: ","))]", to: "a.json")
      let nodules = try dataset(of: "Nodule", "images: images/*.png\nannotations: a.json\nlabels: all", in: folder)
      #expect(nodules.sets.all.count == 60 && nodules.sets.all.classIndices.reduce(0, +) == 30)
    }
  }

  @Test(arguments: [("/home/a/photos", false), ("/home/b/batch2", true)])
  func `annotations that are ignored only for their folder cause a warning`(parent: String, isWarned: Bool) throws {
    try ImageFolder.withNoise(Self.numbers.map { "photos/\($0).png" }) { folder in
      let rows = (0..<60).map { "\($0 < 40 ? "/home/a/photos" : parent)/\($0).png,Nodule,2,2,9,9" }
      try folder.write("image,label,xmin,ymin,xmax,ymax", rows, to: "boxes.csv")
      let yaml = "root: .\nimages: photos/*.png\nannotations: boxes.csv\nlabels: all"
      let nodules = try dataset(of: "Nodule", yaml, in: folder)
      #expect(nodules.seriousWarnings.contains("their format does not fit: 20") == isWarned)
    }
  }

  @Test(arguments: [".", ","]) func `annotations in an unknown format cause a warning`(point: String) throws {
    try ImageFolder.withNoise(Self.numbers.map { "images/\($0).png" }) { folder in
      for number in 0..<60 {
        let line = "0 0.5 0.5 0.6 0.6".replacing(".", with: number < 20 ? point : ".")
        try folder.write(line, to: "labels/\(number).txt")
      }
      let objects = try dataset(of: "0", "images: images/*.png\nannotations: labels\nlabels: all", in: folder)
      #expect(objects.seriousWarnings.contains("their format does not fit: 20") == (point == ","))
    }
  }

  @Test func `mask of another hospital is not given to an image of the same name`() throws {
    let masks = (0..<10).map { "masks/a/\($0).png" } + (10..<20).map { "masks/b/\($0).png" }
    try ImageFolder.withNoise((0..<30).map { "a/\($0).png" } + masks) { folder in
      try folder.write("image,label", (0..<30).map { "a/\($0).png,\($0 % 2)" }, to: "t.csv")
      let settings = try settings("table: t.csv\nmasks: masks", in: folder.url)
      let manifest = try MaskAssignment(to: DatasetLister(settings).manifest(), settings).manifest
      #expect(manifest.entries.count { $0.mask != nil } == 10)
    }
  }

  @Test func `empty file of YOLO marks a negative image, and no file an unknown one`() throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      for number in 0..<80 {
        try folder.write(number < 40 ? "0 0.5 0.5 0.2 0.2" : "", to: "labels/\(number).txt")
      }
      let nodules = try dataset(of: "0", "images: images/*.png\nannotations: labels\nlabels: all", in: folder)
      #expect(nodules.sets.all.count == 80 && nodules.sets.all.classIndices.reduce(0, +) == 40)
    }
  }

  @Test func `test table is read by the column of the training table, in any case`() throws {
    try withTable("Pneumonia,Target") {
      "\($0 % 2),\($0 % 3 / 2)"
    } check: { folder in
      let yaml = "table: t.csv\ncolumns: {label: pneumonia}"
      let model = Preprocessing(try settings(yaml, in: folder.url), format: try folder.prepare(yaml).test.format)
      #expect(try model.labeledImages(at: folder.url.appending(path: "t.csv").path).classIndices.reduce(0, +) == 60)
    }
  }

  /// Equal digests let a study keep its results.
  @Test(arguments: ["columns: {label: Mass}", "labels: [Mass]"])
  func `digest changes with the patients and the views, but not with the names of patients`(labels: String) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      func digest(prefix: String = "p", patient: (Int) -> Int = { $0 / 2 }, view: (Int) -> Int = { $0 % 2 }) throws
        -> String
      {
        let rows = Self.numbers.map {
          let split = $0 < 72 ? "train" : $0 < 96 ? "val" : "test"
          return "\(Self.paths[$0]),\($0 / 4 % 2),\(split),\(prefix)\(patient($0)),v\(view($0))"
        }
        try folder.write("image,Mass,split,patient,view", rows, to: "t.csv")
        var settings = try settings("table: t.csv\n\(labels)", in: folder.url)
        settings.label = settings.labelPolicy?.names.first
        return try settings.prepare(seed: 1).sets.digest
      }
      let original = try digest()
      #expect(try digest(prefix: "q") == original)
      #expect(try digest(view: { ($0 + $0 / 2) % 2 }) != original)
      #expect(try digest(patient: { $0 / 4 * 2 + ($0 + 1) / 2 % 2 }) != original)
    }
  }

  @Test func `alias is found in any case, like a label`() throws {
    try withTable("label") {
      ["Mass", "lung_mass", "Edema", "Edema"][$0 % 4]
    } check: { folder in
      let yaml = "table: t.csv\nlabels: [Mass]\nlabel_aliases: {Lung Mass: Mass}"
      let masses = try dataset(of: "Mass", yaml, in: folder)
      #expect(masses.sets.all.classIndices.reduce(0, +) == 60)
    }
  }

  @Test(arguments: [("{-1: uncertain, '': negative}", false), ("{-1: negative}", true)])
  func `test of another table says which meanings it takes from the study`(values: String, isSaid: Bool) throws {
    try withTable("Edema,Mass") {
      "\(["-1", "0", "1", ""][$0 % 4]),\($0 % 2)"
    } check: { folder in
      let yaml = "table: t.csv\nlabels: [Edema]\nlabel_values: \(values)"
      let format = try dataset(of: "Edema", yaml, in: folder).test.format
      let model = Preprocessing(try settings(yaml, in: folder.url), format: format).shared(byLabels: ["Edema"])
      let list = try ImageList(ExternalDataset(path: folder.url.appending(path: "t.csv").path), for: model)
      #expect(list.omissions.contains { $0.text.contains("`-1` is read as negative") } == isSaid)
      #expect(list.obstacle?.hasPrefix("Blank cells") == true)
    }
  }

  @Test(arguments: ["ignore", "negative", "positive"], ["", "split: {folds: 3}"])
  func `uncertain labels are replaced only for training`(replacement: String, split: String) throws {
    try withTable("Edema,Mass") {
      "\($0 % 3 - 1),\($0 % 2)"
    } check: { folder in
      let yaml = "table: t.csv\nlabels: [Edema]\nuncertain_labels: \(replacement)\n\(split)"
      let all = try dataset(of: "Edema", yaml, in: folder).sets
      let uncertain = Set(Self.numbers.filter { $0 % 3 == 0 }.map { Self.paths[$0] })
      for sets in (0..<(split.isEmpty ? 1 : 3)).map({ all.fold($0, of: 3) }) {
        #expect(uncertain.isDisjoint(with: sets.test.names + sets.validation.names))
        let classes = zip(sets.training.names, sets.training.classIndices).filter { uncertain.contains($0.0) }.map(\.1)
        #expect(Set(classes) == ["negative": [0], "positive": [1]][replacement, default: []])
      }
    }
  }

  @Test func `uncertain item in a list is no label, and makes the unlisted ones uncertain`() throws {
    try withTable("label") {
      ["A|B", "", "uncertain", "A|?"][$0 % 4]
    } check: { folder in
      let manifest = try DatasetLister(
        settings("table: t.csv\nlabels: all\nlabel_values: {'?': missing}", in: folder.url)
      ).manifest()
      #expect(manifest.labels == ["A", "B"])
      #expect(manifest.entries.prefix(4).map { $0.labels["B"] } == [.positive, .negative, .uncertain, .missing])
    }
  }

  @Test func `class that has lost all its images is a warning`() throws {
    let paths = Self.numbers.map { ($0 == 0 ? "rare" : "\($0 < 90 ? "train" : "test")/\($0 % 2)") + "/\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      let warnings = try folder.prepare("folder: .").seriousWarnings
      #expect(warnings.contains("100 % of the images of `rare`"), "\(warnings)")
    }
  }

  @Test func `each label has mask files of its own`() throws {
    try withTable("Exudate,Hemorrhage") {
      "\($0 % 2),\($0 / 2 % 2)"
    } check: { folder in
      for number in Self.numbers {
        if number % 2 == 1 { try folder.write(square(side: 8), to: "masks/Exudate/\(number).png") }
        if number / 2 % 2 == 1 { try folder.write(square(side: 12), to: "masks/Hemorrhage/\(number).png") }
      }
      let yaml = "images: 'images/{id}.png'\nmasks: 'masks/{label}/{id}.png'\ntable: t.csv\nlabels: all"
      let both = try ["Exudate", "Hemorrhage"].map { try dataset(of: $0, yaml, in: folder) }
      #expect(both.map(maskAreas) == [[64: 60], [144: 60]] && both[0].sets.all.count == 120)
      let merged = try dataset(of: "Exudate", yaml.replacing("{label}", with: "{kind}"), in: folder)
      #expect(merged.seriousWarnings.contains("`{label}` in `masks`"))
    }
  }

  @Test(arguments: [0, 50, 97]) func `column that is not among the labels changes no mask`(percent: Int) throws {
    try withTable("mask,tumor,cyst,gradable") {
      ["masks/a.png,1,0", "masks/b.png,0,1", ",0,0"][$0 % 3] + ",\($0 * 100 < percent * 120 ? 1 : 0)"
    } check: { folder in
      try folder.write(square(side: 8), to: "masks/a.png")
      try folder.write(square(side: 12), to: "masks/b.png")
      let both = try ["tumor", "cyst"].map { try dataset(of: $0, "table: t.csv\nlabels: [tumor, cyst]", in: folder) }
      #expect(both.map(maskAreas) == [[64: 40], [144: 40]])
    }
  }

  @Test func `array has a column per label`() throws {
    try ImageFolder.withNoise([]) { folder in
      let images = NumPyWriter.npy(shape: [120, 32, 32], uint8: (0..<122_880).map { UInt8($0 * $0 / 7 % 251) })
      let labels = NumPyWriter.npy(shape: [120, 2], uint8: Self.numbers.flatMap { [UInt8($0 % 2), $0 < 40 ? 1 : 0] })
      try folder.write(NumPyWriter.npz([("images", images), ("labels", labels)]), to: "chest.npz")
      #expect(folder.message("npz: chest.npz")?.contains("set `labels: all`") == true)
      let yaml = "npz: chest.npz\nlabels: all\nlabel_aliases: {1: Mass}"
      let counts = try ["0", "Mass"].map { try dataset(of: $0, yaml, in: folder).sets.all.classIndices.reduce(0, +) }
      #expect(counts == [60, 40])
    }
  }

  /// One image is under 2 % of all, and of the common class.
  @Test(arguments: [(0, true), (119, false)])
  func `loss of more than 2 % of a class is a warning, and any loss is counted`(lost: Int, isWarning: Bool) throws {
    try withTable("label") {
      $0 < 20 ? "rare" : "common"
    } check: { folder in
      try folder.write("damaged", to: Self.paths[lost])
      let dataset = try prepareSkippingDamaged(folder)
      #expect(dataset.seriousWarnings.hasPrefix("5 % of the images of `rare` are left out") == isWarning)
      #expect(dataset.summary.unusableFiles.summary != nil)
    }
  }

  private func prepareSkippingDamaged(_ folder: ImageFolder) throws -> PreparedDataset {
    var settings = try settings("table: t.csv", in: folder.url)
    settings.skipsDamagedFiles = true
    return try settings.prepare(seed: 1)
  }

  @Test func `rows without an image are only counted, however many they are`() throws {
    try withTable("label") {
      "\($0 % 2)"
    } check: { folder in
      for path in Self.paths.prefix(90) {
        try FileManager.default.removeItem(at: folder.url.appending(path: path))
      }
      let dataset = try folder.prepare("table: t.csv")
      #expect(!dataset.seriousWarnings.lowercased().contains("left out"))
      #expect(dataset.account.omissions.map { $0.hasPrefix("Left out 90 of 120 rows") } == [true])
    }
  }

  /// Ages, counts with rare values, the numbers of 12 classes, and grades.
  @Test(arguments: [(40, 12, true), (0, 50, true), (0, 12, false), (6, 5, false)])
  func `integers are classes unless they are measurements`(lowest: Int, count: Int, areMeasured: Bool) throws {
    try withTable("label") {
      "\(lowest + $0 % count)"
    } check: { folder in
      #expect(folder.message("table: t.csv")?.contains("`label_threshold`") == (areMeasured ? true : nil))
    }
  }

  @Test func `classes are ordered only as the user lists them`() throws {
    try withTable("label") {
      ["mild", "none", "severe"][$0 % 3]
    } check: { folder in
      let listed = "table: t.csv\nclasses: [none, mild, severe]\n"
      let format = try folder.prepare(listed + "ordered: true").training.format
      #expect(format.areClassesOrdered == true && format.classes == ["none", "mild", "severe"])
      #expect(try folder.prepare(listed + "ordered: false").training.format.areClassesOrdered == nil)
      #expect(folder.message("table: t.csv\nordered: true")?.contains("needs `classes`") == true)
    }
  }
}
