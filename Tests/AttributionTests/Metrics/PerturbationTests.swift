import Attribution
import Autodiff
import Randomness
import TestKit
import Testing

/// Deletion and insertion curves of a score that can be computed by hand: the mean of the pixels' first channel, from
/// -1 to 1.
@Suite struct PerturbationTests {
  private func score(_ images: Tensor) -> [Double] {
    let pixels = images.shape.count / images.shape[0]
    let channels = images.shape[3]
    let values = images.array
    return (0..<images.shape[0]).map { image in
      stride(from: image * pixels, to: (image + 1) * pixels, by: channels).reduce(0) { $0 + Double(values[$1]) }
        / Double(pixels / channels)
    }
  }

  /// 2 x 2 pixels of 2 channels.
  private let image = Tensor([2, 2, 2], [1, 5, 0, 5, 0.5, 5, 0, 5])

  private let black = Tensor(repeating: -1, [2, 2, 2])

  @Test func `pixels change in the order of the map`() {
    let deletion = PerturbationCurve(from: image, to: black, map: [3, -1, 2, 0], steps: 4, score: score)
    #expect(deletion.probabilities == [0.375, -0.125, -0.5, -0.75, -1])
    #expect(abs(deletion.area - (-0.3125 - 0.125 - 0.5 - 0.75) / 4) < 1e-12)
    let insertion = PerturbationCurve(from: black, to: image, map: [3, -1, 2, 0], steps: 4, score: score)
    #expect(insertion.probabilities == [-1, -0.5, -0.125, 0.125, 0.375])
  }

  @Test func `pixels with equal values change in reading order`() {
    let deletion = PerturbationCurve(from: image, to: black, map: [1, 1, 1, 1], steps: 4, score: score)
    #expect(deletion.probabilities == [0.375, -0.125, -0.375, -0.75, -1])
  }

  /// Also if the number of steps does not divide the number of pixels, or exceeds it.
  @Test(arguments: [1, 3, 7, 100]) func `curves start and end with the whole and the blank image`(steps: Int) {
    var random = RandomGenerator(seed: 1)
    let image = Tensor([3, 5, 1], (0..<15).map { _ in Float(random.uniform(in: -1...1)) })
    let blank = Tensor(repeating: 0.25, [3, 5, 1])
    let map = (0..<15).map { _ in Float(random.uniform(in: -1...1)) }
    let whole = score(image.reshaped([1, 3, 5, 1]))[0]
    for batch in [1, 4, 200] {
      func curve(_ first: Tensor, _ last: Tensor) -> [Double] {
        PerturbationCurve(from: first, to: last, map: map, steps: steps, batchSize: batch, score: score).probabilities
      }

      let deletion = curve(image, blank)
      let insertion = curve(blank, image)
      #expect(deletion.count == steps + 1 && insertion.count == steps + 1)
      #expect(deletion[0] == whole && insertion[steps] == whole)
      #expect(deletion[steps] == 0.25 && insertion[0] == 0.25)
      // The score is additive over pixels, so that one curve mirrors the other.
      for (lost, won) in zip(deletion, insertion) {
        #expect(abs(lost + won - whole - 0.25) < 1e-6)
      }
    }
  }

  @Test func `images are scored in batches`() {
    var sizes: [Int] = []
    let curve = PerturbationCurve(from: image, to: black, map: [1, 2, 3, 4], steps: 10, batchSize: 4) { images in
      sizes.append(images.shape[0])
      return score(images)
    }
    #expect(sizes == [4, 4, 3])
    #expect(curve.probabilities.count == 11)
  }

  @Test func `area follows the trapezoidal rule`() {
    func area(_ probabilities: [Double]) -> Double {
      PerturbationCurve(from: image, to: black, map: [1, 2, 3, 4], steps: probabilities.count - 1) { _ in
        probabilities
      }.area
    }

    #expect(area([1, 0]) == 0.5)
    #expect(area([1, 1, 0, 0]) == 0.5)
    #expect(area([0, 1, 0]) == 0.5)
  }
}
