import Documents
import Foundation

/// The values of a table or a JSON document, by their paths. A later version may add values and reword sentences.
///
/// Since 4.0, the other models of a search are not `included`. They are counted as they were in 3.0.
struct PromisedOutput {
  /// These describe the program that prints them, the moment or the location. `other_shards` went with `--shard`, and
  /// `cues.csv` has replaced the last two in 6.0.
  private static let changingKeys: Set = [
    "versions", "results_digest", "time", "report", "other_shards", "effects", "following",
  ]

  private var values: [String: String] = [:]

  init(csv file: URL) throws {
    let table = try CSVTable(path: file.path)
    for (index, row) in table.rows.enumerated() {
      for (column, cell) in zip(table.columns, row.cells) {
        values["\(column)[\(index)]"] = cell
      }
      if values["exclusion_reason[\(index)]"] == "only part of the search" {
        values["exclusion_reason[\(index)]"] = ""
        values["included[\(index)]"] = "true"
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
        // Since 6.0, a large cue that is not significant is a warning.
        let warnings = key == "warnings" ? value as? [[String: Any]] : nil
        add(
          warnings?.filter { ($0["text"] as? String)?.contains(" may follow ") != true } ?? value, at: "\(path).\(key)")
      }
      if let searched = object["searched"] as? Int, let included = object["included"] as? Int {
        add(included + searched, at: "\(path).included")
      }
    } else if let list = json as? [Any] {
      for (index, item) in list.enumerated() {
        add(item, at: "\(path)[\(index)]")
      }
    } else {
      values[path] = "\(json)"
    }
  }

  /// Returns a line for each value that a later output lacks or has changed.
  /// - Parameter tolerance: the largest difference of numbers, relative to their size or to 1.
  func brokenPromises(in later: PromisedOutput, tolerance: Double = 1e-6) -> [String] {
    guard !values.isEmpty else { return ["the earlier output is empty"] }
    let lines = values.compactMap { path, old -> String? in
      // Since 4.0, the advice names all suspect settings, and an arm without a search is used with all of its models.
      if path.contains("change_learning_rate") { return nil }
      if let list = path.wholeMatch(of: /(\.(?:choices|models)\[\d+\]\.trials)\[\d+\]/)?.1,
        later.values.contains(where: { $0.hasPrefix(list) && $1 == old })
      {
        return nil
      }
      // Since 4.0, the column `epochs` has the setting.
      let wasRenamed = path.hasPrefix("epochs[") && values["finished_\(path)"] == nil
      guard let new = later.values[wasRenamed ? "finished_\(path)" : path] ?? later.values[path] else {
        return "\(path) is missing"
      }
      if let a = Double(old), let b = Double(new), abs(a - b) <= tolerance * max(abs(a), 1) { return nil }
      let isSentence = old.contains(" ") && new.contains(" ")
      return old == new || isSentence ? nil : "\(path) was \(old), and is \(new)"
    }
    return lines.sorted()
  }
}
