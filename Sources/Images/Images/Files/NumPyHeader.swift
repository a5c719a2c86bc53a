import Foundation

/// The header of a `.npy` file: formats 1.0 to 3.0 of NumPy Enhancement Proposal 1.
struct NumPyHeader {
  let shape: [Int]
  let isFortranOrder: Bool
  let element: NumPyElement
  let count: Int

  /// The offset at which the elements begin.
  let start: Int

  /// The maximum number of axes, which is numPy's own limit.
  private static let maxAxes = 64

  /// The fields of the header, which is a Python dictionary. The patterns are kept, since compiling them takes longer
  /// than reading a small array. Only patterns with closures are unsafe to share between threads.
  nonisolated(unsafe) private static let fields = (
    type: /['"]descr['"]\s*:\s*['"]([^'"]*)['"]/, order: /['"]fortran_order['"]\s*:\s*(True|False)/,
    shape: /['"]shape['"]\s*:\s*\(([0-9L, ]*)\)/
  )

  init(_ bytes: FileBytes) throws(ImageFileError) {
    guard bytes.hasBytes([0x93] + Array("NUMPY".utf8)) else {
      throw bytes.failure("expected a NumPy array, found other contents")
    }
    let version = try bytes.integer(UInt8.self, at: 6)
    guard (1...3).contains(version) else {
      throw bytes.failure("expected format 1 to 3 of NumPy's files, found \(version)")
    }
    let textStart = version == 1 ? 10 : 12
    let length = version == 1 ? Int(try bytes.integer(UInt16.self, at: 8)) : Int(try bytes.integer(UInt32.self, at: 8))
    guard length <= 1 << 16 else {
      throw bytes.failure("expected a NumPy header of at most \(1 << 16) bytes, found \(length)")
    }
    start = textStart + length
    let text = String(decoding: try bytes.slice(textStart, count: length).data, as: UTF8.self)
    guard let type = text.firstMatch(of: Self.fields.type)?.1, let order = text.firstMatch(of: Self.fields.order)?.1,
      let sizes = text.firstMatch(of: Self.fields.shape)?.1
    else {
      // Structured elements have a list of types.
      let isStructured = text.contains(/['"]descr['"]\s*:\s*[\[(]/)
      if isStructured { throw bytes.failure("structured elements are not supported") }
      throw bytes.failure("expected 'descr', 'fortran_order' and 'shape' in the NumPy header, found \(text.quoted)")
    }
    isFortranOrder = order == "True"
    element = try NumPyElement(String(type), bytes)
    // Python 2 appended an L to some integers. Those that do not fit into 64 bits are rejected below.
    shape = sizes.split { !$0.isNumber }.map { Int($0) ?? .max }
    guard shape.count <= Self.maxAxes, let count = Limits.product(shape),
      let size = Limits.product([count, element.size])
    else { throw bytes.failure("expected a shape that fits in a file, found \(NumPyArray.description(of: shape))") }
    self.count = count
    guard size == bytes.count - start else {
      throw bytes.failure(
        "expected \(size) bytes for the shape \(NumPyArray.description(of: shape)), found \(bytes.count - start)")
    }
    // With elements of size 0, a small file could claim to contain a huge array.
    guard element.size > 0 || count == 0 else {
      throw bytes.failure("expected non-empty strings, found strings of length 0")
    }
  }
}

/// The element type of a NumPy array.
enum NumPyElement: Sendable {
  case number(NumberFormat)

  /// A string of bytes (NumPy's type `S`), padded with zeros.
  case bytes(count: Int)

  /// A string of code points (NumPy's type `U`), 32 bits each, padded with zeros.
  case codePoints(count: Int, isBigEndian: Bool)

  /// Parses byte order (`<`, `>`, or `|` for not applicable), kind and size.
  init(_ description: String, _ bytes: FileBytes) throws(ImageFileError) {
    let failure = bytes.failure(
      "expected bool, integers of 8 to 64 bits, floats of 16 to 64 bits or strings, found elements of type "
        + description.quoted)
    let order = description.first
    let type = description.dropFirst()
    guard order == "<" || order == ">" || order == "|", let letter = type.first else { throw failure }
    if letter == "O" {
      throw bytes.failure("object arrays are not supported: loading them would run code from the file")
    }
    let digits = type.dropFirst()
    guard digits.allSatisfy({ $0.isASCII && $0.isNumber }), let size = Int(digits), size <= 1 << 30 else {
      throw failure
    }
    let isBigEndian = order == ">"
    switch letter {
    case "S": self = .bytes(count: size)
    case "U": self = .codePoints(count: size, isBigEndian: isBigEndian)
    case "V": throw bytes.failure("structured elements are not supported")
    default:
      guard let kind = Self.kinds[String(type)] else { throw failure }
      let format = NumberFormat(kind: kind, isBigEndian: isBigEndian)
      guard order != "|" || format.size == 1 else { throw failure }
      self = .number(format)
    }
  }

  private static let kinds: [String: NumberFormat.Kind] = [
    "b1": .bool, "u1": .uint8, "i1": .int8, "u2": .uint16, "i2": .int16, "u4": .uint32, "i4": .int32,
    "u8": .uint64, "i8": .int64, "f2": .float16, "f4": .float32, "f8": .float64,
  ]

  /// The format of a number; `nil` for strings.
  var numberFormat: NumberFormat? {
    guard case .number(let format) = self else { return nil }
    return format
  }

  /// The size in bytes.
  var size: Int {
    switch self {
    case .number(let format): format.size
    case .bytes(let count): count
    case .codePoints(let count, _): 4 * count
    }
  }
}
