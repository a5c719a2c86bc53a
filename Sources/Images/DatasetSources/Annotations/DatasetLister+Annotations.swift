extension DatasetLister {
  /// Gives each image the category of its annotated objects as its class, as in datasets for object detection. Images
  /// without objects, or with several categories, are left out.
  /// - Returns: `false` if the annotations do not define at least two classes. The manifest is then unchanged.
  func addClasses(ofAnnotations annotations: String, to manifest: inout DatasetManifest) throws -> Bool {
    let files = try AnnotationFiles(path: annotations)
    // Categories such as `ruler`, which models should ignore, are no classes.
    let otherRegions = settings.maskValues.valuesOfOtherRegions
    let otherCategories = settings.maskValues.labels.filter { otherRegions.contains($0.value) }.map(\.name)
    let entries = manifest.entries
    var categories = [Set<String>](repeating: [], count: entries.count)
    let matcher = ImageMatcher(entries)
    let indices = try matcher.imageIndices(for: files.images.map(\.imagePaths), location: annotations)
    for (annotated, index) in zip(files.images, indices) {
      guard let index else { continue }
      let found = annotated.objects.map(\.category).filter {
        settings.classes?.contains($0) ?? !otherCategories.contains($0)
      }
      for entry in matcher.images[index].entryIndices {
        categories[entry].formUnion(found)
      }
    }
    guard Set(categories.filter { $0.count == 1 }.joined()).count > 1 else { return false }
    let images = zip(entries.map(\.name), categories)
    manifest.notes.add("Ignored images without annotated objects", images.filter { $1.isEmpty }.map(\.0))
    manifest.notes.add(
      "Ignored images with objects of several categories, since an image has one class",
      images.filter { $1.count > 1 }.map(\.0))
    manifest.entries = try zip(entries, categories).compactMap { entry, categories in
      guard categories.count == 1, let category = categories.first else { return nil }
      guard ClassName.isValid(category) else {
        throw DatasetError(annotations, expected: "a category with \(ClassName.requirement)", found: quoted(category))
      }
      var entry = entry
      entry.label = category
      return entry
    }
    return true
  }
}
