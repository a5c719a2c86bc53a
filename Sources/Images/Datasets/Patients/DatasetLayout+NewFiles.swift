import DatasetSources
import Foundation

extension DatasetLayout {
  /// The number of images on which patterns for new files are tried.
  private static let sampleSize = 200

  /// The maximum number of folders that a final `*` is expected to span.
  private static let maxSpannedFolders = 3

  /// Returns the same layout in another folder, with tables of the same names there.
  func moved(to folder: String) -> DatasetLayout {
    var layout = mappingPaths { path(of: $0, movedTo: folder) }
    layout.root = folder
    return layout
  }

  /// Returns the path that a file of the dataset, such as its table, has in another folder with the same layout.
  func path(of file: String, movedTo folder: String) -> String {
    let isInside = file.hasPrefix(root + "/")
    let name = isInside ? String(file.dropFirst(root.count + 1)) : NSString(string: file).lastPathComponent
    return folder.isEmpty ? name : "\(folder)/\(name)"
  }

  /// A copy of the layout that ignores labels, for listing images whose labels may be missing or invalid.
  var withoutLabels: DatasetLayout {
    var layout = self
    layout.table?.columns["label"] = nil
    layout.table?.ignoredFields = ["label", "split"]
    layout.labelRule = .name
    return layout
  }

  /// A copy of the layout in which `{patient}` still pairs images, masks and rows, but no longer states the patients.
  var withoutPatientField: DatasetLayout {
    guard pathFields.contains(FieldName.patient) else { return self }
    // Fields are case-sensitive and columns are not, so that this one is still joined to a column `patient`.
    let name = FieldName.patient.capitalized
    var layout = self
    layout.images = images.map { $0.renaming(FieldName.patient, to: name) }
    layout.masks = masks?.renaming(FieldName.patient, to: name)
    for source in [\DatasetLayout.table, \.maskTable] {
      let column = layout[keyPath: source]?.columns.removeValue(forKey: FieldName.patient)
      layout[keyPath: source]?.columns[name] = column
    }
    return layout
  }

  /// All images below a folder, with the masks in its folder `masks`.
  static func allImages(in path: String) -> DatasetLayout {
    var layout = DatasetLayout(root: path, images: [WildcardPattern(parts: [.anything])])
    layout.hasMaskFolder = true
    return layout
  }

  /// Returns patterns that extract the patient and the view from the end of a new file's path. New files are assumed to
  /// be named like the images of this layout, but they may be in any folder, lack the label, and have another
  /// extension.
  /// - Parameters:
  ///   - stated: the patterns of the field `patients`.
  ///   - entries: the images of this layout. Patterns that do not reproduce their patients and views are omitted.
  func patternsForNewFiles(stated: [WildcardPattern], entries: [ManifestEntry]) -> [WildcardPattern] {
    let sample = entries.evenlySpacedSample(of: Self.sampleSize)
    let labels = Set(entries.map(\.label)).filter { !$0.contains("{") && !$0.contains("}") }.sorted()
    // The label field matches only known labels, so that it cannot match a part of the patient's name.
    let label = WildcardPattern.Part.field(
      "label", constraint: "(?i:\(labels.map(NSRegularExpression.escapedPattern).joined(separator: "|")))")
    let patterns = images.filter { $0.fields.contains("patient") || $0.fields.contains("view") }.flatMap { pattern in
      let components = pattern.withAnyExtension.components.map { parts in
        parts.map { $0.name == "label" ? label : $0 }
      }
      let ending = components.drop { parts in !parts.contains { $0.name == "patient" || $0.name == "view" } }
      let depths = Self.spannedFolderCounts(of: Array(ending), in: sample)
      guard depths.count == 1 else {
        // If the images lie at different depths, the patient's folder can be located only relative to the class folder.
        let labeled = Array(components.drop { !$0.contains(label) })
        return labeled.count < ending.count ? [] : depths.reversed().map { Self.pattern(labeled, spanning: $0) }
      }
      let unlabeled = ending.map { Self.removing(label, from: $0) }.filter { !$0.isEmpty }
      return [Array(ending), unlabeled].map { Self.pattern($0, spanning: depths[0]) }
    }
    return (patterns + stated).reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
  }

  /// Returns the numbers of extra folders (0 to `maxSpannedFolders`) that must be inserted before the file name in
  /// `components` for the pattern to reproduce the patients and views of the entries.
  private static func spannedFolderCounts(of components: [[WildcardPattern.Part]], in entries: [ManifestEntry]) -> [Int]
  {
    var remaining = entries
    return (0...maxSpannedFolders).filter { count in
      let values = pattern(components, spanning: count).values(atEndOf: remaining.map(\.path))
      let others = zip(remaining, values).filter { entry, values in
        guard let values else { return true }
        return values["patient"] ?? entry.patient.name != entry.patient.name
          || values["view"] ?? entry.view != entry.view
      }
      defer { remaining = others.map(\.0) }
      return others.count < remaining.count
    }
  }

  private static func pattern(_ components: [[WildcardPattern.Part]], spanning count: Int) -> WildcardPattern {
    let all = components.dropLast() + Array(repeating: [.anything], count: count) + components.suffix(1)
    return WildcardPattern(parts: Array(all.joined(separator: [.literal("/")])))
  }

  /// Removes a field from the parts of a pattern, together with the separator before it or, if there is none, the
  /// separator after it.
  private static func removing(_ field: WildcardPattern.Part, from parts: [WildcardPattern.Part]) -> [WildcardPattern
    .Part]
  {
    guard let index = parts.firstIndex(of: field) else { return parts }
    var parts = parts
    if index > 0, case .literal(let text) = parts[index - 1], text.last?.isLetter == false {
      parts[index - 1] = .literal(String(text.dropLast()))
    } else if index + 1 < parts.count, case .literal(let text) = parts[index + 1], text.first?.isLetter == false {
      parts[index + 1] = .literal(String(text.dropFirst()))
    }
    parts.remove(at: index)
    return parts
  }
}
