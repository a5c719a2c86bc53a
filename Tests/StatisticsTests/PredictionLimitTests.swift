import Foundation
import Randomness
import Statistics
import Testing

@Suite struct PredictionLimitTests {
  /// An exponential variable exceeds a limit with the probability exp(-limit).
  @Test(arguments: [5, 18, 300]) func `limit is exceeded as often as stated, also after few observations`(count: Int) {
    var random = RandomGenerator(seed: 1)
    let probabilities = (0..<4000).map { _ in
      let sample = (0..<count).map { _ in -log(1 - random.uniform()) }
      return exp(-upperPredictionLimit(of: sample, independentCount: count, exceededWith: 0.01))
    }
    let total = probabilities.reduce(0, +)
    #expect((28...52).contains(total))
  }

  @Test func `repeated observations do not count as independent ones`() {
    let sample = (1...16).flatMap { repeatElement(Double($0), count: 20) }
    #expect(upperPredictionLimit(of: sample, independentCount: 16, exceededWith: 0.01) > 20)
    #expect(upperPredictionLimit(of: sample, independentCount: 320, exceededWith: 0.01) == 16)
  }
}
