import Autodiff
import Foundation
import Kernels
import Networks
import Processes
import Randomness

/// Replaces each field of an encoded value by extreme and wrong values, one at a time, and passes the results to the
/// code that reads and uses the value. That code may throw, but not crash. The fuzzer knows only the encoded form, so
/// that new fields are covered too.
///
/// If the process crashes, it prints the field and its value. `FUZZ_SKIP=NAME,NAME` leaves out the fields whose paths
/// contain these names, to find further crashes before the first one is mended.
package struct FieldFuzzer {
  /// The numbers of changed values for which the reader has returned, and for which it has thrown.
  package struct Counts {
    package var accepted = 0
    package var refused = 0
  }

  /// The number of places at which a field that occurs several times, such as the stride of each layer, is replaced.
  package var placesPerField = isThorough ? 3 : 1

  /// The number of values per place besides the extreme ones.
  package var valuesPerPlace = isThorough ? Int.max : 1

  package private(set) var counts = Counts()

  private let name: String
  private var random = SplitMix64(seed: 81)
  private let skipped = ProcessInfo.processInfo.environment["FUZZ_SKIP", default: ""].split(separator: ",")

  /// - Parameter name: what is fuzzed, for the message after a crash.
  package init(_ name: String) {
    self.name = name
  }

  /// Fuzzes a JSON document. Throws if the reader does not accept the unchanged one.
  /// - Parameter value: the decoded document. Its properties that are `nil`, and so are not encoded, are fuzzed too.
  package mutating func fuzz(json: Data, of value: Any = (), read: (Data) throws -> Void) throws {
    let document = try JSONDecoder().decode(JSONValue.self, from: json)
    try read(Data(document.source.utf8))
    var fields = Fields(optionals: Self.optionals(in: value))
    fields.add(document, at: [], siblings: [])
    for (_, places) in fields.placesByField.sorted(by: { $0.key < $1.key }) {
      for place in places.shuffled(using: &random).prefix(placesPerField) {
        let replacements = place.value?.replacements ?? JSONValue.insertions
        // The same field from elsewhere is well-formed, but does not fit.
        let misplaced = places.count > 1 ? [places.randomElement(using: &random)?.value] : []
        let others = (replacements.others + misplaced).shuffled(using: &random).prefix(valuesPerPlace)
        for new in replacements.extreme + others {
          attempt(place.name, new?.source ?? "nothing") {
            try read(Data((document.replacing(place.path[...], by: new)?.source ?? "").utf8))
          }
        }
      }
    }
  }

  /// Fuzzes the header of a file, the documents in its metadata, and its numbers. A file that has a digest gets a valid
  /// one after each change, as it would from a forger.
  package mutating func fuzz(safetensors data: Data, of value: Any = (), read: (Data) throws -> Void) throws {
    let original = try Safetensors(data: data, name: name)

    func forge(_ file: Safetensors) throws {
      try read((original.hasValidDigest ? file.withDigest : file).encoded())
    }

    let end = 8 + data.prefix(8).reversed().reduce(0) { $0 << 8 | Int($1) }
    try fuzz(json: Data(data.prefix(end).dropFirst(8)), of: value) { [name] header in
      let length = withUnsafeBytes(of: UInt64(header.count).littleEndian) { Data($0) }
      try forge(Safetensors(data: length + header + data.dropFirst(end), name: name))
    }
    for (index, entry) in original.tensors.enumerated() {
      let numbers: [Float] = [.nan, .infinity, .greatestFiniteMagnitude, -.greatestFiniteMagnitude, 0]
      for number in numbers.shuffled(using: &random).prefix(valuesPerPlace) {
        var file = original
        file.tensors[index].tensor = Tensor(repeating: number, entry.tensor.shape)
        attempt(entry.name, "\(number)") { try forge(file) }
      }
    }
  }

  private mutating func attempt(_ field: String, _ value: String, _ read: () throws -> Void) {
    guard !skipped.contains(where: { field.contains($0) }) else { return }
    let line = "\nFieldFuzzer: crashed on \(name) with \(field) = \(value.prefix(100))\n"
    let note = CrashNote(descriptor: STDERR_FILENO) { _ in line }
    defer { withExtendedLifetime(note) {} }
    do {
      try read()
      counts.accepted += 1
    } catch {
      counts.refused += 1
    }
  }

  /// Returns the names of the properties that are `nil` in a value, by the names of all properties of their struct.
  private static func optionals(in value: Any) -> [Set<String>: Set<String>] {
    // Classes are buffers and caches, which are not encoded field by field.
    guard !(type(of: value) is AnyClass) else { return [:] }
    let mirror = Mirror(reflecting: value)
    let children = Array(mirror.children.prefix(50))
    let absent = children.filter { child in
      guard !(type(of: child.value) is AnyClass) else { return false }
      let mirror = Mirror(reflecting: child.value)
      return mirror.displayStyle == .optional && mirror.children.isEmpty
    }
    let own =
      mirror.displayStyle == .struct ? [Set(children.compactMap(\.label)): Set(absent.compactMap(\.label))] : [:]
    return children.reduce(own) { all, child in all.merging(optionals(in: child.value)) { $0.union($1) } }
  }
}

/// The places of a document, grouped by the field of a type that they are values of.
private struct Fields {
  struct Place {
    let path: [JSONValue.Step]

    /// The value; `nil` if the document lacks it.
    let value: JSONValue?

    var name: String {
      path.map { step in
        switch step {
        case .key(let key): ".\(key)"
        case .index(let index): "[\(index)]"
        }
      }.joined()
    }
  }

  let optionals: [Set<String>: Set<String>]
  private(set) var placesByField: [String: [Place]] = [:]

  init(optionals: [Set<String>: Set<String>]) {
    self.optionals = optionals
  }

  /// - Parameter siblings: the keys of the nearest object around the value, which stand for its type.
  mutating func add(_ value: JSONValue?, at path: [JSONValue.Step], siblings: [String]) {
    let ending = path.reversed().prefix { if case .index = $0 { true } else { false } }
    if case .key(let key)? = path.dropLast(ending.count).last {
      placesByField["\(siblings) \(key) \(ending.count)", default: []].append(Place(path: path, value: value))
    } else {
      placesByField["\(ending.count)", default: []].append(Place(path: path, value: value))
    }
    if let value { addParts(of: value, at: path, siblings: siblings) }
  }

  private mutating func addParts(of value: JSONValue, at path: [JSONValue.Step], siblings: [String]) {
    switch value {
    case .literal, .text: break
    case .embedded(let document): addParts(of: document, at: path, siblings: siblings)
    case .list(let elements):
      for (index, element) in elements.enumerated() {
        add(element, at: path + [.index(index)], siblings: siblings)
      }
    case .object(let fields):
      let types = fields.isEmpty ? [] : optionals.filter { $0.key.isSuperset(of: fields.keys) }.map(\.value)
      let keys = types.reduce(Set(fields.keys)) { $0.union($1) }.sorted()
      for key in keys {
        add(fields[key], at: path + [.key(key)], siblings: keys)
      }
    }
  }
}
