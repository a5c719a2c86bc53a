import Documents
import Foundation

/// Assigns mask values to the categories that annotations and mask folders contain.
extension MaskValues {
  /// The highest mask value that a category gets. Higher ones are left for the irrelevant boxes (`ignoredValue`).
  private static let maxCategoryValue: UInt8 = 200

  /// Reads the names of colors from `labelmap.txt`, which CVAT writes next to the folder of masks.
  mutating func readLabelMap(ofMasksIn folder: String) throws {
    let url = URL(filePath: folder)
    let files = [url, url.deletingLastPathComponent()].map { $0.appending(path: "labelmap.txt").path }
    let listed = labels.map(\.name)
    guard let file = files.first(where: { PathKind(of: $0) != nil }) else {
      guard let name = listed.first(where: { !$0.hasPrefix("#") }) else { return }
      let advice = ##"List colors such as "#ff0000", or mask values"##
      throw DatasetError(folder, "no `labelmap.txt` defines the color of \(quoted(name)). \(advice)")
    }
    let colors = try Self.colors(inLabelMap: file)
    let categories = colors.keys.sorted()
    try requireLabels(among: categories + listed.filter { $0.hasPrefix("#") }, location: file)
    for name in categories where name.lowercased() == "background" && !listed.contains(name) {
      labels.append(MaskLabel(name: name, value: 0))
    }
    assignValues(to: categories)
    self.colors = colors
  }

  /// Returns the color of each name, except for black.
  private static func colors(inLabelMap file: String) throws -> [String: String] {
    let text = try withErrorLocation(file) {
      try DocumentFile.text(path: file, expected: "names of colors", maxBytes: 1_000_000)
    }
    var colors: [String: String] = [:]
    // A line consists of name, color, parts and actions, such as `lesion:250,50,83::`.
    for line in text.split(whereSeparator: \.isNewline) {
      guard let match = line.wholeMatch(of: /([^#:][^:]*):(\d+),(\d+),(\d+):.*/) else { continue }
      let color = "#" + [match.2, match.3, match.4].map { String(format: "%02x", Int($0) ?? 0) }.joined()
      if color != "#000000" { colors[String(match.1)] = color }
    }
    return colors
  }

  /// Checks that every name in `labels` is among `categories`. `location` is the file that defines them, for errors.
  func requireLabels(among categories: [String], location: String) throws {
    guard let label = labels.first(where: { !categories.contains($0.name) }) else { return }
    let suggestion = SpellingSuggestion.text(for: label.name, among: categories)
    let hint = suggestion.isEmpty ? "; the categories are \(categories.quotedPrefix())" : suggestion
    throw DatasetError(location, "no category \(quoted(label.name)), which the study file lists\(hint)")
  }

  /// Unless the study file defines the relevant region, gives each unlisted category its own value, so that the report
  /// can name it. If there are too many categories, they share the last value.
  /// - Returns: the value of each category that has one.
  @discardableResult
  mutating func assignValues(to categories: [String]) -> [String: UInt8] {
    var values = Dictionary(labels.map { ($0.name, $0.value) }) { first, _ in first }
    guard relevant == nil, !marksIrrelevantRegion else { return values }
    var unused = (1...Self.maxCategoryValue).filter { !assignedValues.contains($0) }[...]
    for category in categories where values[category] == nil {
      let value = unused.popFirst()
      if let value { labels.append(MaskLabel(name: category, value: value)) }
      values[category] = value ?? Self.maxCategoryValue
    }
    return values
  }

  /// Chooses the value with which `DatasetSettings.irrelevantBoxes` are drawn.
  mutating func addIrrelevantBoxes(hasMasks: Bool) {
    // If the dataset has no masks of its own, everything outside the boxes is relevant.
    if assignedValues.isEmpty, !hasMasks { marksIrrelevantRegion = true }
    // The value 255 is avoided, since it is the most common one in mask files.
    ignoredValue = (1...254).last { !assignedValues.contains($0) && name(of: $0) == nil }
  }
}
