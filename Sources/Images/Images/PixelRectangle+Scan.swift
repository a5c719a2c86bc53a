/// Finds the scan between the black bars with which an image was padded.
///
/// A bar ends at a straight edge, where three quarters of the scan's width are lit, and a quarter more than a line
/// before. The black around a round object has no such edge, and a narrower caption in a bar does not move it. Nor
/// does a wider mark, if a dark line lies between it and the scan.
extension PixelRectangle {
  /// The level, from 0 to 1, up to which a pixel counts as black. Compression leaves some noise in the bars.
  package static let maxBlackLevel: Float = 1 / 32

  /// The fraction of an image that a scan covers at least. A smaller rectangle is an object on a black background.
  package static let minScanArea = 0.25

  /// The fraction of all lit pixels below which those beyond a dark line are a mark, and not a part of the scan.
  package static let maxMarkShare = 0.1

  /// Creates the rectangle within the bars, which is the whole image if it has none.
  /// - Parameter isLit: whether each pixel is brighter than black, rows x `width`.
  package init(scanIn isLit: [Bool], width: Int) {
    var columnCounts = [Int](repeating: 0, count: width)
    // Unsafe buffers and wrapping operators let the compiler vectorize the inner loop.
    let rowCounts = isLit.withUnsafeBytes { bytes in
      columnCounts.withUnsafeMutableBufferPointer { [width] buffer in
        let counts = buffer
        return stride(from: 0, to: bytes.count, by: width).map { start in
          var count = 0
          for column in 0..<width {
            count &+= Int(bytes[start &+ column])
            counts[column] &+= Int(bytes[start &+ column])
          }
          return count
        }
      }
    }
    self.init(rows: Self.linesWithinBars(rowCounts), columns: Self.linesWithinBars(columnCounts))
    if Double(rows.count * columns.count) < Self.minScanArea * Double(isLit.count) {
      self.init(rows: rowCounts.indices, columns: columnCounts.indices)
    }
  }

  /// - Parameter counts: the number of lit pixels in each line.
  private static func linesWithinBars(_ counts: [Int]) -> Range<Int> {
    let longest = counts.max() ?? 0
    let maxMarkCount = maxMarkShare * Double(counts.reduce(0, +))

    /// Returns the number of lines up to the last dark one beyond which there are only marks.
    func marginWidth(before counts: [Int]) -> Int {
      var litCount = 0
      let outer = counts.prefix { count in
        litCount += count
        return Double(litCount) < maxMarkCount
      }
      return outer.lastIndex { 4 * $0 < longest }.map { $0 + 1 } ?? 0
    }

    let inner = marginWidth(before: counts)..<counts.count - marginWidth(before: counts.reversed())
    let widest = counts[inner].max() ?? 0
    let wide = inner.filter { 4 * counts[$0] > 3 * widest }
    guard let first = wide.first, let last = wide.last else { return counts.indices }

    func isEdge(_ line: Int, beside outer: Int) -> Bool {
      !counts.indices.contains(outer) || 4 * (counts[line] - counts[outer]) > widest
    }

    return (isEdge(first, beside: first - 1) ? first : 0)..<(isEdge(last, beside: last + 1) ? last + 1 : counts.count)
  }
}

extension ImageDataset {
  /// Returns the part of an image that lies within its black bars.
  package func scan(of image: Int) -> PixelRectangle {
    let gray = Intensities.gray(pixels(of: image, channels: format.channels), channels: format.channels)
    return PixelRectangle(scanIn: gray.map { ($0 + 1) / 2 > PixelRectangle.maxBlackLevel }, width: format.width)
  }
}
