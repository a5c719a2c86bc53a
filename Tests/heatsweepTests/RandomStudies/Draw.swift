import Randomness

/// The seeded choices of a random study.
struct Draw {
  private var random: RandomGenerator

  init(seed: UInt64) {
    random = RandomGenerator(seed: seed)
  }

  mutating func chance(_ probability: Double) -> Bool {
    random.uniform() < probability
  }

  mutating func fraction() -> Double {
    random.uniform()
  }

  /// - Precondition: there is a value. One that is listed twice is twice as likely.
  mutating func one<Value>(of values: [Value]) -> Value {
    values[random.uniform(below: values.count)]
  }

  /// Sets each field to one of its values with a probability.
  mutating func some(of table: KeyValuePairs<String, [String]>, _ probability: Double, into fields: inout YAMLFields) {
    for (name, values) in table where chance(probability) {
      fields[name] = one(of: values)
    }
  }
}

/// A mapping of a study file, whose values are in the flow style of YAML.
struct YAMLFields: ExpressibleByDictionaryLiteral, CustomStringConvertible {
  private var values: [String: String]

  init(dictionaryLiteral elements: (String, String)...) {
    values = Dictionary(uniqueKeysWithValues: elements)
  }

  subscript(name: String) -> String? {
    get { values[name] }
    set { values[name] = newValue }
  }

  func setting(_ name: String, to value: String?) -> YAMLFields {
    var fields = self
    fields[name] = value
    return fields
  }

  var names: [String] { values.keys.sorted() }

  /// A line per field.
  var lines: [String] { values.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" } }

  var description: String { "{\(lines.joined(separator: ", "))}" }
}

/// Returns a list in the flow style of YAML.
func yamlList(_ items: [some CustomStringConvertible]) -> String {
  "[\(items.map(\.description).joined(separator: ", "))]"
}
