import DatasetSources
import Images

extension ManifestEntry {
  /// Returns one entry per image if the entry's file is an array of images, and otherwise `[self]`.
  func unstacked(for source: DatasetSource) throws -> [ManifestEntry] {
    let names = if case .archive(_, let names) = source { names } else { ArrayLocations() }
    guard let images = try Self.stack(pixels, name: names.images ?? "images", allowsColor: true) else {
      return [self]
    }
    var masks: ImageArray?
    if case .pixels(let maskSource)? = mask {
      masks = try Self.stack(maskSource, name: names.masks ?? "masks", allowsColor: false)
      guard masks?.count == images.count else {
        throw DatasetError(location, expected: "\(images.count) masks", found: "\(masks?.count ?? 1)")
          .caused(by: .maskSize)
      }
    }
    return (0..<images.count).map { index in
      var image = self
      image.pixels = .arrayEntry(images, index: index)
      image.mask = masks.map { .pixels(.arrayEntry($0, index: index)) }
      image.name = images.count == 1 ? name : "\(name)[\(index)]"
      if !patient.isNamed { image.patient = .unknown(file: image.name) }
      return image
    }
  }

  /// Returns the array of images in a NumPy file, or `nil` if the file holds a single image.
  /// - Parameter name: the name of the array if the file is an `.npz` archive.
  private static func stack(_ source: PixelSource, name: String, allowsColor: Bool) throws -> ImageArray? {
    if let file = source.files.first, file.pathExtension.lowercased() == "npz" {
      let array = try withErrorLocation(file.path) { try NumPyArchive(contentsOf: file).array(name) }
      return try ImageArray(array, location: file.path, allowsColor: allowsColor)
    }
    // The reader reports a damaged file, and continues with the others.
    guard case .array(let file) = source, let array = try? NumPyArray(contentsOf: file), array.shape.count >= 3 else {
      return nil
    }
    let hasChannels = array.shape.count == 3 && allowsColor && (1...4).contains(array.shape[2])
    return hasChannels ? nil : try ImageArray(array, location: file.path, allowsColor: allowsColor)
  }
}
