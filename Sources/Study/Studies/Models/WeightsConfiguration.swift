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
    let imageMean: [Double]
    let imageStd: [Double]
    let doNormalize: Bool?
  }

  static let timmFileName = "config.json"
  static let transformersFileName = "preprocessor_config.json"

  /// The name of the architecture in timm, such as `resnet18`; `nil` if the file is not from timm.
  let architecture: String?

  let normalization: InputNormalization

  /// Reads the first of the files that declares a normalization; `nil` if none does. Other schemas are skipped.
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
      normalization =
        file.doNormalize == false
        ? InputNormalization(mean: [0], standardDeviation: [1])
        : InputNormalization(mean: file.imageMean, standardDeviation: file.imageStd)
    } else {
      return nil
    }
  }
}
