import Foundation
import Statistics
import Testing

@Suite struct RidgeRegressionTests {
  /// Against scikit-learn's `Ridge(alpha=10)`, fitted to four of five parts.
  @Test func `cross-validated predictions equal those of scikit-learn`() {
    let inputs = (0..<20).map { row -> [Double] in (0..<3).map { sin(Double(row) * 1.1 + Double($0)) } }
    let predictions = crossValidatedPredictions(of: (0..<20).map { cos(Double($0) * 0.9) }, from: inputs)
    let expected = [-0.281039, 0.118082, 0.253137, 0.023218, -0.317012, -0.520706]
    for (row, value) in expected.enumerated() {
      #expect(abs(predictions[row] - value) < 1e-4, "\(row)")
    }
  }
}
