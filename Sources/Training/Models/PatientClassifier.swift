import Autodiff
import Images
import Kernels
import ModelExchange
import Networks

/// Classifies a patient by all of their images: a logistic regression on the inputs of a branch's head, of which the
/// images of each view are averaged, and the views stand side by side.
package struct PatientClassifier: Codable, Sendable {
  /// The names of the views, sorted. A single empty name stands for all images.
  let views: [String]

  /// Whether the classifier takes the logits of the images instead.
  private let takesLogits: Bool

  /// The weights, (views x inputs) x classes.
  private let kernel: PackedFloats

  private let bias: [Float]

  /// The mean input of the training patients, which stands in for the views that a patient lacks.
  private let mean: PackedFloats

  /// Whether the patients have several images, and are enough to learn from.
  package static func isNeeded(for images: ImageDataset) -> Bool {
    images.hasPatientClasses && PatientFormat.canLearn(from: images.count, ofPatients: images.imagesByPatient.count)
  }

  /// Trains a classifier of patients. Returns `nil` if its input would be the logits of a single view, since the mean
  /// of the logits then serves as well.
  /// - Parameters:
  ///   - observations: one per image.
  ///   - offsets: see `Mitigation.logitOffsets`; empty for none. A patient gets the mean of their images.
  ///   - classWeights: returns the weight of each class, given the class of each patient.
  package init?(
    trainedOn images: ImageDataset, _ observations: [TrainedModel.Observation], branch: Int, takesLogits: Bool,
    offsets: [[Float]], classWeights: ([Int]) -> [Double]
  ) {
    let patients = images.imagesByPatient
    let names = PatientFormat.views(byPatient: patients.map { members in members.map { observations[$0].view } })
    let views = names.isEmpty ? [""] : names
    let takesLogits = takesLogits || observations[0].outputs[branch].headInput.isEmpty
    guard views.count > 1 || !takesLogits else { return nil }
    let inputs = patients.map { members in
      Self.means(of: members.map { observations[$0] }, views: views, branch: branch, takesLogits: takesLogits)
    }
    // Every view occurs in at least one image, so that each mean is defined.
    let viewMeans = views.indices.map { view in [Float](meanOf: inputs.compactMap { $0[view] }) }
    let completed = inputs.flatMap { patient in zip(patient, viewMeans).flatMap { $0 ?? $1 } }
    let classes = patients.map { images.classIndices[$0[0]] }
    let regression = LogisticRegression(
      inputs: Tensor([inputs.count, completed.count / inputs.count], completed), classes: classes,
      classWeights: classWeights(classes), independentCount: classes.count,
      offsets: offsets.isEmpty ? [] : patients.map { members in [Float](meanOf: members.map { offsets[$0] }) })
    self.views = views
    self.takesLogits = takesLogits
    kernel = PackedFloats(regression.kernel.array)
    bias = regression.bias.array
    mean = PackedFloats(regression.mean.array)
  }

  func knowsView(among names: [String]) -> Bool {
    views == [""] || names.contains(where: views.contains)
  }

  /// Returns `nil` if none of the images has a view that the classifier knows.
  func logits(for observations: [TrainedModel.Observation], branch: Int) -> [Float]? {
    guard knowsView(among: observations.map(\.view)) else { return nil }
    let means = Self.means(of: observations, views: views, branch: branch, takesLogits: takesLogits)
    let input = zip(means, mean.values.rows(ofLength: mean.values.count / views.count)).flatMap { $0 ?? $1 }
    var logits = bias
    for (row, value) in input.enumerated() {
      for column in logits.indices {
        logits[column] += value * kernel.values[row * bias.count + column]
      }
    }
    return logits
  }

  /// Returns terms in an ONNX graph whose means over the images of their views add up to the logits. An empty view
  /// stands for all images. Inputs are centered, so that a view without images adds nothing.
  func onnxTerms(of network: ONNXNetwork) -> [(view: String, logits: ONNXValue)] {
    let input = takesLogits ? network.logits : network.headInput
    let graph = input.graph
    let means = mean.values.rows(ofLength: mean.values.count / views.count).map { graph.constant($0, [1, $0.count]) }
    let kernels = kernel.values.rows(ofLength: kernel.values.count / views.count).map {
      graph.constant($0, [$0.count / bias.count, bias.count])
    }
    let ofMeans = zip(means, kernels).reduce(graph.constant(bias, [bias.count])) { $0 + $1.0("MatMul", $1.1) }
    return views.indices.map { (views[$0], (input - means[$0])("MatMul", kernels[$0])) } + [("", ofMeans)]
  }

  /// Whether the classifier, which may come from a file, has the sizes for a network.
  func fits(_ network: Network) -> Bool {
    let inputCount = views.count * (takesLogits ? network.classCount : network.headInputShape.count)
    return !views.isEmpty && (takesLogits || network.headInputShape.rank == 1) && bias.count == network.classCount
      && mean.values.count == inputCount && kernel.values.count == inputCount * bias.count
  }

  /// Returns the weighted mean input of each view; `nil` for views without an image.
  private static func means(
    of observations: [TrainedModel.Observation], views: [String], branch: Int, takesLogits: Bool
  ) -> [[Float]?] {
    views.map { view in
      let members = observations.filter { view.isEmpty || $0.view == view }
      guard !members.isEmpty else { return nil }
      let rows = members.map { takesLogits ? $0.outputs[branch].logits : $0.outputs[branch].headInput }
      return [Float](meanOf: rows, weights: members.map(\.weight))
    }
  }
}

extension ImageDataset {
  /// Whether `hasPatients`, and all images of each patient have the same class.
  package var hasPatientClasses: Bool {
    hasPatients && imagesByPatient.allSatisfy { Set($0.map { classIndices[$0] }).count == 1 }
  }
}
