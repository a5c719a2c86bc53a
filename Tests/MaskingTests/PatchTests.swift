import DatasetSources
import Foundation
import Images
import Masking
import Testing

/// Features of patches, and masks made from them.
@Suite struct PatchTests {
  private static let size = PatchFeatures.dimension

  /// Against scikit-learn: `LogisticRegression(C=0.5, tol=1e-12).fit(x, y, sample_weight=w).decision_function(x[:4])`.
  @Test func `classifier equals logistic regression of scikit-learn`() {
    let values = (0..<40).flatMap { row -> [Float] in
      (0..<Self.size).map { column -> Float in
        let angle = 1.7 * Double(row) + 0.3 * Double(column) + 0.05 * Double(row * column)
        return Float(sin(angle))
      }
    }
    let features = PatchFeatures(rows: 1, columns: 1, values: values, attention: [:])
    let classifier = PatchClassifier(
      features,
      (0..<40).map { .init(patch: $0, isPositive: $0 * 7 % 5 < 2, weight: $0.isMultiple(of: 3) ? 2 : 1) }, penalty: 2)
    let expected: [Float] = [2.420018, -2.546430, -2.465501, 2.406935]
    for (row, score) in expected.enumerated() {
      #expect(abs(classifier.score(features.features(ofPatch: row)) - score) < 1e-3, "\(row)")
    }
  }

  /// Against the definition, computed with NumPy.
  @Test func `guided filter equals its definition`() {
    let size = PixelSize(rows: 6, columns: 7)
    var pixels: [Float] = []
    var map: [Float] = []
    for row in 0..<6 {
      for column in 0..<7 {
        let angle = 1.3 * Double(row) + 0.7 * Double(column)
        for channel in 0..<3 {
          pixels.append(Float(0.9 * sin(angle + Double(channel))))
        }
        map.append(Float(cos(0.5 * Double(row * column) + 0.2 * Double(column))))
      }
    }
    let result = GuidedFilter(pixels, channels: 3, size: size, radius: 2, smoothing: 1e-3)(map)
    let expected: [Int: Float] = [0: 0.44956, 8: 0.73802, 17: -0.36305, 24: 0.07076, 33: -0.03483, 41: -0.12335]
    for (pixel, value) in expected {
      #expect(abs(result[pixel] - value) < 1e-3, "\(pixel): \(result[pixel])")
    }
  }

  private static let format = ImageFormat(height: 64, width: 64, classes: ["a", "b"], segments: [])

  /// Gray images with a white square of 32 x 32 pixels and a black one, each of 8 x 8 patches whose features tell them
  /// apart. Attention is on the white one.
  private static func scene(_ count: Int) -> (features: PatchFeatures, pixels: [Float], white: [Bool], black: [Bool]) {
    func isInside(_ row: Int, _ column: Int, _ start: Int) -> Bool {
      (start..<start + 4).contains(row) && (start..<start + 4).contains(column)
    }

    let kinds = (0..<64).map { isInside($0 / 8, $0 % 8, 0) ? 1 : isInside($0 / 8, $0 % 8, 4) ? 2 : 0 }
    var values: [Float] = []
    for image in 0..<count {
      for (patch, kind) in kinds.enumerated() {
        for index in 0..<size {
          let noise = Float(sin(Double(image * 977 + patch * 61 + index * 13)))
          values.append(0.1 * noise + (index == kind ? 1 : 0))
        }
      }
    }
    let attention = kinds.map { Float($0 == 1 ? 1 : 0) }
    let kindOfPixel = (0..<64 * 64).map { pixel -> Int in kinds[pixel / 512 * 8 + pixel % 64 / 8] }
    let pixels = kindOfPixel.map { kind -> Float in kind == 1 ? 1 : kind == 2 ? -1 : 0 }
    return (
      PatchFeatures(
        rows: 8, columns: 8, values: values,
        attention: Dictionary(uniqueKeysWithValues: (0..<count).map { ($0, attention) })),
      pixels, kindOfPixel.map { $0 == 1 }, kindOfPixel.map { $0 == 2 }
    )
  }

  private static func overlap(_ a: [Bool], _ b: [Bool]) -> Double {
    Double(zip(a, b).count { $0 && $1 }) / Double(max(zip(a, b).count { $0 || $1 }, 1))
  }

  @Test func `masks show what attracts attention until clicks say what is meant`() {
    let scene = Self.scene(12)
    let masks = ObjectMasks(scene.features)
    #expect(Self.overlap(masks.mask(3, scene.pixels, Self.format), scene.white) > 0.9)

    func click(_ image: Int, _ row: Double, _ column: Double, _ isObject: Bool) -> ObjectMasks.Click {
      ObjectMasks.Click(image: image, row: row, column: column, isObject: isObject)
    }

    let mistakes = [click(0, 0.25, 0.25, false), click(1, 0.25, 0.25, false)]
    let corrected = ObjectMasks(scene.features, clicks: mistakes)
    #expect(Self.overlap(corrected.mask(11, scene.pixels, Self.format), scene.white) > 0.9)
    let clicks = (0..<10).flatMap { image in
      [click(image, 0.75, 0.75, true), click(image, 0.25, 0.25, false), click(image, 0.25, 0.75, false)]
    }
    let taught = ObjectMasks(scene.features, clicks: clicks)
    // An image without clicks.
    #expect(Self.overlap(taught.mask(11, scene.pixels, Self.format), scene.black) > 0.9)
  }

  @Test func `nothing is irrelevant without clicks`() {
    let scene = Self.scene(4)
    #expect(!ObjectMasks(scene.features, marksObjects: false).mask(0, scene.pixels, Self.format).contains(true))
    let clicks = (0..<3).map { ObjectMasks.Click(image: $0, row: 0.7, column: 0.7, isObject: true) }
    let masks = ObjectMasks(scene.features, clicks: clicks, marksObjects: false)
    #expect(Self.overlap(masks.mask(3, scene.pixels, Self.format), scene.black) > 0.9)
  }
}
