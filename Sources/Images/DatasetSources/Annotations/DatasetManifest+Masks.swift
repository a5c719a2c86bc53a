import Foundation

extension DatasetManifest {
  /// Gives each image the mask in `folder` with the same path, apart from the extension and a suffix such as `_mask`.
  /// Entries that turn out to be masks are removed.
  /// - Precondition: no image has a mask yet.
  mutating func addMasks(in folder: String) throws {
    let masks = try Self.maskFiles(in: folder)
    let matcher = ImageMatcher(entries)
    let pairs = zip(masks, try matcher.images(for: masks.map(\.candidateImagePaths), location: folder))
    var masksByImage: [ImageMatcher.Image: [PixelSource]] = [:]
    // If masks are next to the images, the folder also contains the images themselves.
    for case (let mask, let image?) in pairs where image.pixels != mask.pixels {
      masksByImage[image, default: []].append(mask.pixels)
    }
    let unmatched = pairs.filter { $1 == nil }.map(\.0.path)
    if masksByImage.isEmpty {
      let examples = "the folder has \(quoted(masks[0].path)), but the dataset has \(matcher.exampleName)"
      let advice = "Describe both by patterns in `images` and `masks`"
      let onlyImages = "the folder contains the images, but no masks such as `1_mask.png` for `1.png`"
      let containsImages = unmatched.count < masks.count
      let problem = containsImages ? onlyImages : "no mask has the name of an image: \(examples)"
      throw DatasetError(folder, "\(problem). \(advice)")
    }
    for (image, files) in masksByImage {
      setMask(MaskSource(files, of: image.pixels, location: entries[image.entryIndices[0]].location), of: image)
    }
    // If masks are next to the images, the manifest also lists the masks as images.
    let sources = Set(masksByImage.values.joined())
    entries.removeAll { sources.contains($0.pixels) }
    notes.add(.unused, "Masks in \(folder) without an image in the dataset", files: unmatched)
  }

  /// Returns the image files below a folder, of which there is at least one.
  private static func maskFiles(in folder: String) throws -> [ImageFile] {
    let url = URL(fileURLWithPath: folder)
    var files = try FileTree(below: url).visibleFiles
    // Exports of CVAT and Pascal VOC repeat these masks in `SegmentationObject`, with a color per object.
    let classMasks = files.filter { $0.split(separator: "/").dropLast().contains("SegmentationClass") }
    if !classMasks.isEmpty { files = classMasks }
    let masks = ImageFile.files(among: files, in: url)
    guard masks.isEmpty else { return masks }
    let problem = files.lazy.compactMap(ImageFileName.unsupportedFormatMessage).first
    throw DatasetError(folder, problem ?? "the folder contains no images")
  }

  mutating func setMask(_ mask: MaskSource?, of image: ImageMatcher.Image) {
    for index in image.entryIndices {
      entries[index].mask = mask
    }
  }
}
