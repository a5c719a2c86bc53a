import Documents

/// Names of arrays in a NumPy `.npz` archive (`nil` for the default), or paths of `.npy` files (`nil` for none).
/// `images` and `masks` have the shape (N, H, W), and `images` also (N, H, W, C). The others hold strings or integers.
package struct ArrayLocations: Codable, Sendable, Equatable {
  package var images: String?
  package var labels: String?
  package var masks: String?
  package var patients: String?
  package var split: String?
  package var groups: String?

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
