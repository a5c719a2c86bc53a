/// Distinguishes masks from images by their pixels, and pairs them by their names.
///
/// Files are divided into groups of similar names, such as all files `*_tumor.png` in a folder, and a few files of each
/// group are read. A group consists of masks if these look like masks, and either its paths have a word such as `mask`
/// or its files pair with real images. The second condition keeps MNIST-like images from being treated as masks.
struct MaskFinder {
  /// The words in the name of a folder.
  private typealias Words = [String]

  /// The indices in `files` of similarly named files. It is never empty, and its first file represents it.
  private typealias Group = [Int]

  /// What the files of a group have in common. Their paths differ only in the part that identifies an image.
  private struct GroupKey: Hashable {
    var folders: [Words]
    var stopWords: [String]
    var suffix: String?
    var fileExtension: String
  }

  private static let sampleSize = 8

  /// The number of files that are read in total. If there are many groups, fewer files of each are read.
  private static let totalSampleSize = 48

  /// The maximum number of distinct folder names at one level. More are treated as patients, and form a single group.
  private static let maxFolderNames = 12

  /// The fraction of a group that must pair with images if its paths have no word such as `mask`.
  private static let minPairedFraction = 0.8

  private let files: [Scan]
  private let paths: [PathWords]

  /// - Parameter classes: the names of folders that are classes, whatever their images look like.
  static func masks(among files: [Scan], classes: [String] = []) -> FoundMasks {
    let finder = MaskFinder(files: files, paths: files.map { PathWords($0.name) })
    return finder.pair(finder.maskGroups(), classes: classes)
  }

  /// Returns the groups that consist of masks.
  private func maskGroups() -> [Group] {
    let candidates = candidateGroups()
    let sampleSize = min(max(Self.totalSampleSize / max(candidates.count, 1), 1), Self.sampleSize)
    let sampled = candidates.map { (indices: $0, content: content(of: $0.evenSample(of: sampleSize))) }
    let maskLike = sampled.filter { $0.content != .image }
    let withKeyword = maskLike.map(\.indices).filter { paths[$0[0]].mentionsMask }
    let withoutKeyword = maskLike.filter { !paths[$0.indices[0]].mentionsMask }
    guard !withoutKeyword.isEmpty else { return withKeyword }
    let pairing = pairing(without: maskLike.map(\.indices))
    let paired = withoutKeyword.filter { pairsWithImages($0.indices, pairing) }
    // Blank files count as masks only if there are other masks, as with healthy patients in a dataset of tumors.
    guard !withKeyword.isEmpty || paired.contains(where: { $0.content != .blank }) else { return [] }
    return withKeyword + paired.map(\.indices)
  }

  /// Returns the groups whose paths could be those of masks, ordered by first file.
  private func candidateGroups() -> [Group] {
    let keyCounts = Dictionary(grouping: paths, by: \.key).mapValues(\.count)
    // The suffix that a name adds to another file's name: `tumor` for `7_tumor` and `7`, empty for `7_1`, else `nil`.
    let suffixes = paths.map { path -> String? in
      guard let shorter = path.keyPrefixes.first(where: { keyCounts[$0] != nil }) else { return nil }
      return path.key.dropFirst(shorter.count).last { !PathWords.isNumber($0) } ?? ""
    }
    let knownSuffixes = Set(suffixes.compactMap(\.self))
    let folders = folderPatterns
    let groups = Dictionary(grouping: paths.indices) { index -> GroupKey in
      let path = paths[index]
      // `8_tumor` is in the group of `7_tumor`, even if the image `8` is missing.
      let lastWord = path.key.dropFirst().last { !PathWords.isNumber($0) }
      let suffix = suffixes[index] ?? lastWord.flatMap { knownSuffixes.contains($0) ? $0 : nil }
      return GroupKey(
        folders: folders[index], stopWords: path.name.filter(PathWords.isStopWord), suffix: suffix,
        fileExtension: path.fileExtension)
    }
    return groups.values.sorted { $0[0] < $1[0] }.filter { indices in
      // The name of a mask equals or extends the name of another file.
      let pairableCount = indices.count { suffixes[$0] != nil || keyCounts[paths[$0].key] != 1 }
      return paths[indices[0]].mentionsMask || 2 * pairableCount >= indices.count
    }
  }

  /// The words of each path's folders. At a level with many names, presumably patients, only stop words remain.
  private var folderPatterns: [[Words]] {
    let patterns = paths.map(\.foldersWithoutIDs)
    var namesByParent: [[Words]: Set<Words>] = [:]
    for pattern in patterns {
      for level in pattern.indices {
        namesByParent[Array(pattern[..<level]), default: []].insert(pattern[level])
      }
    }
    return patterns.map { pattern in
      pattern.indices.map { level in
        let isPatient = namesByParent[Array(pattern[..<level]), default: []].count > Self.maxFolderNames
        return isPatient ? pattern[level].filter(PathWords.isStopWord) : pattern[level]
      }
    }
  }

  /// Returns the content of a sample of files: `image` if any of them is not a mask, or if none is readable.
  private func content(of indices: [Int]) -> FileAppearance.Content {
    var contents: [FileAppearance.Content] = []
    for index in indices where contents.last != .image {
      if let appearance = FileAppearance(files[index].pixels) { contents.append(appearance.content) }
    }
    return contents.max() ?? .image
  }

  /// Whether most files of a group pair with other files, and a sampled partner is an image of the same aspect ratio.
  private func pairsWithImages(_ indices: [Int], _ pairing: MaskPairing) -> Bool {
    let pairs = indices.compactMap { mask in pairing.image(ofMask: mask).map { (mask: mask, image: $0) } }
    guard Double(pairs.count) >= Self.minPairedFraction * Double(indices.count) else { return false }
    return pairs.evenSample(of: Self.sampleSize).contains { pair in
      guard let image = FileAppearance(files[pair.image].pixels), image.content == .image else { return false }
      return FileAppearance(files[pair.mask].pixels)?.hasAspectRatio(of: image) == true
    }
  }

  private func pairing(without masks: [Group]) -> MaskPairing {
    let maskIndices = Set(masks.joined())
    return MaskPairing(paths, images: files.indices.lazy.filter { !maskIndices.contains($0) })
  }

  private func pair(_ candidates: [Group], classes: [String]) -> FoundMasks {
    var found = FoundMasks()
    guard !candidates.isEmpty else { return found }
    let groups = removingClasses(classes, from: candidates)
    // If there are no other files, the masks themselves are to be classified.
    guard groups.joined().count < files.count else { return found }
    let pairing = pairing(without: groups)
    // Exports of CVAT and Pascal VOC repeat the masks of classes with a color per object.
    let hasClassMasks = groups.contains { paths[$0[0]].folders.contains(["segmentationclass"]) }
    for indices in groups {
      let isInstanceMask = hasClassMasks && paths[indices[0]].folders.contains(["segmentationobject"])
      let images = indices.map { isInstanceMask ? nil : pairing.image(ofMask: $0) }
      found.addGroup(zip(indices, images).map { mask, image in (files[mask], image.map { files[$0] }) })
    }
    return found
  }

  /// Removes the mask-like groups in class folders that have no other files, since they must be the class's images.
  private func removingClasses(_ classes: [String], from groups: [Group]) -> [Group] {
    let folders = files.map { $0.name.parentFolder.split(separator: "/").map(String.init) }
    let maskIndices = Set(groups.joined())
    let imageFolders = files.indices.filter { !maskIndices.contains($0) }.flatMap { folders[$0] }
    let classesWithoutImages = Set(classes).subtracting(imageFolders)
    return groups.filter { classesWithoutImages.isDisjoint(with: folders[$0[0]]) }
  }
}
