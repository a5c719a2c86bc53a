/// The number of pixels per value in the files of masks, and remarks about these files.
package struct MaskHistogram {
  /// The distance from 0 or 255 within which a value counts as noise.
  private static let noiseRange = 32

  /// The smallest value that becomes 255 when masks are binarized.
  package static let threshold: UInt8 = 128

  package private(set) var counts = [Int](repeating: 0, count: 256)
  package private(set) var remarkCounts: [MaskRemark: Int] = [:]

  /// The sum of the absolute differences between neighbors in a row.
  private var variation = 0

  /// The part of `variation` in steps that have the same direction as the step before.
  private var rampVariation = 0

  package private(set) var preparedValues: Set<UInt8> = []

  package init() {}

  package mutating func add(_ stack: PixelStack) {
    for mask in stack.masks ?? [] {
      var previous = 0
      var previousStep = 0
      for value in mask.lazy.map(Int.init) {
        counts[value] += 1
        let step = value - previous
        guard step != 0 else { continue }
        variation += abs(step)
        if step.signum() == previousStep.signum() { rampVariation += abs(step) }
        previous = value
        previousStep = step
      }
    }
    for remark in stack.maskRemarks {
      remarkCounts[remark, default: 0] += 1
    }
  }

  package mutating func add(prepared mask: [UInt8]) {
    preparedValues.formUnion(mask.presentValues)
  }

  package mutating func add(_ other: MaskHistogram) {
    for value in counts.indices {
      counts[value] += other.counts[value]
    }
    preparedValues.formUnion(other.preparedValues)
    variation += other.variation
    rampVariation += other.rampVariation
    remarkCounts.merge(other.remarkCounts, uniquingKeysWith: +)
  }

  /// The values that occur in the masks, in ascending order.
  package var presentValues: [UInt8] { (0...255).filter { counts[Int($0)] > 0 } }

  /// Whether masks consist of 0 and 255 with the noise of lossy compression: 95 % of all pixels are near these values,
  /// and both are the most frequent in their half of the range, with at least a third of its pixels and two other
  /// values near them. The test applies to all masks together, so that the masks of all classes are processed in the
  /// same way.
  package var isBinaryWithNoise: Bool {
    let total = counts.reduce(0, +)
    let low = counts[..<Int(Self.threshold)]
    let high = counts[Int(Self.threshold)...]
    let ends = [
      (count: counts[0], half: low, noise: counts[1..<Self.noiseRange]),
      (count: counts[255], half: high, noise: counts[(256 - Self.noiseRange)..<255]),
    ]
    let near = ends.reduce(0) { $0 + $1.count + $1.noise.reduce(0, +) }
    guard 20 * near >= 19 * total else { return false }
    return ends.allSatisfy { count, half, noise in
      count == half.max() && 3 * count >= half.reduce(0, +) && noise.count { $0 > 0 } >= 2
    }
  }

  /// Whether masks have many gray values, like photographs, and no value for a tenth of all pixels, like a background.
  package var resemblesPhotographs: Bool { presentValues.count > 200 && 10 * (counts.max() ?? 0) < counts.reduce(0, +) }

  /// Whether masks fade in and out: they have many values, which rise and fall in ramps of several steps. Labels, even
  /// if there are many objects, jump up and down instead.
  var isGradual: Bool { presentValues.count > 16 && Double(rampVariation) > 0.6 * Double(variation) }
}

extension [UInt8] {
  /// The values that occur in a mask, in ascending order. Faster than a `Set`.
  var presentValues: [UInt8] {
    var isPresent = [Bool](repeating: false, count: 256)
    for value in self {
      isPresent[Int(value)] = true
    }
    return (0...255).filter { isPresent[Int($0)] }
  }
}
