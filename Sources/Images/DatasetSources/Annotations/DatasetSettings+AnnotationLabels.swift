extension DatasetSettings {
  /// Returns a manifest in which the class of each image is the category of its annotated objects, as in datasets for
  /// object detection. Images without objects, or with several categories, are left out.
  /// - Returns: `nil` unless there are annotations that define at least two classes.
  func labeledByAnnotations(_ unlabeled: DatasetManifest) throws -> DatasetManifest? {
    guard let path = annotations else { return nil }
    let categoriesByEntry = try categories(of: unlabeled.entries, annotatedIn: path).byEntry.map { $0 ?? [] }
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

  /// Returns the categories of each entry that can be classes. These are the listed `classes` or, by default, all
  /// except those that are listed for the irrelevant or a custom region, such as `ruler`.
  /// - Returns: the categories, which are `nil` for an entry that the annotations do not list, and whether they list
  ///   a negative entry: one without objects, or with only a tag such as `Normal`.
  func categories(of entries: [ManifestEntry], annotatedIn path: String) throws -> (
    byEntry: [Set<String>?], listsNegatives: Bool
  ) {
    let annotatedImages = try AnnotationFiles(path: path).images
    let images = try ImageMatcher(entries).images(for: annotatedImages.map(\.matchKeys), location: path)
    let excludedValues = maskValues.irrelevant + maskValues.customRegions.flatMap(\.values)
    let excluded = maskValues.labels.filter { excludedValues.contains($0.value) }.map(\.name)
    var categories = [Set<String>?](repeating: nil, count: entries.count)
    for case (let annotated, let image?) in zip(annotatedImages, images) where !annotated.isSkipped {
      // With one class per image, a tag or the line of a ruler would make most images ambiguous.
      let objects = annotated.objects.filter { $0.outline != nil || labelPolicy != nil }
      let found = objects.map(\.category).filter { classes?.contains($0) ?? !excluded.contains($0) }
      for index in image.entryIndices {
        categories[index] = (categories[index] ?? []).union(found)
      }
    }
    let listsNegatives = zip(annotatedImages, images).contains { annotated, image in
      image != nil && !annotated.objects.map(\.category).contains(where: MultiLabel.isFinding(label:))
    }
    return (categories, listsNegatives)
  }
}
