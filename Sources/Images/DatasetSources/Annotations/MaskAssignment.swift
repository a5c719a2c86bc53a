import Documents
import Images

/// The images of a dataset with the masks that its settings select: from `maskFolder`, or drawn from `annotations`.
package struct MaskAssignment {
  package private(set) var manifest: DatasetManifest

  /// The settings, whose `maskValues` include the values that categories and `irrelevantBoxes` have been given.
  package private(set) var settings: DatasetSettings

  package init(to listed: DatasetManifest, _ stated: DatasetSettings) throws {
    manifest = listed
    settings = stated
    if settings.maskSearch == .disabled { manifest.entries.set(\.mask, to: nil) }
    if let folder = settings.maskFolder {
      removeListedMasks(replacedBy: "masks")
      try manifest.addMasks(in: folder)
      try manifest.addMaskExamples(in: folder)
      try settings.maskValues.applyLabelMap(ofMasksIn: folder)
    } else if let path = settings.annotations {
      removeListedMasks(replacedBy: "annotations")
      try addObjects(of: path)
    }
    try assignObjectsToLabels()
    if !settings.irrelevantBoxes.isEmpty {
      settings.maskValues.reserveValueForIrrelevantBoxes(hasMasks: manifest.entries.hasMasks)
    }
  }

  private mutating func assignObjectsToLabels() throws {
    guard let policy = settings.labelPolicy else { return }
    if settings.source.layout?.hasMasksOfLabels == true, manifest.entries.hasMasks {
      try assignFilesToLabels(by: policy)
    }
    let regions = settings.maskValues.regionByValue
    for (index, entry) in manifest.entries.enumerated() {
      guard case .shapes(var shapes) = entry.mask else { continue }
      // An artifact is irrelevant to every label.
      for position in shapes.indices where regions[Int(shapes[position].value)] != .inside {
        shapes[position].labels = nil
      }
      if shapes.contains(where: { $0.labels != nil }) { try settings.rejectCropAtMasksOfLabels() }
      manifest.entries[index].mask = .shapes(shapes)
    }
  }

  /// Replaces the values of `{label}` in the paths of masks by the labels for which they stand.
  private mutating func assignFilesToLabels(by policy: LabelPolicy) throws {
    try settings.rejectCropAtMasksOfLabels()
    let names = manifest.entries.flatMap { $0.mask?.labels ?? [] }.uniqued()
    let labels = manifest.labels(ofCategories: names, by: policy)
    guard !labels.isEmpty else {
      let advice = "Name their labels in `label_aliases`"
      throw DatasetError(
        settings.source.path, "`masks`: no value of `{label}` is a label: \(names.quotedList()). \(advice)")
    }
    for (index, entry) in manifest.entries.enumerated() {
      guard case .byLabel(let files) = entry.mask else { continue }
      let pairs = names.compactMap { name in files[name].flatMap { own in labels[name].map { ($0, own) } } }
      manifest.entries[index].mask = pairs.isEmpty ? nil : .byLabel(Dictionary(pairs, uniquingKeysWith: +))
    }
  }

  private mutating func removeListedMasks(replacedBy field: String) {
    let count = manifest.entries.count { $0.mask != nil }
    if count > 0 {
      manifest.notes.append("`\(field)` replaces the masks that the dataset lists for \(count.counted("image")).")
    }
    manifest.entries.set(\.mask, to: nil)
  }

  private mutating func addObjects(of path: String) throws {
    let files = try AnnotationFiles(path: path)
    try settings.maskValues.validateCategoryNames(against: files.categories, location: path)
    let listed = settings.maskValues.labels.map(\.name)
    let labels =
      settings.labelPolicy.map { manifest.labels(ofCategories: files.categories, by: $0, besides: listed) } ?? [:]
    let values = settings.maskValues.assignValues(to: files.categories)
    let matched = try MatchedAnnotations(files, entries: manifest.entries)
    let shapesByImage = matched.shapesByImage(values: values) { category in
      // Beside objects of labels, others count only if the study file lists them: they may be other findings.
      labels[category].map { [$0] } ?? (labels.isEmpty || listed.contains(category) ? nil : [])
    }
    guard !shapesByImage.isEmpty else {
      let names = settings.maskValues.labels.map { quoted($0.name) }.joined(separator: " or ")
      throw DatasetError(path, "no image of the dataset has an object of \(names); found \(matched.objectCountSummary)")
    }
    // Where objects overlap, the irrelevant region (`marker`) wins. Objects that are in no region are not drawn.
    let regions = settings.maskValues.regionByValue
    let drawingOrder = [.inside] + settings.maskValues.customRegions.map { Region.named($0.name) } + [.marker]
    for (image, shapes) in shapesByImage {
      guard !image.pixels.isVolume else {
        throw DatasetError(
          path, expected: "annotations of images", found: "annotations of the volume \(quoted(image.name))")
      }
      let drawn = drawingOrder.flatMap { region in shapes.filter { regions[Int($0.value)] == region } }
      manifest.setMask(.shapes(drawn), of: image)
    }
    try matched.update(&manifest)
  }
}
