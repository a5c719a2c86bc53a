import Attribution
import Images

extension Edit {
  /// Zooms out by an eighth. A model fails if the classes were framed differently, as by two cameras.
  ///
  /// No zoom keeps both the size and the contents of an image, so that there are two pairs of versions. One shows the
  /// whole image with mirrored edges, and the other is cropped instead. Only the framing changes alike in both.
  package static let framing = Edit(
    name: "framing", quantities: [.framingAccuracy, .framingFlipRate],
    cues: { _ in
      let change = Cue.Change(
        steps: [Step("framing"), Step("framing", cue: "cropped framing")],
        action: "zooming out by an eighth, in the classes that it harms,")
      return [Cue(name: "framing", kind: .property, change: change, canBeIgnored: true)]
    },
    versions: { step, pixels, format, _ in
      // Neither zoom is 1, so that both versions are interpolated.
      let control = step.name == Step("framing").name ? 0.97 : 1.16
      return (
        format.zoom(pixels, by: control, isMirrored: true), format.zoom(pixels, by: control * 7 / 8, isMirrored: true)
      )
    })
}

extension Quantity {
  package static let framingAccuracy = Quantity(
    "framing_accuracy", title: "Framing accuracy",
    definition: """
      balanced accuracy on a sample of the test images after zooming out by an eighth, with mirrored edges; version \
      5.0 has stored the worse of zooming in, and out into a black frame
      """,
    requirement: .ownImages, version: "framing", score: \.balancedAccuracy)

  package static let framingFlipRate = Quantity(
    "flip_rate_framing", title: "Flip rate with another framing", axisTitle: "fraction of the predictions",
    definition: "the fraction of the predictions for that sample that the zoom changes", higherIsBetter: false,
    requirement: .ownImages, version: "framing", score: \.meanValue)
}
