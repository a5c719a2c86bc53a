import Autodiff
import Foundation
import Kernels

/// The normalization of images that weights were trained with, as torchvision's `Normalize`: each channel of an image
/// from 0 (black) to 1 (white) minus a mean, divided by a standard deviation. A network normalizes its images itself:
/// everywhere else, pixels range from -1 to 1.
package struct InputNormalization: Codable, Sendable, Equatable {
  /// The mean that is subtracted: one value per channel in `channelOrder`, or a single value for all channels.
  package let mean: [Double]

  /// The positive standard deviations: one per channel, or a single one for all.
  package let standardDeviation: [Double]

  package let channelOrder: ChannelOrder

  package init(mean: [Double], standardDeviation: [Double], channelOrder: ChannelOrder = .rgb) {
    self.mean = mean
    self.standardDeviation = standardDeviation
    self.channelOrder = channelOrder
  }

  /// The normalization of torchvision's weights and of most of timm's.
  package static let imagenet = InputNormalization(
    mean: [0.485, 0.456, 0.406], standardDeviation: [0.229, 0.224, 0.225])

  /// The normalization of Inception and other weights from TensorFlow: images range from -1 to 1.
  package static let inception = InputNormalization(mean: [0.5], standardDeviation: [0.5])

  /// Pixels from 0 to 255, for networks that normalize images themselves.
  package static let pixelValues = InputNormalization(mean: [0], standardDeviation: [1 / 255])

  /// The normalization for networks that expect pixels from 0 to 1.
  package static let unitRange = InputNormalization(mean: [0], standardDeviation: [1])

  /// The normalization of Keras's VGG16 and ResNet50: blue first, from 0 to 255, minus the means of ImageNet.
  package static let caffe = InputNormalization(
    mean: [103.939, 116.779, 123.68].map { $0 / 255 }, standardDeviation: [1 / 255], channelOrder: .bgr)

  /// The usual normalizations, by their names in study files and options.
  package static let named: KeyValuePairs<String, InputNormalization> = [
    "imagenet": .imagenet, "inception": .inception, "raw": .pixelValues, "unit": .unitRange, "caffe": .caffe,
  ]

  /// The name in study files and options; `nil` if it has none.
  package var name: String? { Self.named.first { $0.value == self }?.key }

  package func isValid(channels: Int) -> Bool {
    [1, channels].contains(mean.count) && [1, channels].contains(standardDeviation.count)
      && mean.allSatisfy((-10...10).contains) && standardDeviation.allSatisfy((1e-3...1e3).contains)
      && (channelOrder == .rgb || channels == 3)
  }

  /// Returns the reason why the normalization does not fit the images of a network; `nil` if it does.
  package func mismatch(with network: Network) -> String? {
    let channels = network.imageChannels
    guard !isValid(channels: channels) else { return nil }
    if channelOrder == .bgr, channels != 3 {
      return "the order `bgr` needs 3 channels, and \(network.name) takes \(channels); choose another, such as `raw`"
    }
    return
      "expected one mean and one standard deviation, or one for each of the \(channels) channels of \(network.name)"
  }

  /// - Parameter images: batch x height x width x channels, from -1 to 1.
  func callAsFunction(_ images: Tensor) -> Tensor {
    let channels = images.shape[images.shape.rank - 1]
    guard !isIdentity(channels: channels) else { return images }
    let (scales, offsets) = coefficients(channels: channels)
    let ordered = channelOrder == .rgb ? images : concatenated([2, 1, 0].map { images.sliced($0..<$0 + 1) })
    return ordered.channelAffine(scale: Tensor([channels], scales), offset: Tensor([channels], offsets))
  }

  /// Whether images from -1 to 1 stay as they are.
  package func isIdentity(channels: Int) -> Bool {
    let (scales, offsets) = coefficients(channels: channels)
    return channelOrder == .rgb && scales.allSatisfy { $0 == 1 } && offsets.allSatisfy { $0 == 0 }
  }

  /// Returns the factor and the offset of each channel of images from -1 to 1.
  package func coefficients(channels: Int) -> (scales: [Float], offsets: [Float]) {
    let means = mean.count == channels ? mean : [Double](repeating: mean[0], count: channels)
    let deviations =
      standardDeviation.count == channels
      ? standardDeviation : [Double](repeating: standardDeviation[0], count: channels)
    return (deviations.map { Float(0.5 / $0) }, zip(means, deviations).map { Float((0.5 - $0) / $1) })
  }
}

// The metadata of weights files: lists of numbers in JSON, with timm's names.
extension InputNormalization {
  package init?(metadata: [String: String]) {
    // YOLO's classifiers do not normalize images.
    if metadata["author"] == "Ultralytics" {
      self = .unitRange
      return
    }

    func numbers(_ key: String) -> [Double]? {
      metadata[key].flatMap { try? JSONDecoder().decode([Double].self, from: Data($0.utf8)) }
    }

    guard let mean = numbers("mean"), let standardDeviation = numbers("std"), !mean.isEmpty, !standardDeviation.isEmpty
    else { return nil }
    let order = metadata["channels"].flatMap(ChannelOrder.init) ?? .rgb
    self.init(mean: mean, standardDeviation: standardDeviation, channelOrder: order)
  }

  package var metadata: [String: String] {
    var metadata = ["mean": "\(mean)", "std": "\(standardDeviation)"]
    if channelOrder != .rgb { metadata["channels"] = channelOrder.rawValue }
    return metadata
  }
}

extension Network {
  /// Returns images (batch x height x width x channels, from -1 to 1) as the first layer gets them.
  package func normalized(_ images: Tensor) -> Tensor {
    inputNormalization?(images) ?? images
  }
}
