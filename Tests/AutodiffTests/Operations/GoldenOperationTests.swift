import Autodiff
import Foundation
import Kernels
import TestKit
import Testing

/// Compares the value, first and second derivatives of every operation with PyTorch's in Float64.
@Suite(.onAllDevices) struct GoldenOperationTests {
  struct Case: Decodable, Sendable, CustomTestStringConvertible {
    let operation: String
    let inputs: [TensorRecipe]
    let directions: [TensorRecipe]
    let cotangent: TensorRecipe
    let value: GoldenTensor
    let first: [GoldenTensor]
    let second: [GoldenTensor]

    var testDescription: String { "\(operation) of \(inputs.map(\.shape))" }
  }

  private static let tolerance = 2e-5

  @Test func `every operation agrees with PyTorch`() throws {
    let cases: [Case] = try Golden.load("operations", from: .module)
    #expect(Set(cases.map(\.operation)) == Set(Operations.all.keys))
    for example in cases {
      try expectAgreement(example)
    }
  }

  private func expectAgreement(_ example: Case) throws {
    let function = try #require(Operations.all[example.operation])
    let variables = example.inputs.map { $0.tensor.asVariable }
    let value = function(variables)
    expectClose([value], [example.value], "value", example)

    let first = gradient(of: value, wrt: variables, cotangent: example.cotangent.tensor)
    expectClose(first, example.first, "first order", example)

    let slope = zip(first, example.directions).map { ($0 * $1.tensor).sum() }.reduce(Tensor(0)) { $0 + $1 }
    expectClose(gradient(of: slope, wrt: variables), example.second, "second order", example)
  }

  private func expectClose(_ tensors: [Tensor], _ expected: [GoldenTensor], _ what: String, _ example: Case) {
    #expect(tensors.count == expected.count)
    for (index, pair) in zip(tensors, expected).enumerated() {
      let error = relativeError(pair.0, pair.1)
      #expect(error < Self.tolerance, "\(what) \(index) of \(example.testDescription)")
    }
  }
}

/// The CPU's own kernels; PyTorch rounds the mean before it computes the variance.
@Suite struct ChannelMomentsTests {
  /// Float32 resolves these values only to 1/16, so that their mean is rounded by as much as they differ. The first
  /// eighth of the pixels differs from the rest.
  @Test func `variance of large, almost equal values is accurate`() {
    let x = (0..<64).map { (8..<48).contains($0) ? 1_000_000.0625 : 1_000_000 as Float }
    let variance = Tensor([64, 1], x).channelMoments.variance.array[0]
    #expect(abs(variance - 0.625 * 0.375 * 0.0625 * 0.0625) < 1e-9)
  }
}
