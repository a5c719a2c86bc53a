import Autodiff
import Files
import Foundation
import Kernels
import Networks

/// A constant in ONNX's layout: channels before rows and columns.
struct ONNXConstant {
  let sizes: [Int]

  /// The elements of a tensor of floating-point type, otherwise empty.
  var floats: [Float] = []

  /// The elements of a tensor of integer type, otherwise empty.
  var integers: [Int] = []

  var tensor: Tensor { Tensor(Shape(sizes), floats) }
}

/// The parts of an ONNX file that describe a network. Files are untrusted: missing or truncated data is an error. Field
/// numbers: https://github.com/onnx/onnx/blob/main/onnx/onnx.proto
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

  /// Without constants.
  private(set) var inputs: [ValueInfo] = []

  /// The output with the logits or probabilities of the classes.
  private(set) var output = ""

  /// The version of the standard operators.
  private(set) var opsetVersion = 1

  /// The channels, rows and columns of the images, with 0 for dynamic sizes.
  var imageSizes: [Int] {
    let sizes = Array(inputs.first?.sizes.dropFirst() ?? [])
    return hasChannelsLast ? [sizes[2], sizes[0], sizes[1]] : sizes
  }

  /// Whether the images are stored as in Keras: their last axis is shorter than the others.
  var hasChannelsLast: Bool {
    let sizes = (inputs.first?.sizes.dropFirst() ?? []).map { $0 > 0 ? $0 : .max }
    return sizes.count == 3 && sizes[2] < min(sizes[0], sizes[1])
  }

  /// - Parameter classCount: selects one of several outputs; `nil` if it is unknown.
  init(_ data: Data, classCount: Int? = nil) throws {
    let model = try ONNXMessage(data, "the file")
    guard let graphData = model.data(7).last else { throw NetworkError("expected an ONNX model, found no graph") }
    let opsets = try model.data(8).map { try ONNXMessage($0, "an opset") }
    opsetVersion = opsets.last { Self.isStandard($0.text(1)) }?.integer(2) ?? 1
    let graph = try ONNXMessage(graphData, "its graph")
    operators = try graph.data(1).map(Self.decodeOperator)
    for data in graph.data(5) {
      let (name, constant) = try Self.decodeTensor(data)
      constants[name] = constant
    }
    // Some exporters also list the weights, or constants that no operator uses.
    let usedNames = Set(operators.flatMap(\.inputs))
    inputs = try graph.data(11).map(Self.decodeValueInfo)
      .filter { constants[$0.name] == nil && usedNames.contains($0.name) }
    output = try Self.classOutput(among: graph.data(12).map(Self.decodeValueInfo), classCount: classCount)
  }

  private static func classOutput(among outputs: [ValueInfo], classCount: Int?) throws -> String {
    guard !outputs.isEmpty else { throw NetworkError("the model has no output") }
    // An output without values per image is the index of a class.
    let counts = outputs.map { $0.sizes.count < 2 ? 0 : $0.sizes.dropFirst().reduce(1, &*) }
    let index =
      counts.firstIndex { $0 == classCount } ?? outputs.firstIndex { $0.name == "logits" }
      // A single value is the probability of the second class.
      ?? (classCount == 2 ? counts.firstIndex(of: 1) : nil)
    if let index { return outputs[index].name }
    guard outputs.count > 1, let classCount else { return outputs[0].name }
    let list = zip(outputs, counts).map { "`\($0.name)` (\($1))" }.joined(separator: ", ")
    throw NetworkError(
      "found the outputs \(list), and \(classCount) classes; name the output of the classes `logits` in the export")
  }

  private static func isStandard(_ domain: String) -> Bool { domain.isEmpty || domain == "ai.onnx" }

  /// Decodes a `NodeProto`.
  private static func decodeOperator(_ data: Data) throws -> Operator {
    let node = try ONNXMessage(data, "an operator")
    let name = node.text(3)
    let opType = node.text(4)
    let domain = node.text(7)
    var attributes: [String: ONNXOperator.Attribute] = [:]
    var constant: ONNXConstant?
    for data in node.data(5) {
      let (attributeName, attribute, attributeConstant) = try decodeAttribute(data)
      attributes[attributeName] = attribute
      constant = constant ?? attributeConstant
    }
    // PyTorch's exporter stores the modules around an operator as a Python list, and then the operator itself.
    let scopes = try node.entries(9)["pkg.torch.onnx.name_scopes"] ?? ""
    var module =
      scopes.split(separator: "'", omittingEmptySubsequences: false).enumerated()
      .filter { !$0.offset.isMultiple(of: 2) }.map { String($0.element) }.dropLast().last
    // Its older exporter has the modules in the operator's name: `/layer1/layer1.0/conv1/Conv`. Keras has the name of
    // the network before them: `vgg16/block1_conv1/convolution`.
    let isFromKeras = node.text(2).hasSuffix(":0")
    if module == nil, name.hasPrefix("/") || isFromKeras {
      let scopes = name.split(separator: "/").dropFirst(isFromKeras ? 1 : 0).dropLast()
      module = zip([""] + scopes, scopes).reduce("") { module, scopes in
        let (outer, inner) = scopes
        if inner.hasPrefix(outer + ".") { return module + inner.dropFirst(outer.count) }
        return module.isEmpty ? String(inner) : "\(module).\(inner)"
      }
    }
    return Operator(
      name: name, opType: isStandard(domain) ? opType : "\(domain).\(opType)", inputs: node.texts(1),
      outputs: node.texts(2), attributes: attributes, module: module, constant: constant)
  }

  /// Decodes an `AttributeProto`, which can contain the constant of a `Constant` or `ConstantOfShape` operator.
  private static func decodeAttribute(
    _ data: Data
  ) throws -> (name: String, value: ONNXOperator.Attribute?, constant: ONNXConstant?) {
    let message = try ONNXMessage(data, "an attribute")
    let name = message.text(1)
    let floats = message.floats(7)
    let attribute: ONNXOperator.Attribute? =
      switch message.integer(20) {
      case 1: .float(message.floats(2).last ?? 0)
      case 2: .integer(message.integer(3))
      case 3: .text(message.text(4))
      case 7: .integers(try message.integers(8))
      default: nil
      }
    if let tensor = message.data(5).last { return (name, attribute, try decodeTensor(tensor).constant) }
    // A `Constant` can store its value in an attribute such as `value_float` instead of a tensor.
    guard name.hasPrefix("value") else { return (name, attribute, nil) }
    let constant: ONNXConstant? =
      switch attribute {
      case .float(let number): ONNXConstant(sizes: [], floats: [number])
      case .integer(let number): ONNXConstant(sizes: [], integers: [number])
      case .integers(let numbers): ONNXConstant(sizes: [numbers.count], integers: numbers)
      default: floats.isEmpty ? nil : ONNXConstant(sizes: [floats.count], floats: floats)
      }
    return (name, attribute, constant)
  }

  /// Decodes a `TensorProto`.
  private static func decodeTensor(_ data: Data) throws -> (name: String, constant: ONNXConstant) {
    let message = try ONNXMessage(data, "a tensor")
    let name = message.text(8)
    let sizes = try message.integers(1)
    guard message.integer(14) == 0 else {
      throw NetworkError("the tensor `\(name)` is stored in another file, which has not been read")
    }
    var floats = message.floats(4)
    for doubles in message.data(10) { floats += doubles.withUnsafeBytes(FloatFormat.float64.numbers) }
    var integers = try message.integers(5) + message.integers(7)
    if let raw = message.data(9).last {
      // Float32, Float16, Float64, BFloat16, Int32, Int64, Int8, UInt8 and Bool.
      switch message.integer(2) {
      case 1: floats = raw.withUnsafeBytes(FloatFormat.float32.numbers)
      case 10: floats = raw.withUnsafeBytes(FloatFormat.float16.numbers)
      case 11: floats = raw.withUnsafeBytes(FloatFormat.float64.numbers)
      case 16: floats = raw.withUnsafeBytes(FloatFormat.bfloat16.numbers)
      case 6: integers = numbers(raw, UInt32.self) { Int(Int32(bitPattern: $0)) }
      case 7: integers = numbers(raw, UInt64.self) { Int(Int64(bitPattern: $0)) }
      case 3: integers = raw.map { Int(Int8(bitPattern: $0)) }
      case 2, 9: integers = raw.map(Int.init)
      default: break
      }
    }
    if !floats.isEmpty { integers = [] }
    // As a `Double`, since the product of sizes from an untrusted file can overflow an `Int`, even if one of them is 0.
    let count = sizes.reduce(1.0) { $0 * Double($1) }
    guard sizes.allSatisfy({ $0 >= 0 }), Double(max(floats.count, integers.count)) == count,
      sizes.reduce(1.0, { $0 * Double(max($1, 1)) }) < 0x1p50
    else {
      throw NetworkError("the number of elements of the tensor `\(name)` does not match its sizes \(sizes)")
    }
    return (name, ONNXConstant(sizes: sizes, floats: floats, integers: integers))
  }

  /// Decodes little-endian integers, which may be unaligned. An incomplete number at the end is ignored.
  private static func numbers<Bits: FixedWidthInteger>(_ data: Data, _: Bits.Type, _ convert: (Bits) -> Int) -> [Int] {
    let size = MemoryLayout<Bits>.size
    return data.withUnsafeBytes { bytes in
      (0..<bytes.count / size).map {
        convert(Bits(littleEndian: bytes.loadUnaligned(fromByteOffset: $0 * size, as: Bits.self)))
      }
    }
  }

  /// Decodes a `ValueInfoProto`: a name and, for tensors, sizes.
  private static func decodeValueInfo(_ data: Data) throws -> ValueInfo {
    // The type, its `tensor_type`, the shape, and the dimensions.
    let dimensions = try [2, 1, 2, 1].reduce([data]) { messages, number in
      try messages.flatMap { try ONNXMessage($0, "an input or output").data(number) }
    }
    return (
      try ONNXMessage(data, "an input or output").text(1),
      try dimensions.map { try ONNXMessage($0, "a size").integer(1) }
    )
  }
}

extension ImportedNetwork {
  /// How to export the network in a file of Keras; `nil` for other files.
  public static func exportAdvice(for path: String) -> String? {
    guard ["h5", "hdf5", "keras"].contains(URL(filePath: path).pathExtension.lowercased()) else { return nil }
    return
      "this is a file of Keras; load it there, run `model.export(\"network.onnx\", format=\"onnx\")`, and use that file"
  }

  /// Reads an ONNX file with the weights from files next to it, such as `model.onnx.data`, as a single file.
  public static func contents(of url: URL) throws -> Data {
    if let advice = exportAdvice(for: url.path) { throw NetworkError("\(url.path): \(advice)") }
    let data = try read(url)
    guard let model = ProtobufMessage.fields(of: data), let graph = model.first(where: { $0.number == 7 }),
      case .data(let graphData) = graph.value, let graphFields = ProtobufMessage.fields(of: graphData)
    else { return data }
    var files: [String: Data] = [:]
    var completed = ProtobufMessage()
    for (number, value) in graphFields {
      guard number == 5, case .data(let tensor) = value, let location = try location(of: tensor) else {
        completed.add(number, value)
        continue
      }
      // The file is untrusted: it can only refer to files in its own directory.
      guard !location.file.contains("/"), location.file != "..", location.file != url.lastPathComponent else {
        throw NetworkError("\(url.path): the weights are stored in `\(location.file)`, which is not next to the file")
      }
      let contents = try files[location.file] ?? read(url.deletingLastPathComponent().appending(path: location.file))
      files[location.file] = contents
      guard location.offset >= 0, location.offset <= contents.count,
        0...contents.count - location.offset ~= location.length ?? 0
      else { throw NetworkError("\(url.path): `\(location.file)` is truncated; export the model again") }
      let start = contents.startIndex + location.offset
      let end = location.length.map { start + $0 } ?? contents.endIndex
      var inlined = ProtobufMessage()
      for (number, value) in ProtobufMessage.fields(of: tensor) ?? [] where number != 13 && number != 14 {
        inlined.add(number, value)
      }
      inlined.add(9, .data(contents[start..<end]))
      completed.add(number, .message(inlined))
    }
    guard !files.isEmpty else { return data }
    var result = ProtobufMessage()
    for (number, value) in model { result.add(number, number == 7 ? .message(completed) : value) }
    return result.bytes
  }

  private static func read(_ url: URL) throws -> Data {
    do {
      return try Data(contentsOf: url, options: .mappedIfSafe)
    } catch {
      throw NetworkError("\(url.path): cannot read the file: \(error.localizedDescription)")
    }
  }

  /// The place where the elements of a `TensorProto` are stored; `nil` if that is the message itself.
  private static func location(of tensor: Data) throws -> (file: String, offset: Int, length: Int?)? {
    let message = try ONNXMessage(tensor, "a tensor")
    guard message.integer(14) == 1 else { return nil }
    let entries = try message.entries(13)
    return (
      entries["location"] ?? "", entries["offset"].flatMap { Int($0) } ?? 0, entries["length"].flatMap { Int($0) }
    )
  }
}
