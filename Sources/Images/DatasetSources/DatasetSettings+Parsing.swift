import Documents
import Foundation
import Images

extension DatasetSettings {
  /// Parses the `data` field of a study file. Fields that are omitted keep their defaults.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ mapping: DocumentField, directory: URL?) throws {
    let fields = try mapping.fields(known: Self.fields.names)
    self.init(source: try DatasetSource(fields, directory: directory))
    try rejectInapplicableFields(fields)
    try readSelection(fields, directory: directory)
    try readMasks(fields, directory: directory)
    try readGeometry(fields)
    try readAppearance(fields)
    try readMetadata(fields)
    try readSplit(fields, directory: directory)
  }

  /// Reads which images and classes the dataset has.
  private mutating func readSelection(_ fields: DocumentFields, directory: URL?) throws {
    if let field = fields["slices"] { slices = try field.choice(SliceSelection.self) }
    if let field = fields["frames"] {
      phases = try field.items(expected: "frames, `ED` and `ES`").map { try $0.choice(CardiacPhase.self) }
      guard Set(phases).count == phases.count else { throw field.error("duplicate frame") }
    }
    classes = try fields["classes"].map(Self.classes)
    if let field = fields["ordered"], try field.bool() {
      guard classes != nil else { throw field.error("needs `classes`; list them from the lowest to the highest") }
      areClassesOrdered = true
    }
    positive = try fields["positive"]?.text(expected: ClassName.requirement, where: ClassName.isValid)
    counterexampleFolder = try fields["counterexamples"]?.path(directory, expected: "a folder", kind: .directory)
  }

  private mutating func readMasks(_ fields: DocumentFields, directory: URL?) throws {
    maskValues = try MaskValues(fields, defaults: .defaults(for: source))
    if let field = fields["masks"] {
      // The two can be combined only if a folder has the masks, and the annotations are needed for the classes.
      if fields["annotations"] != nil, !(field.isMaskFolder && canTakeClassesFromAnnotations) {
        try field.reject("`annotations` already defines the masks")
      }
      maskSearch = try field.maskSearch()
      if field.isMaskFolder { maskFolder = try field.path(directory, expected: "a folder of masks", kind: .directory) }
    }
    annotations = try fields["annotations"]?.path(directory, expected: "annotations", kind: nil)
    if let field = fields["irrelevant_boxes"] { irrelevantBoxes = try PixelBox.list(field) }
  }

  /// `false` for NumPy arrays and for tables that list the images, since both have their own labels.
  private var canTakeClassesFromAnnotations: Bool { source.layout.map { !$0.isTableOnly } ?? false }

  private mutating func readGeometry(_ fields: DocumentFields) throws {
    spacing = try fields["spacing"]?.number(in: Self.allowedSpacings)
    crop = try fields["crop"].map(Crop.init)
    size = try fields["size"].map { try PixelSize($0, in: PixelSize.allowedSides) }
    if let crop, size == nil, !crop.size.isAllowed {
      throw fields.mapping.error(
        "missing field `size`: required unless each side of the crop is \(PixelSize.allowedSidesDescription) pixels")
    }
    if let field = fields["max_resolution"] { maxResolution = try Self.resolution(field, limitedBy: size) }
  }

  private mutating func readAppearance(_ fields: DocumentFields) throws {
    stampedClass = try fields["stamp"]?.text(expected: "the name of a class") { !$0.isEmpty }
    intensities = try fields["intensities"].map(IntensityScaling.init)
    color = try fields["color"]?.choice(ColorMode.self)
  }

  private mutating func readMetadata(_ fields: DocumentFields) throws {
    if let field = fields["patients"] { patients = try PatientRule(field) }
    group = try fields["group"].map(Self.columnName)
    if let field = fields["not_shortcuts"] {
      dismissedColumns = try field.itemOrItems(expected: "names of columns").map(Self.columnName)
    }
  }

  /// Reads `split`, which has folds, fractions or files, and `balance`, which cannot be used with folds.
  private mutating func readSplit(_ fields: DocumentFields, directory: URL?) throws {
    let split = try fields["split"]?.fields(known: ["folds", "training", "validation", "test", "table"])
    splitFiles = try split.flatMap { try SplitFiles($0, directory: directory) }
    if let field = split?["folds"] {
      try split?.reject(DatasetSplit.allCases.map(\.rawValue), "the folds determine the splits")
      folds = try Folds(field)
      if folds?.areGiven == true { try split?["table"]?.reject("the dataset defines the folds") }
    } else if splitFiles == nil {
      splitFractions = try split.map(SplitFractions.init)
    }
    guard let field = fields["balance"] else { return }
    balance = try field.choice(ClassBalance.self)
    if folds != nil, balance != .none {
      try field.reject("the study uses cross-validation; set `class_weights: balanced` instead")
    }
  }

  private func rejectInapplicableFields(_ fields: DocumentFields) throws {
    guard let layout = source.layout else {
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

  private static func resolution(_ field: DocumentField, limitedBy size: PixelSize?) throws -> Int {
    guard let size else { throw field.error("not allowed without `size`") }
    let sides = minResolution...size.longerSide
    if let resolution = try? field.integer(in: sides) { return resolution }
    throw field.error(expected: "an integer from \(sides.lowerBound) to \(sides.upperBound), the longer side of `size`")
  }

  static func columnName(_ field: DocumentField) throws -> String {
    try field.text(expected: "the name of a column") { !$0.isEmpty }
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
