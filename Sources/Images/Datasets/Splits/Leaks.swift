import DatasetSources
import Documents
import Images
import PixelProcessing

/// The images that are not new to the models that would be validated or tested on them, since the dataset's own splits
/// separate them from a copy, or from other images of their patient.
///
/// Of related images, only those in the first split or fold stay, so that test images give way to training images.
struct Leaks {
  /// A leaked image, and the related one that stays.
  typealias Pair = (leaked: Sample, original: Sample)

  private(set) var copies: [Pair] = []
  private var ofPatients: [Pair] = []

  /// The indices of the samples that stay.
  private(set) var keptIndices: [Int]

  /// Why leaked images cannot be left out; `nil` if they can.
  private(set) var obstacle: String?

  /// Whether the leaked images stay too, in a study that has begun with them, or because of the `obstacle`.
  private var areKept: Bool

  /// - Parameters:
  ///   - samples: the images, each of which has been assigned to a split.
  ///   - isBlank: tells the images that are equal without being copies. Leaving them out would flatter the models.
  init(among samples: [Sample], _ related: RelatedImages, classes: [String], areKept: Bool, isBlank: (Sample) -> Bool) {
    func leaks(in groups: [Int], among indices: [Int]) -> [Int: Pair] {
      let ordered = indices.sorted { (samples[$0].splitOrFold, $0) < (samples[$1].splitOrFold, $1) }
      let firsts = Dictionary(ordered.map { (groups[$0], samples[$0]) }) { first, _ in first }
      let pairs = indices.compactMap { index in
        firsts[groups[index]].flatMap { $0.sharesSplits(with: samples[index]) ? nil : (index, (samples[index], $0)) }
      }
      return Dictionary(uniqueKeysWithValues: pairs)
    }

    self.areKept = areKept
    keptIndices = Array(samples.indices)
    var ofPatients = leaks(in: related.owners, among: keptIndices)
    let isRelated = Set(related.copyGroups.enumerated().filter { $0 != $1 }.flatMap { [$0, $1] })
    let shown = keptIndices.filter { !isRelated.contains($0) || !isBlank(samples[$0]) }
    let copies = leaks(in: related.copyGroups, among: shown)
    self.copies = copies.valuesInKeyOrder
    // Two patients with one image are one person. An image that more of them have, such as a title slide, is no one's.
    let patients = related.owners
    let owners = Dictionary(grouping: shown) { related.copyGroups[$0] }.mapValues { Set($0.map { patients[$0] }) }
    let twins = copies.filter { owners[related.copyGroups[$0.key]]?.count == 2 }.sorted { $0.key < $1.key }
    let originals = Dictionary(twins.map { (patients[$0], $1.original) }) { first, _ in first }
    for (index, sample) in samples.enumerated() {
      guard let original = originals[patients[index]], !original.sharesSplits(with: sample) else { continue }
      ofPatients[index] = (sample, original)
    }
    self.ofPatients = ofPatients.filter { copies[$0.key] == nil }.valuesInKeyOrder
    guard !areKept else { return }
    let isNew = { copies[$0] == nil && ofPatients[$0] == nil }
    obstacle = obstacle(keeping: keptIndices.filter(isNew).map { samples[$0] }, classes: classes, isBlank)
    self.areKept = obstacle != nil
    if obstacle == nil { keptIndices = keptIndices.filter(isNew) }
  }

  /// The images that are in no split.
  var leftOut: [Sample] { areKept ? [] : (copies + ofPatients).map(\.leaked) }

  var warnings: [DatasetWarning] {
    [(copies, "a duplicate"), (ofPatients, "a patient who is also")].compactMap { pairs, what in
      guard let first = pairs.first else { return nil }
      // In a cross-validation, the split of an image depends on the model.
      let examples = [first.leaked, first.original].map { sample in
        sample.split.flatMap { sample.fold == nil ? "\(sample.name) (\($0.rawValue))" : nil } ?? sample.name
      }
      let subject = pairs.count == 1 ? "1 image has" : "\(pairs.count) images have"
      let effect = areKept ? "the splits are not independent" : "\(pairs.count == 1 ? "it is" : "they are") left out"
      let message = DatasetMessage("\(subject) \(what) in another split", suchAs: examples.list("and"), ": \(effect).")
      return DatasetWarning(message, canOverturnConclusion: areKept, topic: areKept ? .leak : nil)
    }
  }

  /// Returns a message if a split would lose a class, or a fold all of its images.
  private func obstacle(keeping kept: [Sample], classes: [String], _ isBlank: (Sample) -> Bool) -> String? {
    func place(of sample: Sample) -> [Int] { [sample.splitOrFold, sample.fold == nil ? sample.classIndex : 0] }

    let remaining = Dictionary(grouping: kept, by: place)
    let lost = leftOut.uniqued(by: place).first { remaining[place(of: $0), default: []].allSatisfy(isBlank) }
    guard let lost else { return nil }
    let name = classes[lost.classIndex]
    let images =
      lost.fold.map { "images of fold \($0 + 1)" }
      ?? "\(lost.split?.rawValue ?? "") images\(name.isEmpty ? "" : " of the class \(quoted(name))")"
    return """
      all \(images), such as \(quoted(lost.name)), have a duplicate or their patient in another split. Remove the \
      duplicates, or describe the images without their splits, so that related images are kept together
      """
  }
}
