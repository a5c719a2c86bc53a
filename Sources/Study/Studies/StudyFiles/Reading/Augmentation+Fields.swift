import Documents
import Images

extension Augmentation {
  private static let settings: [Setting<Augmentation>] = [
    Setting("flip", "`horizontal`, `vertical`, or a list of both.") {
      $0.flips = try $1.itemOrItems(expected: "horizontal, vertical or both").distinctChoices(called: "direction")
    },
    Setting(
      "shift",
      """
      The maximum translation as a fraction of a side, 0 to 0.5. An image whose masked region is shifted out has no \
      heatmap loss in that step.
      """
    ) { $0.shift = try $1.number(in: StudyLimits.shift) },
    Setting("rotation", "The maximum angle in degrees.") { $0.rotation = try $1.number(in: StudyLimits.rotation) },
    Setting("noise", "The standard deviation, as a fraction of the range from black to white.") {
      $0.noise = try $1.number(in: StudyLimits.fraction)
    },
    Setting(
      "crop",
      """
      The largest fraction of the area that a random resized crop removes. `0.3` is torchvision's \
      `RandomResizedCrop(scale=(0.7, 1))`. The aspect ratio changes by a factor of up to 4/3.
      """
    ) { $0.crop = try $1.number(in: StudyLimits.fraction) },
    Setting("brightness", "The maximum relative change, 0 to 1, as in torchvision's `ColorJitter`.") {
      $0.brightness = try $1.number(in: StudyLimits.fraction)
    },
    Setting("contrast", "The same for the contrast.") { $0.contrast = try $1.number(in: StudyLimits.fraction) },
    Setting("color", "The same for red, green and blue, each on its own. Gray images stay gray.") {
      $0.color = try $1.number(in: StudyLimits.fraction)
    },
    Setting("hue", "The maximum rotation as a fraction of the color circle, 0 to 0.5, as in `ColorJitter`.") {
      $0.hue = try $1.number(in: StudyLimits.hue)
    },
    Setting(
      "sharpness",
      """
      The maximum strength of blurring or sharpening, 0 to 1. `1` ranges from a Gaussian blur of one pixel to an \
      unsharp mask of 100 % with that blur.
      """
    ) { $0.sharpness = try $1.number(in: StudyLimits.fraction) },
    Setting("compression", "The maximum loss of JPEG quality, 0 to 1. With `0.7`, the quality is from 30 to 100.") {
      $0.compression = try $1.number(in: StudyLimits.fraction)
    },
  ]

  package static let fields = settings.map(\.definition)

  /// Reads the field `augmentation`: a mapping, or `none`.
  init(_ field: DocumentField) throws {
    self.init()
    guard field.node.text != "none" else { return }
    try field.fields(known: Self.fields.names).read(Self.settings, into: &self)
  }
}
