import Documents
import Foundation

/// The files of the ACDC challenge (Bernard et al., 2018): a folder per patient, with volumes of two cardiac phases
/// and a file `Info.cfg`.
package enum ACDC {
  /// The names of the structures, by mask value. All of them are foreground.
  package static let segmentNames: [UInt8: String] = [1: "right cavity", 2: "myocardium", 3: "left cavity"]

  /// The codes of the diagnoses: normal, infarction, dilated and hypertrophic cardiomyopathy, abnormal right ventricle.
  static let diagnoses = ["NOR", "MINF", "DCM", "HCM", "RV"]

  /// Returns `*{patient}/{patient}_frame{frame}SUFFIX.*`.
  static func pattern(suffix: String) -> WildcardPattern {
    WildcardPattern(parts: [
      .anything, .field("patient", constraint: "patient[0-9]+"), .literal("/"), .field("patient"), .literal("_frame"),
      .field("frame", constraint: "[0-9]+"), .literal(suffix + "."), .anything,
    ])
  }

  /// Returns a table with a row per patient and cardiac phase (`view`). Patients in `testing` are the test set.
  static func table(in folder: DatasetFolder) throws -> CSVTable {
    var rows: [[String]] = []
    for path in try FileTree(below: folder.url).visibleFiles where path.hasSuffix("/Info.cfg") {
      guard let match = path.wholeMatch(of: /(.*\/)?(patient[0-9]+)\/Info\.cfg/) else { continue }
      let split = match.1?.split(separator: "/").last == "testing" ? "test" : "training"
      let file = try folder.file(path, location: "\(folder.url.path)/\(path)")
      rows += try Self.rows(ofInfoFile: file.path, patient: String(match.2), split: split)
    }
    guard !rows.isEmpty else {
      throw DatasetError(
        folder.url.path,
        "no patients found; expected patient001/Info.cfg, patient002/Info.cfg, ..., here or in training/ and testing/")
    }
    return CSVTable(
      file: "\(folder.url.path)/*/Info.cfg", columns: ["patient", "frame", "view", "label", "split"], rows: rows)
  }

  /// Returns a row per cardiac phase for a patient's `Info.cfg`, which has lines of name, colon and value. `Group` is
  /// the diagnosis and may be missing; `ED` and `ES` are the 1-based frame numbers of the phases.
  private static func rows(ofInfoFile path: String, patient: String, split: String) throws -> [[String]] {
    let text = try withErrorLocation(path) {
      try DocumentFile.text(path: path, expected: "a patient's Info.cfg")
    }
    var values: [String: (text: String, line: Int)] = [:]
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
      guard let colon = line.firstIndex(of: ":") else { continue }
      let name = trimmed(line[..<colon])
      let value = trimmed(line[colon...].dropFirst())
      guard values.updateValue((value, index + 1), forKey: name) == nil else {
        throw DatasetError("\(path) line \(index + 1)", "duplicate field \(quoted(name))")
      }
    }
    if let group = values["Group"], !diagnoses.contains(group.text) {
      throw DatasetError(
        "\(path) line \(group.line)", expected: "one of the groups \(diagnoses.joined(separator: ", "))",
        found: quoted(group.text))
    }
    return try CardiacPhase.allCases.map { phase in
      guard let value = values[phase.rawValue] else {
        throw DatasetError(path, "missing line `\(phase.rawValue): FRAME`")
      }
      guard let frame = Int(value.text), (1...9999).contains(frame) else {
        throw DatasetError(
          "\(path) line \(value.line)", expected: "a frame number from 1 to 9999", found: quoted(value.text))
      }
      return [patient, "\(frame)", phase.rawValue, values["Group"]?.text ?? "", split]
    }
  }
}
