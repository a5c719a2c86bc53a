import Documents
import Files
import Mitigations
import Networks

extension Network {
  /// Returns an error message if `names` has a duplicate, or a name that is not a layer with a spatial feature map.
  func layerNameError(in names: [String]) -> String? {
    if let duplicate = names.firstDuplicate(by: \.self) { return "duplicate layer `\(duplicate)`" }
    guard let unknown = names.first(where: { mapSize(ofLayer: $0) == nil }) else { return nil }
    let maxCount = 24
    let listed = availableAttributionLayers.prefix(maxCount).joined(separator: ", ")
    let rest = availableAttributionLayers.count > maxCount ? " and others (`heatsweep layers \(name.shellWord)`)" : ""
    return "\(name) has no layer `\(unknown)` with a feature map; its layers are \(listed)\(rest)"
  }

  /// Returns an error message if any of `layers` has class activation maps that are always zero, whatever the weights.
  func emptyMapError(ofLayers layers: [String]) -> String? {
    layers.first { !logitsDepend(onPixelsOf: $0) }.map { layer in
      """
      all maps of layer `\(layer)` would be zero, since the logits of \(name) depend only on its class token; choose \
      an earlier layer, or remove `target_layers`
      """
    }
  }
}

extension MitigationSettings {
  /// Returns the layers whose class activation maps the mitigation's loss uses; empty if the loss uses no such maps.
  func lossTargetLayers(in network: Network) -> [String] {
    guard type.usesActivationMaps else { return [] }
    return targetLayers.isEmpty ? network.attributionLayers : targetLayers
  }

  /// Returns an error message if the mitigation cannot handle a layer of the network.
  func unsupportedLayerError(in network: Network) -> String? {
    implementation.unsupportedLayer(of: network).map {
      "`\(type.name)` does not support layer \($0) of \(network.name)"
    }
  }
}
