import Documents
import Networks

extension Experiment {
  /// The networks of the arms, except those that a stored study can no longer build.
  private var backbones: [Network] { arms.compactMap { try? $0.alternatives[0].backbone(for: source.format) } }

  /// Whether HiResCAM and Grad-CAM give the same map in all arms.
  package var hasIdenticalCAMs: Bool {
    let networks = backbones
    return !networks.isEmpty && networks.allSatisfy(\.hasIdenticalCAMs)
  }

  /// The size of the first evaluated CAM that is too coarse to localize a region; `nil` if no arm has such a CAM.
  package var coarseMapSize: (rows: Int, columns: Int)? {
    let sizes = backbones.flatMap { network in network.attributionLayers.compactMap { network.mapSize(ofLayer: $0) } }
    return sizes.first { min($0.rows, $0.columns) < Network.minMapSize }
  }

  /// A line for each target layer of the evaluation or of a loss, with its feature-map size and receptive field.
  package var targetLayerDescriptions: [String] {
    let all = arms.map(\.alternatives[0])
    let hasSeveralModels = all.contains { $0.model != all[0].model }
    return all.flatMap { settings in
      layerDescriptions(of: settings).map { hasSeveralModels ? "\(settings.model.name): \($0)" : $0 }
    }.uniqued()
  }

  private func layerDescriptions(of settings: TrainingSettings) -> [String] {
    guard let network = try? settings.backbone(for: source.format) else { return [] }
    let layers = (network.attributionLayers + settings.mitigations.flatMap(\.targetLayers)).uniqued()
    return layers.compactMap { layer in
      guard let geometry = network.mapGeometry(ofLayer: layer) else { return nil }
      let coverage = geometry.receptiveFieldCoversImage ? ", which covers the image" : ""
      let receptiveField = geometry.receptiveFieldDescription.map { "\($0) pixels\(coverage)" } ?? "the whole image"
      return """
        Target layer \(layer): \(geometry.rows.cellCount) x \(geometry.columns.cellCount) cells for images of \
        \(network.imageHeight) x \(network.imageWidth) pixels. The receptive field of a cell is \(receptiveField).
        """
    }
  }
}

extension MapGeometry {
  /// The size of the receptive field in pixels, such as `78 x 78`; `nil` if the receptive field is unbounded.
  package var receptiveFieldDescription: String? {
    // The receptive field may not fit an `Int`, since a network from a file can have any number of strides.
    let maxSide = 1e9
    guard rows.receptiveField < maxSide, columns.receptiveField < maxSide else { return nil }
    return "\(Int(rows.receptiveField.rounded(.up))) x \(Int(columns.receptiveField.rounded(.up)))"
  }
}
