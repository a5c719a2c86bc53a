import Autodiff
import Foundation
import Images
import Kernels
import Mitigations
import Networks
import Studies

/// Classifies a patient by all of their images: a logistic regression on the inputs of the network's head, of which
/// the images of each view are averaged, and the views stand side by side.
package struct PatientClassifier: Sendable {
  /// An image of a patient.
  package struct Observation: Sendable {
    /// Empty if it is unknown.
    package let view: String

    package let headInput: [Float]

    package init(view: String, headInput: [Float]) {
      self.view = view
      self.headInput = headInput
    }
  }

  /// Sorted. A single empty name stands for all images.
  private let views: [String]

  /// (views x head inputs) x classes.
  private let kernel: Value

  private let bias: Value

  /// The mean input of the training patients, which stands in for the views that a patient lacks.
  private let mean: [Float]

  /// A column with more values does not name views.
  static let maxViewCount = 8

  private static let minPatientCount = 10

  /// Divided by the number of patients. Accuracy changes little between a tenth and ten times this.
  private static let penalty: Float = 0.01

  /// Whether some images belong to named patients who have several images and one class each.
  static func isNeeded(for images: ImageDataset) -> Bool {
    guard !images.patientNames.isEmpty, !images.patientIndices.isEmpty else { return false }
    let patients = images.imagesByPatient
    let haveOneClass = patients.allSatisfy { Set(images.classIndices($0)).count == 1 }
    // With a second image of only a few patients, the classifier of images would just be trained again.
    return haveOneClass && patients.count >= minPatientCount && 2 * images.count >= 3 * patients.count
  }

  /// Returns `nil` if an input is not finite.
  /// - Parameter headInputs: a row per image, for one or more versions of all images.
  init?(trainedOn images: ImageDataset, headInputs: [[Float]], classWeights: ClassWeights?) {
    guard Self.isNeeded(for: images), headInputs.joined().allSatisfy(\.isFinite) else { return nil }
    let names = Set(images.viewNames).subtracting([""]).sorted()
    let views = (2...Self.maxViewCount).contains(names.count) ? names : [""]
    let classCount = images.format.classes.count
    let classes = images.imagesByPatient.map { images.classIndices[$0[0]] }
    let weights =
      classWeights?.values(classIndices: classes, classCount: classCount) ?? Array(repeating: 1, count: classCount)
    let meanWeight = classes.reduce(0) { $0 + weights[$1] } / Double(classes.count)
    var inputs: [[[Float]?]] = []
    var targets: [Float] = []
    for start in stride(from: 0, to: headInputs.count, by: images.count) {
      for (members, trueClass) in zip(images.imagesByPatient, classes) {
        let observations = members.map { Observation(view: images.view(of: $0), headInput: headInputs[start + $0]) }
        inputs.append(Self.means(of: observations, views: views))
        targets += (0..<classCount).map { $0 == trueClass ? Float(weights[trueClass] / meanWeight) : 0 }
      }
    }
    // Each view is that of some image.
    let viewMeans = views.indices.map { view in Self.mean(of: inputs.compactMap { $0[view] }) ?? [] }
    let completed = inputs.flatMap { patient in zip(patient, viewMeans).flatMap { $0 ?? $1 } }
    let regression = LogisticRegression(
      inputs: Tensor([inputs.count, completed.count / inputs.count], completed),
      targets: Tensor([inputs.count, classCount], targets), scaling: .allInputs,
      penalty: Self.penalty / Float(classes.count))
    self.views = views
    kernel = regression.kernel.value
    bias = regression.bias.value
    mean = regression.mean.array
  }

  /// Returns the probability of each class; `nil` if none of the images has a view that the classifier knows.
  package func probabilities(for observations: [Observation]) -> [Float]? {
    let means = Self.means(of: observations, views: views)
    guard means.contains(where: { $0 != nil }) else { return nil }
    let input = zip(means, mean.rows(ofLength: mean.count / views.count)).flatMap { $0 ?? $1 }
    let logits = matrixProduct(
      Tensor([1, input.count], input), Tensor(kernel.shape, kernel.buffer), bias: Tensor(bias.shape, bias.buffer))
    return softmax(logits).array
  }

  /// Returns for each image the probabilities of its patient; `nil` unless all patients can be classified.
  /// - Parameter headInputs: a row per image.
  package func probabilities(for images: ImageDataset, headInputs: [[Float]]) -> ClassProbabilities? {
    var rows = [[Float]](repeating: [], count: images.count)
    for members in images.imagesByPatient {
      let observations = members.map { Observation(view: images.view(of: $0), headInput: headInputs[$0]) }
      guard let probabilities = probabilities(for: observations), probabilities.allSatisfy(\.isFinite) else {
        return nil
      }
      for image in members {
        rows[image] = probabilities
      }
    }
    return ClassProbabilities(rows.flatMap(\.self), classCount: bias.shape.count)
  }

  /// Returns the mean head input of each view; `nil` for views without an image.
  private static func means(of observations: [Observation], views: [String]) -> [[Float]?] {
    views.map { view in
      mean(of: observations.filter { view.isEmpty || $0.view == view }.map(\.headInput))
    }
  }

  private static func mean(of rows: [[Float]]) -> [Float]? {
    guard let first = rows.first else { return nil }
    return Tensor([rows.count, first.count], rows.flatMap(\.self)).mean(axes: [0]).array
  }
}

/// The classifier in a model's weights file.
extension PatientClassifier {
  private static let prefix = "patient_classifier/"
  private static let viewsKey = "patient_views"

  var tensors: [(name: String, tensor: Tensor)] {
    [
      (Self.prefix + "kernel", Tensor(kernel.shape, kernel.buffer)),
      (Self.prefix + "bias", Tensor(bias.shape, bias.buffer)),
      (Self.prefix + "mean", Tensor([mean.count], mean)),
    ]
  }

  var metadata: [String: String] {
    // Strings can always be encoded.
    [Self.viewsKey: String(decoding: (try? JSONEncoder().encode(views)) ?? Data(), as: UTF8.self)]
  }

  /// Returns `nil` if the file has no classifier.
  /// - Throws: `WeightsError` if it does not fit the network.
  init?(in file: Safetensors, for network: Network, name: String) throws {
    guard let text = file.metadata[Self.viewsKey] else { return nil }
    let views = (try? JSONDecoder().decode([String].self, from: Data(text.utf8))) ?? []
    let inputCount = views.count * network.headInputSize
    guard !views.isEmpty, let kernel = file[Self.prefix + "kernel"], kernel.shape == [inputCount, network.classCount],
      let bias = file[Self.prefix + "bias"], bias.shape == [network.classCount],
      let mean = file[Self.prefix + "mean"], mean.shape == [inputCount],
      [kernel, bias, mean].allSatisfy(\.buffer.isFinite)
    else { throw WeightsError("\(name): the classifier of patients does not fit \(network.name)") }
    self.views = views
    self.kernel = kernel.value
    self.bias = bias.value
    self.mean = mean.array
  }
}

extension Network {
  /// The number of values that the head takes for an image.
  var headInputSize: Int { (headInputIndex < 0 ? inputShape : layers[headInputIndex].shape).count }
}

extension ImageDataset {
  /// The indices of each patient's images.
  fileprivate var imagesByPatient: [[Int]] {
    guard !patientIndices.isEmpty else { return (0..<count).map { [$0] } }
    return Dictionary(grouping: 0..<count) { patientIndices[$0] }.sorted { $0.key < $1.key }.map(\.value)
  }

  fileprivate func view(of image: Int) -> String {
    viewNames.isEmpty ? "" : viewNames[image]
  }
}
