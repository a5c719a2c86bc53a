import Autodiff
import Files
import Foundation
import Kernels
import Networks
import SwiftProtobuf

/// A constant in ONNX's layout: channels before rows and columns.
struct ONNXConstant {
  let sizes: [Int]

  /// The elements of a tensor of floating-point type, otherwise empty.
  var floats: [Float] = []

  /// The elements of a tensor of integer type, otherwise empty.
  var integers: [Int] = []

  var tensor: Tensor { Tensor(Shape(sizes), floats) }
}

/// The parts of an ONNX file that describe a network. Files are untrusted: missing or truncated data is an error.
struct ONNXFile {
  /// An operator as stored in the file.
  struct Operator {
    let name: String
    let opType: String
    let inputs: [String]
    let outputs: [String]
    var attributes: [String: ONNXOperator.Attribute] = [:]

    /// The PyTorch module, such as `layer1.0.conv1`; empty for the network itself, `nil` if it is unknown.
    var module: String?

    /// The value of a `Constant` or `ConstantOfShape` operator.
    var constant: ONNXConstant?
  }

  /// The name and the sizes of an input or output, with 0 for dynamic sizes.
  typealias ValueInfo = (name: String, sizes: [Int])

  private(set) var operators: [Operator] = []
  private(set) var constants: [String: ONNXConstant] = [:]

  /// The inputs of the graph, without constants.
  private(set) var inputs: [ValueInfo] = []

  /// The output with the logits or probabilities of the classes.
  private(set) var output = ""

  /// The outputs that could be `output`, of which the first is, unless the user has named another.
  private(set) var fittingOutputs: [String] = []

  /// The version of the standard operators.
  private(set) var opsetVersion = 1

  /// The channels, rows and columns of the images, with 0 for dynamic sizes.
  var imageSizes: [Int] {
    let sizes = Array(inputs.first?.sizes.dropFirst() ?? [])
    return hasChannelsLast ? [sizes[2], sizes[0], sizes[1]] : sizes
  }

  /// The rows and columns of the images; `nil` if these axes are dynamic.
  var imageSize: (rows: Int, columns: Int)? {
    let sizes = imageSizes
    return sizes.count == 3 && sizes[1] > 0 && sizes[2] > 0 ? (sizes[1], sizes[2]) : nil
  }

  /// Whether the images are stored as in Keras: their last axis is shorter than the others.
  var hasChannelsLast: Bool {
    let sizes = (inputs.first?.sizes.dropFirst() ?? []).map { $0 > 0 ? $0 : .max }
    return sizes.count == 3 && sizes[2] < min(sizes[0], sizes[1])
  }

  init(_ data: Data, classCount: Int?, output named: String?) throws {
    guard let model = try? Onnx_ModelProto(serializedBytes: data) else {
      throw NetworkError("expected an ONNX model: the file is corrupt or truncated")
    }
    guard model.hasGraph else { throw NetworkError("expected an ONNX model, found no graph") }
    opsetVersion = Int(model.opsetImport.last { Self.isStandard($0.domain) }?.version ?? 1)
    let graph = model.graph
    operators = try graph.node.map(Self.decodeOperator)
    for tensor in graph.initializer {
      constants[tensor.name] = try Self.decodeTensor(tensor)
    }
    // Some exporters also list the weights, or constants that no operator uses.
    let usedNames = Set(operators.flatMap(\.inputs))
    inputs = graph.input.map(Self.decodeValueInfo).filter { constants[$0.name] == nil && usedNames.contains($0.name) }
    let outputs = graph.output
    guard !outputs.isEmpty else { throw NetworkError("the model has no output") }
    fittingOutputs = Self.outputs(among: outputs, fitting: classCount)
    guard let chosen = named ?? fittingOutputs.first, outputs.contains(where: { $0.name == chosen }) else {
      let wanted = named.map { "is named `\($0)`" } ?? "has one value for each of \(classCount ?? 0) classes"
      let list = outputs.map { "`\($0.name)` (\(Self.valueCount(of: $0)))" }.joined(separator: ", ")
      throw NetworkError("no output \(wanted); name one of \(list)")
    }
    output = chosen
  }

  /// Returns 0 for the index of a class, and if the shape is unknown.
  private static func valueCount(of output: Onnx_ValueInfoProto) -> Int {
    let type = Onnx_TensorProto.DataType(rawValue: Int(output.type.tensorType.elemType))
    let sizes = decodeValueInfo(output).sizes
    return sizes.isEmpty || type == .int64 || type == .int32 ? 0 : sizes.dropFirst().reduce(1, &*)
  }

  private static func outputs(among all: [Onnx_ValueInfoProto], fitting classCount: Int?) -> [String] {
    func names(withCount isFitting: (Int) -> Bool) -> [String] {
      all.filter { isFitting(valueCount(of: $0)) }.map(\.name)
    }

    let exact = names { $0 == classCount }
    // By this name, a file states which output it is about.
    if all.contains(where: { $0.name == "logits" }), exact.isEmpty || exact.contains("logits") { return ["logits"] }
    guard all.count > 1 else { return [all[0].name] }
    guard let classCount else { return [names { $0 > 0 }, all.map(\.name)].first { !$0.isEmpty } ?? [] }
    // A single value is the probability of the second class.
    return exact + names { classCount == 2 && $0 == 1 }
  }

  private static func isStandard(_ domain: String) -> Bool {
    domain.isEmpty || domain == "ai.onnx"
  }

  private static func decodeOperator(_ node: Onnx_NodeProto) throws -> Operator {
    var attributes: [String: ONNXOperator.Attribute] = [:]
    for attribute in node.attribute {
      attributes[attribute.name] = attribute.value
    }
    let constants = try node.attribute.compactMap(decodeConstant)
    return Operator(
      name: node.name, opType: isStandard(node.domain) ? node.opType : "\(node.domain).\(node.opType)",
      inputs: node.input, outputs: node.output, attributes: attributes, module: module(of: node),
      constant: constants.first)
  }

  /// Returns the name of the module that contains a node, for `Operator.module`.
  private static func module(of node: Onnx_NodeProto) -> String? {
    // PyTorch's exporter stores the modules around an operator as a Python list, and then the operator itself.
    let list = node.metadataProps.dictionary["pkg.torch.onnx.name_scopes", default: ""]
    let parts = list.split(separator: "'", omittingEmptySubsequences: false)
    let quoted = stride(from: 1, to: parts.count, by: 2).map { String(parts[$0]) }
    if let module = quoted.dropLast().last { return module }

    // Its older exporter has the modules in the operator's name: `/layer1/layer1.0/conv1/Conv`. Keras has the name of
    // the network before them: `vgg16/block1_conv1/convolution`.
    let isFromKeras = node.output.last?.hasSuffix(":0") == true
    guard node.name.hasPrefix("/") || isFromKeras else { return nil }
    var module = ""
    var outer: Substring = ""
    for scope in node.name.split(separator: "/").dropFirst(isFromKeras ? 1 : 0).dropLast() {
      if scope.hasPrefix(outer + ".") {
        module += scope.dropFirst(outer.count)
      } else {
        module += module.isEmpty ? scope : "." + scope
      }
      outer = scope
    }
    return module
  }

  /// Returns the constant in an attribute of a `Constant` or `ConstantOfShape` operator, or `nil` for other attributes.
  private static func decodeConstant(in attribute: Onnx_AttributeProto) throws -> ONNXConstant? {
    if attribute.hasT { return try decodeTensor(attribute.t) }
    // A `Constant` can store its value in an attribute such as `value_float` instead of a tensor.
    guard attribute.name.hasPrefix("value") else { return nil }
    switch attribute.value {
    case .float(let number):
      return ONNXConstant(sizes: [], floats: [number])
    case .integer(let number):
      return ONNXConstant(sizes: [], integers: [number])
    case .integers(let numbers):
      return ONNXConstant(sizes: [numbers.count], integers: numbers)
    default:
      return attribute.floats.isEmpty ? nil : ONNXConstant(sizes: [attribute.floats.count], floats: attribute.floats)
    }
  }

  private static func decodeTensor(_ tensor: Onnx_TensorProto) throws -> ONNXConstant {
    let name = tensor.name
    let sizes = tensor.dims.map { Int($0) }
    guard tensor.dataLocation == .default else {
      throw NetworkError("the tensor `\(name)` is stored in another file, which has not been read")
    }
    var floats = tensor.floatData + tensor.doubleData.map { Float($0) }
    var integers = tensor.int32Data.map { Int($0) } + tensor.int64Data.map { Int($0) }
    let type = Onnx_TensorProto.DataType(rawValue: Int(tensor.dataType))
    if tensor.hasRawData || type == .float16 || type == .bfloat16 {
      // Without raw data, the integers are the bits of numbers in half precision.
      let bits = integers.map { UInt16(truncatingIfNeeded: $0) }
      let raw = tensor.hasRawData ? tensor.rawData : bits.withUnsafeBytes { Data($0) }
      switch type {
      case .float: floats = raw.withUnsafeBytes(FloatFormat.float32.numbers)
      case .float16: floats = raw.withUnsafeBytes(FloatFormat.float16.numbers)
      case .double: floats = raw.withUnsafeBytes(FloatFormat.float64.numbers)
      case .bfloat16: floats = raw.withUnsafeBytes(FloatFormat.bfloat16.numbers)
      case .int32: integers = numbers(raw, Int32.self)
      case .int64: integers = numbers(raw, Int64.self)
      case .int8: integers = raw.map { Int(Int8(bitPattern: $0)) }
      case .uint8, .bool: integers = raw.map(Int.init)
      default: break
      }
    }
    if !floats.isEmpty { integers = [] }
    let count = sizes.productAsDouble
    guard sizes.allSatisfy({ $0 >= 0 }), Double(max(floats.count, integers.count)) == count,
      sizes.reduce(1.0, { $0 * Double(max($1, 1)) }) <= max(count, 0x1p26)
    else {
      throw NetworkError("the number of elements of the tensor `\(name)` does not match its sizes \(sizes)")
    }
    return ONNXConstant(sizes: sizes, floats: floats, integers: integers)
  }

  /// Decodes little-endian integers, which may be unaligned. An incomplete number at the end is ignored.
  private static func numbers<Bits: FixedWidthInteger>(_ data: Data, _: Bits.Type) -> [Int] {
    let size = MemoryLayout<Bits>.size
    return data.withUnsafeBytes { bytes in
      (0..<bytes.count / size).map {
        Int(Bits(littleEndian: bytes.loadUnaligned(fromByteOffset: $0 * size, as: Bits.self)))
      }
    }
  }

  private static func decodeValueInfo(_ info: Onnx_ValueInfoProto) -> ValueInfo {
    (info.name, info.type.tensorType.shape.dim.map { Int($0.dimValue) })
  }
}

extension [ONNXFile.Operator] {
  /// The index of the operator that computes each value.
  var producers: [String: Int] {
    Dictionary(indices.flatMap { index in self[index].outputs.map { ($0, index) } }) { _, last in last }
  }

  /// The indices of the operators that use each value.
  var consumers: [String: [Int]] {
    let uses = indices.flatMap { index in self[index].inputs.map { (name: $0, index: index) } }
    return Dictionary(grouping: uses, by: \.name).mapValues { $0.map(\.index) }
  }
}

extension ImportedNetwork {
  /// Returns advice on exporting the network in a Keras file to ONNX; `nil` for other files.
  package static func exportAdvice(for path: String) -> String? {
    guard ["h5", "hdf5", "keras"].contains(URL(filePath: path).pathExtension.lowercased()) else { return nil }
    return
      "this is a file of Keras; load it there, run `model.export(\"network.onnx\", format=\"onnx\")`, and use that file"
  }

  /// Reads an ONNX file with the weights from files next to it, such as `model.onnx.data`, as a single file.
  package static func contents(of url: URL) throws -> Data {
    if let advice = exportAdvice(for: url.path) { throw NetworkError("\(url.path): \(advice)") }
    let data = try read(url)
    guard var model = try? Onnx_ModelProto(serializedBytes: data) else { return data }
    // The files of version 3.0 are plain networks, from which the models of its studies may still take their weights.
    let isPipeline =
      model.graph.output.contains { $0.name == "heatmap" } || model.metadataProps.contains { $0.key == "labels" }
    guard model.producerName != ONNXGraph.producer || !isPipeline else {
      throw HeatsweepError("\(url.path): \(ownFileError)")
    }
    guard model.graph.initializer.contains(where: { $0.dataLocation == .external }) else { return data }
    var files: [String: Data] = [:]
    model.graph.initializer = try model.graph.initializer.map { tensor in
      guard tensor.dataLocation == .external else { return tensor }
      var inlined = tensor
      inlined.rawData = try externalElements(of: tensor, besides: url, files: &files)
      inlined.externalData = []
      inlined.clearDataLocation()
      return inlined
    }
    guard let completed = try? model.serializedData() else {
      throw NetworkError("\(url.path): too large together with its weights (maximum 2 GB)")
    }
    return completed
  }

  /// Returns the elements of a tensor that are stored in a file next to the model.
  /// - Parameter files: the files that have been read, by name.
  private static func externalElements(
    of tensor: Onnx_TensorProto, besides url: URL, files: inout [String: Data]
  ) throws -> Data {
    let entries = tensor.externalData.dictionary
    let file = entries["location", default: ""]
    // The model is untrusted: it can only refer to files in its own directory.
    guard !file.contains("/"), file != "..", file != url.lastPathComponent else {
      throw NetworkError("\(url.path): the weights are stored in `\(file)`, which is not next to the file")
    }
    let contents = try files[file] ?? read(url.sibling(named: file))
    files[file] = contents
    let truncated = NetworkError("\(url.path): `\(file)` is truncated; export the model again")
    let offset = entries["offset"].flatMap { Int($0) } ?? 0
    guard (0...contents.count).contains(offset) else { throw truncated }
    let rest = contents.dropFirst(offset)
    let length = entries["length"].flatMap { Int($0) } ?? rest.count
    guard (0...rest.count).contains(length) else { throw truncated }
    return rest.prefix(length)
  }

  private static func read(_ url: URL) throws -> Data {
    do {
      return try Data(contentsOf: url, options: .mappedIfSafe)
    } catch {
      throw NetworkError("\(url.path): cannot read the file: \(error.localizedDescription)")
    }
  }
}
