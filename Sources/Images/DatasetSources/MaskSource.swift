import Foundation

/// The source of an image's mask.
package enum MaskSource: Hashable {
  /// A file or an array with a value per pixel.
  case pixels(PixelSource)

  /// Several files, each with one of the objects in an image. Each pixel gets its highest value in these files.
  case files([PixelSource])

  /// Annotated objects, which are rasterized when the mask is read.
  case shapes([MaskShape])

  /// The files of each label in a multi-label dataset.
  case byLabel([String: [PixelSource]])

  /// A mask that is known to be unusable before it is read, such as a missing file that a table lists. The error's
  /// `defect` property gives the cause. The error is thrown only if the mask is read.
  case unusable(DatasetError)

  /// Combines an image's mask files; `nil` if there are none. The result is `unusable` if a mask is 2D and its image
  /// 3D, or vice versa. `location` prefixes that error.
  init?(_ files: [PixelSource], of image: PixelSource, location: String) {
    guard let first = files.first else { return nil }
    guard let other = files.first(where: { !$0.canBeMask(of: image) }) else {
      self = files.count == 1 ? .pixels(first) : .files(files)
      return
    }
    let name = other.files.first?.lastPathComponent ?? ""
    let problem = "expected \(image.isVolume ? "a volume" : "an image file") as its mask, found \(quoted(name))"
    self = .unusable(
      DatasetError(location, ImageFileName.unsupportedFormatMessage(name) ?? problem).caused(by: .unsupportedMask))
  }

  /// The files that hold the mask; empty for shapes.
  var urls: [URL] {
    switch self {
    case .pixels(let pixels): pixels.files
    case .files(let all): all.flatMap(\.files)
    case .byLabel(let masks): masks.values.joined().flatMap(\.files)
    case .shapes, .unusable: []
    }
  }
}

/// An annotated object and its value in masks.
package struct MaskShape: Hashable, Sendable {
  package var value: UInt8
  package var outline: Outline

  /// The size to which the coordinates refer: `.unit` (1 x 1) for normalized coordinates, `nil` for the image's own.
  package var imageSize: PixelSize?

  /// The labels of a multi-label dataset to whose masks the object belongs; `nil` for all, such as a lung or a ruler.
  package var labels: [String]?

  package init(value: UInt8, outline: Outline, imageSize: PixelSize? = nil) {
    self.value = value
    self.outline = outline
    self.imageSize = imageSize
  }

  /// Parses left, top, right and bottom, as in `10 20 110 80` or, normalized, `[0.1, 0.2, 0.5, 0.8]` (all at most 1).
  package init?(boxText text: String) {
    let parts = text.split { $0.isWhitespace || ",;[](){}".contains($0) }
    let numbers = parts.compactMap { Double($0) }
    guard numbers.count == parts.count else { return nil }
    self.init(boxCorners: numbers)
  }

  /// Creates a box from left, top, right and bottom; `nil` unless it has an area.
  init?(boxCorners numbers: [Double]) {
    guard numbers.count == 4, numbers.allSatisfy(\.isFinite) else { return nil }
    let (left, top, right, bottom) = (numbers[0], numbers[1], numbers[2], numbers[3])
    guard left < right, top < bottom else { return nil }
    let imageSize: PixelSize? = right <= 1 && bottom <= 1 ? .unit : nil
    self.init(value: 1, outline: .box(left: left, top: top, right: right, bottom: bottom), imageSize: imageSize)
  }
}
