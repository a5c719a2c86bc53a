/// Random changes of the training images and their masks. They depend only on the trial's seed, the epoch and the
/// image, so that matched trials see the same images in every arm.
package struct Augmentation: Codable, Sendable, Equatable {
  /// A reflection, applied with probability 1/2. Horizontal flips swap left and right.
  package enum Flip: String, Codable, Sendable, CaseIterable {
    case horizontal, vertical
  }

  package var flips: [Flip] = []

  /// The maximum in each direction as a fraction of the image's side, 0...0.5.
  package var shift = 0.0

  /// The maximum to either side in degrees, 0...180.
  package var rotation = 0.0

  /// The standard deviation of normal noise, as a fraction of the range from black to white, 0...1.
  package var noise = 0.0

  /// The largest fraction of the area that a random resized crop removes, 0...1: torchvision's `RandomResizedCrop` with
  /// `scale=(1 - crop, 1)`.
  package var crop = 0.0

  /// The maximum relative change of the brightness, 0...1, as in torchvision's `ColorJitter`.
  package var brightness = 0.0

  /// The same for the contrast.
  package var contrast = 0.0

  /// The maximum relative change of each color channel, 0...1.
  @OmittedIfZero package var color = 0.0

  /// The maximum rotation of the hue as a fraction of the color circle, 0...0.5, as in torchvision's `ColorJitter`.
  @OmittedIfZero package var hue = 0.0

  /// The maximum variance in pixels of a Gaussian blur, or of the blur of an unsharp mask, 0...1.
  @OmittedIfZero package var sharpness = 0.0

  /// The maximum loss of JPEG quality, 0...1: with 0.7, the quality is from 30 to 100.
  @OmittedIfZero package var compression = 0.0

  package init() {}

  /// Whether any image may be changed. Otherwise, there is no augmentation.
  package var changesImages: Bool { self != Augmentation() }
}
