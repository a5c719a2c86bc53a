import DatasetSources
import Foundation
import Images
import Parallelism
import Processes
import Statistics

/// Tests how well properties that do not depend on what images show predict their class, by images of other patients
/// with similar values. If classes come from different sources, models learn these instead of the objects.
struct PropertyTest {
  private static let maxImages = 2000
  private static let neighborCount = 25

  /// Per class.
  private static let minPatients = 10

  let samples: [Sample]
  let classCount: Int
  let pixels: StoredPixels
  let maskValues: MaskValues

  /// The accuracies of all properties that differ between images, best first.
  func results() -> [DatasetSummary.PropertyAccuracy] {
    let chosen = chosenImages
    // If only some images have a mask, different parts of the images would be compared.
    let isMasked = maskValues.marksIrrelevantRegion == true || samples.allSatisfy { $0.maskPosition != nil }
    let isRelevant = isMasked ? maskValues.regions.map { $0 == .inside } : nil
    let all = concurrentMap(chosen.count, threads: AvailableCores.count) {
      ImageProperties(samples[chosen[$0]], pixels, isRelevant: isRelevant)
    }
    return ImageProperty.allCases.compactMap { property -> DatasetSummary.PropertyAccuracy? in
      let values = all.map { $0.values[property] ?? [] }
      guard let first = values.first, !first.isEmpty, values.contains(where: { $0 != first }),
        let accuracy = accuracy(chosen, values)
      else { return nil }
      return .init(property: property.rawValue, accuracy: accuracy.value, interval: accuracy.interval)
    }.sorted { $0.accuracy > $1.accuracy }
  }

  /// The same number of images of each class, as far as possible, evenly distributed over the dataset.
  private var chosenImages: [Int] {
    (0..<classCount).flatMap { classIndex in
      let images = samples.indices.filter { samples[$0].classIndex == classIndex }
      let count = min(images.count, Self.maxImages / classCount)
      return (0..<count).map { images[$0 * images.count / count] }
    }
  }

  /// The mean accuracy over the classes for one image of each patient.
  private func accuracy(_ chosen: [Int], _ values: [[Double]]) -> Estimate? {
    var patients: Set<Patient> = []
    let tested = chosen.indices.filter { patients.insert(samples[chosen[$0]].patient).inserted }
    let numbers = Dictionary(uniqueKeysWithValues: patients.enumerated().map { ($1, $0) })
    let patientNumbers = chosen.map { numbers[samples[$0].patient] ?? 0 }
    let dimensions = values[0].count
    let values = values.flatMap(\.self)
    let classes = chosen.map { samples[$0].classIndex }
    let testedClasses = Dictionary(grouping: tested) { classes[$0] }
    guard testedClasses.count == classCount, testedClasses.values.allSatisfy({ $0.count >= Self.minPatients }) else {
      return nil
    }
    let predictions = concurrentMap(tested.count, threads: AvailableCores.count) { position -> Int in
      let index = tested[position]
      var classSizes = [Double](repeating: 0, count: classCount)
      var distances = [Double](repeating: .infinity, count: chosen.count)
      // In ascending order.
      var nearest = [Double](repeating: .infinity, count: Self.neighborCount)
      for other in chosen.indices where patientNumbers[other] != patientNumbers[index] {
        var distance = 0.0
        for dimension in 0..<dimensions {
          distance += abs(values[index * dimensions + dimension] - values[other * dimensions + dimension])
        }
        distances[other] = distance
        classSizes[classes[other]] += 1
        guard distance < nearest[Self.neighborCount - 1] else { continue }
        nearest.removeLast()
        nearest.insert(distance, at: nearest.firstIndex { distance < $0 } ?? nearest.count)
      }
      // All images with nearly equal values are neighbors.
      let maxDistance = min(max(nearest[Self.neighborCount - 1], 1), .greatestFiniteMagnitude)
      var counts = [Double](repeating: 0, count: classCount)
      for other in chosen.indices where distances[other] <= maxDistance {
        counts[classes[other]] += 1
      }
      let fractions = zip(counts, classSizes).map { $0 / max($1, 1) }
      // If classes are about equally likely, the choice must not favor any.
      let best = fractions.indices.filter { fractions[$0] >= (fractions.max() ?? 0) * 0.8 }
      return best[position % best.count]
    }
    return ConfusionMatrix(
      classCount: classCount, trueClasses: tested.map { classes[$0] }, predictedClasses: predictions
    ).balancedAccuracy
  }
}

extension DatasetChecks {
  func checkProperties() {
    let chance = 1 / Double(summary.classes.count)
    // With masks of objects, only these objects are examined, and may differ.
    let hasObjectMasks =
      settings.maskValues.marksIrrelevantRegion != true && samples.allSatisfy { $0.maskPosition != nil }
    // The limits are well above what honest collections reach, and higher for properties in which objects can differ.
    let revealing = summary.properties.filter { result in
      let lower = result.interval?.lower ?? result.accuracy
      let canBelongToObject = ImageProperty(rawValue: result.property)?.canBelongToObject == true
      return !(canBelongToObject && hasObjectMasks)
        && (lower - chance) / (1 - chance) > (canBelongToObject ? 0.5 : 0.35)
    }
    guard let best = revealing.first else { return }

    func percent(_ fraction: Double) -> String {
      String(format: "%.0f %%", 100 * fraction)
    }

    let others = revealing.dropFirst().prefix(3).map { "\($0.property) \(percent($0.accuracy))" }
    let name = best.property.prefix(1).uppercased() + best.property.dropFirst()
    let advice =
      revealing.contains { $0.property == ImageProperty.sharpness.rawValue }
      ? "To take the detail from all images that one class lacks, set `resolution`, such as half of the longer side of "
        + "`size`. " : ""
    warn(
      isSerious: true,
      "\(name) alone predicts the class in \(percent(best.accuracy)) of the images "
        + "(chance: \(([percent(chance)] + others).joined(separator: "; "))). Unless \(best.property) is what "
        + "distinguishes the classes, it is a shortcut, and accuracy on images from elsewhere may be far lower. "
        + "\(advice)Test the models on such images: heatsweep test STUDY FOLDER",
      doubt: "\(best.property) alone reveals the class")
  }
}

/// Properties that do not depend on what an image shows: those of its file, and those that most of its parts share.
enum ImageProperty: String, CaseIterable {
  case size = "image size"
  case format = "file format"
  case compression, device, date, borders, sharpness, brightness, contrast, color

  /// Whether objects of different classes can differ in the property.
  var canBelongToObject: Bool { [.brightness, .contrast, .color].contains(self) }
}

/// Numbers that describe the properties of an image, in units of a difference that can just be noticed.
struct ImageProperties {
  private(set) var values: [ImageProperty: [Double]] = [:]

  /// An object that covers less than half of the parts hardly changes the median over all of them.
  private static let partsPerSide = 8

  /// - Parameter isRelevant: by mask value; `nil` to include all parts. The influence of others is measured anyway.
  init(_ sample: Sample, _ pixels: StoredPixels, isRelevant: [Bool]?) {
    addFile(sample.file)
    let mask = isRelevant.flatMap { isRelevant in pixels.mask(of: sample).map { $0.map { isRelevant[Int($0)] } } }
    // Enlarging an image hides a part of the differences that networks still see.
    let fileSize = sample.file.stack.fullSize
    let isEnlarged = fileSize.rows < pixels.size.rows && fileSize.columns < pixels.size.columns
    addPixels(
      pixels.values(of: sample), mask, pixels.size, channels: pixels.format.channels,
      noise: isEnlarged ? sample.file.noise : [])
  }

  private mutating func addFile(_ file: SourceFile) {
    let size = file.stack.fullSize
    let origin = file.stack.origin
    values[.size] = [size.rows, size.columns].map { log2(Double($0)) / 0.1 }
    values[.device] = [Self.number(origin.device)]
    // Such as 20240131: the unit is a month.
    values[.date] = [(Double(origin.date.filter(\.isNumber).prefix(8)) ?? 0) / 100]
    guard !file.format.isEmpty else { return }
    values[.format] = [Self.number("\(file.format) \(file.stack.channels)")]
    let bytesPerPixel = Double(file.byteCount) / Double(size.rows * size.columns)
    values[.compression] = [log2(Double(origin.quantization) + 1) / 0.1, log2(bytesPerPixel) / 0.5]
  }

  private static func number(_ text: String) -> Double {
    text.utf8.reduce(0) { ($0 * 31 + Double($1)).truncatingRemainder(dividingBy: 1_000_003) }
  }

  /// - Parameter noise: that of each part in the file; empty to measure it here.
  private mutating func addPixels(
    _ intensities: [Float], _ isRelevant: [Bool]?, _ size: PixelSize, channels: Int, noise fileNoise: [Float]
  ) {
    let gray = Intensities.gray(intensities, channels: channels)
    values[.borders] = Self.borders(gray, size)
    let noiseOfParts = fileNoise.isEmpty ? Self.noise(gray, size) : fileNoise
    var means: [Double] = []
    var deviations: [Double] = []
    var sharpness: [Double] = []
    var noise: [Double] = []
    var colors: [[Double]] = [[], []]
    // The fraction of relevant pixels that a part needs: half or, with small objects, the highest of any part.
    var minFraction = 0.5
    var fractions: [Double] = []
    let side = Self.partsPerSide
    if let isRelevant {
      fractions = (0..<side * side).map { part in
        let (rows, columns) = Self.part(part, of: size)
        let count = rows.reduce(0) { count, row in count + columns.count { isRelevant[row * size.columns + $0] } }
        return Double(count) / Double(max(rows.count * columns.count, 1))
      }
      minFraction = min(0.5, fractions.max() ?? 0)
    }
    for part in 0..<side * side where fractions.isEmpty || fractions[part] >= minFraction {
      let (rows, columns) = Self.part(part, of: size)
      var sum: Double = 0
      var squares: Double = 0
      var near: Double = 0
      var far: Double = 0
      var red: Double = 0
      var blue: Double = 0
      for row in rows {
        for column in columns {
          let index = row * size.columns + column
          let value = Double(gray[index])
          sum += value
          squares += value * value
          if channels == 3 {
            red += Double(intensities[3 * index] - intensities[3 * index + 1])
            blue += Double(intensities[3 * index + 2] - intensities[3 * index + 1])
          }
          guard column + 2 < size.columns, row + 2 < size.rows else { continue }
          for step in [1, size.columns] {
            let next = Double(gray[index + step])
            let second = Double(gray[index + 2 * step])
            near += (next - value) * (next - value)
            far += (second - value) * (second - value)
          }
        }
      }
      let count = Double(rows.count * columns.count)
      means.append(sum / count)
      deviations.append(max(squares / count - sum / count * (sum / count), 0).squareRoot())
      // Plain parts have no sharpness.
      if far / count > 1 { sharpness.append(near / far) }
      noise.append(Double(noiseOfParts[part]))
      colors[0].append(red / count)
      colors[1].append(blue / count)
    }

    func median(_ values: [Double]) -> Double {
      values.isEmpty ? 0 : values.sorted()[(values.count - 1) / 2]
    }

    values[.brightness] = [median(means) / 4]
    values[.contrast] = [median(deviations) / 3]
    values[.sharpness] = [median(sharpness) / 0.15, log2(median(noise) + 0.5) / 0.12]
    if channels == 3 { values[.color] = colors.map { median($0) / 3 } }
  }

  /// The mean curvature of the brightness in each part, to which noise and fine details contribute most.
  /// - Parameter gray: `size.rows` x `size.columns`, from 0 to 255.
  static func noise(_ gray: [Float], _ size: PixelSize) -> [Float] {
    (0..<partsPerSide * partsPerSide).map { part in
      let (rows, columns) = Self.part(part, of: size)
      var sum: Float = 0
      for row in rows.clamped(to: 0..<max(size.rows - 2, 0)) {
        for column in columns.clamped(to: 0..<max(size.columns - 2, 0)) {
          let index = row * size.columns + column
          for step in [1, size.columns] {
            sum += abs(gray[index + 2 * step] - 2 * gray[index + step] + gray[index])
          }
        }
      }
      return sum / Float(max(rows.count * columns.count, 1))
    }
  }

  /// The rows and columns of a part, counted row by row.
  private static func part(_ index: Int, of size: PixelSize) -> (rows: Range<Int>, columns: Range<Int>) {
    func range(_ position: Int, _ count: Int) -> Range<Int> {
      position * count / partsPerSide..<(position + 1) * count / partsPerSide
    }

    return (range(index / partsPerSide, size.rows), range(index % partsPerSide, size.columns))
  }

  /// The fraction of the image that plain rows and columns take on each side, in units of 2 %.
  private static func borders(_ gray: [Float], _ size: PixelSize) -> [Double] {
    func isPlain(_ start: Int, _ step: Int, _ count: Int) -> Bool {
      (1..<count).allSatisfy { abs(gray[start + $0 * step] - gray[start]) <= 4 }
    }

    let rows = (0..<size.rows).map { isPlain($0 * size.columns, 1, size.columns) }
    let columns = (0..<size.columns).map { isPlain($0, size.columns, size.rows) }

    func width(_ lines: some Collection<Bool>) -> Double {
      Double(lines.prefix { $0 }.count) / Double(lines.count) / 0.02
    }

    return [width(rows), width(rows.reversed()), width(columns), width(columns.reversed())]
  }
}
