import Images

/// Examples and pages have large images at a reduced size, so that they fit into messages, memory and an email.
extension ImageFormat {
  private static let maxShownSide = 512

  /// The format in which the images are shown.
  package var shown: ImageFormat {
    let longerSide = max(height, width, Self.maxShownSide)
    var format = self
    format.height = max(height * Self.maxShownSide / longerSide, 1)
    format.width = max(width * Self.maxShownSide / longerSide, 1)
    return format
  }

  /// Returns an image in the `shown` format.
  package func shown(pixels: [UInt8]) -> [UInt8] {
    shown == self ? pixels : means(channels: channels) { Float(pixels[$0]) }.map { UInt8($0.rounded()) }
  }

  package func shown(map: [Float]) -> [Float] {
    shown == self ? map : means(channels: 1) { map[$0] }
  }

  /// The values of a mask are labels, which have no mean. The largest keeps small objects.
  func shown(mask: [UInt8]) -> [UInt8] {
    guard shown != self else { return mask }
    let (rows, columns) = spans
    return rows.flatMap { rows in
      columns.map { columns in
        rows.reduce(0) { largest, row in columns.reduce(largest) { max($0, mask[row * width + $1]) } }
      }
    }
  }

  /// The rows and the columns that each shown row and column stands for.
  private var spans: (rows: [Range<Int>], columns: [Range<Int>]) {
    func spans(of length: Int, count: Int) -> [Range<Int>] {
      (0..<count).map { $0 * length / count..<($0 + 1) * length / count }
    }
    return (spans(of: height, count: shown.height), spans(of: width, count: shown.width))
  }

  private func means(channels: Int, of value: (Int) -> Float) -> [Float] {
    let spans = spans
    var means: [Float] = []
    for rows in spans.rows {
      for columns in spans.columns {
        for channel in 0..<channels {
          var sum: Float = 0
          for row in rows {
            for column in columns { sum += value((row * width + column) * channels + channel) }
          }
          means.append(sum / Float(rows.count * columns.count))
        }
      }
    }
    return means
  }
}
