import Documents
import Foundation
import Images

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
    annotations = try fields["annotations"]?.path(directory, expected: "annotations", kind: nil)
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
    patients = try fields["patients"].map(PatientRule.init) ?? .unstated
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
    // Unless a table lists the images, annotations can define the classes while a folder has the masks.
    let allowsAnnotations = field.isMaskFolder && source.layout?.isTableOnly == false
    if fields["annotations"] != nil, !allowsAnnotations { try field.reject("`annotations` already defines the masks") }
    if field.isMaskFolder { maskFolder = try field.path(directory, expected: "a folder of masks", kind: .directory) }
  }

  package static let minResolution = 8

  private func checkedResolution(_ field: DocumentField) throws -> Int {
    guard let size else { throw field.error("not allowed without `size`") }
    let sides = Self.minResolution...size.longerSide
    if let resolution = try? field.integer(in: sides) { return resolution }
    throw field.error(expected: "an integer from \(sides.lowerBound) to \(sides.upperBound), the longer side of `size`")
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
    if layout.isACDC {
      try fields.reject(["masks", "annotations"], "the dataset's layout defines the masks")
      try fields["counterexamples"]?.reject("the dataset's layout defines all images")
    } else {
      try fields["frames"]?.reject("only `acdc` has frames")
    }
  }

  static func columnName(_ field: DocumentField) throws -> String {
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
