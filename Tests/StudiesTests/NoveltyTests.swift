import Foundation
import Networks
import Randomness
import Studies
import TestKit
import Testing
import Training

@Suite struct NoveltyTests {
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

  /// Fits a detector to patients whose images are nearly equal.
  private func detector(patientCount: Int, imagesPerPatient: Int = 1, heldOutCount: Int = .max) throws
    -> NoveltyDetector?
  {
    var random = RandomGenerator(seed: 1)
    let samples = (0..<patientCount).flatMap { patient in
      let own = random.normals(64, deviation: 1)
      return (0..<imagesPerPatient).map { _ in
        NoveltyDetector.Sample(
          features: zip(own, random.normals(64, deviation: 0.05)).map(+), patient: patient,
          standsForNewImage: patient < heldOutCount)
      }
    }
    return NoveltyDetector(samples, of: try #require(PooledFeatures(of: .compact)))
  }

  /// Limits from the images that the components were fitted to would mark most new patients.
  @Test func `new patients are familiar although the training patients have many similar images`() throws {
    let detector = try #require(try detector(patientCount: 24, imagesPerPatient: 5))
    var random = RandomGenerator(seed: 2)
    let new = (0..<200).map { _ in detector.familiarity(of: random.normals(64, deviation: 1)) }
    #expect(new.count { $0 == .unfamiliar } < 30 && !new.isUnfamiliarSet(patientCount: 200))
    #expect(detector.familiarity(of: random.normals(64, deviation: 4)) == .unfamiliar)
    #expect(detector.familiarity(of: Array(repeating: .nan, count: 64)) == .unfamiliar)
  }

  @Test func `too few patients give no detector`() throws {
    #expect(try detector(patientCount: 7, imagesPerPatient: 4) == nil)
    #expect(try detector(patientCount: 20, heldOutCount: 2) == nil)
    #expect(try detector(patientCount: 8, heldOutCount: 3) != nil)
  }

  @Test func `features are the channels that enter the head or the locator`() throws {
    let network = Network.compact
    for variant in [network, try network.poolingByRegions(regionCount: 2)] {
      #expect(PooledFeatures(of: variant)?.count == 64)
    }
  }

  @Test func `set is unfamiliar if most images of several patients are unusual`() {
    let images: [Familiarity] = [.unusual, .unfamiliar, .familiar]
    #expect(images.isUnfamiliarSet(patientCount: 3) && !images.isUnfamiliarSet(patientCount: 2))
    #expect(!(images + [.familiar]).isUnfamiliarSet(patientCount: 4))
  }
}
