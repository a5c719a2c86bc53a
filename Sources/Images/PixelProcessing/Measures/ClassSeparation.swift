import Statistics

/// How well a property of images tells one class from all others.
package struct ClassSeparation: Codable, Sendable, Hashable {
  package let classIndex: Int

  /// The area under the ROC curve of the class against the rest.
  package let auroc: Double

  /// Takes the class with the highest AUROC.
  /// - Parameter classIndices: the index in the dataset of each class of the predictions.
  init(bestIn predictions: Outcomes, classIndices: [Int]) {
    let byClass = predictions.oneVersusRest.map { $0.auroc?.value ?? 0 }
    let best = byClass.indices.max { byClass[$0] < byClass[$1] } ?? 0
    classIndex = classIndices[best]
    auroc = byClass[best]
  }
}
