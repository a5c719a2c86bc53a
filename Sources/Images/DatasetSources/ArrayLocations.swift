import Documents

/// The arrays of a NumPy dataset. In an `.npz` archive, `nil` means the array named like the property, as `images`.
/// For `.npy` files, they are paths, and `nil` means that there is no such array.
/// `images` and `masks` have the shape (N, H, W); `images` may also be (N, H, W, C). The others hold text or integers.
package struct ArrayLocations: Codable, Sendable, Equatable {
  package var images: String?
  package var labels: String?
  package var masks: String?
  package var patients: String?
  package var split: String?
  package var groups: String?

  /// How `labels` is read if it has the shape (N, labels); `nil` if it has a class per image.
  package var labelPolicy: LabelPolicy?

  package init() {}

  /// - Parameter parseName: parses the name or path of an array.
  package init(_ field: DocumentField, parseName: (DocumentField) throws -> String) throws {
    let fields = try field.fields(known: ["images", "labels", "masks", "patients", "split", "groups"])
    images = try fields["images"].map(parseName)
    labels = try fields["labels"].map(parseName)
    masks = try fields["masks"].map(parseName)
    patients = try fields["patients"].map(parseName)
    split = try fields["split"].map(parseName)
    groups = try fields["groups"].map(parseName)
  }
}
