import Documents
import Images

extension DatasetSplit {
  /// The split names that tables and NumPy arrays may contain, for errors.
  static let expectedNames = "`training`, `validation` or `test`, or all of 0, 1 and 2"

  /// Parses the name of a split or of its folder; `nil` for other names.
  package init?(name: String) {
    // COCO's folders end with a year, as in `train2017`.
    let hasYear = Int(name.suffix(4)).map((2000..<2100).contains) == true
    switch name.dropLast(hasYear ? 4 : 0).lowercased() {
    case "training", "train": self = .training
    case "validation", "validate", "valid", "val", "dev": self = .validation
    case "testing", "test": self = .test
    default: return nil
    }
  }

  /// Returns whether some values are the names of splits, and of more than one.
  package static func areNames(_ values: some Sequence<String>) -> Bool {
    let splits = Set(Set(values).map(DatasetSplit.init(name:)))
    return splits.count > 1 && !splits.contains(nil)
  }

  /// Maps the values of a column or NumPy array to splits. They are names, or 0 for training, 1 for validation and 2
  /// for test. Numbers are valid only if all three occur, since 0 and 1 alone can also mean no and yes.
  package static func splits(named values: Set<String>) -> [String: DatasetSplit] {
    // pandas writes 1 as 1.0 in a column that has had empty cells.
    let splitsByNumber: [Double: DatasetSplit] = [0: .training, 1: .validation, 2: .test]
    let areNumbered = Set(values.compactMap(decimalNumber)).isSuperset(of: splitsByNumber.keys)
    return values.reduce(into: [:]) { splits, value in
      let numbered = areNumbered ? decimalNumber(value).flatMap { splitsByNumber[$0] } : nil
      splits[value] = DatasetSplit(name: value) ?? numbered
    }
  }

  package var index: Int { Self.allCases.firstIndex(of: self) ?? 0 }
}
