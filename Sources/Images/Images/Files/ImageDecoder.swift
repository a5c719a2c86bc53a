import CImageFormats
import Foundation

/// An image from a file of any supported format, upright and without transparency.
package struct DecodedImage: Sendable {
  /// The number of images of this size in a DICOM or TIFF file, which are the slices of a volume.
  package private(set) var frameCount = 1

  /// The frames of each volume, if the header of a TIFF file states them.
  private var statedVolumes: [[Int]]?

  package var height: Int
  package var width: Int

  /// The number of channels: 1 (gray) or 3 (red, green, blue).
  package var channels: Int

  /// The value of white, 255 or 65,535, if the file's type defines it; `nil` for measurements, as in gray DICOM files.
  package var whiteLevel: Int?

  /// The header of a DICOM file; `nil` for other formats.
  package internal(set) var dicom: DICOMHeader?

  package var origin = FileOrigin()

  /// The height of the upright image in the file. It is larger than `height` if the image was reduced while it was
  /// decoded.
  package var fullHeight: Int

  package var fullWidth: Int

  /// The pixel values, frameCount x height x width x channels.
  package var values: [Float]

  /// The palette of a PNG or BMP file: the red, green and blue of each index, blended with black.
  package internal(set) var palette: [UInt8]?

  /// The color on which the image was placed; `nil` if it is opaque or nearly so.
  package fileprivate(set) var backdrop: Backdrop?

  /// Whether the file has a further channel that is neither a color nor alpha, such as infrared.
  package private(set) var hasIgnoredChannel = false

  /// The rotation or reflection that makes the image upright, 1 to 8 as defined by EXIF and TIFF; 0 and 1 mean none.
  private var orientation = 0

  /// Whether compression has changed the values of a mask.
  package var isJPEG: Bool { origin.quantization > 0 }

  init(height: Int, width: Int, channels: Int, whiteLevel: Int?, values: [Float]) {
    self.height = height
    self.width = width
    self.channels = channels
    fullHeight = height
    fullWidth = width
    self.whiteLevel = whiteLevel
    self.values = values
  }
}

/// The origin of an image according to its file. Texts are empty if the file does not state them.
package struct FileOrigin: Sendable, Equatable {
  /// The patient that a DICOM file names.
  package var patient = ""

  /// The manufacturer and the model of the camera or scanner.
  package var device = ""

  /// The date of the image, as a text that begins with the year.
  package var date = ""

  /// The sum of a JPEG file's quantization table, which is larger for stronger compression; 0 for other formats.
  package var quantization = 0

  package init() {}

  fileprivate init(_ image: heatsweep_image) {
    patient = String(cArray: image.patient)
    device = String(cArray: image.device)
    date = String(cArray: image.date)
    quantization = Int(image.quantization)
  }
}

/// Decodes files of all formats for single images, detected by their contents.
///
/// Images are rotated as their metadata (EXIF, or TIFF's own field) requires, so that they match masks drawn on the
/// displayed image. Transparent pixels show a `Backdrop`: images that look the same have the same values.
package enum ImageDecoder {
  private static let formats = imageFileFormats.compactMap { $0 as? any DecodableImageFormat.Type }
  package static let fileExtensions = formats.flatMap { $0.fileExtensions }

  /// - Parameters:
  ///   - target: the size to which the caller will resize the image. JPEG, PNG and TIFF files of more than 8,192
  ///     pixels per side are reduced to 1/2, 1/4 or 1/8 if that is still at least twice as large, so that they fit into
  ///     memory. `nil` for the full size.
  ///   - scalesJPEG: whether smaller JPEG files are reduced too. That is fast, and gives other pixels than resizing.
  package static func read(
    _ url: URL, reducingTo target: (height: Int, width: Int)? = nil, scalesJPEG: Bool = true
  ) throws(ImageFileError) -> DecodedImage {
    guard let target else { return try image(FileBytes(contentsOf: url)) }
    let minSize = (height: 2 * target.height, width: 2 * target.width)
    return try image(FileBytes(contentsOf: url), minSize, scalesJPEG: scalesJPEG)
  }

  package static func read(_ data: Data, file: String) throws(ImageFileError) -> DecodedImage {
    try image(FileBytes(data, file: file))
  }

  /// Reads a mask with the values that the file stores: gray values, palette indices, or colors from 0 to 255. Pixels
  /// that are more than half transparent are 0.
  /// - Parameter minSize: large masks may be reduced to this size.
  package static func readMask(
    _ bytes: FileBytes, minSize: (height: Int, width: Int) = (0, 0)
  ) throws(ImageFileError) -> DecodedImage {
    let image = try decode(bytes, minSize, keepsIndices: true)
    let half = Float(image.whiteLevel ?? 1) / 2
    var mask = image.withoutAlpha { value, alpha in alpha > half ? value.rounded() : 0 }.upright
    // Colors of 16 bits are divided by 257, since 65,535 = 257 x 255. Smaller values are labels in channels.
    if mask.channels == 3, mask.whiteLevel == 65_535, mask.values.contains(where: { $0 > 255 }) {
      mask.values = mask.values.map { ($0 / 257).rounded() }
    }
    return mask
  }

  /// Keeps freed memory for the next image, which saves a third of the time.
  package static func withReusedMemory<Result>(_ decodeImages: () throws -> Result) rethrows -> Result {
    heatsweep_keep_freed_memory()
    defer { heatsweep_release_freed_memory() }
    return try decodeImages()
  }

  private static func image(
    _ bytes: FileBytes, _ minSize: (height: Int, width: Int) = (0, 0), scalesJPEG: Bool = false
  ) throws(ImageFileError) -> DecodedImage {
    var image = try decode(bytes, minSize, keepsIndices: false, scalesJPEG: scalesJPEG)
    image.backdrop = Backdrop(for: image)
    let isOnWhite = image.backdrop == .white
    let opaque = Double(image.whiteLevel ?? 1)
    return image.withoutAlpha { value, alpha in
      if Double(alpha) == opaque { return value }
      let blended = Double(value) * (Double(alpha) / opaque) + (isOnWhite ? opaque - Double(alpha) : 0)
      // The result is rounded to the values that the type can store.
      return Float(image.whiteLevel == nil ? blended : blended.rounded())
    }.upright
  }

  private static func decode(
    _ bytes: FileBytes, _ minSize: (height: Int, width: Int), keepsIndices: Bool, scalesJPEG: Bool = false
  ) throws(ImageFileError) -> DecodedImage {
    guard let format = formats.first(where: { $0.matches(bytes) }) else {
      throw bytes.failure("expected a \(formats.map { $0.name }.list("or")) file, found other contents")
    }
    let options = heatsweep_options(
      max_samples: Limits.elements, min_width: UInt32(clamping: minSize.width),
      min_height: UInt32(clamping: minSize.height), scales_jpeg: scalesJPEG, keeps_indices: keepsIndices,
      has_channels: false)
    return try format.decode(bytes, options)
  }
}

extension DecodedImage {
  /// Decodes a file by a function of `CImageFormats`.
  /// - Parameter problem: the beginning of errors.
  init(
    _ bytes: FileBytes, _ options: heatsweep_options, problem: String = "",
    by read: (UnsafePointer<UInt8>?, Int, heatsweep_options, UnsafeMutablePointer<heatsweep_image>?) -> Int32
  ) throws(ImageFileError) {
    var image = heatsweep_image()
    image.frames = 1
    // The buffer outlives the call, and the decoder gets its size. If it fails, `image.samples` stays `nil`.
    _ = bytes.data.withUnsafeBytes { read($0.bindMemory(to: UInt8.self).baseAddress, $0.count, options, &image) }
    try self.init(image, of: bytes, problem: problem)
  }

  /// - Parameter image: the result of a function of `CImageFormats`. Its samples are released.
  init(_ image: heatsweep_image, of bytes: FileBytes, problem: String) throws(ImageFileError) {
    guard let samples = image.samples else {
      let reason = "\(problem)\(String(cArray: image.message))".inOneLine
      throw image.is_unsupported == 1 ? bytes.unsupported(reason) : bytes.failure(reason)
    }
    defer { free(samples) }
    let whiteLevel: Int? =
      switch image.type {
      case HEATSWEEP_UINT8: 255
      case HEATSWEEP_UINT16: 65_535
      default: nil
      }
    self.init(
      height: Int(image.height), width: Int(image.width), channels: Int(image.channels),
      whiteLevel: whiteLevel,
      values: Self.floats(samples, of: image))
    frameCount = Int(image.frames)
    fullHeight = Int(image.full_height)
    fullWidth = Int(image.full_width)
    origin = FileOrigin(image)
    hasIgnoredChannel = image.ignored_channels > 0
    orientation = Int(image.orientation)
    guard image.palette_count > 0 else { return }
    palette = withUnsafeBytes(of: image.palette) { Array($0.prefix(3 * Int(image.palette_count))) }
  }

  private static func floats(_ samples: UnsafeMutableRawPointer, of image: heatsweep_image) -> [Float] {
    let count = Int(image.frames) * Int(image.height) * Int(image.width) * Int(image.channels)

    // The decoder has allocated this number of samples of this type.
    @inline(__always) func converted<Sample>(_ type: Sample.Type, _ convert: (Sample) -> Float) -> [Float] {
      UnsafeBufferPointer(start: samples.assumingMemoryBound(to: type), count: count).vectorMap(convert)
    }

    return switch image.type {
    case HEATSWEEP_UINT8: converted(UInt8.self) { Float($0) }
    case HEATSWEEP_UINT16: converted(UInt16.self) { Float($0) }
    default: converted(Float.self) { $0 }
    }
  }

  /// - Parameter blend: returns a channel's value for its stored value and alpha, the last of two or four
  ///   channels.
  @inline(__always) fileprivate func withoutAlpha(_ blend: (_ value: Float, _ alpha: Float) -> Float) -> DecodedImage {
    guard channels == 2 || channels == 4 else { return self }
    var blended = self
    blended.channels = channels - 1
    let colors = blended.channels
    let pixelCount = values.count / channels
    // Every element is initialized, without the checks that would take most of the time.
    blended.values = [Float](unsafeUninitializedCapacity: pixelCount * colors) { target, count in
      values.withUnsafeBufferPointer { [channels, target] source in
        for pixel in 0..<pixelCount {
          let alpha = source[pixel &* channels &+ colors]
          for color in 0..<colors {
            target[pixel &* colors &+ color] = blend(source[pixel &* channels &+ color], alpha)
          }
        }
      }
      count = pixelCount * colors
    }
    return blended
  }

  /// Splits an array that covers all frames, such as `values`, into one array per frame.
  package func frames<Value>(of values: [Value]) -> [[Value]] {
    let length = values.count / frameCount
    return frameCount == 1 ? [values] : (0..<frameCount).map { Array(values[$0 * length..<($0 + 1) * length]) }
  }

  /// Sets `values`, without copying a single frame, which may be large.
  mutating func join(frames: [[Float]]) {
    values = frames.count == 1 ? frames[0] : frames.flatMap(\.self)
  }

  /// The frames of each volume; `nil` unless a header states them.
  package var volumes: [[Int]]? { dicom?.volumes ?? statedVolumes }

  /// Orders the frames as `TIFFLayout.volumes` does. Several channels become red, green and blue.
  mutating func arrange(_ volumes: [[[Int]]]) {
    let pages = frames(of: values)
    let slices = volumes.joined().map { channels in
      if channels.count == 1 { return pages[channels[0]] }
      var colors = [Float](repeating: 0, count: 3 * pages[0].count)
      for (color, page) in channels.enumerated() {
        for (pixel, value) in pages[page].enumerated() { colors[3 * pixel + color] = value }
      }
      return colors
    }
    channels = slices[0].count / (height * width)
    frameCount = slices.count
    join(frames: slices)
    statedVolumes = volumes.reduce(into: [[Int]]()) { all, volume in
      let start = all.last?.last.map { $0 + 1 } ?? 0
      all.append(Array(start..<start + volume.count))
    }
  }

  package func selecting(frames indices: [Int]) -> DecodedImage {
    let length = values.count / frameCount
    var image = self
    image.frameCount = indices.count
    image.values = indices.flatMap { values[$0 * length..<($0 + 1) * length] }
    if let frames = dicom?.frames { image.dicom?.frames = indices.map { frames[$0] } }
    return image
  }

  fileprivate var upright: DecodedImage {
    guard (2...8).contains(orientation) else { return self }
    let reorientation = Reorientation(
      swapsAxes: orientation >= 5, flipsColumns: [2, 3, 6, 7].contains(orientation),
      flipsRows: [3, 4, 7, 8].contains(orientation))
    var upright = self
    if reorientation.swapsAxes {
      upright.height = width
      upright.width = height
      upright.fullHeight = fullWidth
      upright.fullWidth = fullHeight
    }
    upright.join(frames: frames(of: values).map { reorientation.apply(to: $0, rows: height, columns: width) })
    return upright
  }
}
