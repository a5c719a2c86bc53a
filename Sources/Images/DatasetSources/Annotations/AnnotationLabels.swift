/// The categories of the annotated objects in each image, as the labels of a dataset for object detection.
struct AnnotationLabels {
  private var unlabeled: DatasetManifest
  private let path: String

  /// The categories of each entry; `nil` if the annotations do not list it.
  private var categories: [Set<String>?]

  /// For each entry, the lists of categories that deny all others: that of each annotator, and one without findings if
  /// it is listed as negative.
  private var answers: [[[String]]]

  /// The names of the annotated images and of the files that fit no entry, without their folders.
  private let unmatchedNames: Set<String>

  /// Whether the annotations list a negative entry: one without objects, or with only a tag such as `Normal`.
  private let listsNegatives: Bool

  /// Finds the categories that can be classes. These are the listed `classes` or, by default, all except those that are
  /// listed for the irrelevant or a custom region, such as `ruler`.
  init(of manifest: DatasetManifest, annotatedIn path: String, _ settings: DatasetSettings) throws {
    unlabeled = manifest
    self.path = path
    let files = try AnnotationFiles(path: path)
    let annotatedImages = files.images
    let images = try ImageMatcher(manifest.entries).images(for: annotatedImages.map(\.matchKeys), location: path)
    listsNegatives = zip(annotatedImages, images).contains { annotated, image in
      image != nil && !annotated.objects.map(\.category).contains(where: MultiLabel.isFinding(label:))
    }
    let unmatched = zip(annotatedImages, images).filter { $1 == nil && $0.hasOutlines }.map(\.0.paths[0])
    unmatchedNames = Set((unmatched + files.unrecognizedFiles).map { ImageMatchKey($0).name })
    answers = manifest.entries.map { _ in [] }
    let excludedValues = settings.maskValues.irrelevant + settings.maskValues.customRegions.flatMap(\.values)
    let excluded = settings.maskValues.labels.filter { excludedValues.contains($0.value) }.map(\.name)
    categories = manifest.entries.map { _ in nil }
    for case (let annotated, let image?) in zip(annotatedImages, images) where !annotated.isSkipped {
      // With one class per image, a tag or the line of a ruler would make most images ambiguous.
      let objects = annotated.objects.filter { $0.outline != nil || settings.labelPolicy != nil }
      let found = objects.map(\.category).filter { settings.classes?.contains($0) ?? !excluded.contains($0) }
      let denials = objects.map(\.category).filter { !MultiLabel.isFinding(label: $0) }
      for index in image.entryIndices {
        categories[index] = (categories[index] ?? []).union(found)
        answers[index] += annotated.answers + (objects.isEmpty || !denials.isEmpty ? [denials] : [])
      }
    }
    if let text = files.severalFormatsMessage { unlabeled.notes.append(ManifestNote(text, kind: .contradiction)) }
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
    var disputed: [String] = []
    for (var entry, (found, answers)) in zip(unlabeled.entries, zip(categories, answers)) {
      guard annotatedSplits.isEmpty || annotatedSplits.contains(entry.split), found != nil || !listsNegatives else {
        unknown.append(entry.name)
        continue
      }
      if found == nil { assumed.append(entry.name) }
      let labels = policy.labels(listing: (found ?? []).sorted())
      let denied = labels.present.filter { label in
        (policy.names.isEmpty ? MultiLabel.isFinding(label: label) : policy.names.contains(label))
          && answers.contains { !$0.contains { policy.label(named: $0) == label } }
      }
      if !denied.isEmpty { disputed.append(entry.name) }
      entry.labels = policy.settling(denied, in: labels)
      manifest.entries.append(entry)
    }
    manifest.notes.add(.omission, "Left out images without annotations", files: unknown)
    manifest.notes.add(.unused, "Images without annotations count as having no objects", files: assumed)
    manifest.notes += policy.doubt("Images whose annotations disagree on a label", files: disputed)
    manifest.notes += .doubt(
      "Images that would be negative, although annotations of another folder or format have their name",
      files: assumed.filter { policy.values[""] == nil && unmatchedNames.contains(ImageMatchKey($0).name) },
      fix: #"Correct these annotations, or set `label_values: {"": negative}` in `data`"#)
    return manifest
  }
}
