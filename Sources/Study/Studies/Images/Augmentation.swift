import Documents

/// Random changes of the training images and their masks. They depend only on the trial's seed, the epoch and the
/// image, so that matched trials see the same images in every arm.
package struct Augmentation: Codable, Sendable, Equatable {
  /// A reflection, applied with probability 1/2. Horizontal flips swap left and right.
  package enum Flip: String, Codable, Sendable, CaseIterable {
    case horizontal, vertical
  }

  package var flips: [Flip]

  /// The maximum in each direction as a fraction of the image's side, 0...0.5.
  package var shift: Double

  /// The maximum to either side in degrees, 0...180.
  package var rotation: Double

  /// The standard deviation of normal noise, as a fraction of the range from black to white, 0...1.
  package var noise: Double

  package init(flips: [Flip] = [], shift: Double = 0, rotation: Double = 0, noise: Double = 0) {
    self.flips = flips
    self.shift = shift
    self.rotation = rotation
    self.noise = noise
  }

  /// Whether any image may be changed. Otherwise, there is no augmentation.
  package var changesImages: Bool { self != Augmentation() }

  private static let settings: [Setting<Augmentation>] = [
    Setting("flip", "`horizontal`, `vertical`, or a list of both.") { try $0.readFlips($1) },
    Setting(
      "shift",
      """
      The maximum fraction of a side, 0 to 0.5. An image whose masked region is shifted out has no heatmap loss in \
      that step.
      """
    ) { $0.shift = try $1.number(in: StudyLimits.shift) },
    Setting("rotation", "The maximum angle in degrees.") { $0.rotation = try $1.number(in: StudyLimits.rotation) },
    Setting("noise", "The standard deviation, as a fraction of the range from black to white.") {
      $0.noise = try $1.number(in: StudyLimits.fraction)
    },
  ]

  package static let fields = settings.map(\.definition)

  /// Reads the field `augmentation`: a mapping, or `none`.
  init(_ field: StudyField) throws {
    self.init()
    guard field.node.text != "none" else { return }
    try field.fields(known: Self.fields.names).read(Self.settings, into: &self)
  }

  private mutating func readFlips(_ field: StudyField) throws {
    for item in try field.itemOrItems(expected: "horizontal, vertical or both") {
      let flip = try item.choice(Flip.self)
      guard !flips.contains(flip) else { throw item.error("duplicate direction `\(flip.rawValue)`") }
      flips.append(flip)
    }
  }
}
