import DatasetSources
import Images
import PixelProcessing

/// Named patients who are linked because they share a duplicate image, directly or through other patients. A random
/// split keeps linked patients together as if they were one patient, but they keep their own names and are classified
/// separately.
struct LinkedPatients {
  /// The samples before splitting, with each patient replaced by the first patient of its linked group.
  private let merged: [Sample]

  /// The samples after a split by patient that ignores the links.
  private let separate: [Sample]

  /// The indices of the samples that the dataset assigns to no split.
  private let open: [Int]

  /// Returns `nil` if splitting by patient already keeps all linked patients together.
  /// - Parameters:
  ///   - samples: the samples before splitting.
  ///   - groups: for each sample, a number that related samples have in common.
  init?(_ samples: [Sample], splitByPatients separate: [Sample], groups: [Int], areFoldsSites: Bool) {
    guard samples.contains(where: \.patient.isNamed) else { return nil }
    let open = samples.indices.filter { samples[$0].split == nil }
    // If the folds are sites, only patients of the same site are linked, since a patient cannot move to another site's
    // fold.
    let linked = Dictionary(grouping: open) { [groups[$0], areFoldsSites ? separate[$0].fold : nil] }.values
    let pairs = linked.flatMap { members in members.map { (member: $0, first: members[0]) } }
    guard pairs.contains(where: { !separate[$0.member].sharesSplits(with: separate[$0.first]) }) else { return nil }
    var merged = samples
    for (member, first) in pairs {
      merged[member].patient = samples[first].patient
    }
    self.merged = merged
    self.separate = separate
    self.open = open
  }

  /// Returns the samples with linked patients in one split; `nil` if too few groups remain for that.
  func split(by assign: (inout [Sample]) throws -> Void) -> [Sample]? {
    var samples = merged
    guard !linksMostOfAClass, (try? assign(&samples)) != nil else { return nil }
    for index in samples.indices {
      samples[index].patient = separate[index].patient
    }
    return samples
  }

  /// Whether one linked group contains more than half of the patients of some class, so that the splits could not have
  /// their intended sizes.
  private var linksMostOfAClass: Bool {
    Dictionary(grouping: open) { merged[$0].classIndex }.values.contains { members in
      let groups = Dictionary(grouping: members) { merged[$0].patient }.values
      let sizes = groups.map { Set($0.map { separate[$0].patient }).count }
      return 2 * (sizes.max() ?? 0) > sizes.reduce(0, +)
    }
  }
}

extension Sample {
  /// The number of the fold or, without folds, of the split.
  var splitOrFold: Int { fold ?? split?.index ?? 0 }

  /// Whether two images are in the same split for every model.
  func sharesSplits(with other: Sample) -> Bool {
    split == other.split && fold == other.fold && isForValidation == other.isForValidation
  }
}
