import Testing

extension Trait where Self == ConditionTrait {
  /// Marks a suite that tests heatsweep against other people's programs, and skips it if they are not installed.
  ///
  /// `scripts/test --integration` runs these suites, and `scripts/test` the others. The script finds the trait in the
  /// source, since the test runner cannot select tests by their traits. It is for whole suites only.
  ///
  /// - Parameter reason: what the suite needs; shown if it is skipped.
  package static func integration(
    if isInstalled: @autoclosure @escaping @Sendable () -> Bool, _ reason: Comment
  ) -> Self {
    .enabled(if: isInstalled(), reason)
  }
}
