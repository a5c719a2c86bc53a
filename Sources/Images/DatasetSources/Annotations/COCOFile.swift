/// A JSON file in the format of the COCO dataset (Lin et al., 2014), which most annotation tools export.
struct COCOFile: AnnotationFormat, Decodable {
  static let name = "COCO"
  static let coordinateDescription = "a box is left, top, width and height in pixels"
  static let fileExtension = ".json"

  /// An identifier, which is usually an integer, but some tools write strings.
  struct Identifier: Decodable, Hashable {
    let text: String

    init(from decoder: any Decoder) throws {
      text = try (try? Int(from: decoder)).map { "\($0)" } ?? String(from: decoder)
    }
  }

  struct Image: Decodable {
    var id: Identifier
    var fileName: String
    var width: Double?
    var height: Double?

    enum CodingKeys: String, CodingKey {
      case id, width, height
      case fileName = "file_name"
    }
  }

  struct Category: Decodable {
    var id: Identifier
    var name: String
  }

  struct Object: Decodable {
    var imageID: Identifier
    var categoryID: Identifier?

    /// The bounding box: left, top, width and height.
    var box: [Double]?

    var segmentation: Segmentation?

    /// Each tool has its own attributes. CVAT writes the `rotation` of the box, in degrees.
    var attributes: Lenient<[String: Lenient<Double>]>?

    enum CodingKeys: String, CodingKey {
      case segmentation, attributes
      case imageID = "image_id"
      case categoryID = "category_id"
      case box = "bbox"
    }

    /// Returns the segmentation, or else the box; `nil` if both are missing.
    func outline(location: String) throws -> Outline? {
      switch segmentation {
      case .runLengths(let runs): return .runs(runs)
      case .polygons(let polygons):
        // A polygon needs at least three corners, which are 6 numbers.
        let points = try polygons.filter { $0.count >= 6 }.map { try Outline.points($0, location: location) }
        if !points.isEmpty { return .polygons(points) }
      case nil: break
      }
      guard let box, box.count == 4, box[2] != 0, box[3] != 0 else { return nil }
      return .rectangle(
        Outline.Point(x: box[0], y: box[1]), Outline.Point(x: box[0] + box[2], y: box[1] + box[3]),
        rotatedBy: attributes?.value?["rotation"]?.value ?? 0)
    }
  }

  enum Segmentation: Decodable {
    /// Polygons, each of which is a list of coordinates: x1, y1, x2, y2, ...
    case polygons([[Double]])

    case runLengths(RunLengths)

    private enum CodingKeys: String, CodingKey {
      case size, counts
    }

    init(from decoder: any Decoder) throws {
      // Some tools write a single polygon without the outer list.
      if let polygons = (try? [[Double]](from: decoder)) ?? (try? [Double](from: decoder)).map({ [$0] }) {
        self = .polygons(polygons)
        return
      }
      let container = try decoder.container(keyedBy: CodingKeys.self)
      let sides = try container.decode([Int].self, forKey: .size)
      let size = PixelSize(rows: sides.first ?? 0, columns: sides.last ?? 0)
      let runs =
        if let text = try? container.decode(String.self, forKey: .counts) {
          RunLengths(size: size, text: text)
        } else {
          RunLengths(size: size, lengths: try container.decode([Int].self, forKey: .counts))
        }
      guard let runs else {
        throw DecodingError.dataCorruptedError(
          forKey: .counts, in: container, debugDescription: "expected run lengths with a sum of \(size)")
      }
      self = .runLengths(runs)
    }
  }

  var images: [Image]
  var categories: [Category]?
  var annotations: [Object]

  init?(_ contents: AnnotationContents) throws {
    guard case .json(let decoder, let fields) = contents, fields.isSuperset(of: ["images", "annotations"]) else {
      return nil
    }
    try self.init(from: decoder)
  }

  /// Returns all listed images. Their paths may be relative to the file, or to the folder of annotations.
  func images(in file: AnnotationFile) throws -> [AnnotatedImage] {
    try rejectDuplicateIDs(location: file.location)
    let objectsByImage = try objectsByImage(location: file.location)
    let parent = file.path.parentFolder
    return images.map { image in
      let objects = objectsByImage[image.id, default: []]
      let paths = parent.isEmpty ? [image.fileName] : ["\(parent)/\(image.fileName)", image.fileName]
      return AnnotatedImage(
        paths: paths, size: PixelSize(declaredHeight: image.height, width: image.width), objects: objects)
    }
  }

  var annotationsWithoutImage: [String] {
    let listed = Set(images.map(\.id))
    return annotations.indices.filter { !listed.contains(annotations[$0].imageID) }.map {
      "annotations[\($0)].image_id"
    }
  }

  /// Rejects an ID that stands for two files. An image that is merely listed twice is harmless.
  private func rejectDuplicateIDs(location: String) throws {
    var indices: [Identifier: Int] = [:]
    for (index, image) in images.enumerated() {
      if let first = indices.updateValue(index, forKey: image.id), images[first].fileName != image.fileName {
        let problem = "images[\(first)] has the same id, \(quoted(image.id.text))"
        throw DatasetError("\(location): images[\(index)].id", problem)
      }
    }
  }

  /// - Throws: `DatasetError` if no object belongs to an image, or if all boxes are invalid.
  private func objectsByImage(location: String) throws -> [Identifier: [AnnotatedObject]] {
    let names = Dictionary((categories ?? []).map { ($0.id, $0.name) }, uniquingKeysWith: { first, _ in first })
    var objects: [Identifier: [AnnotatedObject]] = [:]
    for (index, object) in annotations.enumerated() {
      let outline = try object.outline(location: "\(location): annotations[\(index)]")
      // A caption has neither.
      guard outline != nil || object.categoryID != nil else { continue }
      let category = object.categoryID.map { names[$0] ?? $0.text } ?? "object"
      objects[object.imageID, default: []].append(AnnotatedObject(category: category, outline: outline))
    }
    if !objects.isEmpty, images.allSatisfy({ objects[$0.id] == nil }) {
      let example = quoted(annotations[0].imageID.text)
      throw DatasetError(location, "no `image_id` in `annotations`, such as \(example), is an `id` in `images`")
    }
    if objects.values.joined().allSatisfy({ $0.outline == nil }),
      let index = annotations.firstIndex(where: { $0.box?.isEmpty == false })
    {
      throw DatasetError(
        "\(location): annotations[\(index)].bbox", expected: "left, top, width and height of a box with an area",
        found: "\(annotations[index].box ?? [])")
    }
    return objects
  }
}
