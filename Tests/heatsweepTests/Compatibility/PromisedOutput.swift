import Documents
import Foundation

/// The values of a table or a JSON document, by their paths. A later version may add values and reword sentences.
struct PromisedOutput {
  /// These describe the program that prints them, the moment or the location.
  private static let changingKeys: Set = ["versions", "results_digest", "time", "report"]

  private var values: [String: String] = [:]

  /// The paths that a later output must have, with any value.
  private var pathsOfAnyValue: Set<String> = []

  init(csv file: URL) throws {
    let table = try CSVTable(path: file.path)
    for (index, row) in table.rows.enumerated() {
      for (column, cell) in zip(table.columns, row.cells) {
        values["\(column)[\(index)]"] = cell
      }
    }
  }

  init(json data: Data) throws {
    add(try JSONSerialization.jsonObject(with: data), at: "")
  }

  init(_ file: URL) throws {
    self = try file.pathExtension == "csv" ? Self(csv: file) : Self(json: Data(contentsOf: file))
  }

  private mutating func add(_ json: Any, at path: String) {
    if let object = json as? [String: Any] {
      // An empty object is a case of an enum.
      if object.isEmpty { values[path] = "{}" }
      for (key, value) in object where !Self.changingKeys.contains(key) {
        add(value, at: "\(path).\(key)")
      }
    } else if let list = json as? [Any] {
      for (index, item) in list.enumerated() {
        add(item, at: "\(path)[\(index)]")
      }
    } else {
      values[path] = "\(json)"
    }
  }

  /// Returns the promises of an output without those that the changelog of 2.0 has withdrawn. The chosen
  /// models and the means remain, except in a search, which its winner now represents.
  func withoutCorrectedStatistics(hasSearch: Bool) -> PromisedOutput {
    let kept = [".experiment", ".reference"] + (hasSearch ? [] : [".choice.arm", ".choice.trials"])
    let corrected = ["lower", "upper", ".p", ".p_holm", "_variance"]
    var output = self
    for path in values.keys {
      let list = path.prefix { $0 != "[" }
      let field = path.drop { $0 != "]" }.dropFirst()
      let isConclusion = list == ".caveats" || (list == ".conclusions" && !kept.contains(where: field.hasPrefix))
      let isStatistic = [".arms", ".comparisons", ".verdicts"].contains(list) && !field.hasPrefix(".trials")
      let isCorrected = field.hasPrefix(".confusion_matrix") || corrected.contains(where: field.hasSuffix)
      // A winner may be a single model, which has no interval over models.
      if isConclusion || (isStatistic && isCorrected && hasSearch) {
        output.values[path] = nil
      } else if list == ".rankings" || (isStatistic && (isCorrected || hasSearch)) {
        output.pathsOfAnyValue.insert(path)
      } else if list == "worst_class_accuracy", values["fold\(path.dropFirst(list.count))"]?.isEmpty == false {
        // The folds now share their worst class.
        output.pathsOfAnyValue.insert(path)
      }
    }
    return output
  }

  /// Returns the promises without what 2.1 has corrected: intervals are narrower, so that less data is needed, and the
  /// advice to check the images may name the learning rate instead.
  var withoutCorrectedAdvice: PromisedOutput {
    var output = self
    output.values = values.filter { !$0.key.hasSuffix(".next_steps[0].check_images") }
    let corrected = ["lower", "upper", ".p", ".p_holm", ".patient_variance"]
    for path in values.keys where path.hasPrefix(".") {
      if corrected.contains(where: path.hasSuffix) || path.contains(".need.") { output.pathsOfAnyValue.insert(path) }
    }
    return output
  }

  /// Returns a line for each value that a later output lacks or has changed.
  /// - Parameter tolerance: the largest difference of numbers, relative to their size or to 1.
  func brokenPromises(in later: PromisedOutput, tolerance: Double = 1e-6) -> [String] {
    guard !values.isEmpty else { return ["the earlier output is empty"] }
    let lines = values.compactMap { path, old -> String? in
      guard let new = later.values[path] else { return "\(path) is missing" }
      if let a = Double(old), let b = Double(new), abs(a - b) <= tolerance * max(abs(a), 1) { return nil }
      let isSentence = old.contains(" ") && new.contains(" ")
      return old == new || isSentence || pathsOfAnyValue.contains(path) ? nil : "\(path) was \(old), and is \(new)"
    }
    return lines.sorted()
  }
}
