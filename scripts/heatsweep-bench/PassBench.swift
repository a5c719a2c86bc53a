import ArgumentParser
import Autodiff
import Files
import Kernels
import Networks
import Randomness

struct BenchPassCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "pass", abstract: "Measure the time in which a frozen network computes the features of an image.",
    discussion: """
      Uses random weights and images, of the sizes of `heatsweep-bench step`. Prints the median time per image after \
      one warm-up batch.
      """)

  @Option(help: "Architecture, such as dinov2_small or resnet18, or an ONNX file.") var model: BenchModel

  @Option(help: "The format of products, as in the field `precision`.") var precision = ProductFormat.int16

  @Option(help: "Batch size.") var batchSize = 8

  @Option(help: "Number of threads.") var threads = 1

  @Option(help: "Number of measured batches.") var steps = 3

  private struct Timing: Encodable {
    let model: String
    let msPerImageMedian: Double
  }

  func run() throws {
    try requireOption("--batch-size", batchSize, in: 1...1024)
    try requireOption("--steps", steps, in: 1...100_000)
    try requireOption("--threads", threads, in: 1...1024)
    Threads.setCount(threads)
    var network = model.network
    network.round(to: precision)
    let parameters = network.initialParameters(seed: 0)
    var random = RandomGenerator(seed: 0)
    let shape = Shape([batchSize] + network.inputShape.sizes)
    let images = Tensor(shape, random.uniforms(shape.count, in: -1...1))
    let durations = (0...steps).map { _ in
      ContinuousClock().measure { _ = network.output(of: network.headInputIndex, images, parameters) }
    }
    let median = durations.dropFirst().sorted()[steps / 2] / .milliseconds(1) / Double(batchSize)
    print(try jsonLine(Timing(model: model.name, msPerImageMedian: median.rounded(places: 3))))
  }
}

extension ProductFormat: ExpressibleByArgument {}
