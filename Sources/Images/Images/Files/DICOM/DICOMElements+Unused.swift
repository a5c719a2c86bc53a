extension DICOMElements {
  /// The names of the ways to display pixels that are not applied, by their keywords.
  private static let unappliedElements: KeyValuePairs = [
    "ShutterShape": "a shutter", "FrameDisplayShutterSequence": "a shutter", "OverlayRows": "an overlay",
    "RealWorldValueMappingSequence": "a mapping to real-world values", "PresentationLUTSequence": "a presentation LUT",
    "MaskSubtractionSequence": "a subtraction of frames", "ICCProfile": "a color profile",
  ]

  /// See `DICOMHeader.unusedStatements`.
  var unusedStatements: [String] {
    var unapplied = Self.unappliedElements.filter { contains($0.key) }.map(\.value)
    if Set(numbers["PixelAspectRatio"] ?? []).count > 1 { unapplied.append("an aspect ratio of its pixels") }
    if texts["PhotometricInterpretation"] != "PALETTE COLOR", texts["RedPaletteColorLookupTableDescriptor"] != nil {
      unapplied.append("a supplemental palette")
    }
    let others = [
      (texts["BurnedInAnnotation"] == "YES", "states that it has burned-in text, which models see"),
      (texts["ConcatenationUID"] != nil, "is one of several files of a concatenation, and is read on its own"),
      (texts["ImageType"]?.contains("MOSAIC") == true, "is a mosaic of slices, and is read as one image"),
    ]
    return unapplied.map { "states \($0), which is not applied" } + others.filter(\.0).map(\.1)
  }
}
