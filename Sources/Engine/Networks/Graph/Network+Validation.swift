import Files
import Foundation
import Kernels

// `add` checks each layer against its inputs. These checks are about the whole of a network that comes from a file.
extension Network {
  /// The reason why the network cannot be applied to images and explained; `nil` if it can.
  package var rejectionReason: String? {
    guard inputShape.rank == 3 else { return "expected images as the input, found \(inputShape.text) numbers" }
    guard !layers.isEmpty, layers.allSatisfy({ $0.shape.rank > 0 }) else {
      return "expected layers, each with an output of at least one axis"
    }
    guard !attributionLayers.isEmpty, attributionLayers.allSatisfy({ index(ofLayer: $0) != nil }) else {
      return "expected a layer with a spatial feature map to compute heatmaps from, such as a convolution"
    }
    return settingsError ?? parameterNameError
  }

  private var settingsError: String? {
    let indices = 0...layers.count - 1
    let hasValidNormalization = inputNormalization?.isValid(channels: imageChannels) ?? true
    return [
      firstTrainedLayerIndex.flatMap { indices.error(for: $0, of: "firstTrainedLayerIndex") },
      (Self.imagesIndex...Int.max).error(for: settings.maxFeatureLayerIndex, of: "maxFeatureLayerIndex"),
      (0...layers.count).error(for: rounding.layerCount, of: "\(rounding.format)LayerCount"),
      hasValidNormalization ? nil : "inputNormalization: expected a mean and a standard deviation per channel",
    ].firstError
  }

  /// An error message if two parameters have the same name, as `b/c` of the layer `a` and `c` of the layer `a/b` do.
  package var parameterNameError: String? {
    var names: Set<String> = []
    return parameterDeclarations.first { !names.insert($0.name).inserted }.map { "duplicate parameter `\($0.name)`" }
  }

  /// Throws `NetworkError` if a forward pass cannot fit into this machine's memory. The size of a file does not limit
  /// that: a layer without weights can enlarge its input.
  package func requireMemory(imageCount: Int) throws {
    let bytes = Double(MemoryLayout<Float>.size * imageCount) * peakValueCount
    let available = Double(ProcessInfo.processInfo.physicalMemory)
    guard bytes > available else { return }
    let sizes = String(format: "%.1f GB of memory, and this machine has %.1f GB", bytes / 1e9, available / 1e9)
    throw NetworkError("\(name): the network needs at least \(sizes)")
  }

  /// The largest number of values per image that a forward pass without gradients holds at once.
  package var peakValueCount: Double {
    var current = Double(inputShape.count)
    var peak = current
    for (index, layer) in layers.enumerated() {
      current += Double(layer.shape.count)
      peak = max(peak, current + layer.operation.temporaryValueCount(for: layer.inputShapes))
      for input in Set(layer.inputs) where input >= 0 && consumers[input].last == index {
        current -= Double(layers[input].shape.count)
      }
    }
    return peak
  }

  /// Returns whether the output of the layer `end` can be computed from that of the earlier layer `start` alone.
  package func canCompute(_ end: Int, after start: Int) -> Bool {
    start < end && layers[(start + 1)...end].allSatisfy { layer in layer.inputs.allSatisfy { $0 >= start } }
  }
}

extension [Int] {
  /// The product as a `Double`, since sizes from an untrusted file can overflow an `Int`.
  package var productAsDouble: Double { reduce(1) { $0 * Double($1) } }
}
