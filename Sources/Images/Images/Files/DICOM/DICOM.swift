import CImageFormats
import Foundation

/// DICOM files, whose frames are the slices of a volume. Scanners often write names without an extension.
enum DICOM: DecodableImageFormat {
  static let name = "DICOM"
  static let fileExtensions = ["dcm", "dicom"]

  /// The usual prefix, after 128 bytes of any contents.
  static func hasPrefix(_ bytes: FileBytes) -> Bool {
    bytes.hasBytes(Array("DICM".utf8), at: 128)
  }

  static func matches(_ bytes: FileBytes) -> Bool {
    // Files without the prefix begin with an element of group 2 or 8.
    hasPrefix(bytes) || bytes.hasBytes([8, 0]) || bytes.hasBytes([2, 0])
  }

  /// - Parameter bytes: the bytes of a file on disk, since another process reads it.
  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    let (samples, elements) = try DICOMDecoder.shared.read(bytes.file)
    if let problem = elements.flatMap(DICOMHeader.init)?.kind.problem {
      free(samples.samples)
      throw bytes.unsupported(problem)
    }
    let problem = "the DICOM file cannot be read: "
    if samples.samples == nil, let reason = limitation(bytes, samples) {
      throw bytes.unsupported(
        "\(problem)\(reason). Decompress it, for example with pydicom's `Dataset.decompress`, or convert it")
    }
    var image = try DecodedImage(samples, of: bytes, problem: problem)
    guard let header = elements.flatMap({ DICOMHeader($0, frameCount: image.frameCount) }) else {
      throw bytes.failure("\(problem)its lookup table is invalid")
    }
    image.dicom = header
    if image.channels == 1 { image.whiteLevel = nil }
    guard image.channels == 1, header.kind == .image else { return image }
    image.join(frames: zip(header.frames, image.frames(of: image.values)).map { $0.transform.intensities(of: $1) })
    return image
  }

  /// Returns the reason why an intact, compressed file cannot be decoded; `nil` if it is probably damaged.
  private static func limitation(_ bytes: FileBytes, _ samples: heatsweep_image) -> String? {
    // The compression is recognized by the beginning of the transfer syntax, which is among the first elements.
    func hasSyntax(_ start: String) -> Bool {
      bytes.data.prefix(1024).range(of: Data("1.2.840.10008.1.2.\(start)".utf8)) != nil
    }

    let compressions = ["4.10": "MPEG", "4.11": "JPEG XL", "4.20": "High-Throughput JPEG 2000"]
    if let name = compressions.first(where: { hasSyntax($0.key) }) { return "it is compressed as \(name.value)" }
    let message = String(cArray: samples.message)
    // Decompressing does not make an image smaller.
    guard samples.is_unsupported == 1, !message.hasPrefix("expected at most") else { return nil }
    return ["4", "5"].contains(where: hasSyntax) ? message : nil
  }
}

extension ImageDecoder {
  /// Whether a file has the usual prefix of DICOM files, with any name.
  package static func isDICOM(_ url: URL) -> Bool {
    (try? FileBytes(contentsOf: url)).map(DICOM.hasPrefix) ?? false
  }
}
