import Documents
import Foundation

/// The files of the ACDC challenge (Bernard et al., 2018): a folder per patient, with volumes of two cardiac phases
/// and a file `Info.cfg`.
package enum ACDC {
  /// The names of the structures, by mask value. All of these structures are relevant.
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

  /// Returns a table with a row per patient and phase. Patients in a folder `testing` are the test set.
  static func table(in folder: DatasetFolder) throws -> CSVTable {
    var rows: [[String]] = []
    for path in try FileTree(below: folder.url).visibleFiles where path.hasSuffix("/Info.cfg") {
      guard let match = path.wholeMatch(of: /(.*\/)?(patient[0-9]+)\/Info\.cfg/) else { continue }
      let info = try ACDCInfo(contentsOf: folder.file(path, location: "\(folder.url.path)/\(path)"))
      let split = match.1?.split(separator: "/").last == "testing" ? "test" : "training"
      rows += info.frames.map { [String(match.2), "\($0.number)", $0.phase.rawValue, info.diagnosis, split] }
    }
    guard !rows.isEmpty else {
      throw DatasetError(
        folder.url.path,
        "no patients found; expected patient001/Info.cfg, patient002/Info.cfg, ..., here or in training/ and testing/")
    }
    return CSVTable(
      file: "\(folder.url.path)/*/Info.cfg", columns: ["patient", "frame", "view", "label", "split"], rows: rows)
  }
}

/// A patient's `Info.cfg`: lines of name, colon and value.
private struct ACDCInfo {
  /// The value of the field `Group`, which is one of `ACDC.diagnoses`; empty for a patient without a diagnosis.
  let diagnosis: String

  /// The 1-based frame number of each cardiac phase.
  let frames: [(phase: CardiacPhase, number: Int)]

  init(contentsOf file: URL) throws {
    let path = file.path
    let text = try withErrorLocation(path) {
      try DocumentFile.text(path: path, expected: "a patient's Info.cfg", maxBytes: 65_536)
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
    if let group = values["Group"], !ACDC.diagnoses.contains(group.text) {
      throw DatasetError(
        "\(path) line \(group.line)", expected: "one of the groups \(ACDC.diagnoses.joined(separator: ", "))",
        found: quoted(group.text))
    }
    diagnosis = values["Group"]?.text ?? ""
    frames = try CardiacPhase.allCases.map { phase in
      guard let value = values[phase.rawValue] else {
        throw DatasetError(path, "missing line `\(phase.rawValue): FRAME`")
      }
      guard let frame = Int(value.text), (1...9999).contains(frame) else {
        throw DatasetError(
          "\(path) line \(value.line)", expected: "a frame number from 1 to 9999", found: quoted(value.text))
      }
      return (phase, frame)
    }
  }
}
