/// The kind of values that a column's name suggests.
package enum ColumnMeaning {
  /// Sex or age, which often belong to the disease.
  case demographic

  /// The numbers of files, such as `{id}` or `{field1}` in a path.
  case counter

  /// Numbers are names, such as those of scanners, and have no order.
  case code

  case unknown

  private static let demographicWords: Set = [
    "sex", "gender", "male", "female", "age", "ages", "agegroup", "birth", "birthdate", "birthyear", "dob",
    "patientage", "patientsex", "alter", "geschlecht", "edad", "sexo", "sexe", "idade",
  ]

  private static let counterWords: Set = ["id", "field", "index", "idx", "n", "no", "nr", "number", "unnamed"]

  /// The last word of a name decides, so that `scanner_id` is a code, and `scanner_voltage` is not.
  private static let codeWords = Set(PathKeywords.sites).union([
    "id", "uid", "no", "nr", "code", "type", "scanner", "device", "machine", "vendor", "manufacturer", "source",
    "batch", "operator", "model", "protocol", "station",
  ])

  private static let partWords: Set = ["slice", "frame", "instance", "tile", "patch", "crop", "view"]

  private static let quantityWords: Set = [
    "area", "bmi", "columns", "count", "date", "days", "diameter", "dose", "height", "length", "mm", "months", "radius",
    "rows", "score", "size", "time", "weight", "width", "x", "y", "year", "years",
  ]
  private static let deviceWords: Set = ["scanner", "device", "machine", "station"]

  package init(name: String) {
    let words = Self.words(in: name)
    if words.contains(where: Self.demographicWords.contains) {
      self = .demographic
    } else if words.count == 1, Self.counterWords.contains(words[0]) {
      self = .counter
    } else {
      self = words.last.map(Self.codeWords.contains) == true ? .code : .unknown
    }
  }

  /// Returns whether a column is named after the patient or the acquisition, as `sex` and `scanner_type` are. What
  /// stands before `type` or `code` decides, since `tumor_type` may be the label.
  static func namesMetadata(_ name: String) -> Bool {
    ColumnMeaning(name: name.replacing(/(?i)(type|code)$/, with: "")) != .unknown || namesPatient(name)
  }

  /// Returns whether a column has the name of an identifier, and not of that of a class, a device or a slice.
  package static func namesIdentifier(_ name: String) -> Bool {
    guard !namesFolds(name) else { return false }
    let words = words(in: name)
    let isOfKinds = words.dropLast().contains {
      codeWords.contains($0) || partWords.contains($0) || TableColumns.isAlias($0, for: FieldName.label)
    }
    // The UIDs of DICOM are all those of an `Instance`.
    if words.last == "uid" { return true }
    return !isOfKinds && words.last?.wholeMatch(of: /[ps]?id|uuid|no|nr|number|accession|case|person/) != nil
  }

  /// Returns whether a column has a name such as `patient`, `PatID`, `subject_id` or `MRN`.
  package static func namesPatient(_ name: String) -> Bool {
    words(in: name).joined().wholeMatch(of: /(patient|subject|participant|person)(id|no|nr|number)?|pa?tid|mrn/) != nil
  }

  /// Returns whether a column is named after a person or an animal, such as `donor` or `mouse_id`.
  static func namesIndividual(_ name: String) -> Bool {
    namesSubject(name) && !PathKeywords.individuals.isDisjoint(with: words(in: name))
  }

  /// Returns whether a column is named after something that has several images, such as `mouse` or `lesion_id`.
  static func namesSubject(_ name: String) -> Bool {
    let word = words(in: name).last { !counterWords.contains($0) } ?? ""
    // These are also the same few for all patients, such as T1 and T2.
    let subjects = PathKeywords.patientsAndGroups.subtracting(["seq", "sequence", "series", "session"])
    return TableColumns.isAlias(name, for: FieldName.patient)
      || (subjects.contains(word) && mayIdentify(name, areNumbers: true))
  }

  /// Returns `false` if the name of a column says that it is a measurement, a site, a device, a slice, a class or a
  /// fold.
  /// - Parameter areNumbers: whether the values of the column begin with a number, as `70 kg` and `2020/01/15` do.
  static func mayIdentify(_ name: String, areNumbers: Bool) -> Bool {
    let others = deviceWords.union(partWords).union(demographicWords).union(areNumbers ? quantityWords : [])
    // Only the last word makes a site, since `hospital_number` and `site_subject_id` name patients.
    let isSite = words(in: name).last { !["name", "code"].contains($0) }.map(PathKeywords.sites.contains) == true
    return namesIdentifier(name)
      || (others.isDisjoint(with: words(in: name)) && !isSite && !namesSplits(name)
        && !TableColumns.isAlias(name, for: FieldName.label))
  }

  /// Returns whether a column has the name of folds, such as `fold`, `kfold` or `cv_fold`.
  package static func namesFolds(_ name: String) -> Bool {
    words(in: name).joined().wholeMatch(of: /(k|cv|strat|stratified|test|val)?folds?(id|idx|index|no|number)?|cv/)
      != nil
  }

  /// Returns whether a column has the name of folds or of a split, such as `is_valid`.
  package static func namesSplits(_ name: String) -> Bool {
    namesFolds(name)
      || words(in: name).joined().wholeMatch(of: /(is|in)?(train(ing)?|val(id|idation)?|test|holdout)(set)?|partition/)
        != nil
  }

  /// Returns the words of a name in lower case: `patient` and `age` for `PatientAge` and for `patient_age`.
  private static func words(in name: String) -> [String] {
    var spaced = ""
    for character in name {
      if character.isUppercase, spaced.last?.isLowercase == true { spaced.append(" ") }
      spaced.append(character)
    }
    return spaced.lowercased().split { !$0.isLetter }.map(String.init)
  }
}
