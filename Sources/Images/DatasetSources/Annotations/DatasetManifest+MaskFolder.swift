import Foundation

extension DatasetManifest {
  /// Gives each image the mask in `folder` with the same path, apart from the extension and a suffix such as `_mask`.
  mutating func addMasks(in folder: String) throws {
    let masks = try Self.maskFiles(in: folder)
    let matcher = ImageMatcher(entries)
    let pairs = zip(masks, try matcher.images(for: masks.map(\.imagePaths), location: folder))
    var masksByImage: [ImageMatcher.Image: [PixelSource]] = [:]
    // If masks are next to the images, the folder also contains the images themselves.
    for case (let mask, let image?) in pairs where entries[image.entryIndices[0]].pixels != mask.pixels {
      masksByImage[image, default: []].append(mask.pixels)
    }
    let unmatched = pairs.filter { $1 == nil }.map(\.0.path)
    if masksByImage.isEmpty {
      // The names may differ in other ways, such as `1_tumor.png` or `mask_1.png` for `img_1.png`.
      if try findMasks(in: folder).add(to: &self) { return }
      guard unmatched.count == masks.count else {
        throw DatasetError(folder, "the folder contains the images, but no masks such as `1_mask.png` for `1.png`")
      }
      let examples = "the folder has \(quoted(masks[0].path)), the dataset \(matcher.exampleName)"
      throw DatasetError(folder, "no mask has the name of an image: \(examples)")
    }
    for (image, masks) in masksByImage {
      for index in image.entryIndices {
        entries[index].mask = MaskSource(masks, of: entries[index].pixels, location: entries[index].location)
      }
    }
    // If masks are next to the images, the manifest also lists the masks as images.
    let sources = Set(masksByImage.values.joined())
    entries.removeAll { sources.contains($0.pixels) }
    notes.add(unmatched, noun: "mask", "in \(folder) without an image in the dataset")
  }

  /// Returns the image files below a folder, of which there is at least one.
  private static func maskFiles(in folder: String) throws -> [Scan] {
    let url = URL(fileURLWithPath: folder)
    var files = try FileTree(below: url).visibleFiles
    // Exports of CVAT and Pascal VOC repeat these masks in `SegmentationObject`, with a color per object.
    let classMasks = files.filter { $0.split(separator: "/").dropLast().contains("SegmentationClass") }
    if !classMasks.isEmpty { files = classMasks }
    let masks = Scan.files(among: files, in: url)
    guard masks.isEmpty else { return masks }
    let problem = files.lazy.compactMap(ImageFileName.unsupportedFormatProblem).first
    throw DatasetError(folder, problem ?? "the folder contains no images")
  }
}

extension Scan {
  /// The possible paths of the file's image if the file is a mask, the most likely first.
  fileprivate var imagePaths: [ImagePath] {
    let path = ImagePath(path)
    // This matches names such as `a_mask`, `a-seg` or, if an image has several masks, `a_mask_1`.
    let nameWithSuffix =
      /(.+?)[ _.-]+(?:masks?|seg|segmentation|gt|ground_?truth|labels?|annotation|lesion)(?:[ _-]*[0-9]+)?/
    guard let match = path.name.wholeMatch(of: nameWithSuffix) else { return [path] }
    var withoutSuffix = path
    withoutSuffix.components[0] = String(match.1)
    return [withoutSuffix, path]
  }
}
