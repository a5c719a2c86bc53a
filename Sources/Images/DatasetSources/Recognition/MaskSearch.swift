/// The values of the YAML key `masks` that are neither a folder nor a pattern.
package enum MaskSearch: String, Codable, Sendable {
  /// The masks that are auto-detected anywhere in the dataset's folder.
  case automatic = "auto"

  /// No masks, even if the dataset has some.
  case disabled = "none"
}
