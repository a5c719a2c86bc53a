import Documents
import Foundation
import Networks

extension Network {
  /// A table with the shape, receptive field and cost of each layer, and a line with the totals.
  package var layerTable: String {
    let totalMACs = Double(layers.map(\.multiplyAccumulates).reduce(0, +))
    let targetLayers = Set(attributionLayers.compactMap(index(ofLayer:)))
    let header = ["layer", "operation", "output shape", "receptive field", "parameters", "MACs", ""]
    let rows = layers.enumerated().map { index, layer in
      // A layer without a geometry is not spatial; one without a receptive field size sees the whole image.
      let receptiveField = layer.geometry.map { $0.receptiveFieldDescription ?? "whole image" } ?? ""
      let parameters = layer.parameterDeclarations.map(\.shape.count).reduce(0, +)
      let percentage = 100 * Double(layer.multiplyAccumulates) / max(1, totalMACs)
      let cost = percentage > 0 ? String(format: "%.1f%%", percentage) : ""
      let mark = targetLayers.contains(index) ? "target layer" : ""
      return [layer.name, layer.operation.summary, layer.shape.text, receptiveField, "\(parameters)", cost, mark]
    }
    let parameters = parameterDeclarations.map(\.shape.count).reduce(0, +)
    return """
      \(TextTable([header] + rows, textColumns: 4))

      \(name), input shape \(inputShape.text), \(classCount) classes: \(parameters) parameters, \
      \(String(format: "%.1f", totalMACs / 1e6)) million multiply-accumulate operations (MACs) per image
      """
  }
}
