/// The order in which a network takes the channels of color images.
package enum ChannelOrder: String, Codable, CaseIterable, Sendable {
  case rgb

  /// Blue first, as OpenCV reads images.
  case bgr
}
