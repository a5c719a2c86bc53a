import Images

/// An array of images or masks. It is a class, so that thousands of manifest entries share one array.
package final class ImageArray: Sendable, Hashable {
  package let array: NumPyArray

  /// The file, and the array in it, for errors.
  package let location: String

  package var count: Int { array.shape[0] }
  package var size: PixelSize { PixelSize(rows: array.shape[1], columns: array.shape[2]) }

  /// - Parameter allowsColor: whether colors and alpha are valid, too.
  package init(_ array: NumPyArray, location: String, allowsColor: Bool) throws {
    let shape = array.shape
    let expected =
      "a numeric array, images x rows x columns" + (allowsColor ? " or images x rows x columns x 1 or 3" : "")
    let allowedChannels = allowsColor ? [1, 2, 3, 4] : [1]
    let isValid = shape.count == 3 || (shape.count == 4 && allowedChannels.contains(shape[3]))
    guard !array.isString, isValid, shape[0] >= 1 else {
      throw DatasetError(location, expected: expected, found: array.shapeDescription).caused(by: .unsupportedFile)
    }
    let sides = 1...PixelSize.maxDecodedSide
    guard sides.contains(shape[1]), sides.contains(shape[2]) else {
      let expected = "1 to \(sides.upperBound) rows and columns"
      throw DatasetError(location, expected: expected, found: array.shapeDescription).caused(by: .unsupportedFile)
    }
    guard shape[0] <= DatasetManifest.maxImages else {
      throw DatasetError(location, expected: "at most \(DatasetManifest.maxImages) images", found: "\(shape[0])")
    }
    self.array = array
    self.location = location
  }

  package static func description(of shape: [Int]) -> String {
    "(" + shape.map(String.init).joined(separator: ", ") + ")"
  }

  /// Returns the values of an entry, rows x columns x channels.
  package func values(at index: Int) throws -> [Float] {
    try withErrorLocation("\(location)[\(index)]") { try array.numbers(at: index) }
  }

  package static func == (first: ImageArray, second: ImageArray) -> Bool {
    first === second
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(ObjectIdentifier(self))
  }
}

extension NumPyArray {
  /// The shape of a numeric array, or the word "strings", for errors.
  package var shapeDescription: String { isString ? "strings" : "the shape \(ImageArray.description(of: shape))" }
}
