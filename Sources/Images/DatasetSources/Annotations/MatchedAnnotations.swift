import Documents

/// The annotations of a file or a folder, matched to the images of a dataset.
struct MatchedAnnotations {
  private let files: AnnotationFiles
  private let matcher: ImageMatcher

  /// Each image that has objects with an area, with the image of the dataset if there is one.
  private let pairs: [(annotated: AnnotatedImage, image: ImageMatcher.Image?)]

  /// The file names, without folders, of the dataset's images that the annotations do not list.
  private let unlistedNames: Set<String>

  /// - Throws: `DatasetError` if no annotated image is in the dataset.
  init(_ files: AnnotationFiles, entries: [ManifestEntry]) throws {
    self.files = files
    matcher = ImageMatcher(entries)
    // Images without objects take part, so that no other annotation of the same name is taken for theirs.
    let matches = try matcher.images(for: files.images.map(\.matchKeys), location: files.path)
    pairs = zip(files.images, matches).filter(\.0.hasOutlines).map { ($0, $1) }
    unlistedNames = Set(Set(matcher.images).subtracting(matches.compactMap(\.self)).map(\.path.name))
    guard pairs.contains(where: { $0.image != nil }) else {
      let examples =
        "the annotations name \(quoted(pairs[0].annotated.paths[0])), but the dataset has \(matcher.exampleName)"
      throw DatasetError(files.path, "no annotated image is in the dataset: \(examples)")
    }
  }

  /// The numbers of objects in the most frequent categories, for messages.
  var objectCountSummary: String {
    let objects = pairs.filter { $0.image != nil }.flatMap(\.annotated.objects).filter { $0.outline != nil }
    let counts = Dictionary(grouping: objects, by: \.category).mapValues(\.count)
    let mostFrequent = counts.sorted { (-$0.value, $0.key) < (-$1.value, $1.key) }.prefix(10)
    return mostFrequent.map { "\($0.value) of \(quoted($0.key))" }.joined(separator: ", ")
  }

  /// Returns the objects whose categories have a mask value, for each image that has any.
  /// - Parameter labels: returns `MaskShape.labels` for a category.
  func shapesByImage(values: [String: UInt8], labels: (String) -> [String]?) -> [(ImageMatcher.Image, [MaskShape])] {
    var shapes: [ImageMatcher.Image: [MaskShape]] = [:]
    for case (let annotated, let image?) in pairs {
      for object in annotated.objects {
        guard let value = values[object.category], let outline = object.outline else { continue }
        var shape = MaskShape(value: value, outline: outline, imageSize: annotated.size)
        shape.labels = labels(object.category)
        shapes[image, default: []].append(shape)
      }
    }
    return matcher.images.compactMap { image in shapes[image].map { (image, $0) } }
  }

  /// Marks the masks whose files are damaged, appends to `layoutDescription`, and notes unmatched files.
  /// - Throws: the error of a damaged file that is not named after an image, since it may annotate any image.
  func update(_ manifest: inout DatasetManifest) throws {
    for (file, error) in files.damagedFiles {
      guard let image = try matcher.images(for: [[ImageMatchKey(file)]], location: files.path)[0] else { throw error }
      manifest.setMask(.unusable(error.caused(by: .damagedMask)), of: image)
    }
    let lines = [manifest.layoutDescription].compactMap(\.self) + files.formatNotes.sorted()
    manifest.layoutDescription = lines.joined(separator: "\n")
    if let text = files.severalFormatsMessage, !manifest.notes.contains(where: { $0.message == text }) {
      manifest.notes.warn(text)
    }
    let count = Set(pairs.compactMap(\.image)).count
    if count < matcher.images.count {
      let total = matcher.images.count.counted("image")
      manifest.notes.append("Objects are annotated in \(count) of \(total): \(objectCountSummary).")
    }
    let unmatched = pairs.filter { $0.image == nil }.map(\.annotated.paths[0])
    manifest.notes.add(.unused, "Annotated images that are not in the dataset", files: unmatched)
    manifest.notes.add(
      .warning,
      "Annotations that are not used for the image of their name, since their folder or their format does not fit",
      files: (unmatched + files.unrecognizedFiles).filter { unlistedNames.contains(ImageMatchKey($0).name) })
    if let (file, place) = files.annotationsWithoutImage.first {
      let ignored = files.annotationsWithoutImage.count.counted("annotation")
      let message = DatasetMessage(
        "Ignored \(ignored) of images that the file does not list", suchAs: "`\(place)` in \(quoted(file))")
      manifest.notes.append(ManifestNote(message))
    }
    let withoutArea = files.images.filter { $0.objects.contains { $0.outline == nil } }.map(\.paths[0])
    manifest.notes.add(.remark, "Images with points, lines or tags, which are in no mask", files: withoutArea)
    manifest.notes.add(.unused, "Files in \(files.path) without annotations", files: files.unrecognizedFiles)
  }
}
