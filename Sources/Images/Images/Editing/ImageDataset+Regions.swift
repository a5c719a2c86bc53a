import Foundation

/// Measures of the regions that masks mark.
extension ImageDataset {
  /// The diameter of the ellipse, as a fraction of the sides of the box.
  private static let ellipseDiameter = 0.85

  /// Whether each pixel of an image is outside an object mask or inside an artifact mask. Without a mask, none is.
  package func irrelevantPixels(of image: Int) -> [Bool] {
    guard hasMask[image] else { return [Bool](repeating: false, count: format.pixelsPerImage) }
    return mask(of: .inside, image: image).inverted
  }

  package func hasIrrelevantPixels(_ image: Int) -> Bool {
    guard hasMask[image] else { return false }
    let isInside = format.membership(of: .inside)
    return mask(of: image).contains { !isInside[Int($0)] }
  }

  /// Returns the irrelevant region of an image, with a margin for what its mask may have missed.
  ///
  /// An artifact is enlarged by its thickness, but at most by an eighth of the image's side. If a box marks an object,
  /// only an ellipse in the box counts as the object. Other object masks are not changed: without its edge, an object
  /// is harder to classify, and the model would rely more on the background even if the mask is exact.
  package func enlargedIrrelevantPixels(of image: Int) -> [Bool] {
    let region = irrelevantPixels(of: image)
    let marked = region.indices.filter { region[$0] == format.masksMarkIrrelevantRegion }
    let rows = marked.map { $0 / format.width }
    let columns = marked.map { $0 % format.width }
    guard let top = rows.min(), let bottom = rows.max(), let left = columns.min(), let right = columns.max() else {
      return region
    }
    let height = bottom - top + 1
    let width = right - left + 1
    if format.masksMarkIrrelevantRegion {
      let margin = max(2, min(height, width, format.height / 8, format.width / 8))
      return region.enlarged(by: margin, width: format.width)
    }
    guard marked.count == height * width else { return region }
    return region.indices.map { pixel in
      let y = Double(2 * (pixel / format.width) - top - bottom) / Double(height)
      let x = Double(2 * (pixel % format.width) - left - right) / Double(width)
      return y * y + x * x > Self.ellipseDiameter * Self.ellipseDiameter
    }
  }

  /// The appearance of the pixels outside a region, on scales that suit a linear regression; `nil` for a few pixels.
  /// The means of the channels come first.
  package func appearance(of image: Int, ignoring region: [Bool]) -> [Double]? {
    guard region.count(where: { !$0 }) > 20 else { return nil }
    let pixels = pixels(of: image, channels: format.channels)
    let appearance = ImageDetails(pixels, width: format.width, channels: format.channels, ignoring: region).appearance
    let fine = log(appearance.fineContrast + 1e-3)
    let finest = log(appearance.finestContrast + 1e-3)
    return appearance.color + appearance.contrasts.map { log($0 + 1e-2) } + [fine, finest, fine - finest]
  }

  /// The size and position of an object.
  package func placement(ofObjectIn image: Int) -> [Double] {
    let isIrrelevant = irrelevantPixels(of: image)
    let object = isIrrelevant.indices.filter { !isIrrelevant[$0] }
    let area = Double(object.count)
    let rowSum = object.reduce(0) { $0 + $1 / format.width }
    let columnSum = object.reduce(0) { $0 + $1 % format.width }
    return [log(area), Double(rowSum) / area, Double(columnSum) / area]
  }
}

/// A region: whether each pixel of an image is in it, row by row.
extension [Bool] {
  /// The pixels that are not set.
  package var inverted: [Bool] { map { !$0 } }

  /// The number of set pixels.
  package var area: Int { count { $0 } }

  /// Returns the pixels of each connected component of the region.
  package func connectedParts(width: Int) -> [[Int]] {
    let pixels = indices.filter { self[$0] }
    let horizontal = pixels.filter { $0 % width > 0 && self[$0 - 1] }.map { ($0 - 1, $0) }
    let vertical = pixels.filter { $0 >= width && self[$0 - width] }.map { ($0 - width, $0) }
    let firstPixels = connectedComponents(count: count, pairs: horizontal + vertical)
    var parts = [[Int]](repeating: [], count: count)
    for pixel in pixels {
      parts[firstPixels[pixel]].append(pixel)
    }
    return parts.filter { !$0.isEmpty }
  }

  /// The set pixels, and all pixels at most `margin` rows and columns away from one.
  package func enlarged(by margin: Int, width: Int) -> [Bool] {
    guard margin > 0, width > 0 else { return self }

    /// Enlarges the region along lines of `length` pixels, from the elements `starts`, that are `step` elements apart.
    func enlargedAlongLines(_ pixels: [Bool], starts: [Int], length: Int, step: Int) -> [Bool] {
      var result = pixels
      for start in starts {
        // The number of set pixels before each one of the line.
        var counts = [0]
        for index in 0..<length {
          counts.append(counts[index] + (pixels[start + index * step] ? 1 : 0))
        }
        for index in 0..<length {
          let first = Swift.max(0, index - margin)
          let end = Swift.min(length, index + margin + 1)
          result[start + index * step] = counts[end] > counts[first]
        }
      }
      return result
    }

    let height = count / width
    let enlargedRows = enlargedAlongLines(self, starts: (0..<height).map { $0 * width }, length: width, step: 1)
    return enlargedAlongLines(enlargedRows, starts: [Int](0..<width), length: height, step: width)
  }
}
