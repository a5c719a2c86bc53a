import Files

extension ImageFormat {
  /// The sides that the images of any model may have. Those of a study have tighter limits.
  private static let modelSides = 1...4096

  /// The reason why no images can be prepared in this format, which may come from a file; `nil` if they can.
  package var rejectionReason: String? {
    [
      Self.modelSides.error(for: height, of: "height"), Self.modelSides.error(for: width, of: "width"),
      [1, 3].contains(channels) ? nil : "channels: expected 1 or 3, found \(channels)",
      [8, 16].contains(bits) ? nil : "bits: expected 8 or 16, found \(bits)",
      classes.isEmpty ? "classes: expected at least one" : nil, ctWindow?.rejectionReason,
      (0...1).error(for: positiveClass, of: "positiveClass"),
      (0...Int(Int32.max)).error(for: patients.maxFileCount, of: "maxFileCount"),
    ].firstError
  }
}
