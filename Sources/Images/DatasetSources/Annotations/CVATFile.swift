import Documents

/// An XML file that the tool CVAT exports as `CVAT for images`: the shapes in all images of a task.
struct CVATFile: AnnotationFormat {
  static let name = "CVAT"
  static let coordinateDescription = "points are x and y in pixels"
  static let fileExtension = ".xml"
  private let root: XMLTree

  init?(_ contents: AnnotationContents) {
    guard case .xml(let root) = contents, root.name == "annotations" else { return nil }
    self.root = root
  }

  func images(in file: AnnotationFile) throws -> [AnnotatedImage] {
    guard root["track"] == nil else {
      throw DatasetError(file.location, "the file has the tracks of a video. Export the task as `CVAT for images`")
    }
    return try root.children.filter { $0.name == "image" }.map { image in
      let path = image.text("name") ?? ""
      let location = "\(file.location): image \(quoted(path))"
      let size = try image.size(errorLocation: location)
      // The attributes of the image are among its children too, but have neither a label nor an outline.
      let objects = try image.children.compactMap { shape -> AnnotatedObject? in
        let outline = try Self.outline(shape, imageSize: size, location: "\(location): \(shape.name)")
        guard let category = shape.text("label") ?? outline.map({ _ in "object" }) else { return nil }
        return AnnotatedObject(category: category, outline: outline)
      }
      return AnnotatedImage(paths: [path], size: size, objects: objects)
    }
  }

  /// - Returns: `nil` for tags, lines, points and other elements without an area.
  private static func outline(_ shape: XMLTree, imageSize: PixelSize?, location: String) throws -> Outline? {
    let rotation = try shape.text("rotation") == nil ? 0 : shape.number("rotation", errorLocation: location)
    let point = { (x: String, y: String) in try shape.point(x, y, errorLocation: location) }
    switch shape.name {
    case "box": return .rectangle(try point("xtl", "ytl"), try point("xbr", "ybr"), rotatedBy: rotation)
    case "ellipse": return .ellipse(around: try point("cx", "cy"), radii: try point("rx", "ry"), rotatedBy: rotation)
    case "polygon":
      let numbers = try (shape.text("points") ?? "").split { ",;".contains($0) || $0.isWhitespace }.map { text in
        guard let number = Double(text), number.isFinite else {
          throw DatasetError("\(location): `points`", expected: "a number", found: quoted(String(text)))
        }
        return number
      }
      return .polygons([try Outline.points(numbers, location: location)])
    case "mask":
      // CVAT's runs go row by row. `RunLengths`, whose order is column by column, checks their sum.
      let lengths = (shape.text("rle") ?? "").split { ", ".contains($0) }.compactMap { Int($0) }
      guard let boxSize = try shape.size(errorLocation: location), let imageSize,
        RunLengths(size: boxSize.transposed, lengths: lengths) != nil
      else { throw DatasetError("\(location): `rle`", "expected run lengths with a sum of `width` x `height`") }
      let pixels = lengths.enumerated().flatMap { [Bool](repeating: !$0.isMultiple(of: 2), count: $1) }
      return .runs(
        RunLengths(size: imageSize, pixels: pixels, width: boxSize.columns, corner: try point("left", "top")))
    default: return nil
    }
  }
}
