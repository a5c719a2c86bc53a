import Foundation
import Images

/// Adds to the logits of each training image what its group alone says about its class, so that the features gain
/// nothing from revealing the group: logit adjustment (Menon et al., 2021; Liu et al., 2023). New images need no group.
struct GroupAdjustment: Mitigation {
  /// The count that is added to each combination of class and group, so that those without images have finite offsets.
  private static let priorCount = 0.5

  var input: MitigationInput { .nothing }

  var requirement: MitigationRequirement? { .groups }

  /// The offsets are the logarithms of the probabilities of the group in each class. They leave out the frequencies of
  /// the classes, and so suit any class weights.
  func logitOffsets(of images: ImageDataset, trainedOn training: ImageDataset) -> [[Float]]? {
    guard let groups = training.format.groups else { return nil }
    var counts = training.format.classes.map { _ in groups.map { _ in Self.priorCount } }
    for (classIndex, group) in zip(training.classIndices, training.groupIndices) {
      counts[classIndex][group] += 1
    }
    let totals = counts.map { $0.reduce(0, +) }
    let byGroup = groups.indices.map { group -> [Float] in
      let logarithms = zip(counts, totals).map { log($0[group] / $1) }
      // A softmax ignores what all classes have in common, but the losses on sigmoids do not.
      let mean = logarithms.reduce(0, +) / Double(logarithms.count)
      return logarithms.map { Float($0 - mean) }
    }
    return images.groupIndices.map { byGroup[$0] }
  }
}

extension MitigationKind {
  package static let groupAdjustment: MitigationKind = {
    var kind = MitigationKind(
      name: "group_adjustment", title: "group adjustment",
      definition: """
        no extra loss term: in the training and the calibration, the logit of each class gets a fixed offset, the \
        logarithm of the frequency of the image's group in that class; predictions get none, and need no group
        """,
      reference: """
        Liu, S., Zhang, X., Sekhar, N., Wu, Y., Singhal, P., Fernandez-Granda, C. (2023). Avoiding spurious \
        correlations via logit correction. ICLR.
        """
    ) { _ in GroupAdjustment() }
    kind.weightMeaning = .unused
    return kind
  }()
}
