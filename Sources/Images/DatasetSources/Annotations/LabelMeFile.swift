import Foundation
import Images

/// A JSON file of the tool LabelMe: the shapes that were drawn on an image.
struct LabelMeFile: AnnotationFormat, Decodable {
  static let name = "LabelMe"
  static let coordinateDescription = "points are x and y in pixels"
  static let fileExtension = ".json"

  struct Shape: Decodable {
    var label: String

    /// The x and y coordinates of each point.
    var points: [[Double]]

    /// The kind of shape; `nil` for a polygon. A `rotation` is a rotated box, given by its corners.
    var type: String?

    /// The pixels of a shape of type `mask`: a PNG file in base64, which covers the box between the two `points`.
    var mask: String?

    enum CodingKeys: String, CodingKey {
      case label, points, mask
      case type = "shape_type"
    }
  }

  var shapes: [Shape]

  /// The tags that the image can have, and whether it has them.
  var flags: [String: Lenient<Bool>]?

  /// The path of the image, relative to the file.
  var imagePath: String?

  var imageHeight: Double?
  var imageWidth: Double?

  init?(_ contents: AnnotationContents) throws {
    guard case .json(let decoder, let fields) = contents, fields.contains("shapes") else { return nil }
    try self.init(from: decoder)
  }

  func images(in file: AnnotationFile) throws -> [AnnotatedImage] {
    let size = PixelSize(declaredHeight: imageHeight, width: imageWidth)
    let objects = try shapes.enumerated().map { index, shape in
      let outline = try Self.outline(shape, imageSize: size, location: "\(file.location): shapes[\(index)]")
      return AnnotatedObject(category: shape.label, outline: outline)
    }
    let tags = (flags ?? [:]).filter { $1.value == true }.keys.sorted().map { AnnotatedObject(category: $0) }
    return [AnnotatedImage(paths: [file.path, imagePath].compactMap(\.self), size: size, objects: objects + tags)]
  }

  /// - Returns: `nil` for lines and points.
  private static func outline(_ shape: Shape, imageSize: PixelSize?, location: String) throws -> Outline? {
    let points = try Outline.points(pairs: shape.points, location: "\(location).points")
    let type = shape.type ?? "polygon"
    let minCounts = ["polygon": 3, "rotation": 3, "rectangle": 2, "circle": 2, "mask": 2]
    guard points.count >= minCounts[type, default: 1] else {
      throw DatasetError(location, expected: "\(minCounts[type, default: 1]) points or more", found: "\(points.count)")
    }
    switch type {
    case "polygon", "rotation": return .polygons([points])
    case "rectangle":
      // A rectangle has two opposite corners in any order, or all four.
      let x = points.map(\.x).sorted()
      let y = points.map(\.y).sorted()
      return .box(left: x[0], top: y[0], right: x[x.count - 1], bottom: y[y.count - 1])
    case "circle":
      let radius = hypot(points[1].x - points[0].x, points[1].y - points[0].y)
      return .ellipse(around: points[0], radii: Outline.Point(x: radius, y: radius))
    case "mask": return .runs(try runLengths(shape.mask, at: points[0], imageSize: imageSize, location: location))
    case "line", "linestrip", "point", "points": return nil
    default:
      throw DatasetError("\(location).shape_type", expected: "polygon, rectangle, circle or mask", found: quoted(type))
    }
  }

  /// Decodes the mask of an object, whose upper left corner is at `corner`.
  private static func runLengths(
    _ mask: String?, at corner: Outline.Point, imageSize: PixelSize?, location: String
  ) throws -> RunLengths {
    guard let imageSize, let png = mask.flatMap({ Data(base64Encoded: $0) }) else {
      throw DatasetError(location, "the shape `mask` needs the fields `mask`, `imageHeight` and `imageWidth`")
    }
    let image = try withErrorLocation("\(location).mask") { try ImageDecoder.read(png, file: "\(location).mask") }
    let pixels = stride(from: 0, to: image.values.count, by: image.channels).map { image.values[$0] > 0 }
    return RunLengths(size: imageSize, pixels: pixels, width: image.width, corner: corner)
  }
}
