/// The mean of each pixel's neighborhood: a square of `2 * radius + 1` pixels per side, without what is outside the
/// image. Takes a time that does not depend on the radius.
package func boxMean(_ pixels: [SIMD4<Float>], rows: Int, columns: Int, radius: Int) -> [SIMD4<Float>] {
  func scales(_ count: Int) -> [Float] {
    (0..<count).map { 1 / Float(min($0 + radius + 1, count) - max($0 - radius, 0)) }
  }

  let rowScales = scales(rows)
  let columnScales = scales(columns)
  var means = pixels
  for start in stride(from: 0, to: pixels.count, by: columns) {
    var sum = SIMD4<Float>.zero
    for column in -radius..<columns {
      if column + radius < columns { sum += pixels[start + column + radius] }
      if column > radius { sum -= pixels[start + column - radius - 1] }
      if column >= 0 { means[start + column] = sum * columnScales[column] }
    }
  }
  var result = pixels
  var sums = [SIMD4<Float>](repeating: .zero, count: columns)
  for row in -radius..<rows {
    if row + radius < rows {
      for column in 0..<columns {
        sums[column] += means[(row + radius) * columns + column]
      }
    }
    if row > radius {
      for column in 0..<columns {
        sums[column] -= means[(row - radius - 1) * columns + column]
      }
    }
    if row >= 0 {
      for column in 0..<columns {
        result[row * columns + column] = sums[column] * rowScales[row]
      }
    }
  }
  return result
}
