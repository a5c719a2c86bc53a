import Documents
import Files
import Foundation
import Statistics

/// The output of `heatsweep predict`: a row per image, with the names of the columns in `images.csv`.
package struct PredictionTable {
  struct Row: Encodable {
    let file: String

    /// The true class, which is known for the test images of a study.
    var trueClass: String?

    /// The class or, for the models of several labels, those that they find, such as `Edema|Mass`.
    var predicted = ""

    /// The probability of the predicted class; `nil` for several labels.
    var probability: Double?
    var probabilities: [String: Double] = [:]

    /// The standard deviation of `probability` among the models of the ensemble; `nil` for a single model.
    var disagreement: Double?

    /// Whether the image is unlike the training images; `nil` if the model has no detector for that.
    var isOutOfDistribution: Bool?

    var heatmaps: [Heatmap] = []

    var patient: String?

    /// The fraction of the image that the model's localizer (segmentation head) has selected; `nil` without one.
    var regionArea: Double?

    /// The path of the PNG file that shows the predicted region over the image.
    var regionImage: String?

    /// The prediction for the patient, from all of their images.
    var patientPredicted: String?

    var patientProbability: Double?
    var patientProbabilities: [String: Double]?
    var patientDisagreement: Double?

    /// Creates the row of a file that was skipped.
    init(skipping file: String) {
      self.file = file
    }

    init(file: String, _ decision: Decision, classes: [String]) {
      self.file = file
      predicted = classes[decision.classIndex]
      probability = Double(decision.probabilities[decision.classIndex])
      probabilities = decision.probabilities(of: classes)
      disagreement = decision.disagreement
    }

    /// Joins the rows of one image for several labels.
    init(joining rows: [Row], labels: [String]) {
      file = rows[0].file
      predicted = zip(labels, rows).filter { $1.predicted == $0 }.map(\.0).joined(separator: "|")
      probabilities = Dictionary(zip(labels, rows).map { ($0, $1.probabilities[$0] ?? 0) }) { first, _ in first }
      heatmaps = rows.flatMap(\.heatmaps)
    }

    mutating func setPatient(_ decision: Decision, classes: [String]) {
      patientPredicted = classes[decision.classIndex]
      patientProbability = Double(decision.probabilities[decision.classIndex])
      patientProbabilities = decision.probabilities(of: classes)
      patientDisagreement = decision.disagreement
    }

    enum CodingKeys: String, CodingKey {
      case file, predicted, probability, probabilities, disagreement, heatmaps, patient

      case patientDisagreement = "patient_disagreement"
      case isOutOfDistribution = "out_of_distribution"
      case trueClass = "class"
      case regionArea = "region_area"
      case regionImage = "region"
      case patientPredicted = "patient_predicted"
      case patientProbability = "patient_probability"
      case patientProbabilities = "patient_probabilities"
    }
  }

  struct Heatmap: Encodable {
    let method: String

    /// The class whose logit it explains.
    let explained: String

    /// The path of the PNG file; `nil` if the heatmap has no positive value.
    var overlay: String?

    /// The path of the NumPy file; `nil` if the heatmap has no positive value.
    var map: String?

    /// The path of the NIfTI file with the heatmaps of all slices; `nil` unless the image is a slice of a new volume.
    var volume: String?

    /// The metrics of the heatmap, such as `inside` (its fraction within the mask), if the image has a mask.
    var metrics: [String: Double] = [:]
  }

  /// The classes, or the labels.
  let classes: [String]

  /// A row per classified image.
  var rows: [Row] = []

  /// The rows of the input, each with the indices of its images in `rows`; empty for the test images of a study.
  var inputs: [(name: String, images: [Int])] = []

  /// A warning about the images as a whole, to be shown after the table; `nil` for none.
  package internal(set) var warning: String?

  package var imageCount: Int { rows.count }

  /// The number of rows in `json()` for each row of the input.
  package var rowCounts: [Int] { inputs.map { max($0.images.count, 1) } }

  private var hasLabels: Bool { rows.contains { $0.probability == nil } }

  /// - Parameter inputRows: for each new row, the indices of the `inputs` that list its image.
  mutating func append(_ new: [Row], answering inputRows: [[Int]]) {
    for (row, indices) in zip(new, inputRows) {
      for index in indices {
        inputs[index].images.append(rows.count)
      }
      rows.append(row)
    }
  }

  /// Returns a value per row of the input, so that a file can be pasted beside it. A repeated image counts once for its
  /// patient, and only its row is repeated.
  /// - Parameter values: a value for each of the `rows`.
  private func inInputOrder<Value>(_ values: [Value], skipped: (String) -> Value) -> [Value] {
    inputs.isEmpty ? values : inputs.flatMap { $0.images.isEmpty ? [skipped($0.name)] : $0.images.map { values[$0] } }
  }

  package func json() throws -> Data {
    try JSONEncoder.pretty.encode(inInputOrder(rows, skipped: Row.init(skipping:)))
  }

  /// Returns whether the contents of a file are a table of predictions, as `csv` or `json()` writes one.
  package static func isEncoded(in data: Data) -> Bool {
    struct StoredRow: Decodable {
      let file: String
      let predicted: String
      let probabilities: [String: Double]
    }

    return String(decoding: data.prefix(100), as: UTF8.self).starts(with: /file,(?:class,)?predicted,probability/)
      || (try? JSONDecoder().decode([StoredRow].self, from: data)) != nil
  }

  /// Returns the titles and then a row per row of the input, given the titles and then the cells of the `rows`.
  private func inInputOrder(cells: [[String]]) -> [[String]] {
    [cells[0]] + inInputOrder(Array(cells.dropFirst())) { [$0] + cells[0].dropFirst().map { _ in "" } }
  }

  package var csv: String { inInputOrder(cells: Column.cells(csvColumns, of: rows)).map(CSVWriter.line).joined() }

  private var csvColumns: [Column<Row>] {
    var columns: [Column<Row>] = [
      Column("file", \.file), Column("class", \.trueClass), Column("predicted", \.predicted),
      Column("probability", \.probability),
    ]
    columns += classes.map { name in Column("probability_\(name)") { $0.probabilities[name] ?? 0 } }
    if hasLabels {
      columns += [Column("out_of_distribution", \.isOutOfDistribution), Column("patient", \.patient)]
      for (index, method) in (rows.first?.heatmaps ?? []).map(\.method).uniqued().enumerated() {
        columns += classes.map { name in
          Column("\(index == 0 ? "heatmap" : method)_\(name)") { row in
            row.heatmaps.first { $0.method == method && $0.explained == name }.map { $0.overlay ?? "" }
          }
        }
      }
      return columns
    }
    // Unlike the other optional columns, `heatmap` is kept even if it is empty, since scripts may read it.
    columns += [
      Column("disagreement", \.disagreement), Column("out_of_distribution", \.isOutOfDistribution),
      Column("patient", \.patient), Column("patient_predicted", \.patientPredicted),
      Column("patient_probability", \.patientProbability),
    ]
    columns += classes.map { name in Column("patient_probability_\(name)") { $0.patientProbabilities?[name] } }
    columns += [
      Column("patient_disagreement", \.patientDisagreement),
      Column("heatmap") { $0.heatmaps.first?.overlay ?? "" }, Column("heatmap_volume") { $0.heatmaps.first?.volume },
      Column("region_area", \.regionArea), Column("region", \.regionImage),
    ]
    columns += furtherHeatmapColumns
    for (index, method) in (rows.first?.heatmaps ?? []).map(\.method).enumerated() {
      let metrics = Set(rows.flatMap { $0.heatmaps[index].metrics.keys }).sorted()
      columns += metrics.map { name in Column("\(method)_\(name)") { $0.heatmaps[index].metrics[name] } }
    }
    return columns
  }

  /// A column with the files of each method after the first. All rows have the same methods, in the same order.
  private var furtherHeatmapColumns: [Column<Row>] {
    (rows.first?.heatmaps ?? []).enumerated().dropFirst().map { index, heatmap in
      Column(heatmap.method) { $0.heatmaps[index].overlay ?? "" }
    }
  }

  /// The table of the images and, if patients have several, the table of the patients.
  package var text: String {
    if hasLabels {
      let columns: [Column<Row>] = classes.map { name in Column(name) { Self.rounded($0.probabilities[name]) } }
      let cells = Column.cells([Column("file", \.file), Column("predicted", \.predicted)] + columns, of: rows)
      return TextTable(inInputOrder(cells: cells), textColumns: 2).description
    }
    let byPatient = Dictionary(grouping: rows, by: \.patient)
    let classified = rows.filter { $0.patientPredicted != nil }.compactMap(\.patient).uniqued()
    let patients = classified.compactMap { byPatient[$0] }
    var tables = [inInputOrder(cells: Column.cells(Self.imageColumns + furtherHeatmapColumns, of: rows))]
    // Patients have their own threshold, so that even a patient with one image can get another class than that image.
    let addsInformation = patients.contains { $0.count > 1 || $0[0].patientPredicted != $0[0].predicted }
    if addsInformation { tables.append(Column.cells(Self.patientColumns, of: patients)) }
    return tables.map { TextTable($0, textColumns: 2).description }.joined(separator: "\n\n")
  }

  private static var imageColumns: [Column<Row>] {
    [
      Column("file", \.file), Column("class", \.trueClass), Column("predicted", \.predicted),
      Column("probability") { rounded($0.probability) },
      Column("disagreement") { rounded($0.disagreement) },
      Column("out_of_distribution") { row in row.isOutOfDistribution.map { $0 ? "yes" : "no" } },
      Column("region") { $0.regionArea.map(text(ofArea:)) },
      Column("heatmap inside the mask") { rounded($0.heatmaps.first?.metrics["inside"]) },
      Column("heatmap") { row in row.heatmaps.first.map { $0.overlay ?? "empty" } },
    ]
  }

  /// The columns for the rows of a patient's images, of which there is at least one.
  private static var patientColumns: [Column<[Row]>] {
    [
      Column("patient") { $0[0].patient },
      Column("predicted") { $0[0].patientPredicted },
      Column("probability") { rounded($0[0].patientProbability) },
      Column("disagreement") { rounded($0[0].patientDisagreement) },
      Column("images", \.count),
      Column("out_of_distribution") { images in
        let flags = images.compactMap(\.isOutOfDistribution)
        return flags.isEmpty ? nil : flags.count { $0 }
      },
    ]
  }

  private static func rounded(_ value: Double?) -> String? {
    value.map { String(format: "%.3f", $0) }
  }

  private static func text(ofArea area: Double) -> String {
    area == 0 ? "none found" : String(format: "%.1f %% of the image", area * 100)
  }
}

extension Decision {
  fileprivate func probabilities(of classes: [String]) -> [String: Double] {
    Dictionary(zip(classes, probabilities.map(Double.init))) { first, _ in first }
  }
}

/// A column of a table, whose cells are `nil` in rows to which it does not apply.
private struct Column<Row> {
  let name: String
  let text: (Row) -> String?

  init(_ name: String, _ value: @escaping (Row) -> (some CustomStringConvertible)?) {
    self.name = name
    text = { value($0)?.description }
  }

  /// Returns the header and the rows, without the columns that apply to no row.
  static func cells(_ columns: [Column], of rows: [Row]) -> [[String]] {
    let used = columns.filter { column in rows.isEmpty || rows.contains { column.text($0) != nil } }
    return [used.map(\.name)] + rows.map { row in used.map { $0.text(row) ?? "" } }
  }
}
