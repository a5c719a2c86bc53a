import DatasetSources
import Datasets
import Foundation
import Images
import Kernels
import ModelExchange
import Models
import Networks
import PixelProcessing
import SwiftProtobuf
import TestKit
import Testing

/// Files of models that differ from a valid one in more than one field, and so are beyond `FieldFuzzer`.
struct HostileModelTests {
  private static func ones(_ name: String, _ sizes: [Int]) -> Onnx_TensorProto {
    let bytes = [Float](repeating: 1, count: sizes.reduce(1, *)).withUnsafeBytes { Data($0) }
    return Onnx_TensorProto(name: name, sizes: sizes, type: .float, bytes: bytes)
  }

  private static func node(
    _ type: String, _ inputs: [String], _ output: String, attribute: (inout Onnx_AttributeProto) -> Void = { _ in }
  ) -> Onnx_NodeProto {
    var node = Onnx_NodeProto(type, name: "", inputs: inputs, output: output)
    node.attribute = [Onnx_AttributeProto.with(attribute)].filter(\.hasName)
    return node
  }

  /// Operators from the map `map` to two logits.
  private static let head = [
    node("Conv", ["map", "kernel"], "cells"), node("GlobalAveragePool", ["cells"], "means"),
    node("Flatten", ["means"], "logits"),
  ]

  /// Reads an ONNX file whose operators lead from `images` to `logits`, and may use `kernel` and `constant`.
  private func pipeline(_ nodes: [Onnx_NodeProto], constant: [Int] = [1], input: [Int] = [1, 1, 8, 8]) throws
    -> Pipeline
  {
    var images = Onnx_ValueInfoProto()
    images.name = "images"
    images.type.tensorType.shape.dim = input.map { size in .with { $0.dimValue = Int64(size) } }
    var model = Onnx_ModelProto()
    model.opsetImport = [.with { $0.version = 17 }]
    model.graph.node = nodes
    model.graph.initializer = [Self.ones("kernel", [2, 1, 3, 3]), Self.ones("constant", constant)]
    model.graph.input = [images]
    model.graph.output = [.with { $0.name = "logits" }]
    return try ThirdPartyNetwork(model.serializedData(), name: "hostile.onnx", options: InferenceSettings.Options())
      .pipeline()
  }

  private func expectError(_ text: String, sourceLocation: SourceLocation = #_sourceLocation, _ body: () throws -> Any)
  {
    let error = #expect(throws: NetworkError.self, sourceLocation: sourceLocation) { _ = try body() }
    #expect(error?.description.contains(text) == true, "\(error?.description ?? "")", sourceLocation: sourceLocation)
  }

  @Test func `ONNX network that does not take images, or has no feature map, is refused`() {
    let dense = Self.node("Gemm", ["flat", "constant"], "logits")
    let nodes = [Self.node("Flatten", ["images"], "flat"), dense]
    expectError("a spatial feature map") { try pipeline(nodes, constant: [64, 2]) }
    expectError("expected images as the input") { try pipeline(nodes, constant: [64, 2], input: [1, 64]) }
    let unchanged = [Self.node("Relu", ["images"], "map")] + Self.head
    expectError("is too large") { try pipeline(unchanged, input: [1, 1, 1 << 40, 1 << 40]) }
    expectError("width: expected a number from 1 to 4096") { try pipeline(unchanged, input: [1, 1, 8, 5000]) }
  }

  @Test func `ONNX operators whose inputs do not fit are refused`() {
    let einsum = Self.node("Einsum", ["images", "constant"], "map") {
      $0.name = "equation"
      $0.type = .string
      $0.s = Data("abcd,de->abce".utf8)
    }
    expectError("do not fit the equation") { try pipeline([einsum] + Self.head, constant: [5, 8]) }
    let negated = [Self.node("Not", ["constant"], "negated"), Self.node("Add", ["images", "negated"], "map")]
    expectError("constants of this type") { try pipeline(negated + Self.head, constant: [8]) }
    let sum = Self.node("ReduceSum", ["images"], "sum") {
      $0.name = "keepdims"
      $0.type = .int
      $0.i = 0
    }
    let scalars = [sum, Self.node("ReduceSum", ["sum"], "again"), Self.node("Add", ["images", "again"], "map")]
    expectError("the input has no axes") { try pipeline(scalars + Self.head) }
  }

  @Test func `ONNX layer normalization without a shift is read`() throws {
    let read = try pipeline(
      [Self.node("LayerNormalization", ["images", "constant"], "map")] + Self.head, constant: [8])
    let parameters = read.models[0].branches[0].network.parameters
    let shift = try #require(parameters.names.first { $0.hasSuffix("/shift") })
    #expect(parameters[shift].array.allSatisfy { $0 == 0 })
  }

  /// The weights of the interpolation alone have 2^36 elements per image, which is 4 TB for a batch.
  @Test func `network that needs more memory than there is is not run`() throws {
    var network = Network(name: "greedy", inputShape: [28, 4096, 1])
    try network.add("enlarged", Interpolation(rows: 4096, columns: 4096, .nearest))
    try network.add("means", AveragePool.global)
    try network.add("flat", Reshaping([1]))
    try network.add("logits", Dense(2))
    let format = ImageFormat(height: 28, width: 4096, classes: ["a", "b"], segments: [])
    let pixels = [UInt8](repeating: 0, count: 16 * format.pixelsPerImage)
    let images = ImageDataset(
      format: format, intensities: .uint8(pixels), masks: pixels, classIndices: Array(repeating: 0, count: 16))
    let model = TrainedModel(network, network.initialParameters(seed: 1))
    let pipeline = Pipeline(preprocessing: Preprocessing(nil, format: format), models: [model])
    expectError("GB of memory") { try pipeline.decisions(for: images) }
  }

  @Test(arguments: [
    DisplayWindow.table(first: 0, levels: []), .sigmoid(center: 0, width: 0), .linear(black: -1e308, white: 1e308),
  ])
  func `window that gives no level for some values is refused`(window: DisplayWindow) {
    var format = ImageFormat(height: 28, width: 28, classes: ["a", "b"], segments: [])
    #expect(Preprocessing(nil, format: format).rejectionReason == nil)
    format.ctWindow = window
    #expect(Preprocessing(nil, format: format).rejectionReason?.hasPrefix("invalid window") == true)
  }

  @Test func `constraint that closes its group is rejected`() {
    #expect(throws: WildcardPattern.SyntaxError.self) { try WildcardPattern("{a,x)|(.*}{patient}") }
  }
}

struct FieldFuzzerTests {
  private struct Sample: Codable {
    struct Inner: Codable {
      var count = 2
      var absent: Int?
    }

    var inners = [Inner()]
    var document = #"{"size":3}"#
  }

  @Test func `nested, absent and embedded fields get extreme values, in the same order each time`() throws {
    func documents() throws -> [String] {
      var all: [String] = []
      var fuzzer = FieldFuzzer("a sample")
      try fuzzer.fuzz(json: JSONEncoder().encode(Sample()), of: Sample()) {
        all.append(String(decoding: $0, as: UTF8.self))
      }
      return all
    }

    let all = try documents()
    for field in [#""count":"#, #""absent":"#, #"\"size\":"#] {
      #expect(all.contains { $0.contains("\(field)\(Int.min)") }, "\(field)")
    }
    #expect(try documents() == all)
  }
}
