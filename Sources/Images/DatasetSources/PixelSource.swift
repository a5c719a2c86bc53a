import Foundation
import Images

/// The location of an image's pixels.
package enum PixelSource: Hashable {
  /// A file of a format that `ImageDecoder` reads.
  case image(URL)

  /// A `.npy` file that contains a single image.
  case array(URL)

  /// A NIfTI file.
  case volume(URL)

  /// At least two DICOM files, which are the slices of a volume in this order.
  case series([URL])

  /// An entry along the first axis of an array of images.
  case arrayEntry(ImageArray, index: Int)

  /// Detects the file type by its extension, and DICOM files also by their contents; `nil` for other files.
  package init?(file: URL) {
    switch ImageFileName(file.lastPathComponent).fileExtension {
    case let suffix? where NumPyArray.fileExtensions.contains(suffix): self = .array(file)
    case let suffix? where Volume.fileExtensions.contains(suffix): self = .volume(file)
    case nil where !ImageDecoder.isDICOM(file): return nil
    default: self = .image(file)
    }
  }

  package var isVolume: Bool {
    switch self {
    case .volume, .series: true
    case .image, .array, .arrayEntry: false
    }
  }

  /// The files that contain the pixels; empty for an entry of an array.
  package var files: [URL] {
    switch self {
    case .image(let url), .array(let url), .volume(let url): [url]
    case .series(let urls): urls
    case .arrayEntry: []
    }
  }

  /// Whether the name is that of a DICOM file. An image file without a known extension is always DICOM.
  package var isDICOM: Bool {
    switch self {
    case .image(let url): [nil, "dcm", "dicom"].contains(ImageFileName(url.lastPathComponent).fileExtension)
    case .series: true
    case .array, .volume, .arrayEntry: false
    }
  }

  /// Whether both are volumes or both are 2D images, judging by their file names. A DICOM file can be either.
  func canBeMask(of image: PixelSource) -> Bool {
    isVolume == image.isVolume || [self, image].contains { $0.isDICOM && !$0.isVolume }
  }
}
