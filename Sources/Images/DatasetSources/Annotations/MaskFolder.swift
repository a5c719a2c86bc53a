import Documents
import Foundation
import Images

extension DatasetManifest {
  /// Gives each image the mask in `folder` with the same path, apart from the extension and an ending such as `_mask`.
  mutating func addMasks(in folder: String) throws {
    let url = URL(fileURLWithPath: folder)
    var files = try FileTree(below: url).visibleFiles
    // Exports of CVAT and Pascal VOC repeat these masks in `SegmentationObject`, with a color per object.
    let classMasks = files.filter { $0.split(separator: "/").dropLast().contains("SegmentationClass") }
    if !classMasks.isEmpty { files = classMasks }
    let masks = files.compactMap { path -> MaskFile? in
      let file = url.appendingPathComponent(path).standardizedFileURL
      return PixelSource(file: file).map { MaskFile(path: path, source: $0) }
    }
    guard let example = masks.first else {
      let problem = files.lazy.compactMap(ImageFileName.unsupportedFormatProblem).first
      throw DatasetError(folder, problem ?? "the folder contains no images")
    }
    let matcher = ImageMatcher(entries)
    let imageIndices = try matcher.imageIndices(for: masks.map(\.imagePaths), location: folder)

    // The masks of each index in `matcher.images`.
    var masksByImage: [Int: [MaskFile]] = [:]
    var unmatched: [MaskFile] = []
    for (mask, imageIndex) in zip(masks, imageIndices) {
      guard let imageIndex else {
        unmatched.append(mask)
        continue
      }
      // If masks are next to the images, the folder also contains the images themselves.
      if entries[matcher.images[imageIndex].entryIndices[0]].pixels != mask.source {
        masksByImage[imageIndex, default: []].append(mask)
      }
    }
    guard !masksByImage.isEmpty else {
      guard unmatched.count == masks.count else {
        throw DatasetError(folder, "the folder contains the images, but no masks such as `1_mask.png` for `1.png`")
      }
      throw DatasetError(
        folder,
        "no mask has the name of an image: the folder has \(quoted(example.path)), the dataset "
          + quoted(matcher.images.first?.name ?? "no images"))
    }
    for (imageIndex, masks) in masksByImage.sorted(by: { $0.key < $1.key }) {
      for entryIndex in matcher.images[imageIndex].entryIndices {
        let isVolume = entries[entryIndex].pixels.isVolume
        guard masks.allSatisfy({ $0.source.isVolume == isVolume }) else {
          let expected = isVolume ? "a volume like the image" : "an image file like the image"
          throw DatasetError(folder, expected: expected, found: quoted(masks[0].path))
        }
        entries[entryIndex].mask = masks.count == 1 ? .pixels(masks[0].source) : .files(masks.map(\.source))
      }
    }
    // If masks are next to the images, the manifest also lists the masks as images.
    let sources = Set(masksByImage.values.joined().map(\.source))
    entries.removeAll { sources.contains($0.pixels) }
    if let first = unmatched.first {
      notes.append(
        """
        \(unmatched.count.counted("mask")) in \(folder) without an image in the dataset, such as \(quoted(first.path)).
        """
      )
    }
  }

  /// Gives photographs the masks with the same name, such as `1.png` beside `1.jpg`. Returns the name of such a mask.
  mutating func addMasksBesidePhotographs() -> String? {
    func isPhotograph(_ entry: ManifestEntry) -> Bool {
      ["jpg", "jpeg"].contains(ImageFileName(entry.name).fileExtension)
    }

    let photographIndices = entries.indices.filter { isPhotograph(entries[$0]) }
    let stems = photographIndices.map { ImageFileName(entries[$0].name).stem }
    let photographs = Dictionary(zip(stems, photographIndices), uniquingKeysWith: { first, _ in first })
    let masks = entries.indices.filter {
      !isPhotograph(entries[$0]) && photographs[ImageFileName(entries[$0].name).stem] != nil
    }
    // Other datasets have each photograph in two formats.
    let sample = stride(from: 0, to: masks.count, by: max(1, masks.count / 5)).map { entries[masks[$0]] }
    guard let first = sample.first, sample.allSatisfy(Self.looksLikeMask) else { return nil }
    for index in masks {
      guard let photograph = photographs[ImageFileName(entries[index].name).stem] else { continue }
      entries[photograph].mask = .pixels(entries[index].pixels)
    }
    let indices = Set(masks)
    entries = entries.enumerated().filter { !indices.contains($0.offset) }.map(\.element)
    return first.name
  }

  /// Whether nearly all pixels have one of a few values.
  private static func looksLikeMask(_ entry: ManifestEntry) -> Bool {
    guard case .image(let url) = entry.pixels, let values = try? ImageDecoder.read(url).values else { return false }
    let counts = Dictionary(grouping: values) { $0 }.values.map(\.count).sorted(by: >)
    return Double(counts.prefix(8).reduce(0, +)) > 0.95 * Double(values.count)
  }
}

/// A file in a folder of masks.
private struct MaskFile {
  /// Relative to the folder.
  var path: String

  var source: PixelSource

  /// The possible paths of the mask's image, the most likely first.
  var imagePaths: [ImagePath] {
    let path = ImagePath(path)
    // Matches names such as `a_mask`, `a-seg` or, if an image has several masks, `a_mask_1`.
    let nameWithEnding =
      /(.+?)[ _.-]+(?:masks?|seg|segmentation|gt|ground_?truth|labels?|annotation|lesion)(?:[ _-]*[0-9]+)?/
    guard let match = path.name.wholeMatch(of: nameWithEnding) else { return [path] }
    return [path.renamed(String(match.1)), path]
  }
}
