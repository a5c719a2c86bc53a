import Documents

/// A source of patients besides the paths and the table: the YAML key `patients`, or `--patients`.
package enum PatientRule: Codable, Sendable, Equatable {
  /// The user has set no rule, so patients come from the layout or from DICOM headers, or are unknown.
  case unstated

  /// Each file is a separate patient.
  case eachFile

  /// The first pattern that matches the end of an image's path captures its `{patient}`, and any `{view}`.
  case patterns([WildcardPattern])

  package init(_ field: DocumentField) throws {
    guard field.node.text != "none" else {
      self = .eachFile
      return
    }
    let patterns = try field.patterns()
    guard patterns.allSatisfy({ $0.fields.contains(FieldName.patient) }) else {
      throw field.error(expected: #"`none`, or a pattern with `{patient}`, such as "{patient}_*""#)
    }
    self = .patterns(patterns)
  }

  /// Parses `none`, or a pattern. Unlike in a study file, `{patient}` is optional.
  package init(_ text: String) throws(WildcardPattern.SyntaxError) {
    self = text == "none" ? .eachFile : .patterns([try WildcardPattern(text)])
  }

  package var patterns: [WildcardPattern] { if case .patterns(let patterns) = self { patterns } else { [] } }

  /// The value of the field `patients`; `nil` if it is not set.
  package var yamlValue: YAMLValue? { self == .unstated ? nil : self == .eachFile ? "none" : patterns.yamlValue }

  /// Whether the rule says who the patients are. A pattern may only capture the views.
  package var statesPatients: Bool { self == .eachFile || patterns.contains { $0.fields.contains(FieldName.patient) } }

  /// Throws if the rule is `none`, since the dataset names its patients in `source`.
  func requireAgreement(with source: String, at location: String) throws {
    guard self == .eachFile else { return }
    throw DatasetError(
      location, "the patients are stated by \(source), and as `none` in `patients` or --patients. Remove one of these")
  }
}

/// The use of the patient IDs in DICOM headers: the YAML key `ignore_dicom_patients`, or `--ignore-dicom-patients`.
package enum HeaderPatients: String, Codable, Sendable {
  /// Images of one site that have the same ID are one patient, whatever else states the patients.
  case joined

  case ignored

  package static let field = "ignore_dicom_patients"

  package init(areIgnored: Bool) {
    self = areIgnored ? .ignored : .joined
  }

  package init(_ fields: DocumentFields) throws {
    self.init(areIgnored: try fields[Self.field]?.bool() ?? false)
  }
}
