import DatasetSources
import Foundation
import Images
import Masking
import StudyTestKit
import Testing
import Training

/// Features of patches, and masks made from them.
@Suite struct PatchTests {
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

  private static let corner = (0..<64 * 64).map { min($0 / 64, $0 % 64) >= ObjectScenes.cornerStart }

  private static func masks(of sets: ImageSets = ObjectScenes.sets(), marksObjects: Bool = true) throws -> ObjectMasks {
    let (network, parameters) = try ObjectScenes.transformer()
    let cache = FeatureCache(directory: nil)
    let features = try PatchFeatures(sets, transformer: network, parameters: parameters, cache: cache)
    return try ObjectMasks(features, marksObjects: marksObjects)
  }

  private static func click(_ image: Int, at fraction: Double, isObject: Bool) -> ObjectMasks.Click {
    ObjectMasks.Click(image: image, row: fraction, column: fraction, isObject: isObject)
  }

  @Test func `masks show what attracts attention until clicks say what is meant`() throws {
    let masks = try Self.masks()
    // This test image gets no clicks.
    let object = ObjectScenes.object(of: 70)
    #expect(ObjectScenes.overlap(try masks.mask(at: 70), object) > 0.8)
    let clicks = (0..<10).flatMap { image in
      [(0.9, true), (0.35, false), (0.7, false)].map { Self.click(image, at: $0, isObject: $1) }
    }
    let taught = try masks.corrected(by: clicks)
    #expect(ObjectScenes.overlap(try taught.mask(at: 70), Self.corner) > 0.7)
    #expect(try taught.corrected(by: []).mask(at: 70) == masks.mask(at: 70))
  }

  /// Returns the masks of a dataset in which the corner is drawn in some images.
  private static func masks(drawnIn images: Range<Int>) throws -> ObjectMasks {
    // Without its first pixel, the corner is no box.
    let drawn = corner.enumerated().map { $1 && $0 != ObjectScenes.cornerStart * 65 }
    let all = ObjectScenes.sets().all.subset(Array(0..<96), marking: (0..<96).map { images.contains($0) ? drawn : nil })
    return try masks(
      of: ImageSets(training: all.subset(0..<48), validation: all.subset(48..<64), test: all.subset(64..<96)))
  }

  @Test func `masks of test images teach nothing, and clicks are recorded`() throws {
    let masks = try Self.masks(drawnIn: 54..<96)
    #expect(try masks.mask(at: 7) == Self.masks(drawnIn: 54..<64).mask(at: 7))
    #expect(try Self.masks(drawnIn: 80..<90).startsFromAttention)
    let corrected = try masks.corrected(by: [Self.click(70, at: 0.9, isObject: true)])
    #expect(corrected.examplePositions == Set(54..<64).union([70]))
  }

  @Test(arguments: [0..<10, 50..<60]) func `drawn masks count instead of the attention`(images: Range<Int>)
    throws
  {
    #expect(ObjectScenes.overlap(try Self.masks(drawnIn: images).mask(at: 70), Self.corner) > 0.7)
  }

  @Test func `clicks do not outweigh drawn masks`() throws {
    let mistakes = (10..<20).map { Self.click($0, at: 0.9, isObject: false) }
    let masks = try Self.masks(drawnIn: 0..<10).corrected(by: mistakes)
    #expect(ObjectScenes.overlap(try masks.mask(at: 70), Self.corner) > 0.5)
  }

  /// In scans, the attention is on something other than the organ, such as the spine.
  @Test func `three clicks overrule the attention`() throws {
    let masks = try Self.masks()
    let pixel = 22 * 64 + 22
    try #require(masks.mask(at: 0)[pixel])
    let clicks = (0..<3).map { Self.click($0, at: 0.35, isObject: false) }
    #expect(try !masks.corrected(by: clicks).mask(at: 0)[pixel])
  }

  @Test func `nothing is irrelevant without clicks`() throws {
    let masks = try Self.masks(marksObjects: false)
    #expect(try !masks.mask(at: 70).contains(true))
    let clicks = (0..<3).map { Self.click($0, at: 0.9, isObject: true) }
    #expect(ObjectScenes.overlap(try masks.corrected(by: clicks).mask(at: 70), Self.corner) > 0.7)
  }
}
