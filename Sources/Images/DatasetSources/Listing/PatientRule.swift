import Documents

/// The patients of images whose pattern and table name none: the YAML key `patients`, or `--patients`.
package enum PatientRule: Codable, Sendable, Equatable {
  /// The user has set no rule, so patients come from the layout or from DICOM headers, or are unknown.
  case unstated

  /// Each file is a separate patient.
  case eachFile

  /// The first pattern that matches the end of an image's path captures its `{patient}`, and any `{view}`.
  case patterns([WildcardPattern])

  /// Whether this is the pattern `{patient}.*`, by which users say that the patients in the DICOM headers are wrong.
  package var overridesHeaders: Bool {
    self == .patterns([WildcardPattern(parts: [.field(FieldName.patient), .literal("."), .anything])])
  }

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

  /// The rule as a source of patients, for errors; `nil` if it states none.
  package var source: String? {
    if self == .eachFile { return "`none` in `patients` or --patients" }
    return patterns.first { $0.fields.contains(FieldName.patient) }.map {
      "the pattern \(quoted($0.text)) in `patients`"
    }
  }

  static func error(forSources sources: [String], at location: String) -> DatasetError {
    DatasetError(location, "the patients are stated by \(sources.list("and")). Keep one, and remove or rename the rest")
  }
}
