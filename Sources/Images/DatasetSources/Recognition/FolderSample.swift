import Foundation

/// The images of a folder from which patterns are inferred, with their masks. They are all at the same depth.
struct FolderSample {
  struct Image {
    let scan: Scan
    var maskPaths: [String]

    var path: String { scan.globPath }
    var folder: String { scan.path.parentFolder }
  }

  /// The minimum number of images. Fewer paths show no pattern.
  private static let minImages = 6

  /// Large folders are sampled in contiguous blocks of this size, so that the files of a patient stay together.
  private static let blockSize = 40
  private static let maxBlocks = 100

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
    if 2 * unpairedMasks.count > found.paths.count {
      pairByWords(scans.filter { found.unpairedPaths.contains($0.name) })
    }
    removeFoldersWithoutMasks()
    removeOutlierFolders()
    images = images.withMostCommonDepth(of: \.scan.path)
    guard images.count >= Self.minImages else { return nil }
    let blockStarts = Array(stride(from: 0, to: images.count, by: Self.blockSize)).evenSample(of: Self.maxBlocks)
    images = blockStarts.flatMap { images[$0...].prefix(Self.blockSize) }
  }

  private static func scans(of files: [String], in url: URL) -> [Scan] {
    let scans = Scans(files, in: url).images
    // Many non-DICOM images per series are probably masks of single slices, so the series are split into slices.
    let nonDICOMCount = scans.count { !$0.pixels.isVolume && !$0.pixels.isDICOM }
    guard nonDICOMCount > 3 * scans.count(where: { $0.paths.count > 1 }) else { return scans }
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
    let folders = Set(paired.withMostCommonDepth(of: \.scan.path).map(\.folder))
    images.removeAll { !folders.contains($0.folder) }
  }

  /// Removes the figures and examples that a downloaded dataset has next to the folder with nearly all images.
  private mutating func removeOutlierFolders() {
    let paths = images.map(\.scan.path)
    let level = depth(of: paths.reduce(paths.first ?? "") { $0.commonPrefix(with: $1) })
    let outerFolders = paths.map { $0.split(separator: "/")[level] }
    let imagesByFolder = Dictionary(grouping: zip(outerFolders, images), by: \.0).mapValues { $0.map(\.1) }
    let largest = imagesByFolder.values.max { $0.count < $1.count } ?? []
    let areOthersRare = (images.count - largest.count) * PatternProposal.minImagesPerOutlier < images.count
    let depths = Set(largest.map { depth(of: $0.scan.path) })
    if areOthersRare, paths.contains(where: { !depths.contains(depth(of: $0)) }) {
      images = largest
    } else if largest.count > PatternProposal.minImagesPerOutlier * SplitFractions.minFolds {
      // Outliers that are too small to be a class would only distort the pattern.
      let largeFolders = imagesByFolder.filter { $0.value.count >= SplitFractions.minFolds }.keys
      images = zip(outerFolders, images).filter { largeFolders.contains($0.0) }.map(\.1)
    }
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
