/// The origin of an arm that is one combination of the listed values of some settings.
package struct ArmSweep: Codable, Sendable, Equatable {
  /// One of the listed values of a setting.
  package struct Value: Codable, Sendable, Hashable {
    /// A field of the study file, such as `batch_size` or `mitigation.weight`.
    package var setting: String

    /// The value as it is written in the study file.
    package var text: String

    /// The text, in which all spellings of a number are the same.
    private var canonicalText: String {
      // Adding 0 turns -0 into 0.
      Double(text).map { "\($0 + 0)" } ?? text
    }

    package static func == (first: Value, second: Value) -> Bool {
      first.setting == second.setting && first.canonicalText == second.canonicalText
    }

    package func hash(into hasher: inout Hasher) {
      hasher.combine(setting)
      hasher.combine(canonicalText)
    }
  }

  /// The name of the arm in the study file; empty if the file has no `arms`.
  package var baseName: String

  /// The values of the swept settings, of which there is at least one.
  package var values: [Value]
}

extension Arm {
  /// The name in the study file, which the arms of all combinations share.
  package var baseName: String { sweep?.baseName ?? name }

  /// Whether the settings that are swept in both arms have the same values.
  func agreesInSweptValues(with other: Arm) -> Bool {
    (sweep?.values ?? []).allSatisfy { value in
      guard let otherValue = other.sweep?.values.first(where: { $0.setting == value.setting }) else { return true }
      return otherValue == value
    }
  }
}
