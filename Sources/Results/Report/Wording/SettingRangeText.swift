import Studies

extension SettingRange {
  /// The range and its method as text, such as "0.001 to 0.1 (Sobol)".
  var title: String {
    let method =
      switch sampler {
      case .random: low > 0 ? "log-uniform" : "uniform"
      case .sobol: "Sobol"
      case .grid: "grid"
      case .bayesian: "Bayesian search"
      }
    return "\(NumberText.significant(low)) to \(NumberText.significant(high)) (\(method))"
  }
}

extension Arm {
  /// Returns the ranges of a field and of the fields within it as text; `nil` if they have fixed values.
  func rangeText(within field: String) -> String? {
    let texts = ranges(within: field).map { range in
      // A part of a setting, such as the warm-up of the schedule, is named.
      (range.setting.split(separator: ".").dropFirst().map(String.init) + [range.title]).joined(separator: " ")
    }
    return texts.isEmpty ? nil : texts.joined(separator: ", ")
  }
}
