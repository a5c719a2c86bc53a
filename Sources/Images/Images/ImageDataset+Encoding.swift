import Files
import Foundation

extension ImageDataset {
  /// The dataset as bytes for another machine: the number of images (8 bytes, little-endian), `intensities`,
  /// `variants.background` if there are variants, mask values, and a byte per image each for class indices, `hasMask`,
  /// and group indices if there are groups.
  package var encoded: Data {
    var bytes = Data(capacity: Self.encodedSize(format, hasVariants: variants != nil, count: count))
    forEachEncodedPart { bytes.append(contentsOf: $0) }
    return bytes
  }

  /// Returns the size of some encoded images in bytes.
  package static func encodedSize(_ format: ImageFormat, hasVariants: Bool, count: Int) -> Int {
    let intensityBytes = format.valuesPerImage * (format.bits / 8) * (hasVariants ? 2 : 1)
    // The class index, `hasMask` and the group index take one byte each.
    let indexBytes = format.groups == nil ? 2 : 3
    return 8 + count * (intensityBytes + format.pixelsPerImage + indexBytes)
  }

  /// Visits the bytes of `encoded` part by part, copying only one image at a time.
  private func forEachEncodedPart(_ body: (UnsafeRawBufferPointer) -> Void) {
    withUnsafeBytes(of: UInt64(count).littleEndian, body)
    for intensities in [intensities, variants?.background].compactMap(\.self) {
      for index in 0..<count {
        intensities.slice(valueRange(of: index)).withUnsafeBytes(body)
      }
    }
    for index in 0..<count {
      mask(of: index).withUnsafeBytes(body)
    }
    // Only the digest needs more than 256 classes.
    let highBytes = format.classes.count > 256 ? classIndices.map { $0 >> 8 } : []
    for values in [classIndices, hasMask.map { $0 ? 1 : 0 }, groupIndices, highBytes] {
      values.map { UInt8(truncatingIfNeeded: $0) }.withUnsafeBytes(body)
    }
  }

  /// - Parameter hasVariants: whether the bytes include `variants.background`. The caller must then set
  ///   `variants.rectangles`.
  /// - Returns: `nil` if the bytes do not encode `count` images.
  package init?(encoded bytes: Data, _ format: ImageFormat, hasVariants: Bool, count: Int) {
    guard count >= 0, bytes.count == Self.encodedSize(format, hasVariants: hasVariants, count: count) else {
      return nil
    }
    var rest = bytes[...]

    func read(_ length: Int) -> [UInt8] {
      defer { rest = rest.dropFirst(length) }
      return Array(rest.prefix(length))
    }

    let encodedCount: Int = read(8).reversed().reduce(0) { $0 << 8 | Int($1) }
    guard encodedCount == count else { return nil }
    let size = count * format.valuesPerImage * (format.bits / 8)
    let intensities = Intensities(encoded: read(size), bits: format.bits)
    let background = hasVariants ? Intensities(encoded: read(size), bits: format.bits) : nil
    let masks = read(count * format.pixelsPerImage)
    let classIndices = read(count).map { Int($0) }
    let hasMask = read(count)
    let groupIndices = read(format.groups == nil ? 0 : count).map { Int($0) }
    let knownValues = [0] + format.segments.map(\.value)
    let isKnown = (0...255).map { format.hasSoftMasks || knownValues.contains(UInt8($0)) }
    guard classIndices.allSatisfy({ $0 < format.classes.count }), hasMask.allSatisfy({ $0 <= 1 }),
      groupIndices.allSatisfy({ $0 < format.groups?.count ?? 0 }),
      masks.allSatisfy({ isKnown[Int($0)] })
    else { return nil }
    self.init(
      format: format, intensities: intensities, masks: masks, classIndices: classIndices,
      hasMask: hasMask.map { $0 == 1 },
      groupIndices: groupIndices, variants: background.map { ImageVariants(background: $0, rectangles: [:]) })
  }

  /// The SHA-256 of the format as JSON with sorted keys, a zero byte and `encoded`, both without the groups. Workers
  /// with equal digests train on the same images. Takes a second per 300 MB, unless the dataset's file contains it.
  package var digest: String {
    if let digest = metadata.digest { return digest }
    var images = self
    images.setGroups(nil, indices: [])
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    var hash = SHA256()
    // Numbers and strings can always be encoded.
    hash.update((try? encoder.encode(images.format)) ?? Data())
    hash.update("\0")
    images.forEachEncodedPart { hash.update($0) }
    return hash.hexDigest
  }
}
