import DatasetSources
import Datasets
import Foundation

extension StudyDraft {
  /// The seed of the study, which also determines the splits of `dataset`.
  package static let seed: UInt64 = 1

  /// The side in pixels of the square images that pretrained networks are designed for.
  static let pretrainedSide = 224.0

  /// The maximum side of the images for a network that is trained from scratch.
  static let maxSideFromScratch = 128.0

  /// The maximum number of images for a cross-validation. Larger datasets get a single holdout split.
  private static let maxCrossValidationImages = 5_000

  /// If the images of one class are larger than the images of another class by more than this factor, the classes
  /// differ visibly in blur after resizing.
  private static let visibleSizeRatio = 1.25

  /// The downsampling factor at which the user is warned that thin lines and small spots may be lost.
  private static let lossyDownsamplingFactor = 6

  /// The settings in the field `data` of the study file, except `group`, which the confounder check chooses later.
  package var dataset: DatasetSettings {
    var settings = pseudoMasks?.replacingMasks(of: scan.settings) ?? scan.settings
    settings.positive = ClassName.positiveClass(among: scan.classes).map { scan.classes[$0] }
    settings.size = size
    settings.maxResolution = commonResolution.flatMap { keepsEnoughDetail($0) ? $0 : nil }
    settings.folds = foldCount.map(Folds.random)
    settings.counterexampleFolder = options.counterexamples.map {
      ($0.hasPrefix("/") ? URL(filePath: $0) : directory.appending(path: $0)).standardizedFileURL.path
    }
    return settings
  }

  /// The number of folds; `nil` for a holdout split. Linear probes are fast enough for a cross-validation.
  package var foldCount: Int? {
    guard isPretrained, !scan.definesSplits, scan.imageCount <= Self.maxCrossValidationImages else { return nil }
    return 5
  }

  /// The size to which images are resized. A pretrained network gets about the area of 224 x 224 pixels. Other networks
  /// get the median size of the images, limited by `maxSideFromScratch`. An exported one keeps its size.
  var size: PixelSize {
    if let (rows, columns) = architecture.exportedSize { return PixelSize(rows: rows, columns: columns) }
    guard !isPretrained else { return size(withAreaOfSquare: Self.pretrainedSide) }
    let scale = Self.maxSideFromScratch / Double(max(scan.size.rows, scan.size.columns))

    func side(_ length: Int) -> Int {
      // Reduced sides are rounded to multiples of 4. The minimum is 32, since `compact` halves its input five times.
      max(scale >= 1 ? length : Int((Double(length) * scale / 4).rounded()) * 4, 32)
    }

    return PixelSize(rows: side(scan.size.rows), columns: side(scan.size.columns))
  }

  /// Returns a size with about `side * side` pixels and the aspect ratio of the images. Both sides are multiples of the
  /// network's stride.
  func size(withAreaOfSquare side: Double) -> PixelSize {
    let stride = Double(architecture.sizeUnit)
    // The aspect ratio is limited to 2:1 either way.
    let ratio = min(max(Double(scan.size.rows) / Double(scan.size.columns), 0.5), 2)

    func rounded(_ length: Double) -> Int {
      Int((length / stride).rounded() * stride)
    }

    return PixelSize(rows: rounded(side * ratio.squareRoot()), columns: rounded(side / ratio.squareRoot()))
  }

  /// The side in pixels to which all images should be downsampled, so that a class with smaller images cannot be
  /// recognized by its blur; `nil` if no class has such images.
  var commonResolution: Int? {
    // `sides` has the smallest and the largest per-class median of the images' longer side.
    let (smallest, largest) = scan.sides
    let isUpsampled = (DatasetSettings.minResolution..<size.longerSide).contains(smallest)
    return isUpsampled && Double(largest) > Self.visibleSizeRatio * Double(smallest) ? smallest : nil
  }

  /// Returns whether `resolution` is at least half of the longer side that the largest images have after resizing.
  func keepsEnoughDetail(_ resolution: Int) -> Bool {
    resolution >= min(scan.sides.largest, size.longerSide) / 2
  }

  /// Remarks for the user on how the images are resized.
  package var notes: [String] { [resolutionNote, downsamplingNote].compactMap(\.self) }

  private var resolutionNote: String? {
    guard let resolution = commonResolution else { return nil }
    let consequence =
      keepsEnoughDetail(resolution)
      ? "so that blur cannot reveal the class, `max_resolution` reduces all images to this size"
      : """
      models may recognize this class by its blur. `max_resolution: \(resolution)` would prevent that, but remove most \
      details
      """
    return "in one class, the median image has only \(resolution) pixels; \(consequence)"
  }

  private var downsamplingNote: String? {
    let side = max(scan.sides.largest, scan.size.longerSide)
    let factor = side / size.longerSide
    guard factor >= Self.lossyDownsamplingFactor else { return nil }
    return """
      images of \(side) pixels are reduced to \(size.longerSide); if details of less than \(factor) pixels matter, set \
      a larger `size`, or `crop`
      """
  }
}
