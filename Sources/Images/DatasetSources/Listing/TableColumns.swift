import Documents

/// Finds the columns of a table by their names.
package enum TableColumns {
  /// The normalized column names for each field, the most likely first.
  private static let aliases: [String: [String]] = [
    FieldName.image: [
      "image", "imagefilename", "imgfilename", "imagefile", "imagepath", "imgpath", "imgfile", "filename", "filepath",
      "file", "path", "imagename", "imgname", "img", "picture", "photo", "imageindex", "imageid", "isicid", "id",
      "patientid",
    ],
    FieldName.label: [
      "label", "labels", "labelname", "class", "classname", "category", "target", "findinglabels", "findinglabel", "y",
      "classification", "diagnosis",
      "dx", "finding",
    ],
    FieldName.patient: [
      "patient", "patientid", "subject", "subjectid", "lesionid", "participantid", "caseid", "studyid", "patid", "ptid",
      "mrn",
    ],
  ]

  /// Returns the index of the column with exactly this name, or else of the first whose name differs only in case.
  package static func index(of name: String, among names: [String]) -> Int? {
    names.firstIndex(of: name) ?? names.firstIndex { $0.lowercased() == name.lowercased() }
  }

  /// Returns the index of the column whose name is the most likely alias of a field.
  static func suggestion(for field: String, among names: [String]) -> Int? {
    let normalized = names.map(lettersAndDigits)
    return aliases[field]?.lazy.compactMap { normalized.firstIndex(of: $0) }.first
  }
}
