import Foundation

/// The images of a folder from which patterns are inferred, with their masks. They are all at the same depth.
package struct FolderSample {
  struct Image {
    let file: ImageFile
    var maskPaths: [String]
  }

  /// A folder is an outlier, such as the figures of a paper, if the dataset is more than this many times as large.
  package static let outlierSizeRatio = 50

  /// The minimum number of images. Fewer paths show no pattern.
  private static let minImages = 6

  /// Large folders are sampled in contiguous blocks of this size, so that the files of a patient stay together.
  private static let blockSize = 40
  private static let maxBlocks = 100

  /// With more files such as PNGs per DICOM series than this, they are probably the masks of single slices.
  private static let maxNonDICOMImagesPerSeries = 3

  private(set) var images: [Image]

  /// The paths of the masks whose file names match no image, including those that `pairByWords` has paired.
  let unpairedMasks: [String]

  /// Pairs the masks with their images, removes the images that would spoil a pattern, and samples the rest. The
  /// pairing comes first, since it shows which folders matter. Fails if too few images remain.
  init?(_ paths: [String], in url: URL) {
    let files = Self.imageFiles(among: paths, in: url)
    let found = MaskFinder.masks(among: files)
    images = files.filter { !found.paths.contains($0.name) }.map { file in
      let masks = file.segmentations + found.masksByImage[file.pixels, default: []]
      return Image(file: file, maskPaths: masks.map(\.globPath))
    }
    unpairedMasks = found.unpairedPaths.sorted()
    let areMostMasksUnpaired = unpairedMasks.count > found.paths.count / 2
    if areMostMasksUnpaired { pairByWords(files.filter { found.unpairedPaths.contains($0.name) }) }

    removeFoldersWithoutMasks()
    removeOutlierFolders()
    images = images.withMostCommonDepth(of: \.file.path)
    guard images.count >= Self.minImages else { return nil }

    let blockStarts = Array(stride(from: 0, to: images.count, by: Self.blockSize))
    images = blockStarts.evenlySpacedSample(of: Self.maxBlocks).flatMap { images[$0...].prefix(Self.blockSize) }
  }

  /// Returns the images, volumes and masks. DICOM series are split into their slices if each slice seems to have its
  /// own mask, as with `p1/1.dcm` and `p1/1_mask.png`, since a 2D mask cannot be paired with a volume.
  private static func imageFiles(among paths: [String], in url: URL) -> [ImageFile] {
    let files = GroupedImages(paths, in: url).images
    let seriesCount = files.count { $0.paths.count > 1 }
    let nonDICOMImageCount = files.count { !$0.pixels.isVolume && !$0.pixels.isDICOM }
    guard nonDICOMImageCount > maxNonDICOMImagesPerSeries * seriesCount else { return files }
    return files.flatMap { file in
      guard case .series(let urls) = file.pixels else { return [file] }
      return zip(file.paths, urls).map { ImageFile(path: $0, pixels: .image($1)) }
    }
  }

  /// Pairs masks whose file names match no image by the words that their paths share, such as a patient's folder.
  private mutating func pairByWords(_ masks: [ImageFile]) {
    let pairing = WordPairing(images: images.map(\.file.name))
    for mask in masks {
      guard let index = pairing.imageIndex(forMask: mask.name) else { continue }
      if mask.pixels.canBeMask(of: images[index].file.pixels) { images[index].maskPaths.append(mask.globPath) }
    }
  }

  /// Keeps only the folders in which some images have masks, if there are enough such images.
  private mutating func removeFoldersWithoutMasks() {
    let paired = images.filter { !$0.maskPaths.isEmpty }
    guard paired.count >= Self.minImages else { return }
    let folders = Set(paired.withMostCommonDepth(of: \.file.path).map(\.file.path.parentFolder))
    images.removeAll { !folders.contains($0.file.path.parentFolder) }
  }

  /// Removes the figures and examples that a downloaded dataset has in top-level folders next to its images.
  private mutating func removeOutlierFolders() {
    let folders = imagesByTopLevelFolder
    let largest = folders.max { $0.count < $1.count } ?? []
    if isMainImageFolder(largest) {
      images = largest
    } else if largest.count > Self.outlierSizeRatio * FieldValues.minClassSize {
      // Next to so large a folder, those that are too small to be a class are outliers.
      let outliers = Set(folders.filter { $0.count < FieldValues.minClassSize }.joined().map(\.file.path))
      images.removeAll { outliers.contains($0.file.path) }
    }
  }

  /// The images, grouped by the outermost path component that differs: `cat` and `dog` in `data/cat` and `data/dog`.
  private var imagesByTopLevelFolder: [[Image]] {
    let paths = images.map(\.file.path)
    let commonPrefix = paths.reduce(paths.first ?? "") { $0.commonPrefix(with: $1) }
    let commonDepth = depth(of: commonPrefix)
    return Array(
      Dictionary(grouping: images) { $0.file.path.split(separator: "/").dropFirst(commonDepth).first }.values)
  }

  /// Whether a folder is the dataset, as `data/cat/1.png` is next to `docs/figure.png`. It must have nearly all images.
  /// So does a dominant class, but the images of the other classes would be at the same depth as its own.
  private func isMainImageFolder(_ folder: [Image]) -> Bool {
    let areOthersRare = (images.count - folder.count) * Self.outlierSizeRatio < images.count
    let depths = Set(folder.map { depth(of: $0.file.path) })
    return areOthersRare && images.contains { !depths.contains(depth(of: $0.file.path)) }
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
