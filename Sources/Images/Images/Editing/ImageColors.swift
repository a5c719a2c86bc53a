/// The colors of an image, as far as they tell its `ImageSubject`.
package struct ImageColors: Sendable {
  /// The fraction of the colored pixels whose hue is from magenta to orange; `nil` if the image is gray, except for
  /// marks.
  let reddishFraction: Double?

  /// - Parameter values: height x width x channels.
  package init(_ values: [UInt8], channels: Int) {
    let pixelCount = channels == 3 ? values.count / 3 : 0
    var coloredCount = 0
    var reddishCount = 0
    for pixel in 0..<pixelCount {
      let red = Int(values[3 * pixel])
      let green = Int(values[3 * pixel + 1])
      let blue = Int(values[3 * pixel + 2])
      guard max(red, green, blue) - min(red, green, blue) > 8 else { continue }
      coloredCount += 1
      if red > max(green, blue), 2 * (red - green) > red - blue { reddishCount += 1 }
    }
    reddishFraction = 10 * coloredCount > pixelCount ? Double(reddishCount) / Double(coloredCount) : nil
  }
}
