import Kernels
import Statistics

/// How much each slice of a patient counts for a class.
///
/// A slice's evidence is its weight times the margin by which it alone would make the model predict the class for the
/// patient. A patient's logits are linear in the slices, so that for two classes and one view, the evidence of all
/// slices adds up to the patient's margin.
package struct SliceEvidence {
  /// The class that the models predict for the patient.
  package let predictedClass: Int

  /// The mean evidence of the models, slices x classes.
  private let values: [[Float]]

  /// - Parameter slices: the indices of all images of one patient.
  package init(of models: [TrainedModel], in images: BatchedImages, slices: [Int]) throws {
    var observations = models.map { _ in [TrainedModel.Observation]() }
    for range in ImageBatch.ranges(slices.count, for: models.flatMap(\.networks)) {
      let batch = images.batch(Array(slices[range]))
      for (index, model) in models.enumerated() {
        observations[index] += try checkingDevice { try model.observations(of: batch) }
      }
    }
    predictedClass = Decision(meanOf: zip(models, observations).map { $0.decision(forPatient: $1) }).classIndex
    let byModel = zip(models, observations).map { model, observations in
      let total = observations.map(\.weight).reduce(0, +)
      return observations.map { slice in
        let weight = total > 0 ? slice.weight / total : 1 / Float(observations.count)
        return Self.margins(of: model.decision(forPatient: [slice]).scores).map { weight * $0 }
      }
    }
    values = slices.indices.map { slice in [Float](meanOf: byModel.map { $0[slice] }) }
  }

  /// Returns each slice's fraction of the evidence for a class, which is 0 if the slice speaks against the class.
  package func fractions(for classIndex: Int) -> [Float] {
    let positive = values.map { max($0[classIndex], 0) }
    let total = positive.reduce(0, +)
    return positive.map { total > 0 && total.isFinite ? $0 / total : 0 }
  }

  /// Returns the lead of each class over the best of the others.
  private static func margins(of scores: [Float]) -> [Float] {
    let ranked = scores.sorted(by: >)
    return scores.map { $0 - ($0 == ranked[0] ? ranked[1] : ranked[0]) }
  }
}
