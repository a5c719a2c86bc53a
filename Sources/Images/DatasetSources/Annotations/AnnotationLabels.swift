/// The categories of the annotated objects in each image, as the labels of a dataset for object detection.
struct AnnotationLabels {
  private let unlabeled: DatasetManifest
  private let path: String

  /// The categories of each entry; `nil` if the annotations do not list it.
  private var categories: [Set<String>?]

  /// Whether the annotations list a negative entry: one without objects, or with only a tag such as `Normal`.
  private let listsNegatives: Bool

  /// Finds the categories that can be classes. These are the listed `classes` or, by default, all except those that are
  /// listed for the irrelevant or a custom region, such as `ruler`.
  init(of manifest: DatasetManifest, annotatedIn path: String, _ settings: DatasetSettings) throws {
    unlabeled = manifest
    self.path = path
    let annotatedImages = try AnnotationFiles(path: path).images
    let images = try ImageMatcher(manifest.entries).images(for: annotatedImages.map(\.matchKeys), location: path)
    listsNegatives = zip(annotatedImages, images).contains { annotated, image in
      image != nil && !annotated.objects.map(\.category).contains(where: MultiLabel.isFinding(label:))
    }
    let excludedValues = settings.maskValues.irrelevant + settings.maskValues.customRegions.flatMap(\.values)
    let excluded = settings.maskValues.labels.filter { excludedValues.contains($0.value) }.map(\.name)
    categories = manifest.entries.map { _ in nil }
    for case (let annotated, let image?) in zip(annotatedImages, images) where !annotated.isSkipped {
      // With one class per image, a tag or the line of a ruler would make most images ambiguous.
      let objects = annotated.objects.filter { $0.outline != nil || settings.labelPolicy != nil }
      let found = objects.map(\.category).filter { settings.classes?.contains($0) ?? !excluded.contains($0) }
      for index in image.entryIndices {
        categories[index] = (categories[index] ?? []).union(found)
      }
    }
  }

  /// Returns a manifest in which the class of each image is the category of its objects. Images without objects, or
  /// with several categories, are left out.
  /// - Returns: `nil` unless the annotations define at least two classes.
  func manifestWithClasses() throws -> DatasetManifest? {
    let categoriesByEntry = categories.map { $0 ?? [] }
    guard Set(categoriesByEntry.filter { $0.count == 1 }.joined()).count > 1 else { return nil }
    var manifest = unlabeled
    let named = zip(manifest.entries.map(\.name), categoriesByEntry)
    manifest.notes.add(
      .omission, "Ignored images without annotated objects", files: named.filter { $1.isEmpty }.map(\.0))
    manifest.notes.add(
      .omission, "Ignored images with objects of several categories, which `labels: all` would keep",
      files: named.filter { $1.count > 1 }.map(\.0))
    manifest.entries = []
    for (var entry, categories) in zip(unlabeled.entries, categoriesByEntry) {
      guard categories.count == 1, let category = categories.first else { continue }
      guard ClassName.isValid(category) else {
        throw DatasetError(path, expected: "a category with \(ClassName.requirement)", found: quoted(category))
      }
      entry.label = category
      manifest.entries.append(entry)
    }
    return manifest
  }

  /// Returns a manifest in which each image has the categories of its objects as labels.
  ///
  /// An image that the annotations do not list is left out if they list other images without findings, or if no image
  /// of its split has an object. Otherwise, it is negative for every label, and a note says so.
  func manifest(labeledBy policy: LabelPolicy) -> DatasetManifest {
    let annotatedSplits = Set(zip(unlabeled.entries, categories).filter { $1?.isEmpty == false }.map(\.0.split))
    var manifest = unlabeled
    manifest.entries = []
    var unknown: [String] = []
    var assumed: [String] = []
    for (var entry, found) in zip(unlabeled.entries, categories) {
      guard annotatedSplits.isEmpty || annotatedSplits.contains(entry.split), found != nil || !listsNegatives else {
        unknown.append(entry.name)
        continue
      }
      if found == nil { assumed.append(entry.name) }
      entry.labels = policy.labels(listing: (found ?? []).sorted())
      manifest.entries.append(entry)
    }
    manifest.notes.add(.omission, "Left out images without annotations", files: unknown)
    manifest.notes.add(.unused, "Images without annotations count as having no objects", files: assumed)
    let disputed = zip(unlabeled.entries.map(\.name), categories.map { $0 ?? [] }).filter {
      Set($1.map(MultiLabel.isFinding(label:))).count > 1
    }
    manifest.notes.add(
      .omission, "Images that are also annotated as having no finding keep their objects", files: disputed.map(\.0),
      classes: disputed.map { $1.sorted() })
    return manifest
  }
}
