import DatasetSources
import Documents

/// Three patients with their files, which show at once if a pattern or a column groups the wrong files.
struct PatientExamples {
  /// A line for each of the patients with the most files, a median number of them, and the fewest.
  let lines: [String]

  init(_ files: [(patient: Patient, name: String)]) {
    let byPatient = Dictionary(grouping: files.filter(\.patient.isNamed), by: \.patient)
      .map { (patient: $0.key, names: $0.value.map(\.name).uniqued()) }
      .sorted { (-$0.names.count, $0.names[0]) < (-$1.names.count, $1.names[0]) }
    let indices = [0, byPatient.count / 2, byPatient.count - 1].uniqued().filter(byPatient.indices.contains)
    lines = indices.map { index in
      let (patient, names) = byPatient[index]
      // The IDs in DICOM headers are not displayed.
      return "\(patient.statedName ?? "one patient"): \(names.shortList(maxCount: 3))".safeForLine
    }
  }
}
