import Search

/// A point of a grid search: the values that one arm has taken from the lists in the study file.
package struct GridPoint: Codable, Sendable, Equatable {
  /// The value of one setting at a grid point. Different spellings of a number, such as `0.1` and `1e-1`, are equal.
  package struct Value: Codable, Sendable, Hashable {
    /// A field of the study file, such as `batch_size` or `mitigation.weight`.
    package var setting: String

    /// The value as it is written in the study file.
    package var text: String

    package static func == (first: Value, second: Value) -> Bool {
      first.setting == second.setting && SettingValue(parsing: first.text) == SettingValue(parsing: second.text)
    }

    package func hash(into hasher: inout Hasher) {
      hasher.combine(setting)
      hasher.combine(SettingValue(parsing: text))
    }
  }

  /// The name of the arm in the study file; empty if the file has no `arms`.
  package var baseName: String

  /// One value for each setting that the grid varies; never empty.
  package var values: [Value]
}

extension Arm {
  /// Returns whether the grid of another arm varies every setting that the grid of this one varies.
  package func sharesLists(with other: Arm) -> Bool {
    Set(search.gridValues.map(\.setting)).isSubset(of: other.search.gridValues.map(\.setting))
  }

  /// Returns whether the two arms have equal values for every setting that both of their grids vary.
  package func hasSameGridValues(as other: Arm) -> Bool {
    search.gridValues.allSatisfy { value in
      guard let otherValue = other.search.gridValues.first(where: { $0.setting == value.setting }) else { return true }
      return otherValue == value
    }
  }
}

extension SettingValue {
  /// Creates a number if the text is a finite one, and otherwise a string.
  init(parsing text: String) {
    // Adding 0 turns -0 into 0.
    self = Double(text).flatMap { $0.isFinite ? .number($0 + 0) : nil } ?? .text(text)
  }
}
