import Randomness

/// Independent points, uniform in the unit cube. More efficient than a grid if only some dimensions matter (Bergstra
/// and Bengio, 2012, "Random search for hyper-parameter optimization").
package struct RandomSampler: Sendable {
  private let dimensions: Int
  private let seed: UInt64

  package init(dimensions: Int, seed: UInt64) {
    self.dimensions = dimensions
    self.seed = seed
  }

  package func point(_ index: Int) -> [Double] {
    let pointSeed = RandomGenerator.derive(seed, "\(index)")
    return (0..<dimensions).map { Self.position(seed: RandomGenerator.derive(pointSeed, "\($0)")) }
  }

  /// Returns a uniform position in 0..<1 whose 32 binary digits are the lowest bits of the seed's first number.
  package static func position(seed: UInt64) -> Double {
    var generator = RandomGenerator(seed: seed)
    let bits = generator.next()
    return (0..<32).reversed().reduce(0) { ($0 + Double((bits >> $1) & 1)) / 2 }
  }
}
