import Randomness

/// A sampler of independent, uniformly distributed points in the unit cube. Random search is more efficient than grid
/// search if only some dimensions matter (Bergstra and Bengio, 2012, "Random search for hyper-parameter optimization").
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

  /// Returns a uniform random number in 0..<1 that is determined by `seed`. Its 32 binary digits are the lowest 32 bits
  /// of the generator's first output, in reverse order.
  package static func position(seed: UInt64) -> Double {
    var generator = RandomGenerator(seed: seed)
    let bits = generator.next()
    var position = 0.0
    for index in (0..<32).reversed() {
      let bit: UInt64 = (bits >> index) & 1
      position = (position + Double(bit)) / 2
    }
    return position
  }
}
