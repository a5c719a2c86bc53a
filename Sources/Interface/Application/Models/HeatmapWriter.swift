import Files
import Foundation
import Images

/// Writes each heatmap of `heatsweep predict` over its image, as PNG, and as a NumPy array.
struct HeatmapWriter {
  let directory: URL

  /// Returns the paths of the two files.
  func write(
    _ map: [Float], of image: ImageDataset, name: String, suffix: String
  ) throws -> (overlay: String, array: String) {
    try directory.makeDirectory()
    let stem = directory.appending(path: "\(Self.fileName(name))-\(suffix)")
    let overlay = stem.appendingPathExtension("png")
    let array = stem.appendingPathExtension("npy")
    try DurableFile.write(try Self.overlay(map, image, 0), to: overlay.path)
    let shape = [image.format.height, image.format.width]
    try DurableFile.write(NumPyWriter.npy(shape: shape, floats: map), to: array.path)
    return (overlay.relativePath, array.relativePath)
  }

  /// An image with a heatmap, as PNG. Enlarged by the largest integer factor that keeps its shorter side
  /// within 256 pixels.
  private static func overlay(_ map: [Float], _ images: ImageDataset, _ index: Int) throws -> Data {
    let format = images.format
    let maxScale = 8192 / max(format.height, format.width)
    let scale = max(1, min(256 / min(format.height, format.width), maxScale))
    return try ImageRenderer.png(of: map, on: images.bytes(of: index), format, scale: scale)
  }

  /// A file name for an image. If characters are replaced or left out, a digest keeps the names of different images
  /// different.
  private static func fileName(_ name: String) -> String {
    let maxLength = 100
    // Otherwise, `../a.png` would become `..-a.png`, a hidden file.
    let path = name.split(separator: "/").filter { $0 != ".." && $0 != "." }.joined(separator: "/")
    let safe = String(path.map { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) ? $0 : "-" })
    guard safe != name || safe.count > maxLength else { return name }
    return "\(safe.suffix(maxLength))-\(sha256([Array(name.utf8)]).prefix(8))"
  }
}
