import DatasetSources
import Foundation
import Images
import Randomness

/// Finds images of the same patient or series, by names in paths and files or by their looks, if the dataset does not
/// name patients. They must not be divided between splits, since a model recognizes patients that it was trained on.
struct PatientFinder {
  /// Groups of images that paths or files name.
  struct Naming {
    /// The key of each sample's group; `nil` for a group of its own.
    var keys: [String?]

    /// The noun for the things that the keys identify: `patient`, `video` or, if unknown, `series`.
    var noun: String

    var plural: String { noun == "series" ? noun : "\(noun)s" }

    /// The source of the keys, such as `file names`.
    var source: String

    /// Whether the keys identify people, so that they must not be displayed.
    var isPrivate = false
  }

  /// The fraction of images that must share their group with another one.
  private static let minSharedFraction = 0.2

  /// The names of fewer groups, such as `part1`, usually mean something else.
  private static let minGroups = 5

  let samples: [Sample]
  let classes: [String]
  let descriptors: ImageDescriptors

  /// Pairs of images that are equal or similar.
  let similarPairs: [(Int, Int)]

  /// The groups that the images' paths or DICOM files name; `nil` if they name none.
  func naming() -> Naming? {
    // Anonymized files can have the same patient, or none.
    for identifier in [\FileOrigin.patient, \.study] {
      let keys = samples.map { $0.file.stack.origin[keyPath: identifier] }.map { $0.isEmpty ? nil : $0 }
      if isGrouping(keys) { return Naming(keys: keys, noun: "patient", source: "DICOM files", isPrivate: true) }
    }
    let names = samples.map { ImageNameParts(path: $0.path, className: classes[$0.classIndex]) }
    for word in ImageNameParts.words {
      let keys = names.map { $0.number(after: word).map { "\(word[0])\($0)" } }
      if isGrouping(keys) { return Naming(keys: keys, noun: word[0], source: "names of files and folders") }
    }
    return numbering(names)
  }

  /// Whether some images share a key with others of their class, and others do not.
  private func isGrouping(_ keys: [String?], minGroups: Int = 2) -> Bool {
    var counts: [GroupInClass: Int] = [:]
    for (sample, key) in zip(samples, keys) {
      if let key { counts[GroupInClass(classIndex: sample.classIndex, key: key), default: 0] += 1 }
    }
    let total = counts.values.reduce(0, +)
    let shared = counts.values.filter { $0 > 1 }.reduce(0, +)
    return Set(counts.keys.map(\.key)).count >= minGroups && Double(shared) >= Self.minSharedFraction * Double(total)
  }

  private struct GroupInClass: Hashable {
    var classIndex: Int
    var key: String
  }

  /// Groups by numbers such as the first one of `00003490_013.png`. Since these can mean anything, images of a group
  /// must look more alike than others of their class.
  private func numbering(_ names: [ImageNameParts]) -> Naming? {
    var keys = [String?](repeating: nil, count: samples.count)
    let indicesByForm = Dictionary(grouping: names.indices, by: { names[$0].form })
    for (_, indices) in indicesByForm.sorted(by: { $0.key < $1.key }) where indices.count >= 2 * Self.minGroups {
      for count in 1..<max(names[indices[0]].numbers.count, 1) {
        var candidate = [String?](repeating: nil, count: samples.count)
        for index in indices {
          candidate[index] = names[index].numbers.prefix(count).joined(separator: "-")
        }
        guard isGrouping(candidate, minGroups: Self.minGroups) else { continue }
        if isSupportedByPixels(candidate) {
          for index in indices {
            keys[index] = candidate[index]
          }
        }
        break
      }
    }
    guard keys.contains(where: { $0 != nil }) else { return nil }
    return Naming(keys: keys, noun: "series", source: "names of files and folders")
  }

  /// Whether images with the same key look more alike than random groups, and most similar images have the same key.
  private func isSupportedByPixels(_ keys: [String?]) -> Bool {
    let pairs = similarPairs.filter { keys[$0.0] != nil && keys[$0.1] != nil }
    let agreeingCount = pairs.count { keys[$0.0] == keys[$0.1] }
    guard 2 * agreeingCount >= pairs.count else { return false }
    let indices = keys.indices.filter { keys[$0] != nil }
    var means = [ImageDescriptors.Descriptor](repeating: .zero, count: classes.count)
    var counts = [Float](repeating: 0, count: classes.count)
    for index in indices {
      means[samples[index].classIndex] += descriptors.whole[index]
      counts[samples[index].classIndex] += 1
    }
    let centered = indices.map { index in
      let classIndex = samples[index].classIndex
      return descriptors.whole[index] - means[classIndex] / counts[classIndex]
    }

    // The similarity within groups if the image at each position of `indices` is replaced by that at `order`.
    func similarity(_ order: [Int]) -> Double {
      var sums: [GroupInClass: ImageDescriptors.Descriptor] = [:]
      for (position, index) in indices.enumerated() {
        let group = GroupInClass(classIndex: samples[index].classIndex, key: keys[index] ?? "")
        sums[group, default: .zero] += centered[order[position]]
      }
      return sums.values.reduce(0) { $0 + Double(($1 * $1).sum()) }
    }

    let byClass = Dictionary(grouping: indices.indices) { samples[indices[$0]].classIndex }
    var random = RandomGenerator(seed: 1)
    let randomSimilarities = (0..<20).map { _ in
      var order = Array(indices.indices)
      for (_, positions) in byClass.sorted(by: { $0.key < $1.key }) {
        for (position, source) in zip(positions, random.permutation(of: positions.count)) {
          order[position] = positions[source]
        }
      }
      return similarity(order)
    }
    let mean = randomSimilarities.reduce(0, +) / 20
    let deviation = (randomSimilarities.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / 19).squareRoot()
    return similarity(Array(indices.indices)) > mean + 5 * deviation
  }
}

extension Sample {
  /// The path of the image's file in the dataset; empty for images of named patients.
  var path: String {
    if case .unknown(let file) = patient {
      file
    } else {
      ""
    }
  }
}
