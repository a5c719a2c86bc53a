import Documents
import Files
import Foundation
import Images

/// The `data` field of a study file: how to read and prepare a custom dataset. It is stored with studies and models,
/// and sent to workers, so the names and types of its properties are fixed by those formats. That is why the choices
/// `masks` and `split` are each a pair of optionals; `validationMessage` checks that at most one of a pair is set.
package struct DatasetSettings: Codable, Sendable, Equatable {
  static let allowedSpacings = 0.01...100
  package static let minResolution = 8

  package var source: DatasetSource
  package var slices = SliceSelection.masked

  /// The cardiac phases to read from the ACDC cardiac MRI dataset: the field `frames`.
  package var phases = CardiacPhase.allCases

  /// The classes to use, in this order; `nil` for all, in the order of `ACDC.diagnoses` or sorted.
  package var classes: [String]?

  /// The field `ordered`; see `ImageFormat.areClassesOrdered`.
  package var areClassesOrdered: Bool?

  /// The label of the experiment, if the dataset has `LabelRule.several`; `nil` for the dataset as a whole.
  package var label: String?

  /// The positive class of a binary task, for sensitivity and AUROC; `nil` if it is not stated.
  package var positive: String?

  package var maskValues = MaskValues()

  /// A folder with a mask file per image: the field `masks`. `nil` for the masks that the source lists.
  package var maskFolder: String?

  /// The field `masks` if it is `none`; otherwise `nil`. Mutually exclusive with `maskFolder`.
  package var maskSearch: MaskSearch?

  /// A folder of additional images per class, in which a shortcut is absent or misleading: the field `counterexamples`.
  package var counterexampleFolder: String?

  /// The class whose training images are watermarked with a letter, as a synthetic shortcut: the field `stamp`.
  package var stampedClass: String?

  /// A file or folder of annotated objects, from which masks are rasterized; `nil` for none.
  package var annotations: String?

  /// Boxes that a model should ignore in every image, regardless of its mask: the field `irrelevant_boxes`.
  package var irrelevantBoxes: [PixelBox] = []

  /// Millimeters per pixel to which volumes are resampled; `nil` to keep their spacing.
  package var spacing: Double?

  /// The rectangle that is cut out after resampling to `spacing`; `nil` for the whole image.
  package var crop: Crop?

  /// The size to which images are resized after cropping; `nil` to keep their size.
  package var size: PixelSize?

  /// The longer side to which images, but not masks, are downsampled before they are resized; `nil` to keep all detail.
  package var maxResolution: Int?

  /// The mapping from intensities to gray levels; `nil` for the window in the DICOM header, or else `scaling(for:)`.
  package var intensities: IntensityScaling?

  /// `nil` in studies and models from before version 5. These keep the preparation with which they were trained: JPEG
  /// files are reduced by their decoder, the type of each file decides its scaling, and whole images are measured and
  /// resized.
  package var rules: PreparationRules? = PreparationRules()

  /// The intensity window to apply to all CT files; `nil` if there is no common one. It is not a field of study files:
  /// it is derived from the DICOM headers of the dataset, and passed on so that new images are scaled the same way.
  package var ctWindow: DisplayWindow?

  /// The colors of the prepared images; `nil` for RGB if any image has three channels, else gray.
  package var color: ColorMode?

  /// The fractions of the splits that the dataset does not predefine; `nil` for the default, and if `folds` is set.
  package var splitFractions: SplitFractions?

  /// The folds of a cross-validation, each of which is the test set of one model; `nil` for a single test set.
  package var folds: Folds?

  /// The files that say which images are in which split or fold; `nil` for none.
  package var splitFiles: SplitFiles?

  /// How the patient of each image is found: the field `patients`.
  package var patients = PatientRule.unstated

  /// `nil` in studies from before version 6, which keep their splits: the headers count only if nothing else states the
  /// patients, and then across sites.
  package var headerPatients: HeaderPatients? = .joined

  package var balance = ClassBalance.none

  /// The name of the column whose values are the subgroup labels; `nil` to use a column named `group`, if any.
  package var group: String?

  /// The columns that are not reported as shortcuts, even if they correlate with the class: the field `not_shortcuts`.
  package var dismissedColumns: [String] = []

  /// Whether images that cannot be used are skipped instead of causing an error: the option `--skip-damaged`.
  package var skipsDamagedFiles = false

  package init(source: DatasetSource) {
    self.source = source
  }

  /// Parses the `data` field of a study file. Fields that are omitted keep their defaults.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ mapping: DocumentField, directory: URL?) throws {
    self = try DatasetSettingsParser(mapping, directory: directory).settings
  }

  /// Creates the settings that a study file would state for a folder with a conventional layout; `nil` if the folder
  /// has another one.
  /// - Parameter files: the paths of the files below the folder.
  package init?(conventionalFolder folder: String, files: [String]) {
    guard var layout = DatasetLayout.conventional(of: folder, files: files) else { return nil }
    // Only the key `folder` implies the folder of masks.
    let masks = layout.isFolder ? nil : layout.maskFolder()
    layout.hasMaskFolder = layout.isFolder
    self.init(source: .files(layout))
    maskFolder = masks
  }

  package var name: String { source.name }

  /// How labels are read; `nil` unless the field `labels` is set.
  package var labelPolicy: LabelPolicy? {
    switch source {
    case .files(let layout): layout.labelRule.policy
    case .archive(_, let arrays), .arrays(let arrays): arrays.labelPolicy
    }
  }

  /// Whether the pixels that a model sees depend on the mask, so that new images need one too.
  package var needsMasks: Bool { crop?.center == .mask }

  /// Returns the scaling of a file without a window. It is `full` only if the bit depth defines no white.
  package func scaling(for bitDepth: BitDepth) -> IntensityScaling {
    let usual = bitDepth == .uint8 ? .full : rules?.usualValues?.commonScaling ?? .usualPercentiles
    return switch (intensities ?? usual, bitDepth) {
    case (.full, .uint8): .range(low: 0, high: 255)
    case (.full, .uint16): .range(low: 0, high: 65_535)
    case (let scaling, _): scaling
    }
  }

  /// A copy without the settings that select columns, a label or the positive class. They affect no prepared image.
  package var forPreparation: DatasetSettings {
    var settings = self
    settings.positive = nil
    settings.label = nil
    settings.group = nil
    settings.dismissedColumns = []
    return settings
  }

  /// The fields of the study file that list mask values, except those that equal the defaults.
  package var explicitMaskValues: [(field: String, values: [UInt8])] {
    let defaults = MaskValues.defaults(for: source)
    var fields = [
      (field: "relevant", values: maskValues.relevant == defaults.relevant ? [] : maskValues.relevant ?? [])
    ]
    fields += maskValues.customRegions.map { (field: "regions.\($0.name)", values: $0.values) }
    let irrelevant = maskValues.marksIrrelevantRegion ? "irrelevant" : "regions.marker"
    return (fields + [(irrelevant, maskValues.irrelevant)]).filter { !$0.values.isEmpty }
  }

  /// Returns whether there are two classes, and neither `positive` nor their names say that `format.positiveClass` is
  /// the one to be found. It is then only the class whose probability a threshold is given for.
  package func lacksPositiveClass(in format: ImageFormat) -> Bool {
    format.classes.count == 2 && positive == nil
      && ClassName.positiveClass(among: format.classes) != format.positiveClass
  }

  /// Whether the settings belong to a study or model from before version 5, which keeps its images in their splits.
  package var predatesVersion5: Bool { rules == nil }

  /// Keeps the patients of a study that has begun before version 6.
  package mutating func keepPatients(of begun: DatasetSettings?) {
    if let begun, begun.headerPatients == nil, headerPatients == .joined { headerPatients = nil }
  }

  /// Whether the settings belong to a study or model from before version 6, which keeps its scaling and its copies.
  package var predatesVersion6: Bool { rules?.edition == nil }

  /// Returns the index of the class that `positive` names or, without that field, the default.
  package func positiveClass(among names: [String]) throws -> Int {
    guard let positive else { return ClassName.positiveClass(among: names) ?? ImageFormat.defaultPositiveClass }
    guard names.contains(positive) else {
      throw DatasetError(source.path, "`positive`: expected one of \(names.quotedList())")
    }
    guard names.count == 2 else {
      throw DatasetError(source.path, "`positive` applies only to two classes, found \(names.count)")
    }
    return names[0] == positive ? 0 : 1
  }

  /// Throws if the crop depends on the mask. The caller has found that each label has masks of its own.
  package func rejectCropAtMasksOfLabels() throws {
    guard needsMasks else { return }
    throw DatasetError(
      source.path, "`crop`: only images with a label have its mask, so that `center: mask` would reveal the label")
  }

  /// Returns a copy in which the path of each file and folder is transformed.
  package func mappingPaths(_ transform: (String) -> String) -> DatasetSettings {
    var settings = self
    settings.annotations = annotations.map(transform)
    settings.counterexampleFolder = counterexampleFolder.map(transform)
    settings.maskFolder = maskFolder.map(transform)
    settings.splitFiles = splitFiles?.mappingPaths(transform)
    switch source {
    case .files(let layout): settings.source = .files(layout.mappingPaths(transform))
    case .archive(let path, let names): settings.source = .archive(path: transform(path), names: names)
    case .arrays(var files):
      for file in [\ArrayLocations.groups, \.images, \.labels, \.masks, \.patients, \.split] {
        files[keyPath: file] = files[keyPath: file].map(transform)
      }
      settings.source = .arrays(files)
    }
    return settings
  }

  /// The reason why settings from a model file cannot prepare images; `nil` if they can. It checks less than the parser
  /// of study files: only the exclusive pairs, and the numbers that preparing an image depends on.
  package var validationMessage: String? {
    if maskFolder != nil, maskSearch != nil { return "masks: expected either a folder or `none`, found both" }
    if splitFractions != nil, folds != nil { return "split: expected either fractions or folds, found both" }
    let sides = 1...PixelSize.maxDecodedSide
    var errors = [
      spacing.flatMap { Self.allowedSpacings.error(for: $0, of: "spacing") },
      maxResolution.flatMap { sides.error(for: $0, of: "max_resolution") },
      intensities.flatMap { $0.isValid ? nil : "intensities: invalid bounds \($0)" },
      ctWindow?.rejectionReason, rules?.isValid == false ? "invalid center or range of intensities" : nil,
    ]
    for (field, size) in [("size", size), ("crop", crop?.size)] {
      guard let size else { continue }
      errors += [size.rows, size.columns].map { sides.error(for: $0, of: field) }
    }
    errors += irrelevantBoxes.filter { !$0.isValid }.map { "irrelevant_boxes: invalid box \($0.edges)" }
    return errors.firstError
  }
}

/// The slices of each volume that become images of the dataset.
package enum SliceSelection: String, Codable, Sendable, CaseIterable {
  case all

  /// Slices whose mask has foreground pixels; all slices of a volume in which nothing is marked.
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
