/// Pairs masks and images with different file names, such as `p7/seg.nii` and `p7/flair.nii`, by their rarest word.
struct WordPairing {
  /// A word in more images than this, or in more than half of them, is too common to identify a patient.
  private static let maxImagesPerWord = 16

  private let wordSets: [Set<String>]
  private let imagesByWord: [String: [Int]]

  init(images: [String]) {
    wordSets = images.map(Self.words)
    let occurrences = wordSets.enumerated().flatMap { index, words in words.map { (word: $0, image: index) } }
    imagesByWord = Dictionary(grouping: occurrences, by: \.word).mapValues { $0.map(\.image) }
  }

  /// Returns the index of the image that shares the rarest word with a mask. Of equally rare words, the first in
  /// alphabetical order counts.
  func imageIndex(forMask path: String) -> Int? {
    let maskWords = Self.words(path)
    guard let candidates = maskWords.sorted().compactMap({ imagesByWord[$0] }).min(by: { $0.count < $1.count }),
      candidates.count <= min(Self.maxImagesPerWord, wordSets.count / 2)
    else { return nil }
    return candidates.max { wordSets[$0].intersection(maskWords).count < wordSets[$1].intersection(maskWords).count }
  }

  /// Returns the words of a path, and the whole names of its folders, such as `p7`.
  private static func words(_ path: String) -> Set<String> {
    let words = PathWords(path)
    return Set(words.name + words.folders.joined() + words.folders.map { $0.joined() })
  }
}
