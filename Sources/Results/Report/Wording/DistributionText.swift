import Search
import Studies

extension Arm {
  /// Returns the distributions of a field and of the fields within it as text; `nil` if they have fixed values.
  func distributionText(within field: String) -> String? {
    let depth = field.split(separator: ".").count
    let texts = search.dimensions(within: field).map { dimension in
      // If only a nested field is sampled, such as the warm-up of the schedule, its name precedes the distribution.
      (dimension.name.split(separator: ".").dropFirst(depth).map(String.init) + [text(of: dimension)])
        .joined(separator: " ")
    }
    return texts.isEmpty ? nil : texts.joined(separator: ", ")
  }

  /// Returns a distribution and its sampler as text, such as "0.001 to 0.1 (Sobol)" or "adamw or sgd (random)".
  private func text(of dimension: SearchDimension) -> String {
    let distribution = dimension.distribution
    let method =
      switch search.sampler {
      case .random where distribution.bounds == nil: "random"
      case .random: distribution.isLogarithmic ? "log-uniform" : "uniform"
      case .sobol: "Sobol"
      case .bayesian: "Bayesian search"
      }
    guard let bounds = distribution.bounds else {
      return "\(dimension.categoryLabels.joined(separator: " or ")) (\(method))"
    }
    let ends = [bounds.lowerBound, bounds.upperBound].map {
      NumberText.setting($0, isScientific: dimension.name == "learning_rate")
    }
    return "\(ends[0]) to \(ends[1]) (\(method))"
  }
}
