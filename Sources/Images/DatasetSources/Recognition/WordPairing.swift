/// Pairs masks and images with different file names, such as `p7/seg.nii` and `p7/flair.nii`, by their rarest word.
struct WordPairing {
  /// The maximum number of images with a word that still identifies a patient.
  private static let maxImages = 16

  private let words: [Set<String>]
  private let imagesByWord: [String: [Int]]

  init(images: [String]) {
    words = images.map(Self.words)
    let occurrences = words.enumerated().flatMap { index, words in words.map { (word: $0, image: index) } }
    imagesByWord = Dictionary(grouping: occurrences, by: \.word).mapValues { $0.map(\.image) }
  }

  func image(ofMask path: String) -> Int? {
    let maskWords = Self.words(path)
    guard let candidates = maskWords.sorted().compactMap({ imagesByWord[$0] }).min(by: { $0.count < $1.count }),
      candidates.count <= min(Self.maxImages, words.count / 2)
    else { return nil }
    return candidates.max { words[$0].intersection(maskWords).count < words[$1].intersection(maskWords).count }
  }

  private static func words(_ path: String) -> Set<String> {
    let words = PathWords(path)
    return Set(words.name + words.folders.joined() + words.folders.map { $0.joined() })
  }
}
