import Randomness

extension PropertyEdit {
  /// Returns one edit per property in which the classes differ, in the order of `EditableProperty`.
  ///
  /// An edit changes several measures: a blur also removes noise. The edit that explains the most of the differences
  /// between the classes is therefore fitted first, and the values of later properties leave out what it does to them.
  /// - Parameter measures: one per image.
  package static func all(in images: ImageDataset, measures: [PropertyMeasures], seed: UInt64) -> [PropertyEdit] {
    var fitter = PropertyFitter(images, measures: measures, seed: seed)
    var pending = EditableProperty.allCases.compactMap { fitter.fit($0, weights: fitter.rawWeights(of: $0)) }
      .sorted { $0.explained > $1.explained }.map { (property: $0.edit.property, weights: $0.edit.weights) }
    var edits: [PropertyEdit] = []
    while !pending.isEmpty {
      let next = pending.removeFirst()
      guard let fit = fitter.fit(next.property, weights: next.weights) else { continue }
      edits.append(fit.edit)
      // A small difference explains little, and would only add its scatter to the other values.
      let own = fitter.compare(next.weights, in: fit.edit.classes)
      guard own.difference > own.deviation / 2 else { continue }
      for (index, (_, weights)) in pending.enumerated() {
        // The edit is only similar to the real cause, so it may shrink a difference, but must not create one.
        let difference = fitter.compare(weights, in: fit.edit.classes).difference
        let fraction = (weights * fit.effect).sum() / difference
        guard fraction > 0 else { continue }
        pending[index].weights -= min(fraction, 0.95) * difference / own.difference * next.weights
      }
    }
    return EditableProperty.allCases.compactMap { property in edits.first { $0.property == property } }
  }
}

/// Finds the classes that differ in a property, and the strength of its edit, by trying it on a few images.
private struct PropertyFitter {
  private static let (sampleCount, maxSide) = (8, 224)

  private let images: ImageDataset
  private let measures: [PropertyMeasures]
  private let seed: UInt64

  /// The format of the central part of the images, on which edits are tried.
  private var format: ImageFormat

  private var crops: [Int: (pixels: [Float], measures: PropertyMeasures)] = [:]

  init(_ images: ImageDataset, measures: [PropertyMeasures], seed: UInt64) {
    self.images = images
    self.measures = measures
    self.seed = seed
    format = images.format
    format.height = min(format.height, Self.maxSide)
    format.width = min(format.width, Self.maxSide)
  }

  /// Returns the weights of a property's own measure, which rises with a positive amount of its edit.
  func rawWeights(of property: EditableProperty) -> SIMD8<Double> {
    guard property == .color else { return SIMD8(unit: property) * (property == .sharpness ? -1 : 1) }
    // The direction is that of the class whose color stands out most, from blue to red.
    let colors = zip(images.classIndices, measures).filter { $1.values[0].isFinite }
    func mean(_ members: [(Int, PropertyMeasures)]) -> SIMD8<Double> {
      var sums = SIMD8<Double>.zero
      for (_, image) in members { for channel in 0..<3 { sums[channel] += image.values[channel] } }
      return sums / Double(members.count)
    }
    let center = mean(colors)
    let offsets = Dictionary(grouping: colors, by: \.0).sorted { $0.key < $1.key }.map {
      (mean($0.value) - center) * Double($0.value.count).squareRoot()
    }
    guard let offset = offsets.max(by: { ($0 * $0).sum() < ($1 * $1).sum() }), offset != .zero else { return .zero }
    return offset / (offset * offset).sum().squareRoot() * (offset[0] < offset[2] ? -1 : 1)
  }

  /// Returns `nil` if the classes do not differ in a weighted sum of the measures.
  /// - Returns: the edit, its mean change of each measure, and by how much it lowers the squared distance between its
  ///   classes and the others, in standard deviations of all properties.
  mutating func fit(
    _ property: EditableProperty, weights: SIMD8<Double>
  ) -> (edit: PropertyEdit, effect: SIMD8<Double>, explained: Double)? {
    guard let classes = upperClasses(weights: weights) else { return nil }
    let (difference, midpoint, _) = compare(weights, in: classes)
    let raw = rawWeights(of: property)
    var edit = PropertyEdit(
      property: property, classes: classes, difference: difference, midpoint: midpoint,
      weights: weights, tint: SIMD3(raw[0], raw[1], raw[2]), amount: property.amounts.typical)
    var random = RandomGenerator(seed: seed)
    let samples = random.permutation(of: images.count)
      .filter { !classes.contains(images.classIndices[$0]) && edit.value(of: measures[$0]).isFinite }
      .prefix(Self.sampleCount).map { crop(of: $0) }
    var effect = SIMD8<Double>.zero
    for _ in 0..<3 {
      let changes = samples.map { pixels, before in
        let edited = property.edit(pixels, format: format, by: edit.amount, tint: edit.tint, using: &random)
        return PropertyMeasures(format.rounding(edited), format: format).values - before.values
      }
      effect = SIMD8((0..<8).map { index in changes.map { $0[index] }.filter(\.isFinite).mean })
      let change = (weights * effect).sum()
      // If the value does not rise, nothing supports this strength.
      let factor = change > 0 ? difference / change : 0
      edit.amount = min(edit.amount * min(max(factor, 0.1), 4), property.amounts.max)
      if abs(factor - 1) < 0.1 { break }
    }
    let explained = EditableProperty.allCases.map(rawWeights).reduce(0.0) { sum, weights in
      let (difference, _, deviation) = compare(weights, in: classes)
      let change = (weights * effect).sum()
      return sum + change * (2 * difference - change) / max(deviation * deviation, 1e-6)
    }
    return (edit, effect, explained)
  }

  /// Compares a value in some classes with the value in the others. `deviation` is the standard deviation within both.
  func compare(
    _ weights: SIMD8<Double>, in classes: [Int]
  ) -> (difference: Double, midpoint: Double, deviation: Double) {
    let values = values(weights: weights)
    let sides = [Set(values.indices).subtracting(classes).sorted(), classes].map { $0.flatMap { values[$0] } }
    let means = sides.map(\.mean)
    let variances = zip(sides, means).map { side, mean in side.map { ($0 - mean) * ($0 - mean) }.mean }
    return (means[1] - means[0], means.mean, variances.mean.squareRoot())
  }

  /// Returns the defined values of the images of each class.
  private func values(weights: SIMD8<Double>) -> [[Double]] {
    zip(images.classIndices, measures).reduce(into: format.classes.map { _ in [] }) { values, image in
      let value = image.1.sum(weights: weights)
      if value.isFinite { values[image.0].append(value) }
    }
  }

  /// Splits the classes by their mean values as Otsu's method does, and returns the upper ones; `nil` if all are equal.
  private func upperClasses(weights: SIMD8<Double>) -> [Int]? {
    let ranked = values(weights: weights).enumerated().filter { !$1.isEmpty }
      .map { (index: $0, mean: $1.mean, count: Double($1.count)) }.sorted { $0.mean > $1.mean }
    guard let first = ranked.first, let last = ranked.last, first.mean - last.mean > 1e-6 else { return nil }
    let total = ranked.reduce(0) { $0 + $1.count }
    let mean = ranked.reduce(0) { $0 + $1.mean * $1.count } / total
    var (excess, count) = (0.0, 0.0)
    let scores = ranked.dropLast().map { member in
      excess += (member.mean - mean) * member.count
      count += member.count
      return excess * excess / (count * (total - count))
    }
    return scores.indices.max { scores[$0] < scores[$1] }.map { ranked[...$0].map(\.index).sorted() }
  }

  private mutating func crop(of image: Int) -> (pixels: [Float], measures: PropertyMeasures) {
    if let crop = crops[image] { return crop }
    let (full, start) = (images.format, images.valueRange(of: image).lowerBound)
    // The blocks of JPEG keep their positions.
    let (top, left) = ((full.height - format.height) / 32 * 16, (full.width - format.width) / 32 * 16)
    let pixels = (top..<top + format.height).flatMap { row in
      let first = start + (row * full.width + left) * full.channels
      return images.intensities.normalized(in: first..<first + format.width * full.channels)
    }
    let crop = (pixels, PropertyMeasures(pixels, format: format))
    crops[image] = crop
    return crop
  }
}

extension SIMD8<Double> {
  /// Creates the weights that select the measure of a property other than `color`.
  fileprivate init(unit property: EditableProperty) {
    self.init([0, 0] + EditableProperty.allCases.map { $0 == property ? 1 : 0 })
  }
}

extension [Double] {
  /// The mean, or 0 without elements.
  fileprivate var mean: Double { reduce(0, +) / Double(Swift.max(count, 1)) }
}
