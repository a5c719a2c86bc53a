import DatasetSources
import Images

/// The preparation that a model's training images went through. It is the first step of the model, and prepares new
/// images in the same way.
package struct Preprocessing: Codable, Sendable, Equatable {
  package private(set) var settings: DatasetSettings
  package private(set) var format: ImageFormat

  /// Statistics of the training files, like nnU-Net's dataset fingerprint; `nil` for synthetic images and for the
  /// networks of other programs.
  package let fingerprint: DatasetFingerprint?

  /// Whether the shape of the training images is known, so that a stretched image is known to be unusual.
  private(set) var knowsTrainingImages = true

  /// The labels of the single-label models that share this preprocessing, or an empty array for a single model.
  private(set) var labels: [String] = []

  private enum CodingKeys: CodingKey {
    case settings, format, fingerprint
  }

  /// Whether new images need a mask, since the crop depends on it.
  package var needsMasks: Bool { settings.needsMasks }

  package var height: Int { format.height }

  package var width: Int { format.width }

  /// The label that the model detects, or `nil` unless the model was trained on a multi-label dataset.
  package var label: String? { settings.label }

  /// See `DatasetSettings.lacksPositiveClass(in:)`.
  package var lacksPositiveClass: Bool { settings.lacksPositiveClass(in: format) }

  /// Returns the preprocessing with a stated positive class; `nil` unless that is one of two classes.
  package func withPositiveClass(_ name: String) -> Preprocessing? {
    guard format.classes.count == 2, let index = format.classes.firstIndex(of: name) else { return nil }
    var preprocessing = self
    preprocessing.settings.positive = name
    preprocessing.format.positiveClass = index
    return preprocessing
  }

  /// Returns whether two models detect different labels in images that are prepared in the same way.
  package func isOfOtherLabel(than other: Preprocessing) -> Bool {
    label != other.label && settings.forPreparation == other.settings.forPreparation
      && fingerprint?.line == other.fingerprint?.line
  }

  /// Returns a preprocessing that is shared by the models for all `labels`, so that images are read only once for all
  /// of them.
  package func shared(byLabels labels: [String]) -> Preprocessing {
    var preprocessing = self
    preprocessing.settings.label = nil
    preprocessing.labels = labels
    return preprocessing
  }

  /// The same preprocessing without the location of the training images, for files that leave this machine.
  package var withoutPaths: Preprocessing {
    var preprocessing = self
    preprocessing.settings.source = settings.source.withoutPaths
    preprocessing.settings.maskFolder = nil
    preprocessing.settings.annotations = nil
    preprocessing.settings.splitFiles = nil
    preprocessing.settings.counterexampleFolder = nil
    return preprocessing
  }

  /// - Parameter settings: the settings of the training images; `nil` if these were synthetic.
  package init(_ settings: DatasetSettings?, format: ImageFormat, fingerprint: DatasetFingerprint? = nil) {
    var fileSettings = settings ?? DatasetSettings(source: .files(.folder("")))
    // As in synthetic images, the file type determines which values are shown as black and as white.
    if settings == nil { fileSettings.intensities = .full }
    fileSettings.rules = fingerprint?.rules ?? settings?.rules
    fileSettings.size = PixelSize(rows: format.height, columns: format.width)
    if format.channels == 1 { fileSettings.color = .gray }
    fileSettings.ctWindow = format.ctWindow
    self.settings = fileSettings
    self.format = format
    self.fingerprint = fingerprint
  }

  /// Creates the preprocessing for a network of another program, about whose training images nothing is known.
  /// - Parameter label: the one that is detected; `nil` if the classes exclude each other.
  package init(ofThirdPartyNetwork format: ImageFormat, label: String? = nil) {
    var layout = DatasetLayout.folder("")
    if label != nil { layout.labelRule = .several(LabelPolicy()) }
    var settings = DatasetSettings(source: .files(layout))
    settings.label = label
    // Networks are usually trained on images as a viewer shows them, with all their padding.
    settings.rules = PreparationRules(region: .nowhere, usualValues: UsualValues(scale: .bytes, bitDepth: .uint8))
    self.init(settings, format: format)
    knowsTrainingImages = false
  }

  /// The reason why this preprocessing is invalid, or `nil` if it is valid. It can be invalid if it was decoded from a
  /// damaged model file.
  package var rejectionReason: String? {
    if let error = format.rejectionReason ?? settings.validationMessage ?? fingerprint?.rejectionReason { return error }
    let hasSize = settings.size == PixelSize(rows: format.height, columns: format.width)
    let hasChannels = format.channels == 3 || settings.color == .gray
    return hasSize && hasChannels ? nil : "`size` and `color` do not give the images that the model takes"
  }
}

extension DatasetSource {
  /// The source with only what new images need: patterns, and the names of tables, columns and arrays.
  fileprivate var withoutPaths: DatasetSource {
    switch self {
    case .arrays(let files):
      var layout = DatasetLayout.folder("")
      layout.labelRule = files.labelPolicy.map(LabelRule.several) ?? .name
      return .files(layout)
    case .archive(_, let names): return .archive(path: "", names: names)
    case .files(let layout):
      var portable = layout.withoutExplicitMasks.moved(to: "")
      portable.images = layout.images.map(\.withoutLeadingFolders)
      return .files(portable)
    }
  }
}
