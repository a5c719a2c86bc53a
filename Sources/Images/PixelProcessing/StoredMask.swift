/// What is known about the mask of a prepared image.
package struct StoredMask {
  /// The position in a `DatasetDraft`; `nil` if there is no mask or no relevant region, and until it is stored.
  package var position: Int?

  package var content = MaskContent.missing

  /// The step of the preparation that removed all that the mask marks; `nil` if none did.
  package var loss: MaskLoss?

  /// The fraction of the image that the relevant region covers, 0 to 1.
  package var insideFraction = 0.0

  package static let missing = StoredMask()
}

/// The kind of content that the mask of an image marks.
package enum MaskContent {
  case missing

  case relevantRegion

  /// No pixel is in the relevant region.
  case nothing

  /// No pixel is in the relevant region, and some pixels have values that stand for no region.
  case unmappedValues
}
