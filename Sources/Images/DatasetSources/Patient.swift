/// The unit by which images are grouped, so that all images of a group are in the same split.
package enum Patient: Hashable {
  case named(String)

  /// A group of duplicates (see `RelatedImages`), or a patient of the DICOM headers (see `JoinedPatients`).
  case related(String)

  /// The unknown patient of a file, or of an image of a NumPy array. All slices of a file belong to one patient.
  case unknown(file: String)

  package var isNamed: Bool { name != nil }

  /// The name, if it is one that the user has stated.
  package var statedName: String? { if case .named(let name) = self { name } else { nil } }

  package var isStated: Bool { statedName != nil }

  /// The name of the patient; `nil` for an unknown patient.
  package var name: String? {
    switch self {
    case .named(let name), .related(let name): name
    case .unknown: nil
    }
  }

  package var description: String {
    switch self {
    case .named(let name), .related(let name): "patient \(quoted(name))"
    case .unknown(let file): "file \(quoted(file))"
    }
  }
}
