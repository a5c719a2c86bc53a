/// Returns, for each node in `0..<count`, the smallest node of its connected component in the graph whose edges are
/// `pairs`.
package func connectedComponents(count: Int, pairs: [(Int, Int)]) -> [Int] {
  var parents = Array(0..<count)

  func root(of number: Int) -> Int {
    var node = number
    while parents[node] != node {
      // Skipping a parent keeps later searches short.
      parents[node] = parents[parents[node]]
      node = parents[node]
    }
    return node
  }

  for (first, second) in pairs {
    let a = root(of: first)
    let b = root(of: second)
    parents[max(a, b)] = min(a, b)
  }
  return (0..<count).map(root)
}

/// Returns the edges that connect the nodes with equal keys. A node whose key is `nil` has none.
package func pairsOfEqual(_ keys: [(some Hashable)?]) -> [(Int, Int)] {
  let firsts = Dictionary(zip(keys, keys.indices), uniquingKeysWith: min)
  return keys.indices.filter { keys[$0] != nil }.map { ($0, firsts[keys[$0]] ?? $0) }
}
