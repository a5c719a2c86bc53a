/// The number of pixels per value in the files of masks, and remarks about these files.
struct MaskHistogram {
  /// The distance from 0 or 255 within which a value counts as noise.
  private static let noiseRange = 32

  /// The smallest value that becomes 255 when masks are binarized.
  static let threshold: UInt8 = 128

  private(set) var counts = [Int](repeating: 0, count: 256)
  private(set) var remarkCounts: [MaskRemark: Int] = [:]

  /// Whether each value occurs in the prepared masks.
  private var isPrepared = [Bool](repeating: false, count: 256)

  mutating func add(_ stack: PixelStack) {
    for mask in stack.masks ?? [] { for value in mask { counts[Int(value)] += 1 } }
    for remark in stack.maskRemarks { remarkCounts[remark, default: 0] += 1 }
  }

  mutating func add(prepared mask: [UInt8]) { for value in mask { isPrepared[Int(value)] = true } }

  mutating func add(_ other: MaskHistogram) {
    for value in counts.indices {
      counts[value] += other.counts[value]
      isPrepared[value] = isPrepared[value] || other.isPrepared[value]
    }
    remarkCounts.merge(other.remarkCounts, uniquingKeysWith: +)
  }

  /// In ascending order.
  var presentValues: [UInt8] { (0...255).filter { counts[Int($0)] > 0 } }

  var preparedValues: [UInt8] { (0...255).filter { isPrepared[Int($0)] } }

  /// Whether masks consist of 0 and 255 with the noise of lossy compression: 95 % of all pixels are near these values,
  /// and both are the most frequent in their half of the range, with at least a third of its pixels and two other
  /// values near them. Applies to all masks together, so that those of all classes are processed in the same way.
  var isBinaryWithNoise: Bool {
    let total = counts.reduce(0, +)
    let low = counts[..<Int(Self.threshold)]
    let high = counts[Int(Self.threshold)...]
    let ends = [
      (count: counts[0], half: low, noise: counts[1..<Self.noiseRange]),
      (count: counts[255], half: high, noise: counts[(256 - Self.noiseRange)..<255]),
    ]
    let near = ends.reduce(0) { $0 + $1.count + $1.noise.reduce(0, +) }
    return 20 * near >= 19 * total
      && ends.allSatisfy { count, half, noise in
        count == half.max() && 3 * count >= half.reduce(0, +) && noise.count { $0 > 0 } >= 2
      }
  }

  /// Whether masks have many gray values, like photographs, and no value for a tenth of all pixels, like a background.
  var resemblesPhotographs: Bool { presentValues.count > 200 && 10 * (counts.max() ?? 0) < counts.reduce(0, +) }

  static func binarized(_ masks: [[UInt8]]) -> [[UInt8]] {
    masks.map { mask in mask.map { $0 >= threshold ? 255 : 0 } }
  }
}
