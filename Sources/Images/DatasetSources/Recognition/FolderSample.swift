import Foundation

/// The images of a folder from which patterns are inferred, with their masks. They are all at the same depth.
struct FolderSample {
  struct Image {
    let scan: Scan
    var maskPaths: [String]
  }

  /// The minimum number of images. Fewer paths show no pattern.
  private static let minImages = 6

  /// Large folders are sampled in contiguous blocks of this size, so that the files of a patient stay together.
  private static let blockSize = 40
  private static let maxBlocks = 100

  /// With more plain (2D, non-DICOM) images per series than this, they are probably masks of single slices.
  private static let maxPlainImagesPerSeries = 3

  private(set) var images: [Image]

  /// The paths of the masks whose names match no image.
  let unpairedMasks: [String]

  /// Fails if there are too few images.
  init?(_ files: [String], in url: URL) {
    let scans = Self.scans(of: files, in: url)
    let found = MaskFinder.masks(among: scans)
    images = scans.filter { !found.paths.contains($0.name) }.map { scan in
      let masks = scan.segmentations + found.masksByImage[scan.pixels, default: []]
      return Image(scan: scan, maskPaths: masks.map(\.globPath))
    }
    unpairedMasks = found.unpairedPaths.sorted()
    let areMostUnpaired = 2 * unpairedMasks.count > found.paths.count
    if areMostUnpaired { pairByWords(scans.filter { found.unpairedPaths.contains($0.name) }) }
    removeFoldersWithoutMasks()
    removeOutlierFolders()
    images = images.withMostCommonDepth(of: \.scan.path)
    guard images.count >= Self.minImages else { return nil }
    let blockStarts = Array(stride(from: 0, to: images.count, by: Self.blockSize)).evenlySpacedSample(
      of: Self.maxBlocks)
    images = blockStarts.flatMap { images[$0...].prefix(Self.blockSize) }
  }

  /// Groups the files into images and volumes. Series stay single slices if these seem to have their own masks.
  private static func scans(of files: [String], in url: URL) -> [Scan] {
    let scans = Scans(files, in: url).images
    let plainCount = scans.count { !$0.pixels.isVolume && !$0.pixels.isDICOM }
    guard plainCount > Self.maxPlainImagesPerSeries * scans.count(where: { $0.paths.count > 1 }) else { return scans }
    return scans.flatMap { scan in
      guard case .series(let urls) = scan.pixels else { return [scan] }
      return zip(scan.paths, urls).map { Scan(path: $0, pixels: .image($1)) }
    }
  }

  /// Pairs masks whose file names match no image by the words that their paths share, such as a patient's folder.
  private mutating func pairByWords(_ masks: [Scan]) {
    let pairing = WordPairing(images: images.map(\.scan.name))
    for mask in masks {
      guard let index = pairing.image(ofMask: mask.name) else { continue }
      if mask.pixels.canBeMask(of: images[index].scan.pixels) { images[index].maskPaths.append(mask.globPath) }
    }
  }

  /// Keeps only the folders in which some images have masks, if there are enough such images.
  private mutating func removeFoldersWithoutMasks() {
    let paired = images.filter { !$0.maskPaths.isEmpty }
    guard paired.count >= Self.minImages else { return }
    let folders = Set(paired.withMostCommonDepth(of: \.scan.path).map(\.scan.path.parentFolder))
    images.removeAll { !folders.contains($0.scan.path.parentFolder) }
  }

  /// Removes the figures and examples that a downloaded dataset has in top-level folders next to its images.
  private mutating func removeOutlierFolders() {
    let level = depth(of: images.reduce(images.first?.scan.path ?? "") { $0.commonPrefix(with: $1.scan.path) })
    let folders = Dictionary(grouping: images) { $0.scan.path.split(separator: "/")[level] }.values
    let largest = folders.max { $0.count < $1.count } ?? []
    if isOnlyDataFolder(largest) {
      images = largest
    } else if largest.count > PatternProposal.outlierSizeRatio * FieldValues.minClassSize {
      // Next to so large a folder, those that are too small to be a class are outliers.
      let outliers = Set(folders.filter { $0.count < FieldValues.minClassSize }.joined().map(\.scan.path))
      images.removeAll { outliers.contains($0.scan.path) }
    }
  }

  /// Whether a folder has nearly all images, and some of the others are at a depth at which it has none.
  private func isOnlyDataFolder(_ folder: [Image]) -> Bool {
    let areOthersRare = (images.count - folder.count) * PatternProposal.outlierSizeRatio < images.count
    let depths = Set(folder.map { depth(of: $0.scan.path) })
    return areOthersRare && images.contains { !depths.contains(depth(of: $0.scan.path)) }
  }
}

private func depth(of path: String) -> Int {
  path.count { $0 == "/" }
}

extension Array {
  /// Returns the elements whose paths have the most common number of folders. In a tie, deeper paths are preferred.
  func withMostCommonDepth(of path: (Element) -> String) -> [Element] {
    let groups = Dictionary(grouping: self) { depth(of: path($0)) }
    return groups.max { ($0.value.count, $0.key) < ($1.value.count, $1.key) }?.value ?? []
  }
}
