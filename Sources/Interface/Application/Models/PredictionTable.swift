import Documents
import Files
import Foundation
import Statistics

/// The output of `heatsweep predict`: a row per image, with the names of the columns in `images.csv`.
package struct PredictionTable {
  package struct Row: Encodable {
    let file: String

    /// The true class, which is known for the test images of a study.
    var trueClass: String?

    let predicted: String

    /// The probability of the predicted class.
    let probability: Double

    let probabilities: [String: Double]
    /// The standard deviation of `probability` among the models; `nil` for a single model.
    let disagreement: Double?

    /// Whether the image is unlike the training images; `nil` if the model cannot tell.
    var isOutOfDistribution: Bool?

    var heatmaps: [Heatmap] = []

    var patient: String?

    /// The fraction of the image that the predicted region covers, 0 if none was found; `nil` unless the model predicts
    /// regions.
    var regionArea: Double?

    /// The path of the image of the predicted region.
    var regionImage: String?

    /// The prediction for the patient, from all of their images.
    var patientPredicted: String?

    var patientProbability: Double?
    var patientDisagreement: Double?

    init(file: String, _ decision: Decision, classes: [String]) {
      self.file = file
      predicted = classes[decision.classIndex]
      probability = Double(decision.probabilities[decision.classIndex])
      probabilities = Dictionary(zip(classes, decision.probabilities.map(Double.init))) { first, _ in first }
      disagreement = decision.disagreement
    }

    mutating func setPatient(_ name: String, _ decision: Decision, classes: [String]) {
      patient = name
      patientPredicted = classes[decision.classIndex]
      patientProbability = Double(decision.probabilities[decision.classIndex])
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
    }
  }

  struct Heatmap: Encodable {
    let method: String

    /// The class whose logit it explains.
    let explained: String

    // Paths; `nil` if the heatmap has no positive value.
    let overlay: String?
    let map: String?

    /// The metrics of the heatmap, such as `inside`, if the image has a mask.
    let metrics: [String: Double]
  }

  private let classes: [String]
  package let rows: [Row]

  init(_ rows: [Row], classes: [String]) {
    self.classes = classes
    self.rows = rows
  }

  package func json() throws -> Data {
    try JSONEncoder.pretty.encode(rows)
  }

  private typealias Column = (name: String, text: (Row) -> String?)

  /// Leaves out columns without any value.
  private func cells(_ columns: [Column]) -> [[String]] {
    let used = columns.filter { column in rows.isEmpty || rows.contains { column.text($0) != nil } }
    return [used.map(\.name)] + rows.map { row in used.map { $0.text(row) ?? "" } }
  }

  package var csv: String {
    var columns: [Column] = [
      ("file", \.file), ("class", \.trueClass), ("predicted", \.predicted), ("probability", { "\($0.probability)" }),
    ]
    columns += classes.map { name in ("probability_\(name)", { "\($0.probabilities[name, default: 0])" }) }
    columns += [
      ("disagreement", { $0.disagreement.map { "\($0)" } }),
      ("out_of_distribution", { $0.isOutOfDistribution.map { "\($0)" } }),
      ("patient", \.patient), ("patient_predicted", \.patientPredicted),
      ("patient_probability", { $0.patientProbability.map { "\($0)" } }),
      ("patient_disagreement", { $0.patientDisagreement.map { "\($0)" } }),
      ("heatmap", { $0.heatmaps.first?.overlay ?? "" }),
      ("region_area", { $0.regionArea.map { "\($0)" } }), ("region", \.regionImage),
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

  /// The table of the images and, if patients have several, the table of the patients.
  package var text: String {
    func rounded(_ value: Double?) -> String? {
      value.map { String(format: "%.3f", $0) }
    }

    let images = cells([
      ("file", \.file), ("class", \.trueClass), ("predicted", \.predicted),
      ("probability", { rounded($0.probability) }), ("disagreement", { rounded($0.disagreement) }),
      ("out_of_distribution", { $0.isOutOfDistribution.map { $0 ? "yes" : "no" } }),
      ("region", { $0.regionArea.map(Self.text(ofArea:)) }),
      ("heatmap inside the mask", { rounded($0.heatmaps.first?.metrics["inside"]) }),
      ("heatmap", { $0.heatmaps.first.map { $0.overlay ?? "empty" } }),
    ])
    let byPatient = Dictionary(grouping: rows, by: \.patient)
    let hasDisagreement = rows.contains { $0.patientDisagreement != nil }
    let hasMarks = rows.contains { $0.isOutOfDistribution != nil }
    let patients = rows.compactMap(\.patient).uniqued().compactMap { patient -> [String]? in
      guard let members = byPatient[patient] else { return nil }
      let first = members[0]
      let texts = [
        patient, first.patientPredicted, rounded(first.patientProbability), rounded(first.patientDisagreement),
      ]
      let marked = hasMarks ? ["\(members.count { $0.isOutOfDistribution == true })"] : []
      return texts.compactMap(\.self) + ["\(members.count)"] + marked
    }
    var header = ["patient", "predicted", "probability"] + (hasDisagreement ? ["disagreement"] : [])
    header += hasMarks ? ["images", "out_of_distribution"] : ["images"]
    let tables = [images] + (patients.isEmpty || patients.count == rows.count ? [] : [[header] + patients])
    return tables.map { TextTable($0, textColumns: 2).description }.joined(separator: "\n\n")
  }
}
