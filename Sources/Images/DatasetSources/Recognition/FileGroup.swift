/// Files whose paths differ only in the part that identifies an image, such as all files `*_tumor.png` in a folder.
struct FileGroup {
  /// The words and numbers in the name of a file or a folder.
  private typealias Words = [String]

  /// What the files of a group have in common.
  private struct Signature: Hashable {
    var folders: [Words]

    /// The words such as `mask` and `img` in the file name.
    var roleWords: Words

    var suffix: Suffix?
    var fileExtension: String
  }

  /// The text that a name adds to the name of another file: a word in `7_tumor`, and a number in `7_1`.
  private enum Suffix: Hashable {
    case word(String)
    case number
  }

  /// The maximum number of distinct subfolders in a folder. More are treated as patients, and form a single group.
  private static let maxSubfolders = 12

  /// The indices of the paths; never empty.
  let members: [Int]

  /// The path of the first member, which stands for all.
  let path: PathWords

  /// Returns the groups whose names suggest masks, ordered by their first files. Either their paths have a word such as
  /// `mask`, or at least half of their names repeat or extend the name of another file.
  static func maskCandidates(among paths: [PathWords]) -> [FileGroup] {
    let fileCounts = Dictionary(grouping: paths, by: \.key).mapValues(\.count)
    // The base of `7_tumor` is `7`, if there is such a file.
    let bases = paths.map { path in path.keyPrefixes.first { fileCounts[$0] != nil } }
    return groups(of: paths, bases: bases).filter { group in
      let pairableCount = group.members.count { bases[$0] != nil || fileCounts[paths[$0].key] != 1 }
      return group.path.mentionsMask || 2 * pairableCount >= group.members.count
    }
  }

  private static func groups(of paths: [PathWords], bases: [Words?]) -> [FileGroup] {
    let folders = folderPatterns(of: paths)
    let suffixes = suffixes(of: paths, bases: bases)
    let membersBySignature = Dictionary(grouping: paths.indices) { index in
      Signature(
        folders: folders[index], roleWords: paths[index].name.filter(PathWords.isRoleWord), suffix: suffixes[index],
        fileExtension: paths[index].fileExtension)
    }
    return membersBySignature.values.sorted { $0[0] < $1[0] }.map { FileGroup(members: $0, path: paths[$0[0]]) }
  }

  /// Returns the suffix that each name adds to its base, the name of another file.
  private static func suffixes(of paths: [PathWords], bases: [Words?]) -> [Suffix?] {
    let suffixes = zip(paths, bases).map { path, base -> Suffix? in
      guard let base else { return nil }
      return path.lastWord(after: base.count).map(Suffix.word) ?? .number
    }
    // `8_tumor` has the same suffix as `7_tumor`, even if its base, the image `8`, is missing.
    let known = Set(suffixes)
    return zip(paths, suffixes).map { path, suffix in
      guard suffix == nil, let word = path.lastWord(after: 1), known.contains(.word(word)) else { return suffix }
      return .word(word)
    }
  }

  /// Returns the folders of each path without the words that identify a patient. `case7/masks` gives `case/masks`, and
  /// `smith_masks` gives `masks` if it has many sibling folders.
  private static func folderPatterns(of paths: [PathWords]) -> [[Words]] {
    let patterns = paths.map(\.foldersWithoutIDs)
    var subfoldersByParent: [ArraySlice<Words>: Set<Words>] = [:]
    for folders in patterns {
      for (level, name) in folders.enumerated() {
        subfoldersByParent[folders[..<level], default: []].insert(name)
      }
    }
    return patterns.map { folders in
      folders.enumerated().map { level, name in
        let isPatient = subfoldersByParent[folders[..<level], default: []].count > maxSubfolders
        return isPatient ? name.filter(PathWords.isRoleWord) : name
      }
    }
  }
}
