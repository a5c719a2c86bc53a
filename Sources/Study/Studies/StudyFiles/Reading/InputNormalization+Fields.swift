import Documents
import Networks

extension InputNormalization {
  /// Parses a value of `preprocessing` outside a study file, such as `imagenet` or `{mean: 0.5, std: 0.2}`.
  /// - Parameter name: the origin of the text, such as `--preprocessing`. It is used only in error messages.
  package init(text: String, name: String) throws {
    let root = try DocumentField(document: "preprocessing: \(text)", file: name, expected: "a normalization")
    try self.init(root.fields(known: ["preprocessing"]).required("preprocessing"))
  }

  /// Reads the field `preprocessing`: the name of a standard normalization, or `mean`, `std` and `channels`.
  init(_ field: DocumentField) throws {
    guard field.node.fields != nil else {
      let name = try field.choice(among: Self.named.map(\.key))
      self = Self.named.filter { $0.key == name }[0].value
      return
    }
    let fields = try field.fields(known: ["mean", "std", "channels"])
    let mean = try fields.required("mean").itemOrItems(expected: "numbers").map { try $0.number(in: 0...1) }
    let deviation = try fields.required("std").itemOrItems(expected: "numbers").map { try $0.number(in: 1e-3...10) }
    let order = try fields["channels"]?.choice(ChannelOrder.self) ?? .rgb
    self.init(mean: mean, standardDeviation: deviation, channelOrder: order)
  }
}
