import Files
import Foundation
import Randomness

/// The purpose of a set of images.
package enum DatasetSplit: String, Codable, Sendable, CaseIterable {
  case training, validation, test

  /// Creates the split of an image from the number of its fold, counted from the test fold.
  /// - Parameter isForValidation: see `SplitMetadata.isForValidation`; `nil` to validate on the second fold.
  package init(fold number: Int, isForValidation: Bool? = nil) {
    if number == 0 {
      self = .test
    } else {
      self = isForValidation ?? (number == 1) ? .validation : .training
    }
  }
}

/// The training, validation and test images of an experiment, all in one format.
package struct ImageSets: Sendable {
  package private(set) var training: ImageDataset
  package private(set) var validation: ImageDataset
  package private(set) var test: ImageDataset

  /// The images that are in no split, since the classes were balanced or their label is unknown.
  package let omitted: ImageDataset

  private let distinctImagesCache: DistinctImages.Cache

  /// The sets that these were selected from; `nil` unless these are the sets of a later fold of a cross-validation.
  package private(set) var origin: Origin?

  /// The sets of the first fold.
  package final class Origin: Sendable {
    package let sets: ImageSets
    fileprivate let fold: Int

    /// The positions of each split's images in the list of all training, validation and test images of `sets`.
    package let positions: [DatasetSplit: [Int]]

    fileprivate init(_ sets: ImageSets, fold: Int, _ positions: [DatasetSplit: [Int]]) {
      self.sets = sets
      self.fold = fold
      self.positions = positions
    }
  }

  /// - Parameter digests: those of the file that has all the images; `nil` if there is none.
  package init(
    training: ImageDataset, validation: ImageDataset, test: ImageDataset, omitted: ImageDataset? = nil,
    digests: DistinctImages.Digests? = nil
  ) {
    distinctImagesCache = DistinctImages.Cache(digests: digests)
    self.training = training
    self.validation = validation
    self.test = test
    self.omitted = omitted ?? training.subset([])
  }

  package subscript(split: DatasetSplit) -> ImageDataset {
    switch split {
    case .training: training
    case .validation: validation
    case .test: test
    }
  }

  /// Returns the same images with other groups. Digests and features do not depend on them.
  /// - Parameters:
  ///   - names: the names of all groups; `nil` for none.
  ///   - indices: the groups of the training, validation and test images, in this order; empty without groups.
  /// - Precondition: these sets were not selected from others.
  package func withGroups(_ names: [String]?, indices: [Int]) -> ImageSets {
    var sets = self
    sets.training.setGroups(names, indices: Array(indices.prefix(training.count)))
    sets.validation.setGroups(names, indices: Array(indices.dropFirst(training.count).prefix(validation.count)))
    sets.test.setGroups(names, indices: Array(indices.suffix(test.count)))
    return sets
  }

  /// Returns the same images with another positive class. They keep the digest that their file has.
  /// - Precondition: these sets were not selected from others.
  package func withPositiveClass(_ index: Int) -> ImageSets {
    var sets = self
    sets.training.format.positiveClass = index
    sets.validation.format.positiveClass = index
    sets.test.format.positiveClass = index
    return sets
  }

  /// Returns the sets for a fold of a cross-validation. The fold's images are the test set. The validation set is the
  /// next fold or, if the folds are sites, some images of all other folds. A dataset with a single split has only fold
  /// 0. Each set has only the images that are used for its split.
  /// - Precondition: these are the sets of a dataset's file.
  package func fold(_ number: Int, of count: Int) -> ImageSets {
    guard number > 0 || training.metadata.uses != nil else { return self }
    let stored = DatasetSplit.allCases.flatMap { repeatElement($0, count: self[$0].count) }
    let metadata = all.metadata
    let rotated = metadata.foldIndices.enumerated().map { index, fold in
      DatasetSplit(fold: (fold - number + count) % count, isForValidation: metadata.isForValidation?[index])
    }
    return assigning(number == 0 ? stored : rotated, fold: number)
  }

  /// Returns the sets of a cross-validation within the folds that are not tested. Each has the same test images.
  /// - Parameter maxCount: folds are joined until there are at most this many.
  /// - Precondition: these are the sets of a fold.
  package func innerFolds(maxCount: Int) -> [ImageSets] {
    // A single site may remain, or one that lacks a class.
    guard test.metadata.isForValidation == nil else { return [self] }
    let folds = original.all.foldIndices
    let testFold = test.fold(of: 0)
    let others = Set(folds).subtracting([testFold]).sorted()
    let count = min(others.count, maxCount)
    let groups = Dictionary(uniqueKeysWithValues: others.enumerated().map { ($1, $0 % count) })
    return (0..<count).map { group in
      let splits = folds.map { fold -> DatasetSplit in
        guard fold != testFold else { return .test }
        return groups[fold] == group ? .validation : .training
      }
      return original.assigning(splits, fold: origin?.fold ?? 0)
    }
  }

  /// The training, validation and test images, in this order.
  /// - Precondition: the three sets are parts of one file.
  package var all: ImageDataset { training.appending(validation).appending(test) }

  /// - Parameter splits: one for each image of `all`.
  private func assigning(_ splits: [DatasetSplit], fold: Int) -> ImageSets {
    let all = all
    let used = splits.indices.filter { all.isUsed($0, for: splits[$0]) }
    return selecting(Dictionary(grouping: used) { splits[$0] }, fold: fold)
  }

  /// Returns the sets whose splits have the images at some indices of `all`.
  private func selecting(_ positions: [DatasetSplit: [Int]], fold: Int) -> ImageSets {
    let all = all

    func images(_ split: DatasetSplit) -> ImageDataset {
      all.subset(positions[split] ?? [])
    }

    var sets = ImageSets(training: images(.training), validation: images(.validation), test: images(.test))
    sets.origin = Origin(self, fold: fold, positions)
    return sets
  }

  /// A copy of the sets that keeps only the validation images that are like training images. It omits the slices that
  /// show nothing.
  package var withoutUnselectedSlices: ImageSets {
    let selected = (0..<validation.count).filter { validation.isUsed($0, for: .training) }
    guard selected.count < validation.count else { return self }
    return selecting(Array(0..<training.count), validation: selected.map { training.count + $0 })
  }

  /// A copy of the sets whose training set also contains the validation images.
  package var trainingWithValidation: ImageSets {
    let end = training.count + validation.count
    return selecting(Array(0..<end), validation: Array(training.count..<end))
  }

  /// A copy of the sets whose training set contains all images, in their order.
  package var trainingWithAll: ImageSets {
    selecting(Array(0..<imageCount), validation: [])
  }

  /// The sets for training on counterexamples and as many other images of each class, which are also the validation
  /// images, and on all others; `nil` unless there are both kinds.
  package var separatingCounterexamples: (balanced: ImageSets, others: ImageSets)? {
    guard training.format.groups == CounterexampleGroup.names else { return nil }
    let groups = (training.groupIndices + validation.groupIndices).map(CounterexampleGroup.init)
    let counterexamples = groups.indices.filter { groups[$0] == .counterexamples }
    let first = (0..<training.count).filter { groups[$0] == .original }
    let second = (training.count..<groups.count).filter { groups[$0] == .original }
    guard !counterexamples.isEmpty, !first.isEmpty, !second.isEmpty else { return nil }
    // From counterexamples alone, a model would learn the reversed shortcut.
    let classes = training.classIndices + validation.classIndices
    let original = training.format.classes.indices.flatMap { classIndex in
      first.filter { classes[$0] == classIndex }.prefix(counterexamples.count { classes[$0] == classIndex })
    }
    let balanced = counterexamples + original
    return (selecting(balanced, validation: balanced), selecting(first, validation: second))
  }

  /// Returns the sets that train on half of the validation patients of each subgroup, and these sets with only the
  /// other half for validation; `nil` if there is one such patient.
  package func halvingValidation(seed: UInt64) -> (heldOut: ImageSets, others: ImageSets)? {
    let all = validation.imagesByPatient
    guard all.count > 1 else { return nil }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "validation halves"))
    let patients = random.permutation(of: all.count).map { all[$0] }
      .sorted { validation.subgroup(of: $0[0]) ?? .max < validation.subgroup(of: $1[0]) ?? .max }
    let halves = [0, 1].map { first in
      stride(from: first, to: patients.count, by: 2).flatMap { patients[$0] }.sorted()
    }
    let heldOut = halves[0].filter { validation.isUsed($0, for: .training) }.map { training.count + $0 }
    let others = halves[1].map { training.count + $0 }
    return (selecting(heldOut, validation: others), selecting(Array(0..<training.count), validation: others))
  }

  /// Other training and validation images, given by their indices in the list of all.
  private func selecting(_ first: [Int], validation second: [Int]) -> ImageSets {
    let images = all
    let end = training.count + validation.count
    let origin =
      origin ?? Origin(self, fold: 0, [.training: Array(0..<end), .test: Array(end..<images.count)])
    let positions = DatasetSplit.allCases.flatMap { origin.positions[$0] ?? [] }
    var sets = ImageSets(training: images.subset(first), validation: images.subset(second), test: test)
    let selectedPositions: [DatasetSplit: [Int]] = [
      .training: first.map { positions[$0] },
      .validation: second.map { positions[$0] },
      .test: origin.positions[.test] ?? [],
    ]
    sets.origin = Origin(origin.sets, fold: origin.fold, selectedPositions)
    return sets
  }

  package var encoded: Data { [training, validation, test].reduce(into: Data()) { $0.append($1.encoded) } }

  /// The SHA-256 of the digest and the `patientStructure` of each of the three sets, and of the omitted images if there
  /// are any.
  package var digest: String {
    // The digests of the first fold are in the dataset's file.
    if let origin { return sha256("\(origin.sets.digest) fold \(origin.fold)".utf8) }
    // Omitted images share batches with the others, and so affect the rounding of their features.
    let datasets = [training, validation, test] + (omitted.count > 0 ? [omitted] : [])
    return sha256(datasets.map { Array(($0.digest + $0.metadata.patientStructure).utf8) })
  }
}

/// The images of a dataset in an order that is the same for all its folds: a position counts the training, validation
/// and test images of `original`.
extension ImageSets {
  /// The sets that these were selected from.
  package var original: ImageSets { origin?.sets ?? self }

  /// The images of the whole dataset, which are the same for all selections from it.
  package var distinctImages: DistinctImages { original.distinctImagesCache.images(of: original) }

  package var imageCount: Int { training.count + validation.count + test.count }

  /// Returns the position of an image among the images of all splits.
  package func position(_ split: DatasetSplit, _ index: Int) -> Int {
    DatasetSplit.allCases.prefix { $0 != split }.reduce(index) { $0 + self[$1].count }
  }

  package func positions(of split: DatasetSplit) -> [Int] {
    if let origin { return origin.positions[split] ?? [] }
    let first = position(split, 0)
    return Array(first..<first + self[split].count)
  }

  /// Returns the image at a position, as a dataset of its own.
  package func image(at position: Int) -> ImageDataset {
    var index = position
    for images in [original.training, original.validation] {
      guard index >= images.count else { return images.subset([index]) }
      index -= images.count
    }
    return original.test.subset([index])
  }

  /// Returns the original sets with the images at some positions as the training set, and without validation images.
  /// - Precondition: the splits are parts of one file, or the positions are those of training images.
  package func training(on positions: [Int]) -> ImageSets {
    original.selecting(positions, validation: [])
  }

  /// Returns the same selection of the images of other sets, whose splits are parts of one file.
  package func selected(from other: ImageSets) -> ImageSets {
    origin.map { other.selecting($0.positions, fold: $0.fold) } ?? other
  }

  /// Returns the original sets with other pixels and masks.
  /// - Parameters:
  ///   - records: the `ImageDataset.record(of:)` of the new image at each position.
  ///   - change: a text that identifies the change, from which the new digests are derived.
  package func replacingImages(by records: Data, change: String) -> ImageSets {
    let format = training.format
    let datasets = DatasetSplit.allCases.map { split -> ImageDataset in
      let images = original[split]
      var metadata = images.metadata
      metadata.digest = sha256("\(images.digest) \(change)".utf8)
      for (index, position) in original.positions(of: split).enumerated() {
        metadata.intensityPositions[index] = position * format.recordSize
        metadata.maskPositions[index] = position * format.recordSize + format.valuesPerImage * format.bits / 8
      }
      return ImageDataset(format: format, file: records, metadata: metadata)
    }
    return ImageSets(training: datasets[0], validation: datasets[1], test: datasets[2])
  }
}
