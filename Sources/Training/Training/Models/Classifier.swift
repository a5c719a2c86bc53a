import Attribution
import Autodiff
import Datasets
import Foundation
import Images
import Kernels
import ModelExchange
import Networks
import Studies

/// A trained model that classifies image files, from a study or from an exported ONNX file.
public struct Classifier: Sendable {
  public static let preprocessingKey = "heatsweep_preprocessing"
  public static let temperatureKey = "temperature"

  public let classes: [String]
  private let network: Network
  private let weights: [(name: String, value: Value)]
  private let preprocessing: Preprocessing
  private var statesNormalization = true

  /// See `calibrationTemperature`.
  private let temperature: Double

  public struct Prediction: Sendable {
    /// The path of the file, and the index or slice if it contains several images.
    public let name: String

    public let classIndex: Int
    public let probabilities: [Double]

    /// The image, and its HiResCAM map, from 0 to 1; `nil` if the map has no positive value or was not requested.
    public let heatmap: (map: [Float], image: ImageDataset)?
  }

  public init(_ network: Network, _ parameters: Parameters, source: ImageSource, temperature: Double) {
    self.init(
      network, parameters, classes: source.format.classes, preprocessing: source.preprocessing, temperature: temperature
    )
  }

  private init(
    _ network: Network, _ parameters: Parameters, classes: [String], preprocessing: Preprocessing, temperature: Double
  ) {
    self.network = network
    self.classes = classes
    self.preprocessing = preprocessing
    self.temperature = temperature
    weights = parameters.names.map { ($0, parameters[$0].value) }
  }

  /// Reads a network that `heatsweep model export` or another program wrote.
  /// - Parameter classes: in the order of the outputs, if the file does not state them; `nil` if they are unknown.
  public init(onnx file: URL, classes: @autoclosure () throws -> [String]? = nil) throws {
    let data = try ImportedNetwork.contents(of: file)
    let properties = ONNXMetadata(data).properties

    func decoded<Value: Decodable>(_ key: String) throws -> Value? {
      guard let text = properties[key] else { return nil }
      guard let value = try? JSONDecoder().decode(Value.self, from: Data(text.utf8)) else {
        throw NetworkError("\(file.relativePath): invalid `\(key)`; export the model again with this version")
      }
      return value
    }

    let preprocessing: Preprocessing? = try decoded(Self.preprocessingKey)
    let stated: [String]? = try? decoded("classes")
    guard let classes = try stated ?? classes() else {
      throw NetworkError("\(file.relativePath): expected a file written by 'heatsweep model export'")
    }
    let imported = try ImportedNetwork(
      onnx: data, name: file.relativePath, size: preprocessing.map { (rows: $0.height, columns: $0.width) },
      defaultSize: (224, 224), classCount: classes.count)
    var network = imported.network
    guard classes.count == network.classCount else {
      throw NetworkError(
        """
        \(file.relativePath): the network distinguishes \(network.classCount) classes, and the images have \
        \(classes.count): \(classes.prefix(20).joined(separator: ", "))
        """)
    }
    let normalization = InputNormalization(metadata: properties) ?? imported.inputNormalization
    if preprocessing == nil, (normalization ?? .imagenet).isValid(channels: network.imageChannels) {
      network.inputNormalization = normalization ?? .imagenet
    }
    let format = ImageFormat(
      height: network.inputShape[0], width: network.inputShape[1], channels: network.imageChannels, classes: classes,
      segments: [])
    self.init(
      network, Parameters(imported.weights.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }), classes: classes,
      preprocessing: preprocessing ?? Preprocessing(nil, format: format),
      temperature: try decoded(Self.temperatureKey) ?? 1)
    statesNormalization = preprocessing != nil || normalization != nil
  }

  /// The metrics, `nil` if a probability is NaN, and the number of images of each class.
  public func metrics(
    onImagesAt path: String, warn: (String) -> Void
  ) throws -> (metrics: PredictionMetrics?, imageCounts: [Int]) {
    let images = try preprocessing.labeledImages(at: path, warn: warn)
    if !statesNormalization {
      warn(
        """
        the file does not state how images are normalized; unless as for ImageNet, export the network with a first \
        layer that does it
        """
      )
    }
    let predictions = classify((0..<images.count).map { (images, $0) }, withHeatmaps: false)
    return (
      PredictionMetrics(
        trueClasses: images.classIndices, predictedClasses: predictions.map(\.classIndex),
        probabilities: predictions.flatMap { $0.probabilities.map { Float($0) } }, classes: classes, groups: []),
      classes.indices.map { index in images.classIndices.count { $0 == index } }
    )
  }

  /// The predictions for the images in each file, or the reason why the file cannot be read.
  public func predictions(for files: [URL], withHeatmaps: Bool = false) -> [Result<[Prediction], any Error>] {
    let read = Threads.map(files.count) { index in Result { try preprocessing.images(files: [files[index]], masks: []) }
    }
    let images = read.compactMap { try? $0.get() }.flatMap { images in (0..<images.count).map { (images, $0) } }
    var remaining = classify(images, withHeatmaps: withHeatmaps)[...]
    return read.map { result in
      result.map { images in
        defer { remaining = remaining.dropFirst(images.count) }
        return Array(remaining.prefix(images.count))
      }
    }
  }

  private func classify(_ images: [(images: ImageDataset, index: Int)], withHeatmaps: Bool) -> [Prediction] {
    let parameters = Parameters(weights.map { ($0.name, Tensor($0.value.shape, $0.value.buffer)) })
    let generator = withHeatmaps ? HeatmapGenerator(.hirescam, network: network, parameters: parameters) : nil
    return Evaluator.batchRanges(images.count).flatMap { range -> [Prediction] in
      let batch = Array(images[range])
      let pixels = batch.flatMap { $0.images.tensor([$0.index], channels: network.imageChannels).array }
      let outputs = network(Tensor(Shape([batch.count] + network.inputShape.sizes), pixels), parameters)
      let predicted = outputs.predictedClasses
      let classCount = classes.count
      let probabilities = softmax(outputs.logits.detached * Float(1 / temperature)).array.map(Double.init)
      // This method uses only the outputs, not the images.
      let maps = generator?.maps(batch[0].images, Array(batch.indices), outputs: outputs, classes: predicted)
      return batch.enumerated().map { row, image in
        Prediction(
          name: image.images.names[image.index], classIndex: predicted[row],
          probabilities: Array(probabilities[row * classCount..<(row + 1) * classCount]),
          heatmap: maps?[row].map { ($0.pixels, image.images.subset([image.index])) })
      }
    }
  }
}
