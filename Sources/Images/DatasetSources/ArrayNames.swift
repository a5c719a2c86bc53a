import Documents

/// The names of the arrays in an archive (`nil` for the default), or the paths of arrays in files (`nil` for none).
/// `images` and `masks` have the shape (N, H, W), and `images` also (N, H, W, C). The others hold strings or integers.
package struct ArrayNames: Codable, Sendable, Equatable {
  package var images: String?
  package var labels: String?
  package var masks: String?
  package var patients: String?
  package var split: String?
  package var groups: String?

  package init() {}

  /// - Parameter name: parses the name or path of an array.
  package init(_ field: DocumentField, name: (DocumentField) throws -> String) throws {
    let fields = try field.fields(known: ["images", "labels", "masks", "patients", "split", "groups"])
    images = try fields["images"].map(name)
    labels = try fields["labels"].map(name)
    masks = try fields["masks"].map(name)
    patients = try fields["patients"].map(name)
    split = try fields["split"].map(name)
    groups = try fields["groups"].map(name)
  }
}
