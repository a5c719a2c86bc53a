import Attribution
import Images

extension Edit {
  /// Zooms out by an eighth. A model fails if the classes were framed differently, as by two cameras. The control is
  /// zoomed out a little, so that both versions are interpolated, have mirrored edges, and show the whole image.
  /// Zooming in would cut off marks at the edge, and a black frame would be a mark itself.
  package static let framing = Edit(
    name: "framing", quantities: [.framingAccuracy, .framingFlipRate],
    cues: { _ in
      let change = Cue.Change(step: Step("framing"), action: "zooming out by an eighth, in the classes that it harms,")
      return [Cue(name: "framing", kind: .property, change: change, canBeIgnored: true)]
    },
    versions: { _, pixels, format, _ in
      (format.zoom(pixels, by: 0.97, isMirrored: true), format.zoom(pixels, by: 0.97 * 7 / 8, isMirrored: true))
    })
}

extension Quantity {
  package static let framingAccuracy = Quantity(
    "framing_accuracy", title: "Framing accuracy",
    definition: "balanced accuracy on a sample of the test images after zooming out by an eighth, with mirrored edges",
    requirement: .ownImages, version: "framing", score: \.balancedAccuracy)

  package static let framingFlipRate = Quantity(
    "flip_rate_framing", title: "Flip rate with another framing", axisTitle: "fraction of the predictions",
    definition: "the fraction of the predictions for that sample that the zoom changes", higherIsBetter: false,
    requirement: .ownImages, version: "framing", score: \.meanValue)
}
