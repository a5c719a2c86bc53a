extension Array {
  /// Returns at most `maxCount` evenly spaced elements, beginning with the first.
  package func evenlySpacedSample(of maxCount: Int) -> [Element] {
    guard count > maxCount else { return self }
    return (0..<maxCount).map { self[$0 * count / maxCount] }
  }
}
