import Documents

extension XMLTree {
  /// Returns the number in a child. Errors begin with `errorLocation`, which names the file and the element.
  func number(_ name: String, errorLocation: String) throws -> Double {
    let value = text(name)
    guard let number = value.flatMap({ Double($0) }), number.isFinite else {
      throw DatasetError("\(errorLocation): `\(name)`", expected: "a number", found: value.map(quoted) ?? "nothing")
    }
    return number
  }

  /// Returns the point whose coordinates are the numbers in two children.
  func point(_ x: String, _ y: String, errorLocation: String) throws -> Outline.Point {
    Outline.Point(x: try number(x, errorLocation: errorLocation), y: try number(y, errorLocation: errorLocation))
  }

  /// Returns the size in the children `height` and `width`; `nil` if it is out of range.
  func size(errorLocation: String) throws -> PixelSize? {
    let height = try number("height", errorLocation: errorLocation)
    return PixelSize(declaredHeight: height, width: try number("width", errorLocation: errorLocation))
  }
}
