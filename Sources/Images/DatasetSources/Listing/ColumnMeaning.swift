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
  private static let codeWords = Set([
    "site", "center", "centre", "hospital", "institution", "clinic",
    "id", "uid", "no", "nr", "code", "type", "scanner", "device", "machine", "vendor", "manufacturer", "source",
    "batch", "operator", "model", "protocol", "station",
  ])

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

  /// Returns whether a column has the name of folds or of a split, such as `kfold` or `is_valid`.
  static func namesSplits(_ name: String) -> Bool {
    let folds = /(k|cv|strat|stratified|test|val)?folds?(id|idx|index|no|number)?|cv/
    let split = /(is|in)?(train(ing)?|val(id|idation)?|test|holdout)(set)?|partition/
    let text = words(in: name).joined()
    return text.wholeMatch(of: folds) != nil || text.wholeMatch(of: split) != nil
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
