import Documents
import Foundation
import Images

/// The layout of the ACDC challenge (Bernard et al., 2018): a directory per patient, with volumes of two heart phases.
package enum ACDCLayout {
  /// The names of the structures, by mask value. All of these structures are relevant.
  package static let segmentNames: [UInt8: String] = [1: "right cavity", 2: "myocardium", 3: "left cavity"]

  /// Lists the volumes of all patients. If there are subfolders `training` and `testing`, the latter is the test set.
  static func manifest(directory: String, phases: [CardiacPhase]) throws -> DatasetManifest {
    let root = URL(fileURLWithPath: directory)
    let folder = DatasetFolder(root)
    let subfolders = try ["training", "testing"].filter { try !patients(in: root.appendingPathComponent($0)).isEmpty }
    let hasTestSet = subfolders.count == 2
    var manifest = DatasetManifest(
      entries: [], randomSplits: hasTestSet ? [.training, .validation] : DatasetSplit.allCases,
      classOrder: ACDCInfo.diagnoses)
    for subfolder in subfolders.isEmpty ? [""] : subfolders {
      let split: DatasetSplit? = hasTestSet && subfolder == "testing" ? .test : nil
      for patient in try patients(in: root.appendingPathComponent(subfolder)) {
        let path = subfolder.isEmpty ? patient : "\(subfolder)/\(patient)"
        manifest.entries += try entries(path, patient, split, folder, phases)
      }
    }
    guard !manifest.entries.isEmpty else {
      throw DatasetError(
        directory,
        "no patients found; expected directories patient001, patient002, ..., here or in training/ and testing/")
    }
    return manifest
  }

  /// Returns the names of the patients' folders; empty if the folder does not exist.
  private static func patients(in url: URL) throws -> [String] {
    if let problem = DatasetFolder.brokenLinkProblem(url) { throw DatasetError(url.path, problem) }
    guard FileManager.default.fileExists(atPath: url.path) else { return [] }
    guard let names = try? FileManager.default.contentsOfDirectory(atPath: url.path) else {
      throw DatasetError(url.path, "the folder cannot be read")
    }
    return names.filter { $0.wholeMatch(of: /patient[0-9]+/) != nil }.sorted()
  }

  private static func entries(
    _ path: String, _ patient: String, _ split: DatasetSplit?, _ folder: DatasetFolder, _ phases: [CardiacPhase]
  ) throws -> [ManifestEntry] {
    let directory = folder.url.appendingPathComponent(path)
    let infoPath = directory.appendingPathComponent("Info.cfg").path
    let info = try ACDCInfo(contentsOf: folder.file("\(path)/Info.cfg", location: infoPath))
    return try phases.map { phase in
      guard let frame = info.frames[phase] else {
        throw DatasetError(infoPath, "missing line `\(phase.rawValue): FRAME`")
      }
      let name = "\(patient)_frame\(frame < 10 ? "0" : "")\(frame)"

      func file(_ suffix: String) throws -> URL? {
        for ending in [".nii.gz", ".nii"].map({ suffix + $0 }) {
          // `attributesOfItem` also finds broken links. They are an error, whereas a missing mask is allowed.
          let filePath = directory.appendingPathComponent(name + ending).path
          if (try? FileManager.default.attributesOfItem(atPath: filePath)) != nil {
            return try folder.file("\(path)/\(name)\(ending)", location: filePath)
          }
        }
        return nil
      }

      guard let image = try file("") else {
        throw DatasetError(
          directory.appendingPathComponent(name + ".nii.gz").path,
          "file not found; Info.cfg lists frame \(frame) as \(phase.rawValue)")
      }
      return ManifestEntry(
        pixels: .volume(image), mask: try file("_gt").map { .pixels(.volume($0)) }, label: info.diagnosis,
        patient: .named(patient), split: split, view: phase.rawValue, location: image.path,
        name: image.lastPathComponent)
    }
  }
}

/// A patient's `Info.cfg`: lines of name, colon and value.
struct ACDCInfo {
  /// The codes of the diagnoses: normal, infarction, dilated and hypertrophic cardiomyopathy, abnormal right ventricle.
  static let diagnoses = ["NOR", "MINF", "DCM", "HCM", "RV"]

  /// The value of the field `Group`, which is one of `diagnoses`.
  let diagnosis: String

  /// The frame number of each cardiac phase, from 1.
  private(set) var frames: [CardiacPhase: Int] = [:]

  init(contentsOf file: URL) throws {
    let path = file.path
    let text = try withErrorLocation(path) {
      try DocumentFile.text(path: path, expected: "a patient's Info.cfg", maxBytes: 65_536)
    }
    var values: [String: (text: String, line: Int)] = [:]
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
      guard let colon = line.firstIndex(of: ":") else { continue }
      let name = line[..<colon].trimmingCharacters(in: .whitespaces)
      let value = line[line.index(after: colon)...].trimmingCharacters(in: .whitespaces)
      guard values.updateValue((value, index + 1), forKey: name) == nil else {
        throw DatasetError("\(path) line \(index + 1)", "duplicate field \(quoted(name))")
      }
    }
    guard let group = values["Group"] else { throw DatasetError(path, "missing line `Group: ...`") }
    guard Self.diagnoses.contains(group.text) else {
      throw DatasetError(
        "\(path) line \(group.line)", expected: "one of the groups \(Self.diagnoses.joined(separator: ", "))",
        found: quoted(group.text))
    }
    diagnosis = group.text
    for phase in CardiacPhase.allCases {
      guard let value = values[phase.rawValue] else { continue }
      guard let frame = Int(value.text), (1...9999).contains(frame) else {
        throw DatasetError(
          "\(path) line \(value.line)", expected: "a frame number from 1 to 9999", found: quoted(value.text))
      }
      frames[phase] = frame
    }
  }
}
