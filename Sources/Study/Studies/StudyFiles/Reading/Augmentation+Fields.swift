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
  ]

  package static let fields = settings.map(\.definition)

  /// Reads the field `augmentation`: a mapping, or `none`.
  init(_ field: DocumentField) throws {
    self.init()
    guard field.node.text != "none" else { return }
    try field.fields(known: Self.fields.names).read(Self.settings, into: &self)
  }
}
