import Autodiff
import Files
import Foundation
import Images
import Kernels
import Mitigations
import Models
import Networks
import Studies

/// The files of trained models. Frozen layers are omitted, since they are the same as in the pretrained network.
extension Trial {
  private var omitsFrozenLayers: Bool { settings.isPretrained && settings.trainableLayers != .all }

  /// Returns the contents of the file. The weights of the first branch have their names in the network.
  func safetensors(of model: TrainedModel, pretrained: PretrainedWeights?, shared: SharedNetwork? = nil) throws
    -> Safetensors
  {
    var file = try TensorTable.file(of: model, omitting: omitsFrozenLayers ? pretrained : nil)
    file.metadata.merge(["trial": id, "model": network.name]) { $1 }
    file.metadata.merge(model.trainingImages.metadata) { $1 }
    file.metadata.merge((network.inputNormalization ?? .inception).metadata) { $1 }
    try shared?.add(to: &file, beside: network)
    return file
  }

  /// Reads the model of a finished trial.
  /// - Parameter remoteData: see `WeightsCache.weights(for:remoteData:)`.
  /// - Throws: `WeightsError` if the file is damaged, or if the pretrained weights are missing.
  package func model(
    contentsOf url: URL, pool: WeightPool = WeightPool(),
    remoteData: (_ name: String) throws -> RemoteData? = { _ in nil }
  ) throws -> TrainedModel {
    try model(
      contentsOf: url, pool: pool, pretrained: { try WeightsCache.shared.weights(for: self, remoteData: remoteData) })
  }

  func model(
    contentsOf url: URL, pool: WeightPool = WeightPool(), pretrained weights: () throws -> PretrainedWeights?
  ) throws -> TrainedModel {
    // The weights stay in main memory, so that the model can run on any device.
    let file = try onCPU { try Safetensors(contentsOf: url) }
    var model = try onCPU {
      let pretrained = omitsFrozenLayers ? try weights() : nil
      return try TensorTable.model(TrainedModel.self, in: file, name: url.path, pretrained: pretrained, pool: pool)
    }
    guard hasOwnLayers(model), model.fits(experiment.source.format) else {
      throw WeightsError("\(url.path): not a model of the trial \(id)")
    }
    model.trainingImages = try ImageHashes(metadata: file.metadata, of: url.path)
    return model
  }

  /// Returns whether all networks of a model have layers that this trial builds. A worker's file thus cannot make the
  /// coordinator compute more than the study says.
  private func hasOwnLayers(_ model: TrainedModel) -> Bool {
    func layers(_ network: Network) -> Network.Description {
      Network.Description(network, name: "")
    }

    let classifiers = branches.map { layers($0.network) }
    guard model.branches.map({ layers($0.network.network) }) == classifiers else { return false }
    let others = model.networks.map { layers($0.network) }.filter { !classifiers.contains($0) }
    guard !others.isEmpty else { return true }
    let localizer = (try? baseNetwork.locating(regionCount: MaskRegions(experiment.source.format).count)).map(layers)
    return others.allSatisfy { $0 == localizer }
  }

  /// Bytes of a tensor's entry in a file's header, except its name.
  private static let tensorHeaderSize = 200

  /// Bytes of a layer in the description of a model, except its name.
  private static let layerDescriptionSize = 1000

  /// The maximum size of the file of weights, in bytes.
  package var maxWeightsFileSize: Int {
    let network = network
    let layersSize = network.layers.reduce(0) { $0 + Self.layerDescriptionSize + 4 * $1.name.utf8.count }
    let detectorSize = OODDetector.maxBytesPerFeature * (PooledFeatures(of: network)?.count ?? 0)
    let commonSize = maxFileSize(copies: 1) + layersSize + detectorSize + 100 * network.classCount + 50_000
    // The count comes from a stored study, and must not cause an overflow.
    let inheritedSize = ImageHashes.maxBytesPerHash * min(max(settings.weights?.imageHashCount ?? 0, 0), 1 << 32)
    guard experiment.source.customDataset != nil || branches.contains(where: \.hasStep) else {
      return commonSize + inheritedSize
    }
    // Each branch may have a classifier of patients, and a step and the slices may have a localizer each.
    // Pretrained layers under a trained network are stored once more.
    let patientValues = PatientFormat.maxViewCount * network.headInputShape.count * (network.classCount + 1)
    let bytesPerImage = 4 * ImageHashes.maxBytesPerHash
    let labelImageCount = settings.sharedLabels == nil ? 0 : experiment.source.labelSet?.group?.imageCount ?? 0
    let hashesSize = bytesPerImage * max(experiment.images.total, min(labelImageCount, 1 << 32)) + inheritedSize
    let labelsSize = settings.sharedLabels == nil ? 0 : withAllOutputs.maxFileSize(copies: 1) + maxHistorySize
    return 2 * commonSize + 5 * layersSize + 8 * branches.count * patientValues + hashesSize + labelsSize + 1_000_000
  }

  /// The maximum size of the results of all epochs, in bytes.
  var maxHistorySize: Int { 2000 * settings.epochs * (1 + (settings.sharedLabels?.count ?? 0)) }

  /// Returns the maximum size in bytes of a file with some tensors for each parameter of the network.
  func maxFileSize(copies: Int) -> Int {
    let tensorSizes = network.parameterDeclarations.map { declaration in
      declaration.shape.count * MemoryLayout<Float>.size + declaration.name.utf8.count + Self.tensorHeaderSize
    }
    return tensorSizes.reduce(0, +) * copies + 20_000
  }

  /// The reason to reject a weights file: a missing tensor, a wrong shape, or a weight that is not finite.
  package func rejectionReason(ofWeightsAt url: URL) -> String? {
    do {
      let isFinite = try model(contentsOf: url).networks.allSatisfy(\.hasFiniteWeights)
      return isFinite ? nil : "\(url.lastPathComponent): a weight is not finite"
    } catch {
      return "\(error)"
    }
  }
}
