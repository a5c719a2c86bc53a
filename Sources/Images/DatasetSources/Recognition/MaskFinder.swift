/// Distinguishes masks from images by their pixels, and pairs them by their names.
///
/// Files are divided into groups of similar names, such as all files `*_tumor.png` in a folder, and a few files of each
/// group are read. A group consists of masks if these look like masks, and either its paths have a word such as `mask`
/// or its files pair with real images. The second condition keeps MNIST-like images from being treated as masks.
struct MaskFinder {
  /// The words in the name of a file or a folder.
  private typealias Words = [String]

  /// Similarly named files.
  private struct Group {
    /// The indices in `files`; never empty.
    let members: [Int]

    /// The path of the first member, which stands for all.
    let path: PathWords
  }

  /// What the files of a group have in common. Their paths differ only in the part that identifies an image.
  private struct GroupKey: Hashable {
    var folders: [Words]
    var typeWords: [String]
    var suffix: String?
    var fileExtension: String
  }

  private static let maxSampleSize = 8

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
    let groups = finder.maskGroups()
    return groups.isEmpty ? FoundMasks() : finder.pair(groups, classes: classes)
  }

  /// Returns the groups that consist of masks.
  private func maskGroups() -> [Group] {
    let candidates = candidateGroups()
    let sampleSize = min(max(Self.totalSampleSize / max(candidates.count, 1), 1), Self.maxSampleSize)
    let sampled = candidates.map { (group: $0, content: content(of: $0.members.evenlySpacedSample(of: sampleSize))) }
    let maskLike = sampled.filter { $0.content != .image }
    let withKeyword = maskLike.map(\.group).filter(\.path.mentionsMask)
    guard withKeyword.count < maskLike.count else { return withKeyword }
    let pairing = MaskPairing(paths, images: images(besides: maskLike.map(\.group)))
    let paired = maskLike.filter { !$0.group.path.mentionsMask && pairsWithImages($0.group, using: pairing) }
    // Blank files count as masks only if there are other masks, as with healthy patients in a dataset of tumors.
    guard !withKeyword.isEmpty || paired.contains(where: { $0.content != .blank }) else { return [] }
    return withKeyword + paired.map(\.group)
  }

  /// Returns the groups with a word such as `mask`, or in which at least half of the names equal or extend the name of
  /// another file, as the name of a mask does. They are ordered by their first files.
  private func candidateGroups() -> [Group] {
    let keyCounts = Dictionary(grouping: paths, by: \.key).mapValues(\.count)
    let extendedKeys = paths.map { path in path.keyPrefixes.first { keyCounts[$0] != nil } }
    return groups(extendedKeys: extendedKeys).filter { group in
      let pairableCount = group.members.count { extendedKeys[$0] != nil || keyCounts[paths[$0].key] != 1 }
      return group.path.mentionsMask || 2 * pairableCount >= group.members.count
    }
  }

  /// - Parameter extendedKeys: for each file, the key of another that its name extends, such as `7` for `7_tumor`.
  private func groups(extendedKeys: [Words?]) -> [Group] {
    // The last word that a name adds to the other name: `tumor` for `7_tumor`, and empty for `7_1`.
    let suffixes = zip(paths, extendedKeys).map { path, key in key.map { path.lastWord(after: $0.count) ?? "" } }
    let knownSuffixes = Set(suffixes.compactMap(\.self))
    let folders = folderPatterns
    let membersByKey = Dictionary(grouping: paths.indices) { index -> GroupKey in
      let path = paths[index]
      // `8_tumor` is in the group of `7_tumor`, even if the image `8` is missing.
      let suffix = suffixes[index] ?? path.lastWord(after: 1).flatMap { knownSuffixes.contains($0) ? $0 : nil }
      let typeWords = path.name.filter(PathWords.isTypeWord)
      return GroupKey(folders: folders[index], typeWords: typeWords, suffix: suffix, fileExtension: path.fileExtension)
    }
    return membersByKey.values.sorted { $0[0] < $1[0] }.map { Group(members: $0, path: paths[$0[0]]) }
  }

  /// The words of each path's folders. At a level with many names, presumably patients, only type words remain.
  private var folderPatterns: [[Words]] {
    let patterns = paths.map(\.foldersWithoutIDs)
    let prefixes = Set(patterns.flatMap { pattern in pattern.indices.map { Array(pattern[...$0]) } })
    let childrenByParent = Dictionary(grouping: prefixes) { Array($0.dropLast()) }
    return patterns.map { pattern in
      pattern.indices.map { level in
        let isPatient = childrenByParent[Array(pattern[..<level]), default: []].count > Self.maxFolderNames
        return isPatient ? pattern[level].filter(PathWords.isTypeWord) : pattern[level]
      }
    }
  }

  /// Returns the content of a sample of files: `image` if any of them is not a mask, or if none is readable.
  private func content(of indices: [Int]) -> FileAppearance.Content {
    var result: FileAppearance.Content?
    for index in indices {
      let content = FileAppearance(files[index].pixels)?.content
      if content == .image { return .image }
      if result != .mask { result = content ?? result }
    }
    return result ?? .image
  }

  /// Whether most files of a group pair with other files, and a sampled partner is an image of the same aspect ratio.
  private func pairsWithImages(_ group: Group, using pairing: MaskPairing) -> Bool {
    let pairs = group.members.compactMap { mask in pairing.image(ofMask: mask).map { (mask: mask, image: $0) } }
    guard Double(pairs.count) >= Self.minPairedFraction * Double(group.members.count) else { return false }
    return pairs.evenlySpacedSample(of: Self.maxSampleSize).contains { pair in
      guard let image = FileAppearance(files[pair.image].pixels), image.content == .image else { return false }
      return FileAppearance(files[pair.mask].pixels)?.hasAspectRatio(of: image) == true
    }
  }

  /// Returns the indices of the files that are in none of the groups.
  private func images(besides masks: [Group]) -> [Int] {
    Set(files.indices).subtracting(masks.flatMap(\.members)).sorted()
  }

  private func pair(_ candidates: [Group], classes: [String]) -> FoundMasks {
    var found = FoundMasks()
    let groups = excludingClassFolders(classes, from: candidates)
    let others = images(besides: groups)
    // If there are no other files, the masks themselves are to be classified.
    guard !others.isEmpty else { return found }
    let pairing = MaskPairing(paths, images: others)
    // Exports of CVAT and Pascal VOC have instance masks in addition to the semantic masks.
    let hasSemanticMasks = groups.contains { $0.path.folders.contains(["segmentationclass"]) }
    for group in groups {
      let isInstanceMask = hasSemanticMasks && group.path.folders.contains(["segmentationobject"])
      let images = group.members.map { isInstanceMask ? nil : pairing.image(ofMask: $0) }
      found.addGroup(zip(group.members, images).map { mask, image in (files[mask], image.map { files[$0] }) })
    }
    return found
  }

  /// Removes the mask-like groups in class folders that have no other files, since they must be the class's images.
  private func excludingClassFolders(_ classes: [String], from groups: [Group]) -> [Group] {
    let folders = files.map { $0.name.parentFolder.split(separator: "/").map(String.init) }
    let classesWithoutImages = Set(classes).subtracting(images(besides: groups).flatMap { folders[$0] })
    return groups.filter { classesWithoutImages.isDisjoint(with: folders[$0.members[0]]) }
  }
}
