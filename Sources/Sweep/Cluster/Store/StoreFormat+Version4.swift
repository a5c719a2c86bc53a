import Files
import Foundation
import SQLite

extension StoreFormat {
  /// Migrates a store of heatsweep 4.0. Its datasets get no `rules`, so that they are prepared as before. All that a
  /// result says about test images moves into its `test`.
  static func migrateFromVersion4(_ database: Database) throws {
    for (table, column) in [("study", "resolved"), ("trial", "payload")] {
      try database.execute(
        """
        UPDATE \(table) SET \(column) = CAST(replace(replace(CAST(\(column) AS TEXT), '"usesBFloat16":false',
          '"usedPrecision":"float32"'), '"usesBFloat16":true', '"usedPrecision":"bfloat16"') AS BLOB)
        """)
      try resolveGuessedSubjects(in: column, of: table, database)
    }
    let rows = try database.rows(
      """
      SELECT number, instr(CAST(trial.payload AS TEXT), '"source":{"custom":') AS is_custom
      FROM result JOIN trial ON result.trial = number
      """)
    for row in rows {
      let number: Int = try row["number"]
      let payload: Data? = try database.value("SELECT payload FROM result WHERE trial = ?", [number])
      // The result of a model that was not tested needs no change.
      guard let old = try? JSONDecoder().decode(Version4Result.self, from: payload ?? Data()) else { continue }
      let test = try Version5Test(old, isDemo: row["is_custom"] == 0)
      try database.execute(
        """
        UPDATE result SET payload = CAST(json_set(json_remove(CAST(payload AS TEXT), '$.testByClass', '$.imageMetrics',
          '$.trueClasses', '$.predictions', '$.predictionMetrics', '$.logits', '$.patientDecisions', '$.operatingPoint',
          '$.swap', '$.variantResults', '$.robustness'), '$.test', json(?)) AS BLOB) WHERE trial = ?
        """, [String(decoding: try JSONEncoder.stable.encode(test), as: UTF8.self), number])
    }
  }

  /// Replaces 3.0's guess of what the images show, which 4.0 has kept, by what followed from it: without masks,
  /// attention finds the regions, and only photographs get the swap test by default.
  private static func resolveGuessedSubjects(in column: String, of table: String, _ database: Database) throws {
    let json = "CAST(\(column) AS TEXT)"
    let datasets = try database.rows(
      """
      SELECT DISTINCT path FROM \(table), json_tree(\(json))
      WHERE instr(\(json), '"subject":') AND key = 'subject' AND path LIKE '%.source.custom.%'
      """)
    for row in datasets {
      let dataset: String = try row["path"]
      try database.execute(
        """
        UPDATE \(table) SET \(column) = CAST(json_remove(json_set(\(json),
          ?1 || iif(json_array_length(\(json), ?1 || '.format.segments') = 0, '.statedRegion', '.subject'),
          json('{"attention":{}}'),
          ?2, iif(json_extract(\(json), ?2) <> 'auto', json_extract(\(json), ?2),
            iif(json_extract(\(json), ?1 || '.subject') = 'photographs', 'always', 'never'))),
          ?1 || '.subject') AS BLOB)
        WHERE json_type(\(json), ?1 || '.subject') IS NOT NULL
        """, [dataset, dataset.components(separatedBy: ".source.custom.")[0] + ".evaluation.swapTest"])
    }
  }
}

/// What heatsweep 3.0 and 4.0 have stored about the test images of a trial.
private struct Version4Result: Decodable {
  struct Estimate: Codable {
    let value: Double
    var interval: [String: Double]?
  }

  struct Logits: Codable {
    let classCount: Int
    let values: Data
  }

  struct PatientDecisions: Codable {
    let logits: Logits
    let operatingPoints: [[String: [Double]]]
    let pointIndices: Data
  }

  struct Evaluation: Decodable {
    let loss: Double
    let mapMetrics: [String: [String: Double]]
  }

  struct PredictionMetrics: Decodable {
    let overall: [String: Estimate]
    let byClass: [String: [String: Estimate]]
    let byGroup: [String: [String: Estimate]]
  }

  struct Robustness: Decodable {
    /// The accuracy with misleading regions or the reason why it is missing, under `_0`, and why it is only a bound.
    let misledAccuracy: [String: [String: Value]]
    let accuracyRegionRemoved: Double?
    let accuracyRegionAdded: Double?
    let accuracyByGroup: [String: Double]
    let outcomes: [String: String]?
    let controlOutcomes: String?
  }

  /// A number, a Boolean as 0 or 1, or a text.
  struct Value: Decodable {
    var number: Double?
    var text: String?

    init(from decoder: any Decoder) throws {
      let value = try decoder.singleValueContainer()
      number = (try? value.decode(Double.self)) ?? (try? value.decode(Bool.self)).map { $0 ? 1 : 0 }
      text = number == nil ? try value.decode(String.self) : nil
    }
  }

  let test: Evaluation
  let testByClass: [String: Evaluation]
  let imageMetrics: [String: [String: [Value?]]]
  let trueClasses: [Int]
  let predictions: [Int]
  let predictionMetrics: PredictionMetrics?
  let logits: Logits?
  let patientDecisions: PatientDecisions?
  let operatingPoint: [String: [Double]]?
  let swap: [String: [String: String]]?
  let variantResults: [String: [String: [String: Double]]]?
  let robustness: Robustness?
}

/// The `TestResult` of heatsweep 5.0. Only figures that cannot be computed from single images become `totals`.
private struct Version5Test: Encodable {
  private typealias Estimate = Version4Result.Estimate

  private let trueClasses: [Int]
  private let predictedClasses: [Int]
  private let logits: Version4Result.Logits?
  private let operatingPoint: [String: [Double]]?
  private let patientDecisions: Version4Result.PatientDecisions?
  private var groups: [String: [Int]] = [:]
  private var measurements: [String: [String: Data]] = [:]
  private var versions: [String: [String: [Int]]] = [:]
  private var obstacles: [String: String] = [:]
  private var totals: [String: [String: Estimate]] = [:]

  init(_ old: Version4Result, isDemo: Bool) {
    trueClasses = old.trueClasses
    predictedClasses = old.predictions
    logits = old.logits
    operatingPoint = old.operatingPoint
    patientDecisions = old.patientDecisions
    let lacksLogits = old.logits.map { $0.values.count / 4 / max($0.classCount, 1) } != trueClasses.count
    if lacksLogits {
      totals[""] = old.predictionMetrics?.overall
      for (name, estimates) in old.predictionMetrics?.byClass ?? [:] { totals["class \(name)"] = estimates }
    }
    for (name, estimates) in old.predictionMetrics?.byGroup ?? [:] where lacksLogits || isDemo {
      totals["group \(name)"] = estimates
      if isDemo { groups[name] = [] }
    }
    addHeatmaps(old)
    if let robustness = old.robustness { add(robustness, isDemo: isDemo) }
    for (change, figures) in old.variantResults?["outcomes"] ?? [:] {
      keep(figures["accuracy"], as: "accuracy_marker_\(change)")
      keep(figures["flipRate"], as: "flip_rate_marker_\(change)")
    }
    add(old.swap?["tested"]?["swapped"], as: "swap")
    add(old.swap?["tested"]?["control"], as: "swap control")
    obstacles["swap"] = old.swap?["skipped"]?["because"]
  }

  /// The means stay totals, since the values of single images were rounded.
  private mutating func addHeatmaps(_ old: Version4Result) {
    func key(_ method: String, _ name: String) -> String {
      method + "_" + name.map { $0.isUppercase ? "_" + $0.lowercased() : "\($0)" }.joined()
    }

    for (part, evaluation) in [("", old.test)] + old.testByClass.map({ ("class \($0)", $1) }) {
      keep(evaluation.loss, as: "test_loss", of: part)
      for (method, means) in evaluation.mapMetrics {
        for (name, mean) in means where part == "" || !name.hasSuffix("ExcludingEmpty") {
          let plain = name.replacing("ExcludingEmpty", with: "")
          keep(mean, as: key(method, plain), of: plain == name ? part : "nonempty")
        }
      }
    }
    for (method, columns) in old.imageMetrics {
      for (name, values) in columns where values.contains(where: { $0 != nil }) {
        let numbers = values.map { Float($0?.number ?? .nan) }
        measurements[key(method, name)] = ["bytes": numbers.withUnsafeBytes { Data($0) }]
      }
    }
  }

  private mutating func add(_ robustness: Version4Result.Robustness, isDemo: Bool) {
    let misled = robustness.misledAccuracy.values.first ?? [:]
    obstacles["exchange"] = (misled["because"] ?? misled["_0"])?.text.flatMap { $0 == "notTested" ? nil : $0 }
    let edits = [
      ("robust_accuracy", "exchange", misled["_0"]?.number),
      ("accuracy_region_removed", "removal", robustness.accuracyRegionRemoved),
      ("accuracy_region_added", "addition", robustness.accuracyRegionAdded),
    ]
    for (metric, version, accuracy) in edits {
      add(robustness.outcomes?[metric], as: version)
      if versions[version] == nil { keep(accuracy, as: metric) }
    }
    add(robustness.controlOutcomes, as: "exchange control")
    if isDemo { keep(robustness.accuracyByGroup.values.min(), as: "worst_group_accuracy") }
  }

  /// - Parameter outcomes: a character per image: `1` if it was classified correctly, `0` if not, `-` if not at all.
  private mutating func add(_ outcomes: String?, as version: String) {
    guard let outcomes else { return }
    let tested = zip(outcomes, trueClasses.enumerated()).filter { $0.0 != "-" }
    versions[version] = ["images": tested.map(\.1.offset), "classes": tested.map { $0 == "1" ? $1.element : -1 }]
  }

  private mutating func keep(_ value: Double?, as metric: String, of part: String = "") {
    if let value { totals[part, default: [:]][metric] = Estimate(value: value) }
  }
}
