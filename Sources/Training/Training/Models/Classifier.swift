import Attribution
import Autodiff
import Datasets
import Foundation
import Images
import Kernels
import Mitigations
import ModelExchange
import Networks
import Studies

/// A trained model that classifies image files, from a study or from an exported ONNX file.
package struct Classifier: Sendable {
  package static let preprocessingKey = "heatsweep_preprocessing"
  package static let temperatureKey = "temperature"

  package let classes: [String]
  package let network: Network
  private let weights: [(name: String, value: Value)]
  package let preprocessing: Preprocessing

  /// A line about an assumption that may be wrong; `nil` if the model states all that is needed.
  package private(set) var warning: String?

  /// See `calibrationTemperature`.
  private let temperature: Double

  /// Crops the images before the network sees them; `nil` if it sees them whole.
  private var firstPass: RegionLocator?

  private var patientClassifier: PatientClassifier?

  package struct Prediction: Sendable {
    /// The image as the network has seen it. Its name is the path of the file, with the index or slice if the file
    /// contains several images; a generated image has none.
    package let image: ImageDataset

    package let classIndex: Int

    /// Calibrated, if the model has a temperature.
    package let probabilities: [Double]

    /// One per requested method.
    package let heatmaps: [Heatmap]

    /// `nil` unless the model predicts regions.
    package let region: RegionMap?

    /// Empty unless the model has a classifier of patients.
    package let headInput: [Float]
  }

  /// An attribution map that explains the logit of a class for one image.
  package struct Heatmap: Sendable {
    package let method: AttributionMethodKind
    package let classIndex: Int

    /// height x width, from 0 to 1; `nil` if it has no positive value.
    package let values: [Float]?

    /// Those that the image's mask allows.
    package let metrics: [Metric.Quantity: Double]
  }

  /// The heatmaps to compute for each image.
  package struct HeatmapRequest: Sendable {
    package var methods: [AttributionMethodKind]

    /// The class to explain; `nil` for the one that the evaluation of a study explains.
    package var classIndex: Int?

    /// Whether the classes of the images are known.
    package var hasLabels = false

    package init(methods: [AttributionMethodKind] = [], classIndex: Int? = nil) {
      self.methods = methods
      self.classIndex = classIndex
    }
  }

  package init(_ model: TrainedModel, temperature: Double) {
    self.init(model.network, model.parameters, source: model.trial.experiment.source, temperature: temperature)
    firstPass = model.firstPass
    patientClassifier = model.patientClassifier
  }

  package init(_ network: Network, _ parameters: Parameters, source: ImageSource, temperature: Double) {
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
  /// - Parameter classes: in the order of the outputs, if the file does not state them; `nil` to number them.
  package init(onnx file: URL, classes: @autoclosure () throws -> [String]? = nil) throws {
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
    let known = try stated ?? classes()
    let imported = try ImportedNetwork(
      onnx: data, name: file.relativePath, size: preprocessing.map { (rows: $0.height, columns: $0.width) },
      defaultSize: (224, 224), classCount: known?.count)
    var network = imported.network
    let classes = known ?? (0..<network.classCount).map { "\($0)" }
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
    guard preprocessing == nil, normalization == nil else { return }
    warning = """
      the file does not state how images are normalized; unless as for ImageNet, export the network with a first layer \
      that does it
      """
  }

  /// The metrics, `nil` if a probability is NaN, and the number of images of each class.
  package func metrics(
    on dataset: ExternalDataset, warn: (String) -> Void
  ) throws -> (metrics: PredictionMetrics?, imageCounts: [Int]) {
    let images = try preprocessing.labeledImages(of: dataset, warn: warn)
    if let warning { warn(warning) }
    let predictions = predictions(for: [images])
    let metrics: PredictionMetrics? = PredictionMetrics(
      trueClasses: images.classIndices, predictedClasses: predictions.map(\.classIndex),
      probabilities: predictions.flatMap { $0.probabilities.map { Float($0) } }, classes: classes, groups: [])
    let imageCounts = classes.indices.map { index in images.classIndices.count { $0 == index } }
    return (metrics, imageCounts)
  }

  /// Returns the probability of each class for a patient; `nil` unless the model has a classifier of patients that
  /// knows a view of these images.
  package func probabilities(ofPatient images: [PatientClassifier.Observation]) -> [Double]? {
    patientClassifier?.probabilities(for: images)?.map(Double.init)
  }

  /// Returns the predictions for all images of some datasets, which have the format of `preprocessing`.
  package func predictions(for datasets: [ImageDataset], heatmaps: HeatmapRequest = HeatmapRequest()) -> [Prediction] {
    let parameters = Parameters(weights.map { ($0.name, Tensor($0.value.shape, $0.value.buffer)) })
    let images = datasets.flatMap { dataset in (0..<dataset.count).map { dataset.subset([$0]) } }
    return Evaluator.batchRanges(images.count).flatMap { range in
      predictions(forBatch: Array(images[range]), parameters, heatmaps)
    }
  }

  /// - Parameter batch: datasets of one image each.
  private func predictions(
    forBatch batch: [ImageDataset], _ parameters: Parameters, _ request: HeatmapRequest
  ) -> [Prediction] {
    func tensor(_ images: [ImageDataset]) -> Tensor {
      Tensor(Shape([images.count] + network.inputShape.sizes), images.flatMap { $0.pixels(of: 0, for: network) })
    }

    var regions = firstPass?.maps(from: tensor(batch))
    let crops = regions?.map(RegionCrop.init)
    let seen = crops.map { zip($0, batch).map { crop, image in crop.apply(to: image) } } ?? batch
    let pixels = tensor(seen)
    let regionLayer = regions == nil && network.regionLayerIndex != nil ? Network.regionLayer : nil
    let outputs = network(pixels, parameters, layers: regionLayer.map { [$0] } ?? [])
    if let regionLayer {
      regions = RegionMap.all(in: outputs.activations(of: regionLayer), geometry: outputs.mapGeometry(of: regionLayer))
    }
    var headInputs = [[Float]](repeating: [], count: batch.count)
    if patientClassifier != nil {
      let inputs = network.output(of: network.headInputIndex, pixels, parameters)
      headInputs = inputs.array.rows(ofLength: network.headInputSize)
    }
    let predicted = outputs.predictedClasses
    let probabilities = softmax(outputs.logits.detached * Float(1 / temperature)).array.rows(ofLength: classes.count)
    let byMethod = request.methods.map { method -> [Heatmap] in
      let explainsTrueClass = request.hasLabels && method.type.explainsTrueClass
      let defaultClasses = explainsTrueClass ? batch.map { $0.classIndices[0] } : predicted
      let explained = defaultClasses.map { request.classIndex ?? $0 }
      let generator = HeatmapGenerator(method, network: network, parameters: parameters)
      return generator.maps(outputs: outputs, classes: explained) { pixels }.enumerated().map { row, seenMap in
        var map = seenMap
        if let crops { map = seenMap?.changing(crops[row].placingInImage) }
        return Heatmap(
          method: method, classIndex: explained[row], values: map?.pixels,
          metrics: map.map { MaskedHeatmap($0, ImageMasks(batch[row], image: 0)).metrics() } ?? [:])
      }
    }
    return batch.enumerated().map { row, image in
      Prediction(
        image: image, classIndex: predicted[row], probabilities: probabilities[row].map(Double.init),
        heatmaps: byMethod.map { $0[row] }, region: regions?[row], headInput: headInputs[row])
    }
  }
}
