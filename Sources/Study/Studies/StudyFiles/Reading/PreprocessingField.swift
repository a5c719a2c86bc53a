import Documents
import Networks

extension InputNormalization {
  /// Reads a value of the field `preprocessing` that is given elsewhere, such as on the command line.
  package init(text: String, name: String) throws {
    let root = try DocumentField(document: "preprocessing: \(text)", file: name, expected: "a normalization")
    try self.init(root.fields(known: ["preprocessing"]).required("preprocessing"))
  }

  init(_ field: DocumentField) throws {
    guard field.node.fields != nil else {
      let name = try field.choice(among: Self.named.map(\.key))
      self = Self.named.first { $0.key == name }?.value ?? .inception
      return
    }
    let fields = try field.fields(known: ["mean", "std"])

    func numbers(_ name: String, in range: ClosedRange<Double>) throws -> [Double] {
      try fields.required(name).itemOrItems(expected: "numbers").map { try $0.number(in: range) }
    }

    self.init(mean: try numbers("mean", in: 0...1), standardDeviation: try numbers("std", in: 1e-3...10))
  }
}
