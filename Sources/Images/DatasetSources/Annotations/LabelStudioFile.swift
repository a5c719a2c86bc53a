import Foundation

/// A JSON file of the tool Label Studio: a list of tasks, each with an image and the regions that were marked in it.
struct LabelStudioFile: AnnotationFormat {
  static let name = "Label Studio"
  static let coordinateDescription = "coordinates are percentages"
  static let fileExtension = ".json"

  fileprivate struct LabelingTask: Decodable {
    struct Annotation: Decodable {
      var result: [Region]

      /// Whether the annotator has skipped the task.
      var isSkipped: Bool?

      enum CodingKeys: String, CodingKey {
        case result
        case isSkipped = "was_cancelled"
      }
    }

    /// The image, and other columns of the imported table.
    var data: [String: Lenient<String>]

    /// The work of each annotator. The regions of all are merged.
    var annotations: [Annotation]

    /// The annotations that were completed. Without any, nothing is known about the image.
    var completed: [Annotation] { annotations.filter { $0.isSkipped != true } }

    var paths: [String] {
      let texts = data.sorted { $0.key < $1.key }.compactMap { _, cell in cell.value }
      let candidates = texts.map { text -> String in
        // Files on the server's disk are in a query: `/data/local-files/?d=cat/1.jpg`.
        let path = String(text.replacing("?d=", with: "/").prefix { $0 != "?" })
        return path.removingPercentEncoding ?? path
      }
      return candidates.filter { ImageFileName($0).fileExtension != nil }
    }
  }

  fileprivate struct Region: Decodable {
    struct Value: Decodable {
      // Lengths are in percent of the image's width or height, as are the x and y of each corner in `points`.
      var x: Double?
      var y: Double?
      var width: Double?
      var height: Double?
      var radiusX: Double?
      var radiusY: Double?

      var points: [[Double]]?

      /// The clockwise rotation around `x` and `y`, in degrees.
      var rotation: Double?

      /// A mask that was drawn with a brush.
      var rle: [UInt8]?

      var brushlabels: [String]?
      var ellipselabels: [String]?
      var keypointlabels: [String]?
      var polygonlabels: [String]?
      var rectanglelabels: [String]?
      var labels: [String]?

      /// The tags of the image or, together with a shape, the attributes of an object.
      var choices: [String]?
    }

    /// The shape and the labels of the region; `nil` for relations between regions.
    var value: Value?

    var height: Double?
    var width: Double?

    enum CodingKeys: String, CodingKey {
      case value
      case height = "original_height"
      case width = "original_width"
    }
  }

  private let tasks: [LabelingTask]

  init?(_ contents: AnnotationContents) throws {
    guard case .json(let decoder, let fields) = contents, fields.isSuperset(of: ["data", "annotations"]) else {
      return nil
    }
    tasks = try [LabelingTask](from: decoder)
  }

  var annotationsWithoutImage: [String] {
    tasks.indices.filter { tasks[$0].paths.isEmpty && !tasks[$0].annotations.isEmpty }.map { "[\($0)].data" }
  }

  func images(in file: AnnotationFile) throws -> [AnnotatedImage] {
    try tasks.enumerated().filter { !$1.paths.isEmpty }.map { index, task in
      let regions = task.completed.flatMap(\.result)
      let size = regions.lazy.compactMap { PixelSize(declaredHeight: $0.height, width: $0.width) }.first ?? .unit
      let objects = try task.completed.map { annotation in
        try annotation.result.compactMap(\.value).flatMap {
          try $0.objects(in: size, location: "\(file.location): [\(index)]")
        }
      }
      return AnnotatedImage(
        paths: task.paths, size: size, objects: Array(objects.joined()), isSkipped: objects.isEmpty,
        answers: objects.map { $0.map(\.category) })
    }
  }
}

extension LabelStudioFile.Region.Value {
  /// Returns an object for each label of the region.
  fileprivate func objects(in size: PixelSize, location: String) throws -> [AnnotatedObject] {
    let all = [brushlabels, ellipselabels, keypointlabels, polygonlabels, rectanglelabels, labels]
    let outline = try outline(in: size, location: location)
    let categories = all.compactMap(\.self).first ?? (outline == nil ? choices : nil) ?? []
    return categories.map { AnnotatedObject(category: $0, outline: outline) }
  }

  /// Returns the area of the region; `nil` for a point.
  private func outline(in size: PixelSize, location: String) throws -> Outline? {
    func point(_ x: Double, _ y: Double) -> Outline.Point {
      .init(x: x * Double(size.columns) / 100, y: y * Double(size.rows) / 100)
    }

    if let rle {
      guard let pixels = Self.opaquePixels(rle, count: size.rows * size.columns) else {
        throw DatasetError(location, "`rle` is not a mask of \(size) pixels")
      }
      return .runs(RunLengths(size: size, pixels: pixels, width: size.columns))
    } else if let points {
      return .polygons([try Outline.points(pairs: points, location: location).map { point($0.x, $0.y) }])
    } else if let x, let y, let radiusX, let radiusY {
      return .ellipse(around: point(x, y), radii: point(radiusX, radiusY), rotatedBy: rotation ?? 0)
    } else if let x, let y, let width, let height {
      return .rectangle(point(x, y), point(x + width, y + height), rotatedBy: rotation ?? 0, around: point(x, y))
    }
    return nil
  }

  /// Decodes `count` RGBA pixels that the JavaScript package rle-pack has compressed, and returns which have alpha > 0.
  private static func opaquePixels(_ bytes: [UInt8], count: Int) -> [Bool]? {
    var position = 0

    /// Reads a number, the most significant bit first. Bits after the end are 0.
    func read(_ bitCount: Int) -> Int {
      var number = 0
      for bit in position..<position + bitCount {
        let byte = bit / 8 < bytes.count ? bytes[bit / 8] : 0
        number = number << 1 | Int(byte >> (7 - bit % 8) & 1)
      }
      position += bitCount
      return number
    }

    // The header has the number of values (32 bits), their bit width (5) and four bit widths for run lengths (4 each).
    guard read(32) == 4 * count else { return nil }
    let valueBitWidth = read(5) + 1
    let lengthBitWidths = (0..<4).map { _ in read(4) + 1 }
    var pixels = [Bool](repeating: false, count: count)
    var index = 0
    while index < 4 * count {
      // A run repeats one value; any other block stores each of its values.
      let isRun = read(1) == 1
      let end = index + 1 + read(lengthBitWidths[read(2)])
      guard end <= 4 * count, position < 8 * bytes.count else { return nil }
      var value = isRun ? read(valueBitWidth) : 0
      while index < end {
        if !isRun { value = read(valueBitWidth) }
        if index % 4 == 3, value > 0 { pixels[index / 4] = true }
        index += 1
      }
    }
    return pixels
  }
}
