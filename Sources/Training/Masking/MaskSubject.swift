/// What a user's masks mark. The raw value is their category in COCO files.
package enum MaskSubject: String, Sendable {
  /// What models should use.
  case object

  /// What models should ignore, such as a ruler.
  case irrelevant

  /// The name of the folder of masks. A study of objects must not read other masks under the same name.
  package var folderName: String { self == .object ? "masks" : "irrelevant-masks" }
}
