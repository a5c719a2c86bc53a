import Studies

/// A region of the images that the reference or the chosen arm demonstrably relies on.
package struct Shortcut: Encodable, Sendable, Equatable {
  package enum Evidence: Encodable, Sendable, Equatable {
    /// The accuracy falls if a region, such as the background, indicates a wrong class.
    case region(reliance: RegionTest)
  }

  package let experiment: String

  /// The names of the arms that rely on the shortcut; at least one. `evidence` describes the first of these arms.
  package let arms: [String]

  package let evidence: Evidence

  /// The metric that shows whether an arm resists the shortcut.
  package let metric: Metric

  /// Returns `nil` if none of the arms relies on a region.
  init?(of arms: [ArmAnalysis], in experiment: String) {
    let relying = arms.compactMap { arm in RegionTest(of: arm).map { (arm.name, $0) } }.filter(\.1.isShown)
    guard let test = relying.first?.1 else { return nil }
    self.experiment = experiment
    self.arms = relying.map(\.0)
    evidence = .region(reliance: test)
    metric = test.metric
  }

  /// Returns whether the shortcut is the border around the center of the images.
  package func isBorder(in source: ImageSource) -> Bool { metric == .swapAccuracy && source.region.centerBox != nil }
}
