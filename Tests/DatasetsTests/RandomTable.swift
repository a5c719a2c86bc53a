import DatasetSources
import Foundation
import Images
import Randomness

/// A folder of images with a table, as a user might have written them, and the truth about each image.
struct RandomTable {
  /// The way in which the table states the labels.
  enum Form: CaseIterable {
    case classes, lists, columns
  }

  struct Image {
    let id: String
    let path: String
    let patient: Int
    let study: Int

    /// The class, or the findings; `nil` if the table does not say.
    let labels: Set<String>?

    let split: DatasetSplit?
  }

  private(set) var form = Form.classes
  private(set) var images: [Image] = []

  /// The text of the table.
  private(set) var text = ""

  /// The lines of `data` that describe the table.
  var description: String {
    (["table: table.csv", "columns: {\(columnEntries.joined(separator: ", "))}"] + labelLines).joined(separator: "\n")
  }

  private var columnEntries: [String] = []
  private var labelLines: [String] = []

  /// The classes or the findings.
  private(set) var names: [String] = []

  /// Whether the images are numbered from 1, and a column has other such numbers, as those of the rows are.
  private var areNumbered = false

  private var random: RandomGenerator

  init(seed: UInt64) {
    random = RandomGenerator(seed: seed)
    form = one(of: Form.allCases)
    names = Array(
      one(of: [
        ["Edema", "Mass", "Pleural Effusion"], ["scab", "rust", "mildew"], ["A", "B", "C"], ["Riss", "Pore", "Delle"],
      ]).prefix(one(of: [2, 3])))
    generateImages()
    writeTable()
  }

  private mutating func one<Value>(of values: [Value]) -> Value {
    values[random.uniform(below: values.count)]
  }

  private mutating func chance(_ probability: Double) -> Bool {
    random.uniform() < probability
  }

  private mutating func shuffled<Value>(_ values: [Value]) -> [Value] {
    random.permutation(of: values.count).map { values[$0] }
  }

  private mutating func generateImages() {
    let counts = one(of: [[1], [1, 2], [2], [1, 2, 3, 4]])
    let folder = one(of: ["images", "", "upload_UPLOAD", "scans/sSTUDY", "files/pUPLOAD/pPATIENT"])
    let hasSplits = chance(0.3)
    let unlabeled = form == .classes ? one(of: [0, 0, 0.1]) : 0
    let sizes = (0..<44).map { _ in one(of: counts) }
    areNumbered = chance(0.2)
    var ids = shuffled(Array(areNumbered ? 1...sizes.reduce(0, +) : 1000...9998)).makeIterator()
    for (patient, size) in sizes.enumerated() {
      let findings = Set(names.filter { _ in chance(0.45) })
      for number in 0..<size {
        let id = "\(areNumbered ? "" : "x")\(ids.next() ?? 0)"
        let study = 70_000 + 10 * patient + number / 2
        let parent = folder.replacing("UPLOAD", with: "\(10 + patient % 5)").replacing("STUDY", with: "\(study)")
          .replacing("PATIENT", with: "\(300 + patient)")
        let labels = form == .classes ? [names[patient % names.count]] : findings
        images.append(
          Image(
            id: id, path: parent.isEmpty ? "\(id).png" : "\(parent)/\(id).png", patient: patient, study: study,
            labels: chance(unlabeled) ? nil : labels,
            split: hasSplits ? patient < 24 ? .training : patient < 34 ? .validation : .test : nil))
      }
    }
  }

  private mutating func writeTable() {
    let delimiter = one(of: [",", ",", ";", "\t"])
    let columns = shuffled(identifyingColumns() + labelColumns() + otherColumns())
    let rows = shuffled(Array(images.indices)).map { index in columns.map { $0.cells[index] } }
    var lines = ([columns.map(\.name)] + rows).map { cells in
      cells.map { $0.contains(delimiter) ? "\"\($0)\"" : $0 }.joined(separator: delimiter)
    }
    let empty = String(repeating: delimiter, count: columns.count - 1)
    if chance(0.2) { lines.insert(empty, at: 1 + random.uniform(below: rows.count)) }
    if chance(0.1) { lines.insert("Export of the study" + one(of: ["", empty]), at: 0) }
    text = lines.joined(separator: one(of: ["\n", "\r\n"]))
  }

  private typealias Column = (name: String, cells: [String])

  private mutating func identifyingColumns() -> [Column] {
    let reference = one(of: [{ $0.path }, { "\($0.id).png" }, { $0.id }] as [(Image) -> String])
    let prefix = one(of: ["", "P", "MR-00"])
    var columns: [Column] = [
      (one(of: ["image", "filename", "Name", "Bild"]), images.map(reference)),
      (
        one(of: ["patient", "Patient ID", "subject_id", "ID", "animal", "Fallnummer", "donor", "col7", "volume"]),
        images.map { "\(prefix)\(300 + $0.patient)" }
      ),
    ]
    columnEntries = ["image: \(columns[0].name)", "patient: \(columns[1].name)"]
    if areNumbered { columns.append(("no", shuffled(images.indices.map { "\($0 + 1)" }))) }
    if chance(0.4) { columns.append((one(of: ["study_id", "accession", "exam"]), images.map { "\($0.study)" })) }
    guard images[0].split != nil else { return columns }
    let splits = one(of: [["train", "val", "test"], ["Training", "Validation", "Test"]])
    let title = one(of: ["split", "fold", "subset"])
    columnEntries.append("split: \(title)")
    return columns + [(title, images.map { splits[$0.split?.index ?? 0] })]
  }

  private mutating func labelColumns() -> [Column] {
    let title = one(of: ["label", "diagnosis", "Finding Labels", "Befund"])
    if form != .columns { columnEntries.append("label: \(title)") }
    if form != .classes { labelLines = ["labels: [\(names.joined(separator: ", "))]"] }
    switch form {
    case .classes:
      let missing = one(of: ["", "n/a"])
      return [(title, images.map { $0.labels?.first ?? missing })]
    case .lists:
      // No reader can tell the spaces between labels from those within them.
      let separator = one(of: ["|", ";", ", ", "/", " + "] + (names.contains { $0.contains(" ") } ? [] : [" "]))
      labelLines.append("label_separator: '\(separator.first { $0 != " " } ?? " ")'")
      let nothing = one(of: ["", "No Finding", "healthy"])
      let lists = images.map { shuffled(($0.labels ?? []).sorted()) }
      return [(title, lists.map { $0.isEmpty ? nothing : $0.joined(separator: separator) })]
    case .columns:
      let values = one(of: [["1", "0"], ["1.0", "0.0"], ["1", ""], ["yes", "no"], ["x", ""], ["1", "-1"]])
      if values[1] == "-1" { labelLines.append("label_values: {-1: negative}") }
      return names.map { name in (name, images.map { values[$0.labels?.contains(name) == true ? 0 : 1] }) }
    }
  }

  private mutating func otherColumns() -> [Column] {
    let all: [Column] = [
      ("age", images.map { "\(30 + $0.patient * 7 % 41)" }),
      ("Sex", images.map { $0.patient % 7 < 3 ? "F" : "M" }),
      ("scanner", images.map { _ in one(of: ["GE", "Siemens", "Philips"]) }),
      ("reader_id", images.map { _ in "\(random.uniform(below: 15))" }),
      ("exposure", images.map { _ in "\(random.uniform())" }),
      ("taken", images.map { "2021-03-\(10 + $0.patient % 17)" }),
      ("comment", images.map { _ in chance(0.1) ? one(of: ["blurred, repeat", "see report"]) : "" }),
    ]
    let coordinates: [Column] = ["x", "y"].map { name in (name, images.map { _ in "\(256 * random.uniform(below: 4))" })
    }
    return all.filter { _ in chance(0.25) } + (chance(0.1) ? coordinates : [])
  }
}
