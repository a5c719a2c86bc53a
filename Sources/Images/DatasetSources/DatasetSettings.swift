import Documents
import Foundation
import Images

/// The `data` field of a study file: how to read and prepare a custom dataset. Sent to workers with a trial, as JSON.
package struct DatasetSettings: Codable, Sendable, Equatable {
  package var source: DatasetSource
  package var slices = SliceSelection.masked

  /// The cardiac phases to read from the ACDC layout: the field `frames`.
  package var phases = CardiacPhase.allCases

  /// The classes to use, in this order; `nil` for all, in the order of `ACDC.diagnoses` or sorted.
  package var classes: [String]?

  /// The class of two to which sensitivity and AUROC refer; `nil` to choose it by the names of the classes.
  package var positive: String?

  package var maskValues = MaskValues()

  /// A folder with a mask file per image: the field `masks`. `nil` for the masks that the source lists.
  package var maskFolder: String?

  /// The field `masks` if it names no folder; otherwise `nil`.
  package var maskSearch: MaskSearch?

  /// A folder of further images per class, in which a shortcut is absent or misleads: the field `counterexamples`.
  package var counterexampleFolder: String?

  /// The class whose training images get a letter, which test images of the others get too: the field `stamp`.
  package var stampedClass: String?

  /// A file or folder of annotated objects, from which masks are drawn; `nil` for none.
  package var annotations: String?

  /// Boxes that are irrelevant in every image, whatever masks mark: the field `irrelevant_boxes`.
  package var irrelevantBoxes: [PixelBox] = []

  /// Millimeters per pixel to which volumes are resampled; `nil` to keep their spacing.
  package var spacing: Double?

  static let allowedSpacings = 0.01...100

  package var crop: Crop?
  package var size: PixelSize?

  /// The longer side to which images are reduced before they get their `size`, without masks; `nil` to keep all detail.
  package var maxResolution: Int?

  /// The mapping from intensities to gray levels. If it is `nil`, the window that a DICOM file states is used, else
  /// `full` for files of 8 bits, else percentiles 0.5 and 99.5.
  package var intensities: IntensityScaling?

  /// The window of all CT files (see `ImageFormat.ctWindow`); `nil` until the images are known.
  package var ctWindow: DisplayWindow?

  /// The colors of the prepared images; `nil` for RGB if any image has three channels, else gray.
  package var color: ColorMode?

  /// The fractions of splits that the files do not define; `nil` for the default.
  package var splitFractions: SplitFractions?

  /// The folds of a cross-validation, in which each model is tested on another one; `nil` for one test set.
  package var folds: Folds?

  package var patients = PatientRule.unstated

  package var balance = ClassBalance.none

  /// The name of the column whose values are the groups of the images; `nil` for the field `group`, if there is one.
  package var group: String?

  /// The names of the columns that are no shortcuts, even if they are associated with the class: the field
  /// `not_shortcuts`.
  package var dismissedColumns: [String] = []

  /// Whether `UnusableFiles` are left out: the option `--skip-damaged`.
  package var skipsDamagedFiles = false

  package init(source: DatasetSource) {
    self.source = source
  }

  package var name: String { source.name }

  /// Whether the pixels that a model sees depend on the mask, so that new images need one too.
  package var needsMasks: Bool { crop?.center == .mask }

  /// The settings without those that choose among the columns of the prepared images, and change no pixel.
  package var withoutColumnChoices: DatasetSettings {
    var settings = self
    settings.group = nil
    settings.dismissedColumns = []
    return settings
  }
}

/// Reads the field `data`.
extension DatasetSettings {
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ field: DocumentField, directory: URL?) throws {
    let fields = try field.fields(known: Self.fields.names)
    self.init(source: try DatasetSource(fields, directory: directory))
    try rejectInapplicableFields(fields)
    slices = try fields["slices"]?.choice(SliceSelection.self) ?? .masked
    phases = try fields["frames"].map(Self.phases) ?? CardiacPhase.allCases
    classes = try fields["classes"].map(Self.classes)
    positive = try fields["positive"]?.text(expected: ClassName.requirement, where: ClassName.isValid)
    maskValues = try MaskValues(fields, defaults: .defaults(for: source))
    try readMasks(fields, directory: directory)
    counterexampleFolder = try fields["counterexamples"]?.path(directory, expected: "a folder", kind: .directory)
    annotations = try fields["annotations"]?.path(directory, expected: "annotations", kind: .fileOrDirectory)
    irrelevantBoxes = try fields["irrelevant_boxes"].map(PixelBox.list) ?? []
    spacing = try fields["spacing"]?.number(in: Self.allowedSpacings)
    crop = try fields["crop"].map(Crop.init)
    size = try fields["size"].map { try PixelSize($0, in: PixelSize.allowedSides) }
    if let crop, size == nil, !crop.size.isAllowed {
      throw field.error(
        "missing field `size`: the crop does not have \(PixelSize.allowedSidesDescription) rows and columns")
    }
    maxResolution = try fields["max_resolution"].map(checkedResolution)
    stampedClass = try fields["stamp"]?.text(expected: "the name of a class") { !$0.isEmpty }
    intensities = try fields["intensities"].map(IntensityScaling.init)
    color = try fields["color"]?.choice(ColorMode.self)
    patients = try PatientRule(fields["patients"])
    group = try fields["group"].map(Self.columnName)
    dismissedColumns = try fields["not_shortcuts"]?.itemOrItems(expected: "names of columns").map(Self.columnName) ?? []
    if let split = fields["split"] { try readSplit(split) }
    balance = try fields["balance"]?.choice(ClassBalance.self) ?? .none
    if folds != nil, balance != .none {
      try fields["balance"]?.reject("images are divided into folds; set `class_weights: balanced` instead")
    }
  }

  private mutating func readMasks(_ fields: DocumentFields, directory: URL?) throws {
    guard let field = fields["masks"] else { return }
    maskSearch = field.node.text.flatMap(MaskSearch.init)
    let isFolder = !field.isPattern && maskSearch == nil
    // Beside patterns, annotations can define the classes, and a folder the masks.
    if fields["annotations"] != nil, !isFolder || source.layout?.images.isEmpty != false {
      try field.reject("`annotations` already defines the masks")
    }
    if isFolder { maskFolder = try field.path(directory, expected: "a folder of masks", kind: .directory) }
  }

  private func checkedResolution(_ field: DocumentField) throws -> Int {
    guard let size else { throw field.error("not allowed without `size`") }
    let sides = 8...max(size.rows, size.columns)
    guard let resolution = try? field.integer(in: sides) else {
      throw field.error(
        expected: "an integer from \(sides.lowerBound) to \(sides.upperBound), the longer side of `size`")
    }
    return resolution
  }

  private mutating func readSplit(_ field: DocumentField) throws {
    let fields = try field.fields(known: ["folds", "training", "validation", "test"])
    guard let folds = fields["folds"] else {
      splitFractions = try SplitFractions(fields)
      return
    }
    try fields.reject(DatasetSplit.allCases.map(\.rawValue), "all folds have the same size")
    self.folds = try Folds(folds)
  }

  private func rejectInapplicableFields(_ fields: DocumentFields) throws {
    guard let layout = source.layout else {
      try fields.reject(["slices", "spacing", "frames"], "arrays have no volumes")
      if fields["patients"]?.isPattern == true { try fields["patients"]?.reject("arrays have no paths") }
      return
    }
    guard !layout.isACDC else {
      try fields.reject(["masks", "annotations"], "the dataset's layout defines the masks")
      try fields["counterexamples"]?.reject("the dataset's layout defines all images")
      return
    }
    try fields["frames"]?.reject("only `acdc` has frames")
  }

  private static func columnName(_ field: DocumentField) throws -> String {
    try field.text(expected: "the name of a column") { !$0.isEmpty }
  }

  private static func phases(_ field: DocumentField) throws -> [CardiacPhase] {
    let phases = try field.items(expected: "frames, `ED` and `ES`").map { try $0.choice(CardiacPhase.self) }
    guard Set(phases).count == phases.count else { throw field.error("duplicate frame") }
    return phases
  }

  private static func classes(_ field: DocumentField) throws -> [String] {
    var names: [String] = []
    for item in try field.items(expected: "class names") {
      let name = try item.text(expected: ClassName.requirement, where: ClassName.isValid)
      guard !names.contains(name) else { throw item.error("duplicate class \(quoted(name))") }
      names.append(name)
    }
    guard ClassName.allowedCount.contains(names.count) else {
      throw field.error(expected: "2 to 1000 classes", found: "\(names.count)")
    }
    return names
  }
}

package enum SliceSelection: String, Codable, Sendable, CaseIterable {
  case all

  /// Slices with a relevant region in their mask; the middle slice of a volume without a mask.
  case masked

  case middle
}

/// The cardiac phases that have a segmentation in the ACDC challenge.
package enum CardiacPhase: String, Codable, Sendable, CaseIterable {
  case endDiastole = "ED"
  case endSystole = "ES"
}

package enum ColorMode: String, Codable, Sendable, CaseIterable {
  /// One channel. RGB images are converted by ITU-R BT.601's luma: 0.299 red + 0.587 green + 0.114 blue.
  case gray

  /// Three channels. Gray images are repeated in all three.
  case rgb
}

/// The handling of unbalanced classes in training.
package enum ClassBalance: String, Codable, Sendable, CaseIterable {
  case none

  /// Repeats images of smaller classes until all classes are as large as the largest.
  case oversample

  /// Drops images of larger classes until all classes are as small as the smallest.
  case undersample
}
