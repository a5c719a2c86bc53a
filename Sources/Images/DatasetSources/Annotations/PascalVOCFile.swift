import Documents

/// An XML file in the format of the Pascal VOC challenge (Everingham et al., 2010): the objects of an image.
struct PascalVOCFile: AnnotationFormat {
  static let name = "Pascal VOC"
  static let coordinateDescription = "a box is two corners in 1-based pixels"
  static let fileExtension = ".xml"
  private let root: XMLTree

  init?(_ contents: AnnotationContents) {
    guard case .xml(let root) = contents, root.name == "annotation" else { return nil }
    self.root = root
  }

  func images(in file: AnnotationFile) throws -> [AnnotatedImage] {
    let objects = try root.children.filter { $0.name == "object" }.enumerated().map { index, object in
      AnnotatedObject(
        category: object.text("name") ?? "object",
        outline: try Self.outline(object, location: "\(file.location): object \(index + 1)"))
    }
    let paths = [file.path, root.text("filename")].compactMap(\.self)
    // The size is optional, so an invalid one is ignored.
    return [AnnotatedImage(paths: paths, size: try? root["size"]?.size(errorLocation: file.location), objects: objects)]
  }

  private static func outline(_ object: XMLTree, location: String) throws -> Outline {
    if let polygon = object["polygon"] {
      let points = try points(polygon, location: location)
      if points.count >= 3 { return .polygons([points]) }
    }
    guard let box = object["bndbox"] else { throw DatasetError(location, "missing element `bndbox`") }
    let first = try box.point("xmin", "ymin", errorLocation: location)
    let last = try box.point("xmax", "ymax", errorLocation: location)
    // Coordinates are 1-based, and the box includes the pixels at `xmax` and `ymax`.
    return .box(left: first.x - 1, top: first.y - 1, right: last.x, bottom: last.y)
  }

  /// Returns the corners of a polygon: `<x1>`, `<y1>`, `<x2>`, ..., or elements `<pt>` with `<x>` and `<y>`.
  private static func points(_ polygon: XMLTree, location: String) throws -> [Outline.Point] {
    let corners = polygon.children.filter { $0.name == "pt" }
    if !corners.isEmpty { return try corners.map { try $0.point("x", "y", errorLocation: location) } }
    let count = polygon.children.count { $0.name.hasPrefix("x") }
    return try (0..<count).map { try polygon.point("x\($0 + 1)", "y\($0 + 1)", errorLocation: location) }
  }
}
