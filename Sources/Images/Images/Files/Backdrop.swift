/// The color that shows through the transparent part of an image.
package enum Backdrop: String, Codable, Sendable, CaseIterable {
  case black

  /// The backdrop of images that would vanish on black, such as drawings and signatures.
  case white

  /// The fraction of an image that must be transparent. Rounded corners take less.
  private static let minTransparency = 0.1

  /// The fraction of white below which a pixel is hard to tell from black.
  private static let maxDarkLevel: Float = 0.1

  /// The fraction of the visible pixels that are dark in an image that needs white.
  private static let minDarkFraction = 0.9

  /// Fails if the image, whose last channel may be alpha, is opaque or nearly so.
  init?(for image: DecodedImage) {
    let channels = image.channels
    guard channels == 2 || channels == 4 else { return nil }
    let white = Float(image.whiteLevel ?? 1)
    var visible = 0.0
    var dark = 0.0
    for start in stride(from: 0, to: image.values.count, by: channels) {
      let last = start + channels - 1
      let alpha = Double(image.values[last] / white)
      visible += alpha
      if (start..<last).allSatisfy({ image.values[$0] < Self.maxDarkLevel * white }) { dark += alpha }
    }
    guard visible <= (1 - Self.minTransparency) * Double(image.values.count / channels) else { return nil }
    self = dark > Self.minDarkFraction * visible ? .white : .black
  }
}
