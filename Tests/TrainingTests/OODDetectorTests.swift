import Foundation
import Models
import Networks
import Randomness
import Studies
import TestKit
import Testing

@Suite struct OODDetectorTests {
  /// From NumPy's `linalg.svd`.
  @Test func `distance is what the principal components do not explain`() {
    let rows = (0..<43).map { row in
      (0..<12).map { column -> Float in
        let (i, j) = (Double(row), Double(column))
        let noise = 0.3 * sin(0.37 * (i + 1) * (j + 1))
        return Float(3 * sin(0.7 * i + j) + noise + j)
      }
    }
    let subspace = PrincipalSubspace(of: Array(rows[..<40]), componentCount: 2)
    let found = rows[40...].map(subspace.distance(to:))
    #expect(zip(found, [0.09422, 0.11177, 0.11432]).allSatisfy { abs($0 - $1) < 1e-4 }, "\(found)")
  }

  @Test func `constant features have no components`() {
    let subspace = PrincipalSubspace(of: Array(repeating: [1, 0, 2], count: 8), componentCount: 2)
    #expect(subspace.distance(to: [1, 0, 2]) == 0 && subspace.distance(to: [1, 1, 2]) > 1)
  }

  private func image(_ features: [Float], contrast: Float = 0.2) -> OODDetector.Observation {
    OODDetector.Observation(features: features, contrast: contrast)
  }

  /// Fits a detector to patients whose images are nearly equal.
  private func detector(patientCount: Int, imagesPerPatient: Int = 1, heldOutCount: Int = .max, blankCount: Int = 0)
    throws
    -> OODDetector?
  {
    var random = RandomGenerator(seed: 1)
    let samples = (0..<patientCount).flatMap { patient in
      let own = random.normals(64, deviation: 1)
      return (0..<imagesPerPatient).map { _ in
        OODDetector.Sample(
          image(zip(own, random.normals(64, deviation: 0.05)).map(+), contrast: patient < blankCount ? 0 : 0.2),
          patient: patient, classIndex: 0, standsForNewImage: patient < heldOutCount)
      }
    }
    return OODDetector(samples, of: try #require(PooledFeatures(of: .compact)))
  }

  /// Limits from the images that the components were fitted to would mark most new patients.
  @Test func `new patients are in-distribution although the training patients have many similar images`() throws {
    let detector = try #require(try detector(patientCount: 24, imagesPerPatient: 5))
    var random = RandomGenerator(seed: 2)
    let new = (0..<200).map { _ in detector.oodLevel(of: image(random.normals(64, deviation: 1))) }
    #expect(new.count { $0 == .outOfDistribution } < 30)
    #expect(!DistributionShift(new, patients: new.indices.map { [$0] }).isOutOfDistribution)
    #expect(detector.oodLevel(of: image(random.normals(64, deviation: 4))) == .outOfDistribution)
    #expect(detector.oodLevel(of: image(Array(repeating: .nan, count: 64))) == .outOfDistribution)
  }

  /// A ResNet's features of a blank image are closer to the components than those of many real images.
  @Test(arguments: [0, 1, 20]) func `blank image is out-of-distribution unless many training images are`(
    blankCount: Int
  ) throws {
    let detector = try #require(try detector(patientCount: 60, blankCount: blankCount))
    let features = [Float](repeating: 0, count: 64)
    #expect(detector.oodLevel(of: image(features, contrast: 0.1)) == .inDistribution)
    #expect(
      detector.oodLevel(of: image(features, contrast: 0)) == (blankCount < 20 ? .outOfDistribution : .inDistribution))
  }

  /// With one limit for both classes, the 1 % of all images that exceed it would be 8 % of the ill.
  @Test func `rare class with more varied features is not marked more often than stated`() throws {
    var random = RandomGenerator(seed: 3)
    let samples = (0..<400).map { patient in
      let isIll = patient.isMultiple(of: 8)
      return OODDetector.Sample(
        image(random.normals(64, deviation: isIll ? 2 : 1)), patient: patient, classIndex: isIll ? 1 : 0,
        standsForNewImage: true)
    }
    let source = try #require(PooledFeatures(of: .compact))
    let detector = try #require(OODDetector(samples, of: source))
    let ill = (0..<2000).map { _ in detector.oodLevel(of: image(random.normals(64, deviation: 2))) }
    #expect(ill.count { $0 == .outOfDistribution } <= 60)
    #expect(detector.oodLevel(of: image(random.normals(64, deviation: 4))) == .outOfDistribution)
  }

  @Test func `too few patients give no detector`() throws {
    #expect(try detector(patientCount: 7, imagesPerPatient: 4) == nil)
    #expect(try detector(patientCount: 20, heldOutCount: 2) == nil)
    #expect(try detector(patientCount: 8, heldOutCount: 3) != nil)
  }

  @Test func `features are the channels that enter the head or the localizer`() throws {
    let network = Network.compact
    for variant in [network, try network.poolingByRegions(regionCount: 2)] {
      #expect(PooledFeatures(of: variant)?.count == 64)
    }
  }

  @Test func `set is out-of-distribution if most of several patients are unusual, however many slices they have`() {
    func isOutOfDistribution(_ patients: [OODLevel]...) -> Bool {
      var set = DistributionShift()
      for images in patients {
        set.add(images, patients: [Array(images.indices)])
      }
      return set.isOutOfDistribution
    }

    #expect(
      isOutOfDistribution([.unusual], [.outOfDistribution], [.inDistribution])
        && !isOutOfDistribution([.unusual], [.outOfDistribution]))
    #expect(!isOutOfDistribution([.unusual], [.outOfDistribution], [.inDistribution], [.inDistribution]))
    #expect(
      !isOutOfDistribution(Array(repeating: .outOfDistribution, count: 100), [.inDistribution], [.inDistribution]))
    #expect(
      isOutOfDistribution(
        Array(repeating: .inDistribution, count: 100), [.unusual], [.unusual, .unusual, .inDistribution]))
  }
}
