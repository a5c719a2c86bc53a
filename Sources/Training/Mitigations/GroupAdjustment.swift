import Foundation
import Images

/// Adds to the logits of each training image what its group alone says about its class, so that the features gain
/// nothing from revealing the group: logit adjustment (Menon et al., 2021; Liu et al., 2023). New images need no group.
struct GroupAdjustment: Mitigation {
  /// The weight of a group's mean frequency in its frequency in each class. It keeps the offsets finite. A count that
  /// is added to each combination would do so too, but would make every rare group speak for the smallest class.
  private static let smoothing = 0.01

  /// The offsets are the logarithms of the probabilities of the group in each class. They leave out the frequencies of
  /// the classes, and so suit any class weights. An image without a group is not counted, and has the offsets 0.
  func logitOffsets(of images: ImageDataset) -> [[Float]]? {
    images.format.groups.map { _ in Self.offsets(of: images, inGroups: (0..<images.count).map(images.group)) }
  }

  static func offsets(of images: ImageDataset, inGroups groupOfImages: [Int?]) -> [[Float]] {
    let groups = 0...(groupOfImages.compactMap(\.self).max() ?? 0)
    var counts = images.format.classes.map { _ in groups.map { _ in 0.0 } }
    for case (let classIndex, let group?) in zip(images.classIndices, groupOfImages) {
      counts[classIndex][group] += 1
    }
    let totals = counts.map { $0.reduce(0, +) }
    let byGroup = groups.map { group -> [Float] in
      // A class without images has no frequency, and gets the mean of the others.
      let frequencies = zip(counts, totals).map { $1 > 0 ? $0[group] / $1 : nil }
      let known = frequencies.compactMap(\.self)
      let mean = known.reduce(0, +) / Double(known.count)
      // Dividing by the mean changes no softmax, and gives a group that says nothing the offsets 0.
      return frequencies.map { Float(log((1 - Self.smoothing) * ($0 ?? mean) / mean + Self.smoothing)) }
    }
    return groupOfImages.map { group in group.map { byGroup[$0] } ?? counts.map { _ in 0 } }
  }
}

extension [MitigationSettings] {
  /// Returns what is added to the logits of held-out images in the calibration, images x classes; empty for nothing.
  /// Without these offsets, the threshold of a model that ignores the groups would favor the frequent subgroups.
  package func calibrationOffsets(of images: ImageDataset) -> [[Float]] {
    let ofGroups = usesGroups(of: images.format) ? [MitigationSettings(.groupAdjustment)] : []
    return (ofGroups + filter { $0.ignored != nil }).logitOffsets(of: images)
  }
}

extension MitigationKind {
  package static let groupAdjustment = MitigationKind(
    name: "group_adjustment", title: "group adjustment",
    definition: """
      no extra loss term: in the training and the calibration, the logit of each class gets a fixed offset, the \
      logarithm of the frequency of the image's group in that class, among the training or the held-out images; \
      predictions get none, and need no group
      """,
    reference: """
      Menon, A. K., Jayasumana, S., Rawat, A. S., Jain, H., Veit, A., Kumar, S. (2021). Long-tail learning via logit \
      adjustment. ICLR.
      """,
    origin: """
      It is logit adjustment (Menon et al., 2021) for known groups. Logit correction (Liu et al., 2023) has the same \
      aim, but estimates the groups and mixes their images.
      """,
    requirement: .groups, effects: [.offsetsLogits]
  ) { _ in GroupAdjustment() }
}
