import Autodiff
import DatasetSources
import Images
import Networks

/// Masks of the objects in images, without any annotation.
///
/// The transformer attends to the object, in coarse spots. A classifier of patches, trained on those with the most and
/// the least attention, completes them to whole objects. Clicks of a person teach it what is meant instead.
package struct ObjectMasks: Sendable {
  /// A position in an image that the user has marked as the object, or as its surroundings.
  package struct Click: Codable, Sendable, Equatable {
    /// The index of the image among the images of all splits.
    package var image: Int

    /// A fraction of the image's height.
    package var row: Double

    /// A fraction of the image's width.
    package var column: Double

    package var isObject: Bool

    package init(image: Int, row: Double, column: Double, isObject: Bool) {
      self.image = image
      self.row = row
      self.column = column
      self.isObject = isObject
    }
  }

  private static let attendedFraction = 0.1

  /// The radius of the windows in which edges are found, in patches.
  private static let edgeRadius = 1.4

  /// The size below which regions are removed, in patches.
  private static let minArea = 0.75

  private let features: PatchFeatures
  private let classifier: PatchClassifier

  /// An offset that is added to the scores, since what is next to an object attracts attention as well.
  private let offset: Float

  /// - Parameter marksObjects: if `false`, clicks mark something else, and nothing is marked without them.
  package init(_ features: PatchFeatures, clicks: [Click] = [], marksObjects: Bool = true) {
    self.features = features
    let clicked = clicks.map { click in
      let row = min(Int(click.row * Double(features.rows)), features.rows - 1)
      let column = min(Int(click.column * Double(features.columns)), features.columns - 1)
      return PatchClassifier.Example(
        patch: click.image * features.patchesPerImage + row * features.columns + column, isPositive: click.isObject,
        weight: 1)
    }
    var examples = Self.attentionExamples(features, ignored: clicks.isEmpty ? 0.3 : 0.5)
    // A patch is rarely what models must ignore.
    if !marksObjects {
      for index in examples.indices {
        examples[index].isPositive = false
      }
    }
    if !clicks.isEmpty {
      // The first clicks change good masks little, and thirty suffice to teach something else.
      let totalWeight: Double = marksObjects ? max(300 / Double(clicks.count), 10) : 2
      let weight = totalWeight / Double(examples.count)
      for index in examples.indices {
        examples[index].weight = weight
      }
    }
    classifier = PatchClassifier(features, examples + clicked, penalty: clicks.isEmpty ? 1 : 0.1)
    offset = clicks.isEmpty ? -0.25 : 0
  }

  /// The patches with the most and the least attention.
  /// - Parameter ignored: the fraction that counts as surroundings. Without clicks, a large one would spoil large
  ///   objects.
  private static func attentionExamples(_ features: PatchFeatures, ignored: Double) -> [PatchClassifier.Example] {
    let count = features.patchesPerImage
    return features.attention.sorted { $0.key < $1.key }.flatMap { image, attention -> [PatchClassifier.Example] in
      let patches = attention.indices.sorted { attention[$0] > attention[$1] }.map { image * count + $0 }
      let mostAttended = patches.prefix(Int(attendedFraction * Double(count)))
      let leastAttended = patches.suffix(Int(ignored * Double(count)))
      return mostAttended.map { PatchClassifier.Example(patch: $0, isPositive: true, weight: 1) }
        + leastAttended.map { PatchClassifier.Example(patch: $0, isPositive: false, weight: 1) }
    }
  }

  /// Whether each pixel of an image belongs to the object.
  /// - Parameters:
  ///   - position: the position of the image in the patch features.
  ///   - pixels: height x width x channels, from -1 (black) to 1 (white).
  package func mask(_ position: Int, _ pixels: [Float], _ format: ImageFormat) -> [Bool] {
    let size = PixelSize(rows: format.height, columns: format.width)
    let first = position * features.patchesPerImage
    let scores = (first..<first + features.patchesPerImage).map {
      // Beyond this range, a score says nothing about the position of edges.
      min(max(classifier.score(features.features(ofPatch: $0)) + offset, -6), 6)
    }
    let grid = PixelSize(rows: features.rows, columns: features.columns)
    let patchSide = Double(size.rows) / Double(grid.rows)
    let filter = GuidedFilter(
      pixels, channels: pixels.count / format.pixelsPerImage, size: size,
      radius: max(Int(Self.edgeRadius * patchSide), 1), smoothing: 1e-3)
    let map = filter(scores.resized(from: grid, to: size))
    return map.map { $0 > 0 }.withoutSpecks(size, minArea: Int(Self.minArea * patchSide * patchSide))
  }
}

extension [Float] {
  /// Returns an image at another size, by cubic interpolation.
  fileprivate func resized(from: PixelSize, to size: PixelSize) -> [Float] {
    func matrix(_ from: Int, _ to: Int) -> Tensor {
      Interpolation.Method.cubic.matrix(from: from, to: to)
    }

    let rows = matrixProduct(matrix(from.rows, size.rows), Tensor([from.rows, from.columns], self))
    return matrixProduct(rows, matrix(from.columns, size.columns), transposesRight: true).array
  }
}

extension [Bool] {
  /// Inverts connected regions, inside or outside, that are smaller than `minArea` pixels.
  fileprivate func withoutSpecks(_ size: PixelSize, minArea: Int) -> [Bool] {
    var result = self
    var isVisited = [Bool](repeating: false, count: count)
    for start in indices where !isVisited[start] {
      isVisited[start] = true
      var region = [start]
      var next = 0
      while next < region.count {
        let pixel = region[next]
        let (row, column) = (pixel / size.columns, pixel % size.columns)
        next += 1
        let neighbors = [
          (isInImage: row > 0, pixel: pixel - size.columns),
          (isInImage: row < size.rows - 1, pixel: pixel + size.columns),
          (isInImage: column > 0, pixel: pixel - 1),
          (isInImage: column < size.columns - 1, pixel: pixel + 1),
        ]
        for (isInImage, neighbor) in neighbors where isInImage {
          guard !isVisited[neighbor], self[neighbor] == self[start] else { continue }
          isVisited[neighbor] = true
          region.append(neighbor)
        }
      }
      if region.count < minArea {
        for pixel in region {
          result[pixel].toggle()
        }
      }
    }
    return result
  }
}
