/// The names of the path placeholders and table columns that heatsweep interprets.
package enum FieldName {
  package static let label = "label"
  package static let patient = "patient"
  static let view = "view"
  static let slice = "slice"
  static let split = "split"
  static let site = "site"
  static let group = "group"
  static let image = "image"
  static let mask = "mask"
  static let box = "box"

  /// A column that stands for `image`, as in the `metadata.csv` of Hugging Face.
  static let fileName = "file_name"

  /// A column that stands for `view`, as cardiac phases do, unless it contains only names of splits.
  static let phase = "phase"

  /// The fields that describe an image. `view` is the imaging view, such as frontal or lateral, `site` the hospital,
  /// and `group` the subgroup for worst-group accuracy.
  static let attributes = [label, patient, view, slice, split, site, group]

  /// The fields that belong to one file: the path of an image, the path of its mask, and a box around an object in it.
  static let files = [image, mask, box]
}
