/// Distinguishes masks from images by their pixels, and pairs them by their names.
///
/// Files are divided into groups of similar names, such as all files `*_tumor.png` in a folder, and a few files of each
/// group are read. A group consists of masks if these look like masks, and either its paths have a word such as `mask`
/// or its files pair with non-mask images. The second condition keeps MNIST-like images from being treated as masks.
struct MaskFinder {
  private static let maxSampleSize = 8

  /// The budget of files to sample. If there are many groups, fewer files of each are read.
  private static let totalSampleSize = 48

  /// The fraction of a group that must pair with images if its paths have no word such as `mask`.
  private static let minPairedFraction = 0.8

  private let files: [ImageFile]
  private let paths: [PathWords]

  /// Finds the masks among some files, and the image of each.
  /// - Parameter classes: the names of class folders, whose files are kept as images if all of them look like masks.
  static func masks(among files: [ImageFile], classes: [String] = []) -> FoundMasks {
    let finder = MaskFinder(files: files, paths: files.map { PathWords($0.name) })
    let groups = finder.maskGroups()
    return groups.isEmpty ? FoundMasks() : finder.pair(groups, classes: classes)
  }

  /// Returns the groups that consist of masks.
  private func maskGroups() -> [FileGroup] {
    let candidates = FileGroup.maskCandidates(among: paths)
    let sampleSize = min(max(Self.totalSampleSize / max(candidates.count, 1), 1), Self.maxSampleSize)
    let sampled = candidates.map { (group: $0, content: content(of: $0.members.evenlySpacedSample(of: sampleSize))) }
    let maskLike = sampled.filter { $0.content != .image }
    let withKeyword = maskLike.map(\.group).filter(\.path.mentionsMask)
    guard withKeyword.count < maskLike.count else { return withKeyword }
    let pairing = MaskPairing(paths, images: indices(notIn: maskLike.map(\.group)))
    let paired = maskLike.filter { !$0.group.path.mentionsMask && pairsWithImages($0.group, using: pairing) }
    // Blank files count as masks only if there are other masks, as with healthy patients in a dataset of tumors.
    guard !withKeyword.isEmpty || paired.contains(where: { $0.content != .blank }) else { return [] }
    return withKeyword + paired.map(\.group)
  }

  /// Returns `image` if any of the files is one or none is readable, else `mask` if any is one, and else `blank`.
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
  private func pairsWithImages(_ group: FileGroup, using pairing: MaskPairing) -> Bool {
    let pairs = group.members.compactMap { mask in pairing.image(ofMask: mask).map { (mask: mask, image: $0) } }
    guard Double(pairs.count) >= Self.minPairedFraction * Double(group.members.count) else { return false }
    return pairs.evenlySpacedSample(of: Self.maxSampleSize).contains { pair in
      guard let image = FileAppearance(files[pair.image].pixels), image.content == .image else { return false }
      return FileAppearance(files[pair.mask].pixels)?.hasAspectRatio(of: image) == true
    }
  }

  /// Returns the indices of the files that are in none of the groups.
  private func indices(notIn masks: [FileGroup]) -> [Int] {
    Set(files.indices).subtracting(masks.flatMap(\.members)).sorted()
  }

  /// Pairs each mask with one of the files that are not masks.
  private func pair(_ candidates: [FileGroup], classes: [String]) -> FoundMasks {
    var found = FoundMasks()
    let groups = excludingClassFolders(classes, from: candidates)
    let others = indices(notIn: groups)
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
  private func excludingClassFolders(_ classes: [String], from groups: [FileGroup]) -> [FileGroup] {
    let folders = files.map { $0.name.parentFolder.split(separator: "/").map(String.init) }
    let classesWithoutImages = Set(classes).subtracting(indices(notIn: groups).flatMap { folders[$0] })
    return groups.filter { classesWithoutImages.isDisjoint(with: folders[$0.members[0]]) }
  }
}
