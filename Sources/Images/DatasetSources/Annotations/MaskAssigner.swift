import Documents
import Foundation
import Images

/// Gives the images of a dataset their masks from a folder or from annotations.
package struct MaskAssigner {
  /// The settings, with the mask values that `assignMasks(in:)` has added.
  package private(set) var settings: DatasetSettings

  package init(settings: DatasetSettings) {
    self.settings = settings
  }

  /// Assigns masks from `maskFolder` or `annotations` to the images, and adds the mask values of these masks and of
  /// `irrelevantBoxes`.
  package mutating func assignMasks(in manifest: inout DatasetManifest) throws {
    if settings.maskSearch == .disabled { manifest.entries.set(\.mask, to: nil) }
    if settings.maskSearch == .automatic, manifest.entries.allSatisfy({ $0.mask == nil }) {
      throw DatasetError(
        settings.source.path,
        "`masks: auto`: no file looks like a mask and has the name of an image. Set `masks` to their folder")
    }
    if settings.maskFolder != nil || settings.annotations != nil {
      let field = settings.maskFolder != nil ? "masks" : "annotations"
      let count = manifest.entries.count { $0.mask != nil }
      if count > 0, settings.source.layout?.recognizesMasks != true {
        manifest.notes.append("`\(field)` replaces the masks that the dataset lists for \(count.counted("image")).")
      }
      manifest.entries.set(\.mask, to: nil)
    }
    if let maskFolder = settings.maskFolder {
      try manifest.addMasks(in: maskFolder)
      try nameColors(of: maskFolder)
    }
    if let annotations = settings.annotations, settings.maskFolder == nil {
      try addObjects(of: annotations, to: &manifest)
    }

    guard !settings.irrelevantBoxes.isEmpty else { return }
    // Without other masks, everything outside the boxes is relevant.
    if settings.maskValues.assignedValues.isEmpty, !manifest.entries.contains(where: { $0.mask != nil }) {
      settings.maskValues.marksIrrelevantRegion = true
    }
    // The value 255 is avoided, since it is the most common one in mask files.
    settings.maskValues.ignoredValue = (1...254).last {
      !settings.maskValues.assignedValues.contains($0) && settings.maskValues.name(of: $0) == nil
    }
  }

  private mutating func addObjects(of path: String, to manifest: inout DatasetManifest) throws {
    let files = try AnnotationFiles(path: path)
    try checkCategories(files.categories, path)
    let values = assignValues(to: files.categories)
    let matcher = ImageMatcher(manifest.entries)
    let imageIndices = try matcher.imageIndices(for: files.images.map(\.imagePaths), location: path)

    var shapes: [Int: [MaskShape]] = [:]
    var objectCounts: [String: Int] = [:]
    for (annotated, imageIndex) in zip(files.images, imageIndices) {
      guard let imageIndex else { continue }
      for object in annotated.objects {
        objectCounts[object.category, default: 0] += 1
        guard let value = values[object.category] else { continue }
        shapes[imageIndex, default: []].append(
          MaskShape(value: value, outline: object.outline, imageSize: annotated.size))
      }
    }
    // The most frequent category comes first.
    let counts = objectCounts.sorted { first, second in
      if first.value != second.value { return first.value > second.value }
      return first.key < second.key
    }
    let objects = counts.prefix(10).map { "\($0.value) of \(quoted($0.key))" }.joined(separator: ", ")
    guard !counts.isEmpty else {
      throw DatasetError(
        path,
        "no annotated image is in the dataset: the annotations name \(quoted(files.images[0].paths[0])), the dataset "
          + quoted(matcher.images.first?.name ?? "no images"))
    }
    guard !shapes.isEmpty else {
      let names = settings.maskValues.labels.map { quoted($0.name) }.joined(separator: " or ")
      throw DatasetError(path, "no image of the dataset has an object of \(names); found \(objects)")
    }

    // Objects can overlap. Irrelevant objects are drawn last, over relevant objects.
    let regions = settings.maskValues.regions
    let drawingOrder = [.inside] + settings.maskValues.namedRegions.map { Region.named($0.name) } + [.marker]
    for (imageIndex, shapes) in shapes.sorted(by: { $0.key < $1.key }) {
      let sorted = drawingOrder.flatMap { region -> [MaskShape] in
        shapes.filter { regions[Int($0.value)] == region }
      }
      let image = matcher.images[imageIndex]
      for entryIndex in image.entryIndices {
        guard !manifest.entries[entryIndex].pixels.isVolume else {
          throw DatasetError(path, expected: "annotations of images", found: "some of the volume \(quoted(image.name))")
        }
        manifest.entries[entryIndex].mask = .shapes(sorted)
      }
    }
    for (file, error) in files.damagedFiles {
      // Only a file with the name of an image is that image's fault. Another may have the objects of any images.
      guard let imageIndex = try matcher.imageIndices(for: [[ImagePath(file)]], location: path)[0] else { throw error }
      for entryIndex in matcher.images[imageIndex].entryIndices {
        manifest.entries[entryIndex].mask = .unusable(error.caused(by: .damagedMask))
      }
    }
    manifest.layout = ([manifest.layout].compactMap(\.self) + files.conventions.sorted()).joined(separator: "\n")
    let annotatedCount = Set(imageIndices.compactMap(\.self)).count
    if annotatedCount < matcher.images.count {
      manifest.notes.append(
        "Objects are annotated in \(annotatedCount) of \(matcher.images.count.counted("image")): \(objects).")
    }
    let unmatched = zip(files.images, imageIndices).compactMap { image, index in index == nil ? image.paths[0] : nil }
    if let first = unmatched.first {
      manifest.notes.append(
        "\(unmatched.count.counted("annotated image")) not in the dataset, such as \(quoted(first)).")
    }
    if let first = files.otherFiles.first {
      manifest.notes.append(
        "\(files.otherFiles.count.counted("file")) in \(path) without annotations, such as \(quoted(first)).")
    }
  }

  /// Reads the names of colors from `labelmap.txt`, which CVAT writes beside the folder of masks.
  private mutating func nameColors(of folder: String) throws {
    let url = URL(filePath: folder)
    let files = [url, url.deletingLastPathComponent()].map { $0.appending(path: "labelmap.txt").path }
    let listed = settings.maskValues.labels.map(\.name)
    guard let file = files.first(where: { FileManager.default.fileExists(atPath: $0) }) else {
      guard let name = listed.first(where: { !$0.hasPrefix("#") }) else { return }
      throw DatasetError(
        folder, "no `labelmap.txt` states the color of \(quoted(name)). List colors such as \"#ff0000\", or mask values"
      )
    }
    let text = try withErrorLocation(file) {
      try DocumentFile.text(path: file, expected: "names of colors", maxBytes: 1_000_000)
    }
    var colors: [String: String] = [:]
    // A line consists of name, color, parts and actions, such as `lesion:250,50,83::`.
    for line in text.split(whereSeparator: \.isNewline) {
      guard let match = line.wholeMatch(of: /([^#:][^:]*):(\d+),(\d+),(\d+):.*/) else { continue }
      let channels = [match.2, match.3, match.4].map { String(format: "%02x", Int($0) ?? 0) }
      if channels != ["00", "00", "00"] { colors[String(match.1)] = "#" + channels.joined() }
    }
    let categories = colors.keys.sorted()
    try checkCategories(categories + listed.filter { $0.hasPrefix("#") }, file)
    for name in categories where name.lowercased() == "background" && !listed.contains(name) {
      settings.maskValues.labels.append(MaskLabel(name: name, value: 0))
    }
    _ = assignValues(to: categories)
    settings.maskValues.colors = colors
  }

  private func checkCategories(_ categories: [String], _ path: String) throws {
    guard let label = settings.maskValues.labels.first(where: { !categories.contains($0.name) }) else { return }
    let suggestion = SpellingSuggestion.text(for: label.name, among: categories)
    let list = "; the categories are " + categories.prefix(20).map(quoted).joined(separator: ", ")
    throw DatasetError(
      path, "no category \(quoted(label.name)), which the study file lists\(suggestion.isEmpty ? list : suggestion)")
  }

  /// The mask value of each category. Categories without a region have no mask value.
  private mutating func assignValues(to categories: [String]) -> [String: UInt8] {
    var values = Dictionary(settings.maskValues.labels.map { ($0.name, $0.value) }) { first, _ in first }
    guard settings.maskValues.relevant == nil, !settings.maskValues.marksIrrelevantRegion else { return values }
    // Each category without a value is relevant and gets its own, so that the report can name it. If there are too
    // many, they share the last value. Values above 200 are left for `ignoredValue`.
    let maxValue: UInt8 = 200
    var unused = (1...maxValue).filter { !settings.maskValues.assignedValues.contains($0) }
    for category in categories where values[category] == nil {
      let value = unused.first ?? maxValue
      if !unused.isEmpty {
        unused.removeFirst()
        settings.maskValues.labels.append(MaskLabel(name: category, value: value))
      }
      values[category] = value
    }
    return values
  }
}

extension DatasetManifest {
  /// Returns the manifest with the masks that some settings name, for callers that need no mask values.
  package func withMasks(of settings: DatasetSettings) throws -> DatasetManifest {
    var manifest = self
    var assigner = MaskAssigner(settings: settings)
    try assigner.assignMasks(in: &manifest)
    return manifest
  }
}
