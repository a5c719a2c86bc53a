/// Tells masks from images by their pixels, and pairs them by their names.
///
/// Files are divided into series of the same kind, such as all files `*_tumor.png` in a folder, and a few files of each
/// series are read. A series consists of masks if these look like masks, and if its paths have a word such as `mask`,
/// or its files belong to images that do not look like masks. Thus digits and silhouettes remain images.
struct MaskFinder {
  /// What the files of a series have in common. Their paths differ only in the part that names an image.
  private struct SeriesKey: Hashable {
    var folders: [[String]]
    var roles: [String]
    var ending: String?
    var fileExtension: String
  }

  private static let sampleSize = 8

  /// The number of files that are read in all. If there are many series, fewer files of each are read.
  private static let totalSampleSize = 48

  /// The maximum number of different folder names at one level. If there are more, they are patient folders, which do
  /// not divide series.
  private static let maxKindsOfFolders = 12

  /// The fraction of a series that must belong to images if its paths have no word such as `mask`.
  private static let minPairedFraction = 0.8

  private let files: [ImageFile]
  private let paths: [PathWords]

  /// - Parameter classes: the names of folders that are classes, whatever their images look like.
  static func masks(among files: [ImageFile], classes: [String] = []) -> FoundMasks {
    let finder = MaskFinder(files: files, paths: files.map { PathWords($0.path) })
    return finder.pair(finder.maskSeries(), classes: classes)
  }

  /// The indices of the files in each series of masks.
  private func maskSeries() -> [[Int]] {
    var named: [[Int]] = []
    var unnamed: [(indices: [Int], isBlank: Bool)] = []
    let candidates = candidateSeries()
    let sampleSize = min(max(Self.totalSampleSize / max(candidates.count, 1), 1), Self.sampleSize)
    for series in candidates {
      let mentionsMask = paths[series[0]].mentionsMask
      let content = content(of: series.evenSample(of: sampleSize))
      guard content != .photograph else { continue }
      if mentionsMask {
        named.append(series)
      } else {
        unnamed.append((series, content == .blank))
      }
    }
    guard !unnamed.isEmpty else { return named }
    let pairing = pairing(without: named + unnamed.map(\.indices))
    let paired = unnamed.filter { belongsToPhotographs($0.indices, pairing) }
    // Blank files count as masks only if there are other masks, as when healthy patients have blank masks and the
    // others have tumor masks.
    guard !named.isEmpty || paired.contains(where: { !$0.isBlank }) else { return [] }
    return named + paired.map(\.indices)
  }

  /// Returns the indices of the files in each series whose paths allow for masks, in the order of their first files.
  private func candidateSeries() -> [[Int]] {
    let keyCounts = Dictionary(grouping: paths, by: \.key).mapValues(\.count)
    // The last word by which a name is longer than another one: `tumor` for `7_tumor` beside `7`, empty for `7_1`.
    let endings = paths.map { path -> String? in
      guard let shorter = path.shorterKeys.first(where: { keyCounts[$0] != nil }) else { return nil }
      return path.key.dropFirst(shorter.count).last { !PathWords.isNumber($0) } ?? ""
    }
    let knownEndings = Set(endings.compactMap(\.self))
    let folders = folderPatterns
    let series = Dictionary(grouping: paths.indices) { index -> SeriesKey in
      let path = paths[index]
      // `8_tumor` is in the series of `7_tumor`, even if the image `8` is missing.
      let lastWord = path.key.dropFirst().last { !PathWords.isNumber($0) }
      let ending = endings[index] ?? lastWord.flatMap { knownEndings.contains($0) ? $0 : nil }
      return SeriesKey(folders: folders[index], roles: path.roles, ending: ending, fileExtension: path.fileExtension)
    }
    return series.values.sorted { $0[0] < $1[0] }.filter { indices in
      // A namesake shares its name, or the beginning of it, with another file.
      let namesakeCount = indices.count { endings[$0] != nil || keyCounts[paths[$0].key] != 1 }
      return paths[indices[0]].mentionsMask || 2 * namesakeCount >= indices.count
    }
  }

  /// The words of the folders in each path. Of a patient folder, only words that name a role, such as `mask`, remain.
  private var folderPatterns: [[[String]]] {
    let patterns = paths.map(\.folderPattern)
    var names: [[[String]]: Set<[String]>] = [:]
    for pattern in patterns {
      for level in pattern.indices {
        names[Array(pattern[..<level]), default: []].insert(pattern[level])
      }
    }
    return patterns.map { pattern in
      pattern.indices.map { level in
        let isPatient = names[Array(pattern[..<level]), default: []].count > Self.maxKindsOfFolders
        return isPatient ? pattern[level].filter(PathWords.isRole) : pattern[level]
      }
    }
  }

  /// Returns the kind of content that a sample of files shows. The result is `photograph` if any file is a photograph,
  /// or if no file is readable.
  private func content(of indices: [Int]) -> FileAppearance.Content {
    var contents: Set<FileAppearance.Content> = []
    for index in indices {
      guard let content = FileAppearance(files[index].pixels)?.content else { continue }
      guard content != .photograph else { return .photograph }
      contents.insert(content)
    }
    guard !contents.isEmpty else { return .photograph }
    return contents.contains(.mask) ? .mask : .blank
  }

  private func belongsToPhotographs(_ indices: [Int], _ pairing: MaskPairing) -> Bool {
    let pairs = indices.compactMap { mask in pairing.image(ofMask: mask).map { (mask: mask, image: $0) } }
    guard Double(pairs.count) >= Self.minPairedFraction * Double(indices.count) else { return false }
    return pairs.evenSample(of: Self.sampleSize).contains { pair in
      guard let image = FileAppearance(files[pair.image].pixels), image.content == .photograph else { return false }
      return FileAppearance(files[pair.mask].pixels)?.hasShape(of: image) == true
    }
  }

  private func pairing(without masks: [[Int]]) -> MaskPairing {
    let maskIndices = Set(masks.joined())
    return MaskPairing(paths, images: files.indices.lazy.filter { !maskIndices.contains($0) })
  }

  private func pair(_ candidates: [[Int]], classes: [String]) -> FoundMasks {
    var found = FoundMasks()
    guard !candidates.isEmpty else { return found }
    let series = removingClasses(classes, from: candidates)
    // If there are no other files, the masks themselves are to be classified.
    guard series.joined().count < files.count else { return found }
    let pairing = pairing(without: series)
    // Exports of CVAT and Pascal VOC repeat the masks of classes with a color per object.
    let hasClassMasks = series.contains { paths[$0[0]].folders.contains(["segmentationclass"]) }
    for indices in series {
      let isRepeated = hasClassMasks && paths[indices[0]].folders.contains(["segmentationobject"])
      found.addSeries(
        indices.map { index in
          let image = isRepeated ? nil : pairing.image(ofMask: index)
          return (mask: files[index], image: image.map { files[$0] })
        })
    }
    return found
  }

  /// Removes the series without which the folder of a class would have no images.
  private func removingClasses(_ classes: [String], from series: [[Int]]) -> [[Int]] {
    func folders(_ index: Int) -> [String] {
      files[index].path.split(separator: "/").dropLast().map(String.init)
    }

    let maskIndices = Set(series.joined())
    let imageFolders = files.indices.filter { !maskIndices.contains($0) }.flatMap(folders)
    let emptied = Set(classes).subtracting(imageFolders)
    return series.filter { emptied.isDisjoint(with: folders($0[0])) }
  }
}
