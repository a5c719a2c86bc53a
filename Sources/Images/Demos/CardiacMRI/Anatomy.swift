import Randomness

/// The classes of hearts: normal, and three diseases that change the size of chambers or walls.
package enum Diagnosis: Int, CaseIterable, Codable, Sendable {
  case nor

  /// Dilated cardiomyopathy: a wide left ventricle with a thin wall.
  case dcm

  /// Hypertrophic cardiomyopathy: a thick left wall around a small cavity.
  case hcm

  /// Arrhythmogenic right ventricle: a wide right ventricle with fat in its wall.
  case arv

  /// The abbreviation of the diagnosis, such as `NOR`.
  package var name: String { "\(self)".uppercased() }

  var maleFraction: Double {
    switch self {
    case .nor, .dcm: 0.5
    case .hcm: 0.6
    // There are 2.7 male patients per female patient.
    case .arv: 2.7 / 3.7
    }
  }

  /// Returns the diagnosis of the image at an index. The classes alternate.
  static func forImage(_ index: Int) -> Diagnosis {
    allCases[index % allCases.count]
  }

  static func classIndices(count: Int) -> [Int] {
    (0..<count).map { forImage($0).rawValue }
  }
}

/// A person's sex, heart and body fat as the images show them, in pixels. Distributions are the same as in the
/// published generator of the paper's images (see `README.md`).
package struct Anatomy {
  /// Influences size and fat in the `size` dataset. In the `tag` dataset, males have the tag by default.
  package var isMale: Bool

  package var right: Ventricle
  package var left: Ventricle

  /// The maximum fat content of the muscle, from 0 (plain muscle) to 1 (plain fat); `nil` for no fat.
  package var rightFatLevel: Double?

  package var leftFatLevel: Double?

  /// The length of the bar of body fat above the heart.
  package var fatLength: Double

  /// The distance from the top of the fat bar to the top of the left ventricle.
  package var headroom: Double

  /// The order of random numbers is fixed: sex, form of the disease, size, right and left ventricle, body fat.
  package init(diagnosis: Diagnosis, dataset: SyntheticDataset, using generator: inout RandomGenerator) {
    isMale = generator.uniform() < diagnosis.maleFraction
    let phenotype = Phenotype(of: diagnosis, using: &generator)
    let hasDilatedHeart = diagnosis == .dcm
    let size: Double
    let meanFatPercent: Double
    let fatPercentDeviation: Double
    switch dataset {
    case .size:
      size = max(0, (isMale ? 1.3 : 1) + 0.15 * generator.normal())
      headroom = 10 * size
      meanFatPercent = (isMale ? 26 : 36.4) + (hasDilatedHeart ? 2 : 0)
      fatPercentDeviation = isMale ? 7.9 : 9.7
    case .tag, .corner, .edge, .near:
      size = 1
      headroom = 18
      meanFatPercent = hasDilatedHeart ? 33 : 31
      fatPercentDeviation = 9
    }
    right = Self.sample(phenotype.right, size: size, using: &generator)
    left = Self.sample(phenotype.left, size: size, using: &generator)
    rightFatLevel = phenotype.rightFatLevel
    leftFatLevel = phenotype.leftFatLevel
    let fatPercent = meanFatPercent + fatPercentDeviation * generator.normal()
    fatLength = max(0, fatPercent * size * 70 / 80)
  }

  /// Normally distributed: the means are 2 x `size` x the values of `ventricle`, the standard deviations 1 % of them.
  private static func sample(_ ventricle: Ventricle, size: Double, using generator: inout RandomGenerator) -> Ventricle
  {
    let radius = ventricle.radius * size * (2 + 0.02 * generator.normal())
    let wallThickness = ventricle.wallThickness * size * (2 + 0.02 * generator.normal())
    return Ventricle(radius: max(0, radius), wallThickness: max(0, wallThickness))
  }
}

/// A chamber of the heart: a round cavity in a wall of muscle.
package struct Ventricle {
  package var radius: Double
  package var wallThickness: Double

  package var outerRadius: Double { radius + wallThickness }

  func scaled(radius radiusFactor: Double = 1, wallThickness wallFactor: Double = 1) -> Ventricle {
    Ventricle(radius: radius * radiusFactor, wallThickness: wallThickness * wallFactor)
  }

  /// The normal right ventricle at size 1, in pixels, before `Anatomy` doubles it.
  static let normalRight = Ventricle(radius: 2.5 / 17 * 25, wallThickness: 1.0 / 17 * 25)

  static let normalLeft = Ventricle(radius: 3.5 / 17 * 25, wallThickness: 1.5 / 17 * 25)
}

/// The effect of a diagnosis on a heart of size 1: the proportions of its chambers and the fat in its muscle.
struct Phenotype {
  var right = Ventricle.normalRight
  var left = Ventricle.normalLeft
  var rightFatLevel: Double?
  var leftFatLevel: Double?

  /// Samples a form of the disease by its frequency among patients.
  init(of diagnosis: Diagnosis, using generator: inout RandomGenerator) {
    switch diagnosis {
    case .nor: break
    case .dcm:
      right = right.scaled(radius: 1.2, wallThickness: 0.9)
      left = left.scaled(radius: 1.8, wallThickness: 0.8)
    case .hcm:
      right = right.scaled(radius: generator.uniform() < 0.16 ? 1.2 : 1)
      left = left.scaled(radius: 0.4, wallThickness: 2.2)
    case .arv:
      right = right.scaled(radius: 1.5)
      // Half of the patients have the fatty form of the disease, half the fibro-fatty form.
      let hasFattyForm = generator.uniform() < 0.5
      if hasFattyForm {
        rightFatLevel = generator.uniform(in: 0.7..<0.9)
      } else {
        left = left.scaled(radius: generator.uniform() < 0.1 ? 1.2 : 1, wallThickness: 0.9)
        rightFatLevel = generator.uniform(in: 0.3..<0.8)
      }
      if generator.uniform() < 0.1 { leftFatLevel = generator.uniform(in: 0..<0.4) }
    }
  }
}
