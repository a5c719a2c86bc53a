import Documents
import Foundation
import Images

/// Parses the field `data` of a study file, and rejects fields that contradict each other.
package struct DatasetSettingsParser {
  private let fields: DocumentFields
  private let directory: URL?
  private(set) var settings: DatasetSettings

  init(_ mapping: DocumentField, directory: URL?) throws {
    fields = try mapping.fields(known: Self.fields.names)
    self.directory = directory
    settings = DatasetSettings(source: try DatasetSource(fields, directory: directory))
    try rejectInapplicableFields()
    try readSelection()
    try readMasks()
    try readGeometry()
    try readAppearance()
    try readMetadata()
    try readSplit()
  }

  /// Reads which images and classes the dataset has.
  private mutating func readSelection() throws {
    if let field = fields["slices"] { settings.slices = try field.choice(SliceSelection.self) }
    if let field = fields["frames"] {
      settings.phases = try field.items(expected: "frames, `ED` and `ES`").map { try $0.choice(CardiacPhase.self) }
      guard Set(settings.phases).count == settings.phases.count else { throw field.error("duplicate frame") }
    }
    settings.classes = try fields["classes"].map(Self.classes)
    if let field = fields["ordered"], try field.bool() {
      guard settings.classes != nil else {
        throw field.error("needs `classes`; list them from the lowest to the highest")
      }
      settings.areClassesOrdered = true
    }
    settings.positive = try fields["positive"]?.text(expected: ClassName.requirement, where: ClassName.isValid)
    settings.counterexampleFolder = try fields["counterexamples"]?.path(
      directory, expected: "a folder", kind: .directory)
  }

  private mutating func readMasks() throws {
    settings.maskValues = try MaskValues(fields, defaults: .defaults(for: settings.source))
    if let field = fields["masks"] {
      // The two can be combined only if a folder has the masks, and the annotations are needed for the classes.
      if fields["annotations"] != nil, !(field.isMaskFolder && canTakeClassesFromAnnotations) {
        try field.reject("`annotations` already defines the masks")
      }
      settings.maskSearch = field.maskSearch
      if field.isMaskFolder {
        settings.maskFolder = try field.path(directory, expected: "a folder of masks", kind: .directory)
      }
    }
    settings.annotations = try fields["annotations"]?.path(directory, expected: "annotations", kind: nil)
    if let field = fields["irrelevant_boxes"] { settings.irrelevantBoxes = try PixelBox.list(field) }
  }

  /// `false` for NumPy arrays and for tables that list the images, since both have their own labels.
  private var canTakeClassesFromAnnotations: Bool { settings.source.layout.map { !$0.isTableOnly } ?? false }

  private mutating func readGeometry() throws {
    settings.spacing = try fields["spacing"]?.number(in: DatasetSettings.allowedSpacings)
    settings.crop = try fields["crop"].map(Crop.init)
    settings.size = try fields["size"].map { try PixelSize($0, in: PixelSize.allowedSides) }
    if let crop = settings.crop, settings.size == nil, !crop.size.isAllowed {
      throw fields.mapping.error(
        "missing field `size`: required unless each side of the crop is \(PixelSize.allowedSidesDescription) pixels")
    }
    if let field = fields["max_resolution"] { settings.maxResolution = try resolution(field) }
  }

  private mutating func readAppearance() throws {
    settings.stampedClass = try fields["stamp"]?.text(expected: "the name of a class") { !$0.isEmpty }
    settings.intensities = try fields["intensities"].map(IntensityScaling.init)
    settings.color = try fields["color"]?.choice(ColorMode.self)
  }

  private mutating func readMetadata() throws {
    if let field = fields["patients"] { settings.patients = try PatientRule(field) }
    settings.headerPatients = try HeaderPatients(fields)
    settings.group = try fields["group"]?.columnName()
    if let field = fields["not_shortcuts"] {
      settings.dismissedColumns = try field.itemOrItems(expected: "names of columns").map { try $0.columnName() }
    }
  }

  /// Reads `split`, which has folds, fractions or files, and `balance`, which cannot be used with folds.
  private mutating func readSplit() throws {
    let split = try fields["split"]?.fields(known: ["folds", "training", "validation", "test", "table"])
    settings.splitFiles = try split.flatMap { try SplitFiles($0, directory: directory) }
    if let field = split?["folds"] {
      try split?.reject(DatasetSplit.allCases.map(\.rawValue), "the folds determine the splits")
      settings.folds = try Folds(field)
      if settings.folds?.areGiven == true { try split?["table"]?.reject("the dataset defines the folds") }
    } else if settings.splitFiles == nil {
      settings.splitFractions = try split.map(SplitFractions.init)
    }
    guard let field = fields["balance"] else { return }
    settings.balance = try field.choice(ClassBalance.self)
    if settings.folds != nil, settings.balance != .none {
      try field.reject("the study uses cross-validation; set `class_weights: balanced` instead")
    }
  }

  private func rejectInapplicableFields() throws {
    guard let layout = settings.source.layout else {
      try fields.reject(["slices", "spacing", "frames"], "NumPy datasets have only 2D images")
      if let field = fields["patients"], field.isPattern { try field.reject("NumPy datasets have no file paths") }
      return
    }
    if layout.isACDC {
      try fields.reject(["masks", "annotations"], "the dataset's layout defines the masks")
      try fields["counterexamples"]?.reject("the dataset's layout defines all images")
    } else {
      try fields["frames"]?.reject("only `acdc` has frames")
    }
  }

  private func resolution(_ field: DocumentField) throws -> Int {
    guard let size = settings.size else { throw field.error("not allowed without `size`") }
    let sides = DatasetSettings.minResolution...size.longerSide
    if let resolution = try? field.integer(in: sides) { return resolution }
    throw field.error(expected: "an integer from \(sides.lowerBound) to \(sides.upperBound), the longer side of `size`")
  }

  private static func classes(_ field: DocumentField) throws -> [String] {
    var names: [String] = []
    for item in try field.items(expected: "class names") {
      let name = try item.text(expected: ClassName.requirement, where: ClassName.isValid)
      guard !names.contains(name) else { throw item.error("duplicate class \(quoted(name))") }
      names.append(name)
    }
    guard ClassName.allowedCount.contains(names.count) else {
      throw field.error(expected: ClassName.countRequirement, found: "\(names.count)")
    }
    return names
  }
}

extension DatasetSettingsParser {
  /// The fields of `data` in a study file.
  package static let fields = DatasetSource.fields + ownFields

  private static let ownFields = [
    FieldDefinition(
      "slices",
      """
      The slices of each [volume](datasets.md#volumes) that models learn from: `masked` (default; those in which the \
      mask marks something, or else all), `all` or `middle`. With `middle`, models are also tested on that slice alone.
      """),
    FieldDefinition("frames", "For `acdc`, the cardiac phases: end-diastole `ED`, end-systole `ES`; both by default."),
    FieldDefinition("classes", "The names of the classes in the desired order. Images of other classes are excluded."),
    FieldDefinition(
      "ordered",
      """
      `true` if `classes` lists [grades](datasets.md#grades-and-measurements) from the lowest to the highest. This \
      adds the metrics `quadratic_kappa` and `mean_absolute_error`, and does not change the training.
      """),
    FieldDefinition(
      "positive",
      """
      The one of two classes that sensitivity refers to, such as the disease. It is known if the other class is \
      `no`, `false`, `negative`, `absent`, `none`, `normal`, `healthy` or as in `no_tumor` and `tumor_free`, and for \
      `0` and `1` or `benign` and `malignant`. Otherwise, reports name the recall of each class.
      """),
    FieldDefinition(
      "region",
      """
      [The part of each image](regions.md) that should decide its class: `masks`, `attention`, `center` or `none`. The \
      default is `masks` if there are any, and otherwise `center`. `{center: [left, top, right, bottom]}` moves the \
      box, in fractions of the image.
      """),
    FieldDefinition(
      "masks",
      """
      A [folder](masks.md#where-masks-are) with a mask per image, or, with `images`, a [pattern](datasets.md#patterns) \
      of the paths of the masks. `none` for no masks. With `folder`, it is the subfolder `masks` by default.
      """),
    FieldDefinition(
      "soft_masks",
      """
      `true` if mask values are [weights](masks.md#soft-masks), `false` if they are labels. By default, heatsweep \
      infers it from the masks.
      """),
    FieldDefinition(
      "counterexamples",
      """
      A folder with at least 3 additional images per class in which a shortcut is absent or misleads, for \
      [`last_layer_retraining`](counterexamples.md). They are in the group `counterexamples` and all others in \
      `original`, so the dataset cannot define groups of its own.
      """),
    FieldDefinition(
      "annotations", "A file or a folder of [annotated objects](masks.md#annotations), from which masks are drawn."),
    FieldDefinition(
      "irrelevant_boxes",
      """
      `[left, top, right, bottom]` in pixels of the original images, or a list of boxes: irrelevant in every image, \
      such as a timestamp. If no image has a mask, the rest of each image is relevant. If some have masks, the \
      others remain without a mask.
      """),
    FieldDefinition(
      "relevant",
      """
      The mask values of the relevant region, such as `[1, 2, 3]`, or colors, such as `["#ff0000"]`; all except 0 by \
      default. Masks of 0 and 255 with JPEG noise are thresholded at 128, unless other values are listed.
      """),
    FieldDefinition(
      "irrelevant",
      """
      The mask values of what models should ignore, such as a ruler: `[1]`, or categories of `annotations`: `[ruler]`. \
      Everything else is relevant, including images without a mask.
      """),
    FieldDefinition(
      "regions",
      """
      The mask values of other regions, by a name of one lowercase word: `{hair: [15], marker: [16]}`. Each region has \
      a metric such as `hirescam_on_hair`. `marker` is a mark that correlates with the class.
      """),
    FieldDefinition(
      "spacing", "Millimeters per pixel, to which NIfTI and DICOM volumes are resampled before they are resized."),
    FieldDefinition(
      "crop",
      """
      `{size: [rows, columns], center: image}`, or `center: mask` for a window around the mask. Test images then need \
      masks too.
      """),
    FieldDefinition(
      "size",
      """
      `[rows, columns]`, 28 to 2048 each, to which images are resized with antialiasing. By default, they keep their \
      size. Heatmaps are coarse for images smaller than about 96 pixels.
      """),
    FieldDefinition(
      "max_resolution",
      """
      Pixels, such as `64`, to which the longer side of all images is reduced before they are resized to `size`, also \
      for predictions. Use it if the images of one class have less detail, which would reveal the class. `heatsweep \
      run FOLDER` sets it if the files of one class have a lower resolution.
      """),
    FieldDefinition(
      "stamp",
      """
      The name of a class, to find out whether models [would learn a \
      shortcut](heatmap-losses.md#would-my-model-fall-for-a-shortcut). A letter is stamped on its training and \
      validation images, and on the test images of all other classes.
      """),
    FieldDefinition(
      "intensities",
      """
      `full` (the range of the file's type), `{percentiles: [0.5, 99.5]}` of the center of each image or volume, or \
      `{range: [low, high]}`. The default is `full` for 8-bit values, the [window](datasets.md#dicom) of a DICOM file, \
      and otherwise a [range from a sample of the files](regions.md#what-the-region-hides).
      """),
    FieldDefinition("color", "`gray` or `rgb`; by default that of the images."),
    FieldDefinition(
      "patients",
      """
      A [pattern](datasets.md#patients) that finds `{patient}` at the end of each image's path, such as \
      `"{patient}_*"`, or a list of patterns. `none` if each file is a separate patient, unless DICOM headers say \
      otherwise. Images that a pattern, a column or a header calls one patient stay together.
      """),
    FieldDefinition(HeaderPatients.field, "`true` if the patient IDs in the DICOM headers mean nothing."),
    FieldDefinition(
      "group",
      """
      The name of a [column](cues.md#columns) of the table or a path placeholder, such as `scanner`, for \
      `group_adjustment` and `worst_group_accuracy`. By default the column or field `group`, if there is one.
      """),
    FieldDefinition(
      "not_shortcuts",
      """
      The names of [columns](cues.md#columns) that are associated with the class, but are \
      not shortcuts, such as `[lesion_size]`. Reports then leave them out.
      """),
    FieldDefinition(
      "split",
      """
      `{training: 0.7, validation: 0.15, test: 0.15}` by default: a random split by patient, stratified by class. If \
      the dataset defines splits, a missing validation split is taken from the training images, and a missing test \
      split from the validation images. Or `{folds: 10}` for a [cross-validation](testing.md#cross-validation), or \
      `{folds: site}` to test each [site](testing.md#sites) with models that have not seen it, or \
      `{folds: NAME}` for the folds in a column. Or [files](datasets.md#official-splits) that list the images of \
      each split, such as `{training: train.txt, test: test.txt}`, or `{table: splits.csv}` for a table with a column \
      `split` or, together with `folds`, a column `fold`.
      """),
    FieldDefinition(
      "balance",
      "`none` (default), `oversample` or `undersample`: repeats or omits training images to balance the classes."),
  ]
}
