import DatasetSources
import Statistics

/// How well a property of images tells one class from all others.
package struct ClassSeparation: Codable, Sendable, Hashable {
  /// An image, for a figure.
  package struct Point: Codable, Sendable, Hashable {
    /// The probability of the class that the property gives, if the class were as frequent as all others together.
    package let probability: Double

    /// The median red, green and blue of the image's border.
    package let borderColor: [UInt8]
  }

  package let classIndex: Int

  /// The area under the ROC curve of the class against the rest.
  package let auroc: Double

  /// Some images of the class, and some of the others.
  package let members: [Point]
  package let others: [Point]

  private static let maxPointCount = 60

  /// Takes the class with the highest AUROC.
  /// - Parameters:
  ///   - classIndices: the index in the dataset of each class of the predictions.
  ///   - borderColors: one per prediction.
  init(bestIn predictions: Outcomes, classIndices: [Int], borderColors: [[UInt8]]) {
    let byClass = predictions.oneVersusRest.map { $0.auroc?.value ?? 0 }
    let best = byClass.indices.max { byClass[$0] < byClass[$1] } ?? 0
    let otherCount = Double(predictions.classCount - 1)

    func points(areMembers: Bool) -> [Point] {
      let images = predictions.trueClasses.indices.filter { (predictions.trueClasses[$0] == best) == areMembers }
      return images.evenlySpacedSample(of: Self.maxPointCount).map { image in
        let own = Double(predictions.probabilities(of: image)[best])
        let probability = own / (own + (1 - own) / otherCount)
        return Point(probability: (1000 * probability).rounded() / 1000, borderColor: borderColors[image])
      }
    }

    classIndex = classIndices[best]
    auroc = byClass[best]
    members = points(areMembers: true)
    others = points(areMembers: false)
  }
}
