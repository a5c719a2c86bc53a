/// The values of the field `masks` that are neither a folder nor a pattern.
package enum MaskSearch: String, Codable, Sendable {
  /// The masks that are recognized anywhere in the dataset's folder.
  case automatic = "auto"

  /// No masks, even if the dataset has some.
  case disabled = "none"
}
