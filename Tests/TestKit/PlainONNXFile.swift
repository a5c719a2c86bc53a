import Foundation
import Kernels
import ModelExchange
import Networks

/// A bare network as an ONNX file, as other programs write it. Input: `images`, N x channels x height x width, from -1
/// to 1. Output: `logits`, N x classes.
package struct PlainONNXFile {
  private let graph: ONNXGraph
  private let metadata: [String: String]

  /// - Parameter explainedClass: adds the output `maps`, N x cells: HiResCAM of the first target layer for this class.
  package init(
    _ network: Network, _ parameters: Parameters, classNames: [String], metadata: [String: String] = [:],
    explainedClass: Int? = nil
  ) throws {
    graph = ONNXGraph(name: network.name)
    let images = graph.input("images", .float, ["N"] + network.inputShape.channelsFirst.map(String.init), "")
    let layers = ONNXNetwork(network, parameters, images: images)
    graph.output("logits", layers.logits, .float, ["N", "\(network.classCount)"], "")
    if let explainedClass {
      let isExplained = graph.constant(classNames.indices.map { $0 == explainedClass ? 1 : 0 }, [classNames.count])
      let maps = layers.hiResCAMs(explaining: layers.logits * 0 + isExplained)
      graph.output("maps", maps[0].map("Flatten"), .float, ["N", "cells"], "")
    }
    let classes = String(decoding: try JSONEncoder().encode(classNames), as: UTF8.self)
    self.metadata = InputNormalization.inception.metadata.merging(["classes": classes]) { $1 }.merging(metadata) { $1 }
  }

  package func encoded() throws -> Data {
    try graph.encoded(metadata: metadata)
  }

  package func write(to url: URL) throws {
    try encoded().write(to: url)
  }
}
