extension Sequence {
  /// Returns the first element with each key, in the same order.
  @inlinable package func uniqued<Key: Hashable>(by key: (Element) -> Key) -> [Element] {
    var seen: Set<Key> = []
    return filter { seen.insert(key($0)).inserted }
  }
}

extension Collection {
  /// Divides the collection between all neighbors that do not belong together.
  @inlinable package func chunked(by belongTogether: (Element, Element) -> Bool) -> [SubSequence] {
    let cuts = zip(indices, indices.dropFirst()).filter { !belongTogether(self[$0], self[$1]) }.map(\.1)
    return isEmpty ? [] : zip([startIndex] + cuts, cuts + [endIndex]).map { self[$0..<$1] }
  }
}

/// Returns the indices from the largest value to the smallest. Equal values keep their order.
package func descendingOrder(of values: [Double]) -> [Int] {
  values.indices.sorted { values[$0] > values[$1] }
}

extension Array where Element: Hashable {
  /// For each element, the index of the first equal one.
  @inlinable package var firstIndices: [Int] {
    let indexByElement = Dictionary(zip(self, indices)) { first, _ in first }
    return map { indexByElement[$0] ?? 0 }
  }
}
