/// What the head of a vision transformer reads, like `global_pool` in timm.
package enum GlobalPool: String, Codable, Sendable, CaseIterable {
  /// The mean of the patches, whose class activation map then accounts for the whole prediction.
  case average = "avg"

  /// The class token.
  case token

  /// Both, concatenated, as in the linear probes of DINOv2.
  case tokenAndAverage = "token_avg"
}
