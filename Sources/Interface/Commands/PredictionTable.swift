import Documents
import Files
import Foundation
import Training

/// The output of `heatsweep predict`: a row per image, with the names of the columns in `images.csv`.
struct PredictionTable {
  struct Row: Encodable {
    let file: String

    /// Known for the test images of a study.
    var trueClass: String?

    let predicted: String

    /// Of the predicted class.
    let probability: Double

    let probabilities: [String: Double]
    var heatmaps: [Heatmap] = []
    var patient: String?

    /// What the classifier of patients takes. Not written.
    var observation: PatientClassifier.Observation?

    /// The fraction of the image that the predicted region covers, 0 if none was found; `nil` unless the model predicts
    /// regions.
    var regionArea: Double?

    /// A path.
    var regionPicture: String?

    /// The prediction for the patient, from all of their images.
    var patientPredicted: String?

    var patientProbability: Double?

    enum CodingKeys: String, CodingKey {
      case file, predicted, probability, probabilities, heatmaps, patient
      case trueClass = "class"
      case regionArea = "region_area"
      case regionPicture = "region"
      case patientPredicted = "patient_predicted"
      case patientProbability = "patient_probability"
    }
  }

  struct Heatmap: Encodable {
    let method: String

    /// The class whose logit it explains.
    let explained: String

    // Paths; `nil` if the heatmap has no positive value.
    let overlay: String?
    let map: String?

    /// Such as `inside`, if the image has a mask.
    let metrics: [String: Double]
  }

  private let classes: [String]
  private var rows: [Row]

  /// Adds the predictions for the patients of the rows.
  init(_ rows: [Row], of classifier: Classifier) {
    let classes = classifier.classes
    self.classes = classes
    self.rows = rows
    for (patient, members) in Dictionary(grouping: rows.indices, by: { rows[$0].patient }) where patient != nil {
      let means = classes.map { name in
        members.reduce(0) { $0 + rows[$1].probabilities[name, default: 0] } / Double(members.count)
      }
      let probabilities = classifier.probabilities(ofPatient: members.compactMap { rows[$0].observation }) ?? means
      let best = probabilities.indices.max { probabilities[$0] < probabilities[$1] } ?? 0
      for index in members {
        self.rows[index].patientPredicted = classes[best]
        self.rows[index].patientProbability = probabilities[best]
      }
    }
  }

  func json() throws -> Data {
    try JSONEncoder.pretty.encode(rows)
  }

  private typealias Column = (name: String, text: (Row) -> String?)

  /// Leaves out columns without any value.
  private func cells(_ columns: [Column]) -> [[String]] {
    let used = columns.filter { column in rows.isEmpty || rows.contains { column.text($0) != nil } }
    return [used.map(\.name)] + rows.map { row in used.map { $0.text(row) ?? "" } }
  }

  var csv: String {
    var columns: [Column] = [
      ("file", \.file), ("class", \.trueClass), ("predicted", \.predicted), ("probability", { "\($0.probability)" }),
    ]
    columns += classes.map { name in ("probability_\(name)", { "\($0.probabilities[name, default: 0])" }) }
    columns += [
      ("patient", \.patient), ("patient_predicted", \.patientPredicted),
      ("patient_probability", { $0.patientProbability.map { "\($0)" } }),
      ("heatmap", { $0.heatmaps.first?.overlay ?? "" }),
      ("region_area", { $0.regionArea.map { "\($0)" } }), ("region", \.regionPicture),
    ]
    for (index, method) in (rows.first?.heatmaps ?? []).map(\.method).enumerated() {
      let metrics = Set(rows.flatMap { $0.heatmaps[index].metrics.keys }).sorted()
      columns += metrics.map { name in ("\(method)_\(name)", { $0.heatmaps[index].metrics[name].map { "\($0)" } }) }
    }
    return cells(columns).map(CSVWriter.line).joined()
  }

  private static func text(ofArea area: Double) -> String {
    area == 0 ? "none found" : String(format: "%.1f %% of the image", area * 100)
  }

  /// The table of the images and, if they are known, that of the patients.
  var text: String {
    func rounded(_ value: Double?) -> String? {
      value.map { String(format: "%.3f", $0) }
    }

    let images = cells([
      ("file", \.file), ("class", \.trueClass), ("predicted", \.predicted),
      ("probability", { rounded($0.probability) }),
      ("region", { $0.regionArea.map(Self.text(ofArea:)) }),
      ("heatmap inside the mask", { rounded($0.heatmaps.first?.metrics["inside"]) }),
      ("heatmap", { $0.heatmaps.first.map { $0.overlay ?? "empty" } }),
    ])
    let patients = rows.compactMap(\.patient).uniqued().map { patient in
      let members = rows.filter { $0.patient == patient }
      return [
        patient, members[0].patientPredicted ?? "", rounded(members[0].patientProbability) ?? "", "\(members.count)",
      ]
    }
    let header = ["patient", "predicted", "probability", "images"]
    let tables = [images] + (patients.isEmpty ? [] : [[header] + patients])
    return tables.map { TextTable($0, textColumns: 2).description }.joined(separator: "\n\n")
  }
}
