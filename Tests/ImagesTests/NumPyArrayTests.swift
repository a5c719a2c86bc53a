import Foundation
import Images
import Testing

@Suite struct NumPyArrayTests {
  struct Case: Decodable {
    var file: String
    var name: String?
    var shape: [Int]
    var doubles: [Double]?
    var floats: [Float]?
    var texts: [String]?

    /// NumPy's own rounding to 32 bits if it differs from that of the doubles.
    var expectedFloats: [Float]? { floats ?? doubles?.map { Float($0) } }
  }

  private func check(_ array: NumPyArray, _ golden: Case) throws {
    let comment = Comment(rawValue: "\(golden.file) \(golden.name ?? "")")
    #expect(array.shape == golden.shape, comment)
    #expect(array.isString == (golden.texts != nil), comment)
    guard let doubles = golden.doubles, let floats = golden.expectedFloats else {
      #expect(try array.strings() == golden.texts, comment)
      #expect(throws: ImageFileError.self, comment) { try array.numbers() }
      #expect(throws: ImageFileError.self, comment) { try array.numbers(at: 0) }
      return
    }
    #expect(isSame(try array.numbers(), doubles), comment)
    #expect(throws: ImageFileError.self, comment) { try array.strings() }
    guard let count = array.shape.first else {
      #expect(throws: ImageFileError.self, comment) { try array.numbers(at: 0) }
      return
    }
    let size = array.shape.dropFirst().reduce(1, *)
    for index in 0..<count {
      let expected = Array(floats[index * size..<(index + 1) * size])
      #expect(isSame(try array.numbers(at: index), expected), comment)
    }
    for index in [-1, count, .max, .min] {
      #expect(throws: ImageFileError.self, comment) { try array.numbers(at: index) }
    }
  }

  @Test func `arrays equal NumPy's`() throws {
    let cases: [Case] = try Golden.cases("numpy")
    #expect(cases.count == 70)
    for golden in cases {
      let url = try Golden.url(golden.file)
      if let name = golden.name {
        try check(NumPyArchive(contentsOf: url).array(name), golden)
      } else {
        try check(NumPyArray(contentsOf: url), golden)
        try check(NumPyArray(FileBytes(Golden.data(golden.file), file: "x")), golden)
      }
    }
  }

  @Test func `deflated arrays equal stored ones`() throws {
    let stored: [Case] = try Golden.cases("numpy").filter { (golden: Case) in golden.file == "stored.npz" }
    let archive = try NumPyArchive(contentsOf: Golden.url("deflated.npz"))
    #expect(archive.names == stored.map(\.name))
    for golden in stored {
      try check(archive.array(golden.name ?? ""), golden)
    }
  }

  @Test(arguments: [
    ("object", "object arrays are not supported"), ("structured", "structured elements are not supported"),
    ("void", "structured elements are not supported"), ("complex", "found elements of type '<c16'"),
    ("date", "found elements of type '<M8[s]'"), ("long-double", "found elements of type '<f16'"),
  ])
  func `unsupported elements are rejected`(_ name: String, _ reason: String) throws {
    let url = try Golden.url("refused-\(name).npy")
    expectError(reason, file: url.path) { _ = try NumPyArray(contentsOf: url) }
  }

  @Test func `invalid strings are rejected`() throws {
    let surrogate = builtNPY(type: "<U1", shape: "(1,)", body: 0) + UInt32(0xD800).littleEndianBytes
    expectError("expected a Unicode character in string 0, found the code 55296") {
      _ = try NumPyArray(FileBytes(surrogate, file: "file")).strings()
    }
    let bytes = builtNPY(type: "|S2", shape: "(2,)", body: 2) + Data([0xC3, 0x28])
    expectError("expected UTF-8 in string 1, found other bytes") {
      _ = try NumPyArray(FileBytes(bytes, file: "file")).strings()
    }
  }

  @Test func `large integers are rounded once`() throws {
    // Just above the middle of two floats. Rounding to a double first would round it down.
    let number = Int64(1) << 60 + Int64(1) << 36 + 1
    let array = try NumPyArray(
      FileBytes(NumPyWriter.npy(shape: [1], type: "<i8", number.littleEndianBytes), file: "file"))
    #expect(try array.numbers(at: 0) == [0x1p60 + 0x1p37])
    #expect(Float(Double(number)) == 0x1p60)
  }

  @Test func `nonzero bools are 1`() throws {
    let file = builtNPY(type: "|b1", shape: "(3,)", body: 0) + Data([0, 1, 255])
    #expect(try NumPyArray(FileBytes(file, file: "file")).numbers() == [0, 1, 1])
  }
}

@Suite struct NumPyHeaderTests {
  @Test func `unmodified test file is valid`() throws {
    #expect(try NumPyArray(FileBytes(builtNPY(), file: "file")).numbers() == [0, 0])
    let python2 = builtNPY(shape: "(2L, 1L)")
    #expect(try NumPyArray(FileBytes(python2, file: "file")).shape == [2, 1])
    let other = builtNPY(header: "{ \"shape\":(2 ,1),'descr':'>i2' ,\n 'fortran_order':True}", body: 4)
    #expect(try NumPyArray(FileBytes(other, file: "file")).shape == [2, 1])
  }

  @Test(arguments: [
    "", "[]", "{", "{}", "{'descr': '<f4', 'fortran_order': False}", "{'other': 1}", "{'descr' '<f4'}",
    "{'descr': <f4}", "{'descr': '<f4', 'fortran_order': 1, 'shape': (2,)}",
    "{'descr': '<f4', 'fortran_order': False, 'shape': [2]}", "{'descr': '<f4', 'fortran_order': False, 'shape': (2",
    String(repeating: " ", count: 5000),
    String(repeating: "(", count: 5000),
  ])
  func `invalid headers are rejected`(_ header: String) {
    expectError("expected 'descr', 'fortran_order' and 'shape'", "\(header.prefix(70))") {
      _ = try NumPyArray(FileBytes(builtNPY(header: header, body: 8), file: "file"))
    }
  }

  @Test func `structured elements are rejected`() {
    let header = "{'descr': ('<f4', (2,)), 'fortran_order': False, 'shape': (2,)}"
    expectError("structured") { _ = try NumPyArray(FileBytes(builtNPY(header: header, body: 8), file: "file")) }
  }

  @Test(arguments: [
    ("(-2,)", "and 'shape' in the NumPy header"), ("(2.0,)", "and 'shape' in the NumPy header"),
    ("(99999999999999999999,)", "expected a shape that fits in a file"),
    ("(9223372036854775807,)", "expected a shape that fits in a file"),
    ("(4294967296, 4294967296)", "expected a shape that fits in a file"),
    ("(0, 9223372036854775807, 9223372036854775807)", "expected a shape that fits in a file"),
    ("(3,)", "expected 12 bytes for the shape (3), found 8"), ("(1,)", "expected 4 bytes"), ("()", "expected 4 bytes"),
    ("(0,)", "expected 0 bytes"), ("(1000000000,)", "expected 4000000000 bytes"),
    ("(\(String(repeating: "1, ", count: 65))2)", "expected a shape that fits in a file"),
  ])
  func `invalid shapes are rejected`(_ shape: String, _ reason: String) {
    expectError(reason, "\(shape.prefix(70))") { _ = try NumPyArray(FileBytes(builtNPY(shape: shape), file: "file")) }
  }

  @Test(arguments: [
    "", "f4", "<f", "<f3", "<f-4", "<f+4", "<x4", "|f4", "=f4", "<i16", "<f٤", "<U99999999999999999999", "<", "<c8",
  ])
  func `invalid types are rejected`(_ type: String) {
    expectError("found elements of type '\(type)'", "\(type)") {
      _ = try NumPyArray(FileBytes(builtNPY(type: type), file: "file"))
    }
  }

  @Test func `elements of size 0 are rejected`() throws {
    for type in ["<U0", "|S0"] {
      expectError("found strings of length 0") {
        _ = try NumPyArray(FileBytes(builtNPY(type: type, shape: "(1000000000000,)", body: 0), file: "file"))
      }
    }
    #expect(try NumPyArray(FileBytes(builtNPY(type: "<U0", shape: "(0,)", body: 0), file: "file")).strings() == [])
  }

  @Test func `unsupported versions and lengths are rejected`() {
    for version in [0, 4, 255] as [UInt8] {
      expectError("expected format 1 to 3 of NumPy's files, found \(version)") {
        _ = try NumPyArray(FileBytes(builtNPY(header: "{}", version: version), file: "file"))
      }
    }
    let start = Data([0x93] + Array("NUMPY".utf8))
    expectError("expected a NumPy header of at most 65536 bytes, found 4294967295") {
      _ = try NumPyArray(FileBytes(start + Data([2, 0, 255, 255, 255, 255]) + Data(count: 100), file: "file"))
    }
    expectError("the file ends too early") {
      _ = try NumPyArray(FileBytes(start + Data([1, 0, 255, 255]) + Data(count: 100), file: "file"))
    }
    expectError("expected a NumPy array, found other contents") { _ = try NumPyArray(FileBytes(Data(), file: "file")) }
  }

  @Test func `arrays beyond the limit are rejected only when read at once`() throws {
    // A sparse file takes no disk space and no memory.
    let count = 5
    let size = 1 << 27
    try withFile(builtNPY(type: "|u1", shape: "(\(count), \(size))", body: 0)) { url in
      let handle = try FileHandle(forWritingTo: url)
      let start = try handle.seekToEnd()
      try handle.truncate(atOffset: start + UInt64(count * size))
      try handle.seek(toOffset: start + UInt64(4 * size) - 1)
      try handle.write(contentsOf: Data([7, 9]))
      try handle.close()
      let array = try NumPyArray(contentsOf: url)
      expectError("expected at most 268435456 elements at once, found the shape (5, 134217728)", file: url.path) {
        _ = try array.numbers()
      }
      #expect(array.shape == [count, size])
    }
    let large = builtNPY(type: "|u1", shape: "(1, 268435457)", body: 0)
    try withFile(large) { url in
      let handle = try FileHandle(forWritingTo: url)
      try handle.truncate(atOffset: UInt64(large.count + 268_435_457))
      try handle.close()
      let array = try NumPyArray(contentsOf: url)
      expectError("expected at most 268435456 elements at once", file: url.path) { _ = try array.numbers(at: 0) }
    }
  }
}
