/// The values of the YAML key `masks` that are neither a folder nor a pattern.
package enum MaskSearch: String, Codable, Sendable {
  /// No masks, even if the dataset has some.
  case disabled = "none"

  /// What the studies and models of version 3.0 have stored if it searched for their masks. It has no effect, and a
  /// study file cannot have it.
  case automatic = "auto"
}
