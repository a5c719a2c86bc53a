import Documents

/// A rectangle that is cropped from images. Pixels outside an image are black.
package struct Crop: Codable, Sendable, Equatable {
  package enum Center: String, Codable, Sendable, CaseIterable {
    /// The center of the bounding box of the mask's foreground, over all slices. Test images then need a mask too.
    case mask

    case image
  }

  /// The size of the crop in pixels, after volumes are resampled.
  package var size: PixelSize

  package var center: Center

  package init(size: PixelSize, center: Center = .image) {
    self.size = size
    self.center = center
  }

  package init(_ field: DocumentField) throws {
    let fields = try field.fields(known: ["size", "center"])
    self.init(
      size: try PixelSize(fields.required("size"), in: 1...PixelSize.maxDecodedSide),
      center: try fields["center"]?.choice(Center.self) ?? .image)
  }
}
