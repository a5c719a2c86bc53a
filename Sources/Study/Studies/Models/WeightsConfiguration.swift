import Files
import Foundation
import Networks

/// The contents of the JSON files that the libraries timm and transformers publish in the folder of their weights.
struct WeightsConfiguration {
  private struct TimmFile: Decodable {
    struct PretrainedConfig: Decodable {
      let mean: [Double]
      let std: [Double]
    }

    let architecture: String?
    let pretrainedCfg: PretrainedConfig
  }

  private struct TransformersFile: Decodable {
    let imageMean: Numbers?
    let imageStd: Numbers?
    let doNormalize: Bool?
    let doRescale: Bool?
    let rescaleFactor: Double?

    /// The value of a white pixel after rescaling and before normalization. The value is rounded to `Float`, so that
    /// the usual factor of 1 / 255 gives exactly 1.
    var white: Double { Double(Float(255 * (doRescale == false ? 1 : rescaleFactor ?? 1 / 255))) }
  }

  /// A list of numbers, or a single one.
  private struct Numbers: Decodable {
    let values: [Double]

    init(from decoder: any Decoder) throws {
      values = try (try? [Double(from: decoder)]) ?? [Double](from: decoder)
    }
  }

  static let timmFileName = "config.json"
  static let transformersFileName = "preprocessor_config.json"

  /// The name of the architecture in timm, such as `resnet18`; `nil` if the file is not from timm.
  let architecture: String?

  let normalization: InputNormalization

  /// Returns the classes in the `id2label` of the `config.json` that transformers writes; `nil` if there are none.
  static func classes(beside weights: URL) -> [String]? {
    struct File: Decodable {
      let id2label: [Int: String]
    }

    let file = try? JSONDecoder().decode(File.self, from: Data(contentsOf: weights.sibling(named: timmFileName)))
    return file?.id2label.sorted { $0.key < $1.key }.map(\.value)
  }

  /// Reads timm's `config.json` or else the `preprocessor_config.json` of transformers from the folder of `weights`.
  /// Returns `nil` if neither file declares a normalization in a known format.
  init?(beside weights: URL) {
    func decode<Contents: Decodable>(_ type: Contents.Type, from name: String) -> Contents? {
      let decoder = JSONDecoder()
      decoder.keyDecodingStrategy = .convertFromSnakeCase
      return try? decoder.decode(
        type, from: Data(contentsOf: weights.sibling(named: name)))
    }

    if let file = decode(TimmFile.self, from: Self.timmFileName) {
      architecture = file.architecture
      normalization = InputNormalization(mean: file.pretrainedCfg.mean, standardDeviation: file.pretrainedCfg.std)
    } else if let file = decode(TransformersFile.self, from: Self.transformersFileName) {
      architecture = nil
      // Files often list a mean and a standard deviation although they switch the normalization off.
      let isNormalized = file.doNormalize != false
      guard let mean = isNormalized ? file.imageMean?.values : [0],
        let deviation = isNormalized ? file.imageStd?.values : [1]
      else { return nil }
      normalization = InputNormalization(
        mean: mean.map { $0 / file.white }, standardDeviation: deviation.map { $0 / file.white })
    } else {
      return nil
    }
  }
}
