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
    let masks = ImageFile.all(among: files, in: url)
    guard let example = masks.first else {
      let problem = files.lazy.compactMap(ImageFileName.unsupportedFormatProblem).first
      throw DatasetError(folder, problem ?? "the folder contains no images")
    }
    let matcher = ImageMatcher(entries)
    let imageIndices = try matcher.imageIndices(for: masks.map(\.imagePaths), location: folder)

    // The masks of each index in `matcher.images`.
    var masksByImage: [Int: [PixelSource]] = [:]
    for case (let mask, let imageIndex?) in zip(masks, imageIndices) {
      // If masks are next to the images, the folder also contains the images themselves.
      if entries[matcher.images[imageIndex].entryIndices[0]].pixels != mask.pixels {
        masksByImage[imageIndex, default: []].append(mask.pixels)
      }
    }
    let unmatched = zip(masks, imageIndices).filter { $1 == nil }.map(\.0)
    guard !masksByImage.isEmpty else {
      // The names may differ in other ways, such as `1_tumor.png` or `mask_1.png` for `img_1.png`.
      if try findMasks(in: folder).add(to: &self) { return }
      guard unmatched.count == masks.count else {
        throw DatasetError(folder, "the folder contains the images, but no masks such as `1_mask.png` for `1.png`")
      }
      throw DatasetError(
        folder,
        "no mask has the name of an image: the folder has \(quoted(example.path)), the dataset "
          + quoted(matcher.images.first?.name ?? "no images"))
    }
    for (imageIndex, masks) in masksByImage {
      for entryIndex in matcher.images[imageIndex].entryIndices {
        let entry = entries[entryIndex]
        entries[entryIndex].mask = MaskSource(masks, of: entry.pixels, location: entry.location)
      }
    }
    // If masks are next to the images, the manifest also lists the masks as images.
    let sources = Set(masksByImage.values.joined())
    entries.removeAll { sources.contains($0.pixels) }
    if let first = unmatched.first {
      notes.append(
        """
        \(unmatched.count.counted("mask")) in \(folder) without an image in the dataset, such as \(quoted(first.path)).
        """
      )
    }
  }
}

extension ImageFile {
  /// The possible paths of the file's image if the file is a mask, the most likely first.
  fileprivate var imagePaths: [ImagePath] {
    let path = ImagePath(path)
    // Matches names such as `a_mask`, `a-seg` or, if an image has several masks, `a_mask_1`.
    let nameWithEnding =
      /(.+?)[ _.-]+(?:masks?|seg|segmentation|gt|ground_?truth|labels?|annotation|lesion)(?:[ _-]*[0-9]+)?/
    guard let match = path.name.wholeMatch(of: nameWithEnding) else { return [path] }
    return [path.renamed(String(match.1)), path]
  }
}
