import Kernels
import Randomness

/// A reference implementation of convolution and its gradients, directly from the definition and in Float64.
struct NaiveConvolution {
  let shape: ConvolutionShape
  let input: [Float]
  let weights: [Float]
  let cotangent: [Float]

  /// Generates random operands between -1 and 1.
  init(_ shape: ConvolutionShape, seed: UInt64) {
    self.shape = shape
    var random = RandomGenerator(seed: seed)

    func sample(_ count: Int) -> [Float] {
      (0..<count).map { _ in Float(random.uniform(in: -1...1)) }
    }

    input = sample(shape.inputCount)
    weights = sample(shape.weightCount)
    cotangent = sample(shape.outputCount)
  }

  private var groupInputs: Int { shape.inputChannels / shape.groups }

  private var groupOutputs: Int { shape.outputChannels / shape.groups }

  /// One element of the output.
  func output(at index: Int) -> Double {
    let (position, channel) = index.quotientAndRemainder(dividingBy: shape.outputChannels)
    let first = channel / groupOutputs * groupInputs
    var sum = 0.0
    visitTaps(at: position) { tap, pixel in
      for c in 0..<groupInputs {
        sum +=
          Double(input[pixel * shape.inputChannels + first + c])
          * Double(weights[(tap * groupInputs + c) * shape.outputChannels + channel])
      }
    }
    return sum
  }

  /// One element of the gradient with respect to the input.
  func inputGradient(at index: Int) -> Double {
    let (inputPixel, channel) = index.quotientAndRemainder(dividingBy: shape.inputChannels)
    let (group, c) = channel.quotientAndRemainder(dividingBy: groupInputs)
    let image = inputPixel / (shape.height * shape.width)
    let positions = shape.outputHeight * shape.outputWidth
    var sum = 0.0
    for position in image * positions..<(image + 1) * positions {
      visitTaps(at: position) { tap, pixel in
        guard pixel == inputPixel else { return }
        for o in group * groupOutputs..<(group + 1) * groupOutputs {
          sum +=
            Double(cotangent[position * shape.outputChannels + o])
            * Double(weights[(tap * groupInputs + c) * shape.outputChannels + o])
        }
      }
    }
    return sum
  }

  /// One element of the gradient with respect to the weights.
  func weightGradient(at index: Int) -> Double {
    let (weight, o) = index.quotientAndRemainder(dividingBy: shape.outputChannels)
    let (weightTap, c) = weight.quotientAndRemainder(dividingBy: groupInputs)
    let first = o / groupOutputs * groupInputs
    var sum = 0.0
    for position in 0..<shape.batch * shape.outputHeight * shape.outputWidth {
      visitTaps(at: position) { tap, pixel in
        guard tap == weightTap else { return }
        sum +=
          Double(input[pixel * shape.inputChannels + first + c])
          * Double(cotangent[position * shape.outputChannels + o])
      }
    }
    return sum
  }

  /// Calls `body` with each element of the window that is inside the image, and the pixel under it.
  ///
  /// - Parameter position: the pixel of the output, counted over the whole batch.
  private func visitTaps(at position: Int, _ body: (_ tap: Int, _ pixel: Int) -> Void) {
    let (row, x) = position.quotientAndRemainder(dividingBy: shape.outputWidth)
    let (image, y) = row.quotientAndRemainder(dividingBy: shape.outputHeight)
    let (rows, columns) = (shape.window.rows, shape.window.columns)
    for a in 0..<rows.size {
      for b in 0..<columns.size {
        let i = y * rows.stride + a * rows.dilation - rows.paddingBefore
        let j = x * columns.stride + b * columns.dilation - columns.paddingBefore
        guard (0..<shape.height).contains(i), (0..<shape.width).contains(j) else { continue }
        body(a * columns.size + b, (image * shape.height + i) * shape.width + j)
      }
    }
  }
}

/// The largest difference at the given indices, relative to the largest expected magnitude.
func relativeError(_ values: Buffer?, at indices: some Sequence<Int>, _ expected: (Int) -> Double) -> Double {
  guard let values else { return .infinity }
  var difference = 0.0
  var magnitude = Double(Float.leastNormalMagnitude)
  for index in indices {
    let reference = expected(index)
    guard values[index].isFinite else { return .infinity }
    difference = max(difference, abs(Double(values[index]) - reference))
    magnitude = max(magnitude, abs(reference))
  }
  return difference / magnitude
}
