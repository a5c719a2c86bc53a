import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Testing

@Suite struct SeveralLabelsTests {
  enum Source: CaseIterable {
    case rowPerBox, nih, voc
  }

  private static let numbers = 100..<160
  private static let names = numbers.map { "JPEGImages/000\($0).png" }

  /// An infiltration covers 64 pixels, and a mass 256.
  private static func objects(_ number: Int) -> [(label: String, start: Int, side: Int)] {
    [(3, ("Infiltration", 0, 8)), (2, ("Mass", 16, 16)), (20, ("Hernia", 8, 4))].filter { number % $0.0 == 0 }.map(\.1)
  }

  private func write(_ source: Source, to folder: ImageFolder) throws {
    var boxes: [String] = []
    var lists: [String] = []
    for (number, name) in zip(Self.numbers, Self.names) {
      let objects = Self.objects(number)
      boxes += objects.map { "\(name),\($0.label),\($0.start),\($0.start),\($0.side),\($0.side)" }
      if objects.isEmpty, source == .rowPerBox { boxes.append("\(name),No Finding,,,,") }
      lists.append("\(name),\(objects.isEmpty ? "No Finding" : objects.map(\.label).joined(separator: "|")),\(number),")
      let elements = objects.map { label, start, side in
        """
        <object><name>\(label)</name><bndbox><xmin>\(start + 1)</xmin><ymin>\(start + 1)</ymin>
        <xmax>\(start + side)</xmax><ymax>\(start + side)</ymax></bndbox></object>
        """
      }
      if source == .voc {
        try folder.write("<annotation>\(elements.joined())</annotation>", to: "Annotations/000\(number).xml")
      }
    }
    if source == .rowPerBox { try folder.write("image,label,x,y,w,h", boxes, to: "boxes.csv") }
    guard source == .nih else { return }
    try folder.write("Image Index,Finding Labels,Patient ID,", lists, to: "Data_Entry_2017.csv")
    try folder.write(
      "Image Index,Finding Label,Bbox [x,y,w,h],,,", boxes.map { $0.replacing("Infiltration", with: "Infiltrate") },
      to: "BBox_List_2017.csv")
  }

  /// Returns the lines of `data` for the files of a source.
  private func description(of source: Source) -> String {
    switch source {
    case .rowPerBox: "table: boxes.csv\nlabels: all"
    case .nih:
      """
      table: Data_Entry_2017.csv
      columns: {image: Image Index, label: Finding Labels, patient: Patient ID}
      labels: all
      annotations: BBox_List_2017.csv
      """
    case .voc: "root: .\nimages: JPEGImages/*\nannotations: Annotations\nlabels: all"
    }
  }

  private func dataset(of label: String, _ settings: DatasetSettings) throws -> PreparedDataset {
    var settings = settings
    settings.label = label
    return try settings.prepare(seed: 1)
  }

  private func expectMasks(of label: String, area: Int, in dataset: PreparedDataset) {
    let images = dataset.sets.all
    let areas = Dictionary(
      uniqueKeysWithValues: (0..<images.count).map {
        (images.names[$0], [images.classIndices[$0], images.mask(of: .inside, image: $0).count { $0 }])
      })
    let expected = Self.numbers.map { Self.objects($0).contains { $0.label == label } ? [1, area] : [0, 0] }
    #expect(Self.names.map { areas[$0] } == expected)
    #expect(images.format.segments.count == 1 && images.format.backgroundClass == 0)
  }

  @Test(arguments: Source.allCases) func `labels have their own masks on one split`(source: Source) throws {
    try ImageFolder.withNoise(Self.names) { folder in
      try write(source, to: folder)
      var yaml = description(of: source)
      if source == .nih {
        #expect(try folder.prepare(yaml).seriousWarnings.contains("`label_aliases: {Infiltrate: LABEL}`"))
        yaml += "\nlabel_aliases: {Infiltrate: Infiltration}"
      }
      #expect(try folder.prepare(yaml).findings == ["Hernia", "Infiltration", "Mass"])
      let settings = try settings(yaml, in: folder.url)
      let both = try ["Infiltration", "Mass"].map { try dataset(of: $0, settings) }
      expectMasks(of: "Infiltration", area: 64, in: both[0])
      expectMasks(of: "Mass", area: 256, in: both[1])
      #expect(both[0].names == both[1].names && both[0].fileDigest == both[1].fileDigest)
      #expect(both[0].labelSummaries[0].omissionSentence?.contains("`Hernia` is left out: 3 ") == true)
    }
  }

  @Test func `boxes of a label must not center the crop`() throws {
    try ImageFolder.withNoise(Self.names) { folder in
      try write(.rowPerBox, to: folder)
      let message = folder.message("table: boxes.csv\nlabels: all\ncrop: {size: [30, 30], center: mask}")
      #expect(message?.contains("would reveal the label") == true)
    }
  }

  @Test(arguments: [
    ("", [30, 15]), ("uncertain_labels: positive", [30, 30]), ("label_values: {'': missing}", [15, 15]),
  ])
  func `blank and uncertain values of CheXpert mean what the study says`(field: String, counts: [Int]) throws {
    let paths = Self.numbers.map { "train/patient00\($0)/study1/view1_frontal.png" }
    try ImageFolder.withNoise(paths) { folder in
      let rows = zip(Self.numbers, paths).map {
        "CheXpert-v1.0-small/\($1),Female,68,,\(["1.0", "0.0", "-1.0", ""][$0 % 4]),\($0 % 3 == 0 ? "1.0" : "0.0")"
      }
      try folder.write("Path,Sex,Age,No Finding,Edema,Pleural Effusion", rows, to: "train.csv")
      let settings = try settings("table: train.csv\ncolumns: {image: Path}\nlabels: all\n\(field)", in: folder.url)
      #expect(try settings.prepare(seed: 1).findings == ["Edema", "Pleural Effusion"])
      let both = try ["Edema", "Pleural Effusion"].map { try dataset(of: $0, settings).sets }
      #expect([0, 1].map { index in both[0].all.classIndices.count { $0 == index } } == counts)
      #expect(Set(both[0].test.names).isSubset(of: both[1].test.names))
      #expect(both[0].distinctImages.digest == both[1].distinctImages.digest, "frozen features are shared")
    }
  }

  @Test(arguments: [("", "|", ""), ("", "; ", ""), ("", " ", ""), ("['", "', ' ", "']")])
  func `lists are read in each usual syntax`(start: String, separator: String, end: String) throws {
    try ImageFolder.withNoise(Self.names) { folder in
      let names = ["Edema", "Mass", "Nodule", separator == " " ? "Scar" : "Scar, old"]
      let rows = zip(Self.numbers, Self.names).map { number, file in
        let own = names.indices.filter { number >> $0 & 1 == 1 }.map {
          number == 114 ? names[$0].lowercased() : names[$0]
        }
        return "\(file),\"\(start)\(own.joined(separator: separator))\(end)\""
      }
      try folder.write("image,labels", rows, to: "t.csv")
      let line = start.isEmpty ? "label_separator: '\(separator.prefix(1))'" : ""
      let settings = try settings("table: t.csv\ncolumns: {label: labels}\nlabels: all\n\(line)", in: folder.url)
      #expect(try settings.prepare(seed: 1).findings == names)
      #expect(try dataset(of: "Mass", settings).sets.all.classIndices.reduce(0, +) == 30)
    }
  }

  @Test(arguments: 0..<6) func `any mixture of separators gives the same labels`(seed: UInt64) throws {
    try ImageFolder.withNoise(Self.names) { folder in
      var random = RandomGenerator(seed: seed)
      let separators = random.permutation(of: 5).map { ["|", "; ", ",", "/", " + "][$0] }
      let names = ["Edema", "Mass", "Pleural Effusion"]
      let rows = zip(Self.numbers, Self.names).map { number, file in
        let own = names.indices.filter { number >> $0 & 1 == 1 }.map { names[$0] }
        return "\(file),\"\(own.joined(separator: separators[random.uniform() < 0.2 ? 1 : 0]))\""
      }
      try folder.write("image,label", rows, to: "t.csv")
      let stated = separators.prefix(2).joined().filter { $0 != " " }
      let yaml = "table: t.csv\nlabels: all\nlabel_separator: '\(stated)'"
      let manifest = try DatasetLister(settings(yaml, in: folder.url)).manifest()
      #expect(manifest.labels == names && manifest.entries.count { $0.labels["Mass"] == .positive } == 30)
    }
  }

  @Test(arguments: [
    ["label", "mass;pleural effusion", "mass"], ["label", "Pleural_Effusion Mass", "Mass"],
    ["label", "Mass/Pleural Effusion", "Mass"], ["Pleural_Effusion", "x", ""],
    ["Mass,pleural effusion,diagnosis", "1,1,Mass", "1,0,Mass"], ["label,Mass", "Mass|Pleural Effusion,1", "Mass,1"],
  ])
  func `test set is read by the labels of the models`(lines: [String]) throws {
    try ImageFolder.withNoise(Self.names) { folder in
      try write(.rowPerBox, to: folder)
      let settings = try settings("table: boxes.csv\nlabels: all", in: folder.url)
      let model = Preprocessing(settings, format: try dataset(of: "Mass", settings).test.format)
      try folder.write("image,\(lines[0])", zip(Self.names, lines.dropFirst()).map { "\($0),\($1)" }, to: "new.csv")
      let shared = model.shared(byLabels: ["Mass", "Pleural Effusion"])
      let list = try ImageList(ExternalDataset(path: folder.url.appending(path: "new.csv").path), for: shared)
      let labels = try shared.read(list, allowsMismatch: false) { _ in }.labels
      #expect(labels.map { $0["Pleural Effusion"] == .positive } == [true, false])
    }
  }

  @Test func `what a table says in vain is named`() throws {
    try ImageFolder.withNoise(Self.names + ["right.png"]) { folder in
      func write(trainingSplit: String) throws {
        let rows = zip(Self.numbers, Self.names).map { number, file in
          let cells = [number % 2, number % 3 / 2, number % 9 / 4, number % 25, number / 2, number % 5].map(String.init)
          return ([file, "right.png", number < 140 ? trainingSplit : "test"] + cells).joined(separator: ",")
        }
        try folder.write("image,right,split,Mass,Edema,Scar,scanner_id,StudyInstanceUID,fold", rows, to: "t.csv")
      }

      try write(trainingSplit: "train")
      let text = try folder.prepare("table: t.csv\nlabels: all").summary.text
      #expect(text.contains("The column `right` names files that are not used"))
      #expect(text.contains("`Scar` is not a label"))
      try write(trainingSplit: "")
      #expect(folder.message("table: t.csv\nlabels: all")?.contains("line 2: column `split`") == true)
    }
  }

  @Test(arguments: ["#REF!", "2"]) func `damaged cell is named, and costs its label one image`(cell: String) throws {
    try ImageFolder.withNoise(Self.names) { folder in
      let label = "Age-related macular degeneration"
      let rows = zip(Self.numbers, Self.names).map { "\($1);\($0 % 2),0;\($0 == 101 ? cell : "\($0 % 3 / 2),0")" }
      try folder.write("image;Drusen;\(label)", rows, to: "t.csv")
      let yaml = "table: t.csv\nlabels: [Drusen, \(label)]"
      #expect(folder.message(yaml)?.contains("line 3: column `\(label)`: `\(cell)` is not") == true)
      let images = try dataset(of: label, settings("\(yaml)\nlabel_values: {'\(cell)': missing}", in: folder.url))
      #expect(
        images.sets.all.count == 59
          && images.account.rows.contains { $0.text.hasSuffix("\(cell.lowercased()) = missing") })
    }
  }

  @Test(arguments: [true, false]) func `nameless masks are shared only if healthy images have them`(areOrgans: Bool)
    throws
  {
    try ImageFolder.withNoise(Self.names) { folder in
      try write(.nih, to: folder)
      let masked = zip(Self.numbers, Self.names).filter { areOrgans || !Self.objects($0.0).isEmpty }
      try folder.write("image,x,y,w,h", masked.map { "\($1),2,2,9,9" }, to: "boxes.csv")
      var settings = try settings(description(of: .nih), in: folder.url)
      settings.annotations = folder.url.appending(path: "boxes.csv").path
      let images = try dataset(of: "Mass", settings).sets.all
      let expected = masked.filter { areOrgans || Self.objects($0.0).map(\.label) == ["Mass"] }
      #expect(zip(images.names, images.hasMask).filter(\.1).map(\.0).sorted() == expected.map(\.1))
      #expect(images.format.backgroundClass == (areOrgans ? nil : 0))
    }
  }

  @Test func `folders of COCO are splits, and one without annotations is left out`() throws {
    let paths = (Self.numbers.lowerBound..<170).map {
      "\($0 < 140 ? "train" : $0 < 160 ? "val" : "test")2017/000\($0).png"
    }
    try ImageFolder.withNoise(paths) { folder in
      try write(.voc, to: folder)
      let yaml = "images: '{split}/*'\nannotations: Annotations\nlabels: all"
      let sets = try dataset(of: "Mass", settings(yaml, in: folder.url)).sets
      #expect(sets.training.count == 40 && sets.all.count == 60)
    }
  }

  @Test func `only category of annotations is a label`() throws {
    let names = Self.numbers.map { "0\($0)_crop_\($0 % 3)" }
    try ImageFolder.withNoise(names.map { "data/\($0).png" }) { folder in
      let shape = #"{"label": "pit", "shape_type": "polygon", "points": [[4, 4], [20, 4], [15, 20]]}"#
      for name in names.prefix(25) {
        try folder.write(#"{"shapes": [\#(shape)], "imagePath": "\#(name).png"}"#, to: "label/\(name).json")
      }
      let yaml = "images: data/*\nannotations: label\nlabels: all"
      let images = try dataset(of: "pit", settings(yaml, in: folder.url)).sets.all
      #expect(images.format.classes == ["no pit", "pit"] && images.count == 60)
      #expect(images.hasMask == images.classIndices.map { $0 == 1 })
    }
  }
}
