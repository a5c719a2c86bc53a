import Documents

/// The way to derive patient IDs if paths and tables provide none: the YAML key `patients`, or `--patients`.
package enum PatientRule: Codable, Sendable, Equatable {
  /// The user has set no rule, so patients come only from the layout or are inferred from the files.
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
}
