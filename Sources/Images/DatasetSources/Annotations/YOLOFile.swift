/// A text file in the format of YOLO: an object per line, as a class number and normalized coordinates.
struct YOLOFile: AnnotationFormat {
  static let name = "YOLO"
  static let coordinateDescription = "a box is center, width and height as fractions"
  static let fileExtension = ".txt"
  private let text: String

  /// Fails unless the first line that is not empty consists of at least five numbers.
  init?(_ contents: AnnotationContents) {
    guard case .text(let text) = contents else { return nil }
    let words = text.drop(while: \.isWhitespace).prefix { !$0.isNewline }.split(whereSeparator: \.isWhitespace)
    guard words.count >= 5, words.allSatisfy({ Double($0) != nil }) else { return nil }
    self.text = text
  }

  func images(in file: AnnotationFile) throws -> [AnnotatedImage] {
    let classes = try file.yoloClasses.get()
    var objects: [AnnotatedObject] = []
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
      let words = line.split(whereSeparator: \.isWhitespace)
      guard !words.isEmpty else { continue }
      let location = "\(file.location) line \(index + 1)"
      // NumPy also writes class numbers as decimals.
      guard let classNumber = Double(words[0]).flatMap({ Int(exactly: $0) }), classNumber >= 0 else {
        throw DatasetError(location, expected: "a class number", found: quoted(String(words[0])))
      }
      let numbers = try words.dropFirst().map { word in
        // Boxes can extend slightly beyond the image's edge.
        guard let number = Double(word), (-0.5...1.5).contains(number) else {
          throw DatasetError(location, expected: "normalized coordinates, 0 to 1", found: quoted(String(word)))
        }
        return number
      }
      let category = try classes.name(of: classNumber, location: location)
      objects.append(AnnotatedObject(category: category, outline: try Self.outline(numbers, location: location)))
    }
    return [AnnotatedImage(paths: [file.path], size: .unit, objects: objects)]
  }

  private static func outline(_ numbers: [Double], location: String) throws -> Outline {
    // A fifth number after the class number is the confidence of a prediction.
    if numbers.count == 4 || numbers.count == 5 {
      let (x, y, width, height) = (numbers[0], numbers[1], numbers[2], numbers[3])
      return .box(left: x - width / 2, top: y - height / 2, right: x + width / 2, bottom: y + height / 2)
    }
    guard numbers.count >= 6, numbers.count.isMultiple(of: 2) else {
      throw DatasetError(
        location, expected: "a class number with center and size of a box, or with x and y of each corner of a polygon",
        found: "\(numbers.count + 1) numbers")
    }
    return .polygons([try Outline.points(numbers, location: location)])
  }
}
