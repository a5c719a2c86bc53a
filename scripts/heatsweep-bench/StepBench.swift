import ArgumentParser
import Attribution
import Autodiff
import Cluster
import Files
import Foundation
import Kernels
import Mitigations
import ModelExchange
import Networks
import PyTorch
import Randomness
import Studies
import StudyRuns

package struct BenchStepCommand: ParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "step", abstract: "Measure the time of a training step.",
    discussion: """
      A step consists of forward pass, loss, backward pass and Adam update. Uses random images, of 105 x 135 pixels \
      for compact and vgg16 and 224 x 224 pixels for other architectures. Prints the median and minimum time per image \
      after two warm-up steps, and the peak memory. On a GPU, each time is the mean of ten steps, since a training \
      reads the loss that often.
      """)

  @Option(help: "Architecture, such as compact, vgg16 or resnet18, or an ONNX file.") var model: BenchModel = .compact

  @Option(
    help: ArgumentHelp(
      "Loss. cce: cross-entropy. heatmap: mean squared error and the heatmap loss of the paper in README.md. Others: "
        + "cross-entropy and the heatmap loss of that name, or a formula, as in study files."))
  var loss = BenchLoss.heatmap

  @Option(help: "Side of the images in pixels (default: see above).") var size: Int?

  @Option(help: "Batch size.") var batchSize = 16

  @Option(help: "Number of threads.") var threads = 1

  @Option(help: "Number of measured steps.") var steps = 8

  @Option(help: "Device: cpu, torch-cpu (the CPU with the operators of PyTorch) or gpu.") var device = BenchDevice.cpu

  @Option(help: "Python interpreter that can import PyTorch, for torch-cpu and gpu.") var python = "python3"

  @Flag(help: "Train in mixed precision, with torch-cpu and gpu.") var mixedPrecision = false

  package init() {}

  package func run() throws {
    try requireOption("--batch-size", batchSize, in: 1...1024)
    try requireOption("--steps", steps, in: 1...100_000)
    try requireOption("--threads", threads, in: 1...1024)
    if let size { try requireOption("--size", size, in: 28...2048) }
    Threads.setCount(threads)
    let device = try device.open(python: python)
    try DefaultDevice.$current.withValue(device) { try measure(on: device) }
  }

  /// - Parameter device: `nil` for the CPU.
  private func measure(on device: TorchDevice?) throws {
    var model = model
    if let size {
      model.network = try Network.Description(model.network).network(for: [size, size, model.network.imageChannels])
    }
    var settings = StepSettings(model: model, loss: loss, batchSize: batchSize, threads: threads)
    settings.usesMixedPrecision = mixedPrecision
    var step = BenchStep(settings, seed: 0)
    // The first two steps are a warm-up, and are not timed.
    step.run()
    step.run()
    try device?.throwPendingError()
    let before = device?.statistics
    let group = self.device == .gpu ? min(steps, 10) : 1
    let start = clock()
    let times = (0..<steps / group).map { _ in step.millisecondsPerImage(steps: group) }
    var timing = StepTiming(settings, millisecondsPerImage: times)
    timing.cpuMilliseconds = 1000 * (clock() - start) / CLOCKS_PER_SEC / (times.count * group * batchSize)
    if let device, let before { timing.device = DeviceUsage(device.statistics - before, steps: times.count * group) }
    try device?.throwPendingError()
    print(try jsonLine(timing))
  }
}

enum BenchDevice: String, ExpressibleByArgument, CaseIterable {
  case cpu
  case torchCPU = "torch-cpu"
  case gpu

  /// Returns `nil` for the CPU without PyTorch.
  func open(python: String) throws -> TorchDevice? {
    guard self != .cpu else { return nil }
    let installation = try TorchInstallation(python: python)
    guard self == .gpu else { return try TorchDevice(installation, .cpu) }
    guard let gpu = installation.gpus.first else {
      throw HeatsweepError("--device gpu: PyTorch \(installation.version) finds no GPU")
    }
    return try TorchDevice(installation, gpu.type, index: gpu.index)
  }
}

/// An architecture with the input size used for comparisons with other frameworks.
package struct BenchModel: ExpressibleByArgument, CustomStringConvertible, Sendable {
  var network: Network

  package var name: String { network.name }

  package var description: String { name }

  package static let compact: BenchModel = {
    guard let model = BenchModel(argument: "compact") else { preconditionFailure("no architecture `compact`") }
    return model
  }()

  package init?(argument: String) {
    if argument.hasSuffix(".onnx") {
      let file = URL(filePath: argument)
      guard
        let model = try? ImportedNetwork(
          onnx: ImportedNetwork.contents(of: file), name: file.lastPathComponent, size: nil, defaultSize: (224, 224))
      else { return nil }
      network = model.network
      return
    }
    // The size of the synthetic cardiac images, or the usual size of ImageNet models.
    let (height, width) = ["compact", "vgg16"].contains(argument) ? (105, 135) : (224, 224)
    guard
      let network = try? Architecture(named: argument)?
        .network(imageHeight: height, imageWidth: width, imageChannels: 1, classCount: 4)
    else { return nil }
    self.network = network
  }

  package static var allValueStrings: [String] { Architecture.all.map(\.name) }
}

/// A loss function for benchmarks.
package struct BenchLoss: ExpressibleByArgument, CustomStringConvertible, Sendable {
  package let name: String
  let objective: Objective

  package static let cce = BenchLoss("cce", Objective(classification: CrossEntropy(), terms: []))

  /// Mean squared error, and `PaperLoss` on the HiResCAM map of the true class, with weight 1.
  package static let heatmap = BenchLoss(
    "heatmap",
    Objective(
      classification: SigmoidMeanSquaredError(),
      terms: [.init(MapFunctionLoss(PaperLoss(), method: HiResCAM()), weight: 1)]))

  /// `cce`, `heatmap`, and cross-entropy with each heatmap loss of study files.
  package static let all =
    [cce, heatmap]
    + namedLosses.map { type in
      let settings = MitigationSettings(MitigationKind(type))
      let term = Objective.WeightedLoss(LossMitigation(type, settings).loss, weight: 1)
      return BenchLoss(type.name, Objective(classification: CrossEntropy(), terms: [term]))
    }

  private init(_ name: String, _ objective: Objective) {
    self.name = name
    self.objective = objective
  }

  package init?(argument: String) {
    if let loss = Self.all.first(where: { $0.name == argument }) {
      self = loss
      return
    }
    guard let formula = try? Formula(argument) else { return nil }
    let term = Objective.WeightedLoss(MapFunctionLoss(formula, method: HiResCAM()), weight: 1)
    self = BenchLoss(formula.text, Objective(classification: CrossEntropy(), terms: [term]))
  }

  package static var allValueStrings: [String] { all.map(\.name) }

  package var description: String { name }
}

/// The configuration of a training step.
package struct StepSettings: Sendable {
  package let model: BenchModel
  package let loss: BenchLoss
  package let batchSize: Int
  package let threads: Int
  package var usesMixedPrecision = false

  package init(model: BenchModel, loss: BenchLoss, batchSize: Int, threads: Int = 1) {
    self.model = model
    self.loss = loss
    self.batchSize = batchSize
    self.threads = threads
  }
}

/// A training step on random data, with its state.
package struct BenchStep {
  private static let learningRate = 1e-5

  private let network: Network
  private let objective: Objective
  private let mode: TrainingMode
  private let images: Tensor
  private let classIndices: [Int]

  /// Random masks for the heatmap loss, at the resolution of the activation maps and at the resolution of the images.
  private let mitigationMasks: [Tensor]

  private var parameters: Parameters
  private var optimizer = Adam()
  private let trainableNames: [String]

  package init(_ settings: StepSettings, seed: UInt64) {
    network = settings.model.network
    objective = settings.loss.objective
    mode = TrainingMode(seed: 0, usesMixedPrecision: settings.usesMixedPrecision)
    parameters = network.initialParameters(seed: seed)
    trainableNames = network.trainableParameterNames
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "bench"))
    let shape: Shape = [settings.batchSize, network.imageHeight, network.imageWidth, network.imageChannels]
    images = Tensor(shape, (0..<shape.count).map { _ in Float(random.normal()) })
    let classCount = network.classCount
    classIndices = (0..<settings.batchSize).map { _ in random.uniform(below: classCount) }
    let geometries = network.attributionLayers.compactMap(network.mapGeometry(ofLayer:)) + [network.imageGeometry]
    mitigationMasks = geometries.map { geometry in
      let shape: Shape = [settings.batchSize, geometry.rows.cellCount, geometry.columns.cellCount]
      return Tensor(shape, (0..<shape.count).map { _ in random.uniform() > 0.3 ? 1 : 0 })
    }
  }

  /// Forward pass, loss, backward pass and Adam update. Returns the loss before the update.
  @discardableResult package mutating func run() -> Float {
    start().scalar
  }

  /// Does the same, but does not wait for a device.
  private mutating func start() -> Tensor {
    let trainable = parameters.requiringGradients(for: trainableNames)
    let outputs = network(images, trainable, needsInputGradients: objective.needsInputGradients, training: mode)
    let model = TrainingBatch.Model(network, trainable, trainedParameterNames: trainableNames, mode: mode)
    let batch = TrainingBatch(outputs, classes: classIndices, model: model) { [mitigationMasks] geometry in
      mitigationMasks.first { $0.shape[1] == geometry.rows.cellCount } ?? mitigationMasks[0]
    }
    let loss = objective(batch)
    let gradients = zip(
      trainableNames, gradient(of: loss, wrt: trainableNames.map { trainable[$0] }, isDifferentiable: false)
    ).map { (name: $0, gradient: $1) }
    optimizer.update(&parameters, gradients: consume gradients, learningRate: Self.learningRate)
    for (name, statistic) in outputs.runningStatistics {
      parameters[name] = statistic
    }
    return loss.detached
  }

  /// Returns the mean time of some steps, of which only the last one waits for a device.
  package mutating func millisecondsPerImage(steps: Int) -> Double {
    let duration = ContinuousClock().measure {
      for _ in 1..<steps {
        _ = start()
      }
      run()
    }
    return duration / .milliseconds(1) / Double(steps * classIndices.count)
  }
}

/// The numbers of operations that a step requests from a device.
struct DeviceUsage: Encodable {
  private let operators: Int
  private let uploads: Int

  /// The number of waits for the device, including those for the loss.
  private let synchronizations: Int

  init(_ total: TorchDevice.Statistics, steps: Int) {
    operators = total.operators / steps
    uploads = total.uploads / steps
    synchronizations = total.synchronizations / steps
  }
}

package struct StepTiming: Encodable {
  package let engine = "heatsweep"
  package let model: String
  package let loss: String
  package let batchSize: Int
  package let threads: Int

  /// The median time of a step, divided by the batch size.
  package let medianMilliseconds: Double

  /// The shortest time of a step, divided by the batch size.
  package let minimumMilliseconds: Double

  /// The mean CPU time of all threads per image, which other programs affect less.
  var cpuMilliseconds: Int?

  /// The peak memory in MiB.
  package let peakMemory: Int

  /// The use of the device; `nil` for the CPU without PyTorch.
  var device: DeviceUsage?

  private enum CodingKeys: String, CodingKey {
    case engine, model, loss, batchSize, threads, device
    case medianMilliseconds = "ms_per_image_median"
    case minimumMilliseconds = "ms_per_image_min"
    case cpuMilliseconds = "cpu_ms_per_image"
    case peakMemory = "peak_rss_mb"
  }

  /// - Parameter times: milliseconds per image of each step; must not be empty.
  package init(_ settings: StepSettings, millisecondsPerImage times: [Double]) {
    let sorted = times.sorted()
    model = settings.model.name
    loss = settings.loss.name
    batchSize = settings.batchSize
    threads = settings.threads
    medianMilliseconds = sorted[sorted.count / 2].rounded(places: 3)
    minimumMilliseconds = sorted[0].rounded(places: 3)
    peakMemory = ResourceUsage.peakMemory
  }
}
