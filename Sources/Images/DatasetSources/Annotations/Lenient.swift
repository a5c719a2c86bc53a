/// A decoded value that is `nil` if the JSON has another type, instead of an error.
struct Lenient<Value: Decodable & Sendable>: Decodable {
  let value: Value?

  init(from decoder: any Decoder) {
    value = try? decoder.singleValueContainer().decode(Value.self)
  }
}
