import DatasetSources
import Images

/// Finds images that are in a dataset twice, even if a few of their pixels differ, or if one is flipped or rotated.
extension StoredPixels {
  /// A small change usually affects only one of these parts of an image.
  private static let partCount = 4

  /// The fraction of bytes in which duplicates differ.
  private static let maxDifference = 0.01

  /// Returns the digest of all pixels, for each part the digest of the pixels outside it, and one that no reorientation
  /// changes. Duplicates have at least one digest in common.
  package static func duplicateDigests(_ image: UnsafeRawBufferPointer, size: PixelSize) -> [Int] {
    let pixelCount = size.rows * size.columns
    let bytesPerPixel = image.count / pixelCount
    let bounds = (0...partCount).map { $0 * pixelCount / partCount * bytesPerPixel }
    let parts = zip(bounds, bounds.dropFirst()).map { image[$0..<$1] }
    let partDigests = parts.map { part in
      var hasher = Hasher()
      hasher.combine(bytes: UnsafeRawBufferPointer(rebasing: part))
      return hasher.finalize()
    }
    // A digest is omitted if it covers only plain parts, in which all pixels are equal: different objects can have the
    // same background.
    let isPlain = parts.map { $0.dropFirst(bytesPerPixel).elementsEqual($0.dropLast(bytesPerPixel)) }
    var digests = [partDigests.hashValue]
    for part in 0..<partCount where (0..<partCount).contains(where: { $0 != part && !isPlain[$0] }) {
      var otherParts = partDigests
      otherParts[part] = 0
      digests.append(otherParts.hashValue)
    }
    return digests + [projectionDigest(image, size: size, bytesPerPixel: bytesPerPixel)]
  }

  /// Returns a digest of the sums of rows and of columns, which a reorientation only reverses or exchanges.
  private static func projectionDigest(_ image: UnsafeRawBufferPointer, size: PixelSize, bytesPerPixel: Int) -> Int {
    var rowSums = [Int](repeating: 0, count: size.rows)
    var columnSums = [Int](repeating: 0, count: size.columns)
    for row in 0..<size.rows {
      for column in 0..<size.columns {
        let value = Int(image[(row * size.columns + column) * bytesPerPixel])
        rowSums[row] += value
        columnSums[column] += value
      }
    }
    return Set([rowSums, rowSums.reversed(), columnSums, columnSums.reversed()]).hashValue
  }

  /// Returns, for each sample, the index of the first sample that it duplicates; `nil` if there is none.
  package func originals(of samples: [Sample], _ settings: DatasetSettings) -> [Int?] {
    var firstByDigest: [Int: Int] = [:]
    var originals: [Int?] = []
    for (index, sample) in samples.enumerated() {
      var original: Int?
      for digest in sample.digests {
        guard let first = firstByDigest[digest] else {
          firstByDigest[digest] = index
          continue
        }
        let isReoriented = digest == sample.digests.last
        if original == nil, areDuplicates(samples[first], sample, isReoriented: isReoriented, settings) {
          original = first
        }
      }
      originals.append(original)
    }
    return originals
  }

  private func areDuplicates(_ first: Sample, _ second: Sample, isReoriented: Bool, _ settings: DatasetSettings) -> Bool
  {
    // Equal pixels are stored only once.
    guard first.pixelPosition != second.pixelPosition else { return true }
    let firstBytes = bytes(of: first)
    let secondBytes = bytes(of: second)
    guard !isReoriented else {
      return Reorientation.all.contains {
        $0.apply(to: firstBytes, rows: size.rows, columns: size.columns) == secondBytes
      }
    }
    let differenceCount = zip(firstBytes, secondBytes).count { $0 != $1 }
    // The few pixels of a curve are all that tells two plots apart.
    return Double(differenceCount) <= Self.maxDifference * Double(bytesPerImage)
      && (settings.predatesVersion6 || !GrayImage(first, in: self).isDrawing)
  }
}
