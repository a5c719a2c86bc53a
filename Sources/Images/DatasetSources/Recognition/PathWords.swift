/// The words and numbers in the path of an image file, by which masks are paired with images.
///
/// Role words, such as `mask` and `img`, tell masks from images, but do not identify an image.
struct PathWords {
  /// Words that are evidence of a mask.
  private static let maskWords: Set = [
    "annotation", "annotations", "groundtruth", "gt", "label", "labels", "seg", "segmentation", "segmentationclass",
    "segmentationobject", "segmentations", "segs", "truth",
  ]

  /// Role words that are no evidence of a mask. `lesion` can also be a class.
  private static let otherRoleWords: Set = [
    "ground", "image", "images", "img", "imgs", "jpegimages", "lesion", "lesions",
  ]

  /// The maximum number of words and numbers by which the name of a mask is longer than the name of its image.
  private static let maxSuffixWordCount = 4

  /// The words of each folder, outermost first.
  let folders: [[String]]

  /// The words of the file's name, without the extension.
  let name: [String]

  /// The words that identify the image: `name` without role words. They are equal for `img_07.png` and `07_mask.png`.
  let key: [String]

  let fileExtension: String

  init(_ path: String) {
    let components = path.split(separator: "/")
    let fileName = ImageFileName(String(components.last ?? ""))
    folders = components.dropLast().map(Self.words)
    name = Self.words(in: fileName.stem)
    key = name.filter { !Self.isRoleWord($0) }
    fileExtension = fileName.fileExtension ?? ""
  }

  /// Whether the file's name or one of its folders has a word such as `mask`.
  var mentionsMask: Bool { (name + folders.joined()).contains(where: Self.isMaskWord) }

  /// The longest proper prefixes of `key`, longest first: `[case, 7]` and `[case]` for `case7_tumor`.
  var keyPrefixes: [[String]] {
    key.indices.dropFirst().suffix(Self.maxSuffixWordCount).reversed().map { Array(key[..<$0]) }
  }

  /// The possible keys of the file's image if the file is a mask, the most likely first.
  var candidateImageKeys: [[String]] {
    let keys = [key] + keyPrefixes
    let suffix = Array(name.dropFirst().suffix(2))
    guard suffix.count == 2, Self.isMaskWord(suffix[0]), Self.isNumber(suffix[1]) else { return keys }
    // `7_mask_1` is another mask of `7`, even if there is an image `7_1`.
    return [Array(key.dropLast())] + keys
  }

  /// The folders without role words: equal for `p7/p7_image` and `p7/p7_mask`, or for `cat` and `masks/cat`.
  var foldersWithoutRoleWords: [[String]] {
    folders.map { $0.filter { !Self.isRoleWord($0) } }.filter { !$0.isEmpty }
  }

  /// The folders, each with and without its role words.
  var folderNames: Set<[String]> { Set(folders + foldersWithoutRoleWords) }

  /// The folders without numbers and the hex digits of hashes or UUIDs: equal for the folders of all patients.
  var foldersWithoutIDs: [[String]] {
    folders.map { words in
      guard words.contains(where: Self.isNumber) else { return words }
      return words.filter { !$0.allSatisfy(\.isHexDigit) }
    }
  }

  /// Returns the last word of `key` that is not a number, ignoring its first `count` words.
  func lastWord(after count: Int) -> String? {
    key.dropFirst(count).last { !Self.isNumber($0) }
  }

  static func isNumber(_ word: String) -> Bool {
    word.first?.isNumber == true
  }

  private static func isMaskWord(_ word: String) -> Bool {
    maskWords.contains(word) || word.hasSuffix("mask") || word.hasSuffix("masks")
  }

  static func isRoleWord(_ word: String) -> Bool {
    isMaskWord(word) || otherRoleWords.contains(word)
  }

  /// Returns the runs of letters and the runs of digits, in lower case.
  private static func words(in text: Substring) -> [String] {
    text.lowercased().split { !$0.isLetter && !$0.isNumber }.flatMap { run -> [String] in
      let breaks = run.indices.dropFirst().filter { run[$0].isNumber != run[run.index(before: $0)].isNumber }
      return zip([run.startIndex] + breaks, breaks + [run.endIndex]).map { String(run[$0..<$1]) }
    }
  }
}
