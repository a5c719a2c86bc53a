import Documents
import Files
import Foundation
import TrialResults

/// The contents of `names.csv`: the names of patients and files. A report refers only to row numbers in this table, so
/// that the report can be shared without the names.
package struct NameTable: Sendable {
  package static let fileName = "names.csv"

  private var names: [String] = []
  private var rowByName: [String: Int] = [:]

  package init() {}

  /// Reads the table of an output directory. It is empty if the file is missing or damaged.
  package init(in directory: URL) {
    let rows = (try? CSVTable(path: directory.appending(path: Self.fileName).path))?.rows ?? []
    names = rows.map { $0.cells.last ?? "" }
  }

  /// Adds a name unless the table has it, and returns the reference to its row.
  mutating func add(_ name: String) -> String {
    add(contentsOf: [name])
    return reference(to: name)
  }

  mutating func add(contentsOf new: [String]) {
    for name in new where rowByName[name] == nil {
      names.append(name)
      rowByName[name] = names.count
    }
  }

  /// Returns a text such as `[names.csv, row 3]` for a name that was added.
  func reference(to name: String) -> String {
    "[\(Self.fileName), row \(rowByName[name] ?? 0)]"
  }

  /// Returns a text with the names in place of their references, for a terminal.
  package func resolvingReferences(in text: String) -> String {
    guard !names.isEmpty else { return text }
    return text.replacing(/\[names\.csv, row (\d+)\]/) { match in
      guard let row = Int(match.1), names.indices.contains(row - 1) else { return String(match.0) }
      return names[row - 1].safeForLine
    }
  }

  /// Adds the patient and file names that occur in the datasets and external tests. Returns copies of both whose
  /// warnings have row references instead of names.
  mutating func add(_ datasets: [DatasetRecord], _ externalTests: [ExternalTest]) -> TestSets {
    let datasets = datasets.map { original in
      var dataset = original
      dataset.warnings = original.warnings.map { $0.replacingNames { add($0) } }
      dataset.setupWarnings = original.setupWarnings.map { $0.replacingNames { add($0) } }
      add(contentsOf: original.folds.flatMap(\.files))
      return dataset
    }
    let externalTests = externalTests.map { original in
      var test = original
      test.warnings = original.warnings.map { $0.replacingNames { add($0) } }
      add(contentsOf: original.predictions.sorted { $0.key < $1.key }.flatMap(\.value.images.files))
      return test
    }
    return TestSets(datasets: datasets, external: externalTests)
  }

  /// Writes the table, unless it is empty.
  func write(to directory: URL) throws {
    guard !names.isEmpty else { return }
    let rows = [["row", "name"]] + names.enumerated().map { ["\($0 + 1)", $1] }
    try directory.writeFile(Self.fileName, text: rows.map(CSVWriter.line).joined())
  }
}
