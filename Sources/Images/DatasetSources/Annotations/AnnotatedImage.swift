/// An image with the objects that annotations mark in it.
struct AnnotatedImage {
  /// Possible paths of the image, the most likely first.
  var paths: [String]

  /// The size to which the coordinates refer; `nil` if the annotations declare none.
  var size: PixelSize?

  var objects: [AnnotatedObject]

  /// Whether the image has not been annotated yet, so that it is not known to be without objects.
  var isSkipped = false

  /// The categories that each annotator has found; empty if the format does not tell annotators apart.
  var answers: [[String]] = []

  /// Whether an object has an area, so that the image can get a mask.
  var hasOutlines: Bool { objects.contains { $0.outline != nil } }

  /// The lookup keys for `paths`, then their variants without Label Studio's upload prefix, as in `3f2a1b9c-cat.jpg`.
  var matchKeys: [ImageMatchKey] {
    let keys = paths.map(ImageMatchKey.init)
    let uploads = keys.compactMap { $0.name.wholeMatch(of: /[0-9a-f]{8}-(?<name>.+)/) }
    return keys + uploads.map { ImageMatchKey(String($0.name)) }
  }
}

struct AnnotatedObject {
  /// The name of the object's class in the annotations, such as `ruler`. Not related to the classes of the dataset.
  var category: String

  /// The area of the object; `nil` for a point, a line or a tag, which is a label of its image, but in no mask.
  var outline: Outline?
}
