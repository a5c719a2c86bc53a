import DatasetSources
import PixelProcessing

/// The settings that make a new file like the training files of a model, and the differences that remain.
struct FileConversion {
  /// A new file clearly counts as a color image if at least this fraction of its pixels is not gray.
  static let clearColorFraction = 10 * DatasetFingerprint.minColorFraction

  // A new file is reported if its spacing or size lies outside the range of the training files by more than these
  // factors.
  private static let maxSpacingFactor = 1.25
  private static let maxSizeFactor = 1.5

  private(set) var settings: DatasetSettings
  private(set) var remarks: [FileRemark] = []

  /// Creates the conversion for a model whose training files are unknown, which says what it assumes of the file.
  init(of file: SourceFile, _ settings: DatasetSettings) {
    self.settings = settings
    guard settings.intensities == nil, IntensityProfile.Kind(file.stack, settings).scaling == .relative else { return }
    remark(.window, "has neither the values of an 8-bit image nor a window, and is scaled by its percentiles")
  }

  /// Compares a new file with the training files, and derives the settings for preparing it.
  /// - Parameters:
  ///   - file: a file that has been reoriented to the planes of the fingerprint.
  ///   - settings: the settings with which the training files were prepared.
  init(of file: SourceFile, to fingerprint: DatasetFingerprint, _ settings: DatasetSettings) {
    self.settings = settings
    comparePlanes(file.stack, fingerprint)
    convertColors(file, fingerprint)
    compareTransparency(file.stack, fingerprint)
    convertIntensities(file, fingerprint)
    compareSpacings(file.stack, fingerprint)
    compareSizes(file.stack, fingerprint)
  }

  private mutating func remark(_ topic: FileRemark.Topic, _ text: String) {
    remarks.append(FileRemark(topic, text))
  }

  private mutating func comparePlanes(_ stack: PixelStack, _ fingerprint: DatasetFingerprint) {
    let planes = fingerprint.planes
    guard let orientation = stack.orientation else {
      // Exports of single slices never have an orientation.
      guard stack.isVolume, fingerprint.isAlwaysOriented else { return }
      remark(.orientation, "states no orientation, and is taken to be \(planes.text)")
      return
    }
    guard !planes.orientations.isEmpty else {
      // DICOM files are stored as viewers show and export them, but NIfTI files in any order.
      guard stack.dicomFrames.isEmpty else { return }
      remark(.orientation, "is not reoriented (\(orientation.axisCodes)), since no training file states an orientation")
      return
    }
    guard let reorientation = planes.reorientation(for: orientation) else {
      let text = """
        the slices are \(orientation.planeName) (\(orientation.axisCodes)), more than 45 degrees from the plane of the \
        training files, \(planes.text)
        """
      // A training file without an orientation may have been in this plane, and so the file is not refused.
      if fingerprint.isAlwaysOriented {
        remark(.plane, text)
      } else {
        remark(.orientation, "\(text), as far as they state one")
      }
      return
    }
    guard reorientation.movesPixels, fingerprint.areAllAffinesIdentity else { return }
    remark(
      .orientation,
      """
      is reoriented from \(orientation.axisCodes) to \(planes.text), although the orientation of the training files \
      may be unknown: their affine transform is the identity, which programs write if they know no position
      """)
  }

  private mutating func convertColors(_ file: SourceFile, _ fingerprint: DatasetFingerprint) {
    if fingerprint.isGray, file.colorFraction >= Self.clearColorFraction {
      settings.color = .gray
      remark(.color, "has colors, which no training file has; it is converted to gray")
    } else if fingerprint.isColored, settings.color != .gray,
      file.colorFraction < min(Self.clearColorFraction, fingerprint.colorFractions.lowerBound / 10)
    {
      let channels = file.stack.channels == 1 ? "1 channel" : "3 channels that are equal in almost all pixels"
      remark(.channels, "the file is gray (\(channels)), and all training files are in color (3 channels)")
    }
  }

  private mutating func compareTransparency(_ stack: PixelStack, _ fingerprint: DatasetFingerprint) {
    guard let backdrop = stack.backdrop, fingerprint.backdrop == nil else { return }
    remark(.transparency, "has transparent parts, which no training file has; they become \(backdrop)")
  }

  private mutating func convertIntensities(_ file: SourceFile, _ fingerprint: DatasetFingerprint) {
    let kind = IntensityProfile.Kind(file.stack, settings)
    // A few training files of the same kind must not get a file refused that fits the others.
    let profiles =
      fingerprint.intensities.filter { $0.kind == kind } + fingerprint.intensities.filter { $0.kind != kind }
    var reasons: [String] = []
    for profile in profiles {
      switch profile.conversion(of: file, settings) {
      case .mismatch(let reason): reasons.append(reason)
      case .scaling(let scaling):
        settings.intensities = scaling
        remarks += profile.doubts(about: file, settings)
        return
      }
    }
    if let reason = reasons.first { remark(.intensities, reason) }
  }

  private mutating func compareSpacings(_ stack: PixelStack, _ fingerprint: DatasetFingerprint) {
    guard let spacings = fingerprint.spacings else { return }
    guard let own = stack.distances.bounds else {
      if settings.spacing != nil { remark(.spacing, "states no spacing, and is not resampled like the training files") }
      return
    }
    let factor = Self.maxSpacingFactor
    guard settings.spacing == nil,
      own.lowerBound * factor < spacings.lowerBound || own.upperBound > spacings.upperBound * factor
    else { return }
    remark(.spacing, "has pixels of \(own.text) mm, but the training files have pixels of \(spacings.text) mm")
  }

  private mutating func compareSizes(_ stack: PixelStack, _ fingerprint: DatasetFingerprint) {
    let size = stack.fullSize

    func isUnusual(_ side: Int, among sides: ClosedRange<Int>) -> Bool {
      let lowest = Double(sides.lowerBound)
      let highest = Double(sides.upperBound)
      return Double(side) < lowest / Self.maxSizeFactor || Double(side) > highest * Self.maxSizeFactor
    }

    guard isUnusual(size.rows, among: fingerprint.rows) || isUnusual(size.columns, among: fingerprint.columns) else {
      return
    }
    remark(.size, "has \(size) pixels, and the training files have \(fingerprint.sizeText)")
  }
}
