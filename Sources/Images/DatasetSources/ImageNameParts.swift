import Images

/// The parts of an image's path that can name a patient or a series.
package struct ImageNameParts {
  /// The number of folders, without the folder of the class.
  private let folderCount: Int

  /// The letters and digits between other characters, in lower case. A folder is one part.
  private var parts: [String]

  /// Words before a patient's or series' number, those that comprise most images first, by groups of spellings.
  package static let words = [
    ["patient", "pat", "pt"], ["subject", "subj", "sub"], ["person", "participant", "donor", "volunteer"], ["case"],
    ["animal", "mouse", "rat"], ["specimen", "biopsy"], ["study"], ["session"], ["video", "vid", "clip", "movie"],
    ["series", "sequence", "seq"], ["slide"], ["track"],
  ]

  package init(path: String, className: String) {
    var components = path.split(separator: "/").map(String.init)
    let file = components.popLast() ?? ""
    if let index = components.firstIndex(of: className) { components.remove(at: index) }
    let folders = components.filter { DatasetSplit(name: $0) == nil }
    folderCount = folders.count
    let stem = ImageFileName(file).stem
    parts = folders.map { $0.lowercased() } + stem.lowercased().split { !$0.isLetter && !$0.isNumber }.map(String.init)
  }

  /// The number after one of some words, as in `patient07` and `patient_07`; `nil` if there is none.
  package func number(after words: [String]) -> String? {
    for (index, part) in parts.enumerated() {
      guard let word = words.first(where: part.hasPrefix) else { continue }
      let rest = part.dropFirst(word.count).drop { !$0.isLetter && !$0.isNumber }
      if rest.first?.isNumber == true { return String(rest) }
      if rest.isEmpty, index + 1 < parts.count, parts[index + 1].first?.isNumber == true { return parts[index + 1] }
    }
    return nil
  }

  /// Whether a word such as `patient` is followed by a number.
  var namesPatient: Bool { Self.words.contains { number(after: $0) != nil } }

  /// Whether a folder has the name of a patient, such as `patient07`, `p07` or `007`, rather than the name of a class.
  static func isPatient(folder: Substring) -> Bool {
    let number = folder.drop { !$0.isNumber }
    let prefixLength = folder.count - number.count
    let isNumbered = prefixLength <= 2 && number.count > 1 && number.allSatisfy(\.isNumber)
    return ImageNameParts(path: String(folder), className: "").namesPatient || isNumbered
  }

  package var numbers: [String] { parts.filter { $0.contains(where: \.isNumber) } }

  /// A key that is equal for names that differ only in their letters and digits.
  package var form: String {
    let kinds = parts.map { part -> String in
      if part.allSatisfy(\.isNumber) { return "0" }
      return part.contains(where: \.isNumber) ? "a0" : "a"
    }
    return "\(folderCount)" + kinds.joined(separator: "-")
  }
}
