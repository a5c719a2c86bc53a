/// An image with the objects that annotations mark in it.
struct AnnotatedImage {
  /// Possible paths of the image, the most likely first.
  var paths: [String]

  /// The size to which the coordinates refer; `nil` if the annotations state none.
  var size: PixelSize?

  var objects: [AnnotatedObject]

  /// The paths, also without the prefix that Label Studio gives to uploaded files, such as `3f2a1b9c-cat.jpg`.
  var imagePaths: [ImagePath] {
    let imagePaths = paths.map(ImagePath.init)
    let withoutPrefixes = imagePaths.compactMap { path -> ImagePath? in
      guard let match = path.name.wholeMatch(of: /[0-9a-f]{8}-(.+)/) else { return nil }
      return ImagePath(String(match.1))
    }
    return imagePaths + withoutPrefixes
  }
}

struct AnnotatedObject {
  /// The name of the object's class in the annotations, such as `ruler`. Not related to the classes of the dataset.
  var category: String

  var outline: Outline
}
