import Datasets
import Foundation
import Networks

/// A `.heatsweep` file: safetensors with all weights of a pipeline, or of one per label, which needs nothing else on
/// another machine.
extension Pipeline {
  package static let fileExtension = "heatsweep"

  /// One pipeline is stored as an object, and those of several labels as an array.
  fileprivate struct Contents: Codable {
    let pipelines: [Pipeline]

    init(_ pipelines: [Pipeline]) {
      self.pipelines = pipelines
    }

    init(from decoder: any Decoder) throws {
      pipelines = try (try? decoder.unkeyedContainer()) == nil ? [Pipeline(from: decoder)] : .init(from: decoder)
    }

    func encode(to encoder: any Encoder) throws {
      try pipelines.count == 1 ? pipelines[0].encode(to: encoder) : pipelines.encode(to: encoder)
    }
  }

  /// Reads a file with one pipeline.
  /// - Throws: `WeightsError` if it is damaged, or has several.
  package init(contentsOf url: URL) throws {
    try self.init(Safetensors(contentsOf: url), name: url.relativePath)
  }

  /// - Parameter name: the file, for messages.
  package init(_ file: Safetensors, name: String) throws {
    let all = try Self.all(in: file, name: name, pool: WeightPool())
    guard all.count == 1 else {
      throw WeightsError(
        "\(name): expected one model, found those of \(all.count) labels; export one with --experiment")
    }
    self = all[0]
  }

  /// Reads the pipelines of a file, of which there is at least one.
  /// - Throws: `WeightsError` if it is damaged.
  package static func all(in file: Safetensors, name: String, pool: WeightPool) throws -> [Pipeline] {
    // Another version may compute the digest differently.
    if file.metadata[Safetensors.digestKey] != nil { try ModelFormat.check(file.metadata, of: name) }
    guard file.hasValidDigest else {
      throw WeightsError("\(name): the file is damaged or is not an exported model; export it again")
    }
    var all = try TensorTable.model(Contents.self, in: file, name: name, pretrained: nil, pool: pool).pipelines
    // The file does not say which of its models has learned from an image.
    let hashes = try ImageHashes(metadata: file.metadata, of: name)
    for (index, pipeline) in all.enumerated() {
      if let reason = pipeline.preprocessing.rejectionReason {
        throw WeightsError("\(name): \(reason); export it again")
      }
      guard !pipeline.models.isEmpty, pipeline.models.allSatisfy({ $0.fits(pipeline.preprocessing.format) }) else {
        throw WeightsError("\(name): the networks do not fit the images or the classes")
      }
      all[index].models[0].trainingImages = hashes
    }
    guard all.count == 1 || all.areOfDifferentLabels else {
      throw WeightsError("\(name): expected one model for each label of a study; export it again")
    }
    return all
  }

  package func write(to url: URL) throws {
    try [self].write(to: url)
  }
}

extension [Pipeline] {
  /// Whether each pipeline detects another label, and all take the images that the first one prepares.
  package var areOfDifferentLabels: Bool {
    !isEmpty
      && enumerated().allSatisfy { index, pipeline in
        pipeline.preprocessing.label != nil && pipeline.models.allSatisfy { $0.fits(self[0].preprocessing.format) }
          && prefix(index).allSatisfy { $0.preprocessing.isOfOtherLabel(than: pipeline.preprocessing) }
      }
  }

  /// Writes one file, in which the weights that the pipelines share occur once.
  package func write(to url: URL) throws {
    var portable = self
    for index in indices { portable[index].preprocessing = self[index].preprocessing.withoutPaths }
    var file = try TensorTable.file(of: Pipeline.Contents(portable), omitting: nil)
    file.metadata.merge(ImageHashes(unionOf: map(\.trainingImages)).metadata) { $1 }
    try file.withDigest.write(to: url)
  }
}
