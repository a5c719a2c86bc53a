import DatasetSources
import Images
import Randomness

package enum ImageOrder {
  /// Alternates between classes as long as they have images, so that the first images already include all classes.
  package static func interleaved(_ byClass: [[Int]]) -> [Int] {
    let maxCount = byClass.map(\.count).max() ?? 0
    return (0..<maxCount).flatMap { index in byClass.compactMap { index < $0.count ? $0[index] : nil } }
  }

  /// Shuffles the images of each class, depending only on seed, split and class.
  package static func shuffled(_ byClass: [[Int]], split: DatasetSplit, seed: UInt64) -> [[Int]] {
    byClass.enumerated().map { classIndex, images in
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "order", split.rawValue, "\(classIndex)"))
      return random.permutation(of: images.count).map { images[$0] }
    }
  }
}

extension ClassBalance {
  /// Balances the images of each class. Undersampling keeps the first images, oversampling repeats all in order.
  package func apply(to byClass: [[Int]]) -> [[Int]] {
    let counts = byClass.map(\.count)
    switch self {
    case .none: return byClass
    case .undersample:
      let minCount = counts.min() ?? 0
      return byClass.map { Array($0.prefix(minCount)) }
    case .oversample:
      let maxCount = counts.max() ?? 0
      return byClass.map { images in images.isEmpty ? [] : (0..<maxCount).map { images[$0 % images.count] } }
    }
  }
}
