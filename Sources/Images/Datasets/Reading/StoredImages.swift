import DatasetSources
import Foundation
import Images

/// Prepared images whose pixels are in a `DatasetDraft`.
struct StoredImages {
  var format = StoredFormat()

  /// The images, in the order of the manifest.
  var samples: [Sample] = []

  /// The other slices of the volumes, which models are tested on but do not learn from.
  var unselectedSlices: [Sample] = []

  var files: [SourceFile] = []

  /// The planes to whose orientations the files were turned.
  var planes = SlicePlanes()

  var remarks: [FileRemark] = []

  var masks = MaskHistogram()
  var maskEncoding = MaskEncoding.labels

  /// The entries from which the images were read.
  var entries: [ManifestEntry] = []

  /// The other entries, and the images that the manifest already knew to be unusable.
  var unusable: [UnusableFile] = []

  var unusableFiles: UnusableFiles { UnusableFiles(unusable, usableCount: entries.count) }

  mutating func append(_ other: StoredImages) {
    if !other.samples.isEmpty { format = other.format }
    samples += other.samples
    unselectedSlices += other.unselectedSlices
    files += other.files
    remarks += other.remarks
    masks.add(other.masks)
    entries += other.entries
    unusable += other.unusable
  }

  var minIntensity: Float { files.reduce(.infinity) { min($0, $1.minIntensity) } }

  var maxIntensity: Float { files.reduce(-.infinity) { max($0, $1.maxIntensity) } }
}

/// A prepared image with its metadata.
struct Sample {
  /// The position of the pixels in a `DatasetDraft`.
  var pixelPosition: Int

  /// The position of the mask; `nil` if there is no mask or no relevant region.
  var maskPosition: Int?

  var maskContent: MaskContent

  /// The step of the preparation that removed all that the mask marks; `nil` if none did.
  var maskLoss: MaskLoss?

  /// The fraction of the image that the relevant region covers, 0 to 1.
  var insideFraction: Double

  var classIndex: Int
  var patient: Patient

  /// The split of the image; `nil` until it is assigned.
  var split: DatasetSplit?

  var fold: Int?

  /// Whether the image is for validation while another site is tested; see `SplitMetadata.isForValidation`.
  var isForValidation: Bool?

  var group: String?
  var view: String?
  var site: String?

  /// See `ManifestEntry.cells`.
  var cells: [String]

  /// The file and, for volumes, the slice.
  var name: String

  /// The digests by which duplicates are found; see `DuplicateFinder`.
  var digests: [Int]

  /// The `SourceFile.hash` and, unless the image is a slice, the hash of its prepared pixels. The first stays the same
  /// if the image is prepared in another way, and the second if its file is saved again without loss.
  var hashes: [UInt64]

  var file: SourceFile
}

/// The kind of content that the mask of an image marks.
enum MaskContent {
  /// The image has no mask.
  case missing

  case relevantRegion

  /// No pixel is in the relevant region.
  case nothing

  /// No pixel is in the relevant region, and some pixels have values that stand for no region.
  case unmappedValues
}

/// The file of an image or volume, before preparation.
final class SourceFile: Sendable {
  /// The description of the image's file, without pixels and masks.
  let stack: PixelStack

  /// The size of the file's decoded pixels, in bytes.
  let pixelBytes: Int

  let minIntensity: Float
  let maxIntensity: Float

  /// The intensity that the file's type defines as white; `nil` if there is none, or if the values do not fit it.
  let whiteLevel: Double?

  /// The fraction of the pixels that are not gray.
  let colorFraction: Double

  /// The measures of the image's noise (see `ImageProperties.noise`); empty for large images and for volumes.
  let noise: [Float]

  /// The extension in lower case; empty if the image is not in a file of its own.
  let format: String

  let byteCount: Int

  /// See `PixelStack.hash(of:)`.
  let hash: UInt64

  /// - Parameter keepsDetail: `false` if the images are reduced before they are enlarged.
  init(_ pixels: PixelSource, _ stack: PixelStack, hash: UInt64, keepsDetail: Bool) {
    self.hash = hash
    var emptyStack = stack
    emptyStack.slices = []
    emptyStack.masks = stack.masks.map { _ in [] }
    self.stack = emptyStack
    pixelBytes = stack.slices.reduce(0) { $0 + $1.count * MemoryLayout<Float>.size }
    (minIntensity, maxIntensity) = IntensityWindow.bounds(stack)
    whiteLevel = stack.whiteLevel
    colorFraction = stack.colorFraction(span: maxIntensity - minIntensity)
    // Larger images are never enlarged.
    let canBeEnlarged =
      keepsDetail && stack.fullSize.isAllowed && stack.fullSize == stack.size && stack.bitDepth == .uint8
      && !stack.isVolume
    if canBeEnlarged {
      let gray = Intensities.gray(stack.slices[0], channels: stack.channels)
      noise = ImageProperties.noise(gray, stack.size)
    } else {
      noise = []
    }
    guard case .image(let url) = pixels else {
      format = ""
      byteCount = 1
      return
    }
    format = url.pathExtension.lowercased().replacing("jpeg", with: "jpg")
    byteCount = max((try? url.resourceValues(forKeys: [.fileSizeKey]))?.fileSize ?? 1, 1)
  }
}

extension PixelStack {
  /// The span of 14 bits. Detectors write their 10 to 14 bits into files of 16, and do not say so.
  private static let maxDetectorSpan = 16_383

  fileprivate var whiteLevel: Double? {
    switch bitDepth {
    case .uint8: 255
    case .uint16: whiteLevelOf16Bits
    case .unknown: hasByteValues ? 255 : nil
    }
  }

  /// The span decides, and not the maximum, since signed values are stored with an offset. Black and white do not
  /// count, since padding and burned-in text have them at any depth.
  private var whiteLevelOf16Bits: Double? {
    var isPresent = [Bool](repeating: false, count: 1 << 16)
    for slice in slices {
      for value in slice {
        isPresent[min(max(Int(value), 0), 65_535)] = true
      }
    }
    let values = (1..<65_535).filter { isPresent[$0] }
    // An image that was converted from 8 bits has only multiples of one of these factors, however faint it is.
    for factor in [257, 256] where values.allSatisfy({ $0.isMultiple(of: factor) }) {
      return Double(255 * factor)
    }
    return values[values.count - 1] - values[0] > Self.maxDetectorSpan ? 65_535 : nil
  }

  /// - Parameter span: the difference between the highest and the lowest intensity.
  fileprivate func colorFraction(span: Float) -> Double {
    guard channels == 3 else { return 0 }
    // Lossy compression and scanners tint gray pixels slightly.
    let tolerance = max(span / 32, bitDepth == .unknown ? 0 : 2)
    var count = 0
    for values in slices {
      for start in stride(from: 0, to: values.count, by: 3) {
        let (red, green, blue) = (values[start], values[start + 1], values[start + 2])
        if max(red, max(green, blue)) - min(red, min(green, blue)) > tolerance { count += 1 }
      }
    }
    return Double(count) / Double(slices.count * size.rows * size.columns)
  }
}

extension MaskValues {
  /// The fraction of an image that its mask marks, as relevant or as irrelevant; `nil` without a relevant region.
  func markedFraction(of image: Sample) -> Double? {
    guard image.maskPosition != nil else { return nil }
    return marksIrrelevantRegion ? 1 - image.insideFraction : image.insideFraction
  }
}

extension Sample {
  /// The name of the file, without the slice.
  var fileName: String {
    guard file.stack.isVolume, let ending = name.range(of: " slice ", options: .backwards) else { return name }
    return String(name[..<ending.lowerBound])
  }
}

extension [Sample] {
  /// The name of each patient. A patient whom the dataset does not name gets the name of their first file, since they
  /// may have been recognized by identifiers in DICOM files, which must not be displayed.
  var patientNames: [Patient: String] {
    let names = map { sample -> (Patient, String) in
      guard case .named(let name) = sample.patient else { return (sample.patient, sample.fileName) }
      return (sample.patient, name)
    }
    return Dictionary(names) { first, _ in first }
  }
}
