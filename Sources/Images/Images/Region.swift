/// A region of an image. The attribution of a heatmap is divided among the regions.
package enum Region: Hashable, Sendable {
  /// The relevant region, where a model should look.
  case inside

  /// A structure that a dataset names, such as a ruler. The fraction of a heatmap on it is measured separately.
  case named(String)

  /// The name in study files and stored datasets.
  package var name: String {
    switch self {
    case .inside: "inside"
    case .named(let name): name
    }
  }

  /// Returns the name of the subgroup of images that have this region, or of those that do not.
  package func groupName(isPresent: Bool) -> String {
    "\(isPresent ? "with" : "without") \(name)"
  }
}

/// A region is encoded as its name.
extension Region: Codable {
  package init(from decoder: any Decoder) throws {
    let name = try String(from: decoder)
    self = name == Region.inside.name ? .inside : .named(name)
  }

  package func encode(to encoder: any Encoder) throws {
    try name.encode(to: encoder)
  }
}
