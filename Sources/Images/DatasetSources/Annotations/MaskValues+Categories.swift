import Documents
import Foundation

/// Assigns mask values to the categories that annotations and mask folders contain.
extension MaskValues {
  /// The highest mask value that a category gets. Higher ones are left for `irrelevantBoxValue`.
  private static let maxCategoryValue: UInt8 = 200

  /// Gives a color and a mask value to each category in `labelmap.txt`, which CVAT writes next to the folder of masks.
  /// - Throws: `DatasetError` if the study file names a category that no such file defines.
  mutating func applyLabelMap(ofMasksIn folder: String) throws {
    let url = URL(filePath: folder)
    let files = [url, url.deletingLastPathComponent()].map { $0.appending(path: "labelmap.txt").path }
    if let file = files.first(where: { PathKind(of: $0) != nil }) {
      let colors = try Self.colors(inLabelMap: file)
      let categories = colors.keys.sorted()
      try validateCategoryNames(against: categories + labels.filter(\.isColor).map(\.name), location: file)
      // A background that is not black also has the value 0, unless the study file puts it in a region.
      for name in categories where name.lowercased() == "background" && !labels.contains(where: { $0.name == name }) {
        labels.append(MaskLabel(name: name, value: 0))
      }
      assignValues(to: categories)
      self.colors = colors
    } else if let label = labels.first(where: { !$0.isColor }) {
      let advice = ##"List colors such as "#ff0000", or mask values"##
      throw DatasetError(folder, "no `labelmap.txt` defines the color of \(quoted(label.name)). \(advice)")
    }
  }

  /// Returns the color of each category, except for black, which always has the mask value 0.
  private static func colors(inLabelMap file: String) throws -> [String: String] {
    let text = try withErrorLocation(file) {
      try DocumentFile.text(path: file, expected: "a CVAT label map")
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
  func validateCategoryNames(against categories: [String], location: String) throws {
    guard let label = labels.first(where: { !categories.contains($0.name) }) else { return }
    let suggestion = SpellingSuggestion.text(for: label.name, among: categories)
    let hint = suggestion.isEmpty ? "; the categories are \(categories.quotedList())" : suggestion
    throw DatasetError(location, "no category \(quoted(label.name)), which the study file lists\(hint)")
  }

  /// Unless the study file defines the relevant region, gives each unlisted category its own value, so that the report
  /// can name it. Categories beyond `maxCategoryValue` get no `MaskLabel`, and share that value in the result.
  /// - Returns: the value of each category that has one.
  @discardableResult
  mutating func assignValues(to categories: [String]) -> [String: UInt8] {
    var values = Dictionary(labels.map { ($0.name, $0.value) }) { first, _ in first }
    guard relevant == nil, !marksIrrelevantRegion else { return values }
    var unused = (1...Self.maxCategoryValue).filter { !configuredValues.contains($0) }[...]
    for category in categories where values[category] == nil {
      let value = unused.popFirst()
      if let value { labels.append(MaskLabel(name: category, value: value)) }
      values[category] = value ?? Self.maxCategoryValue
    }
    return values
  }

  /// Sets `irrelevantBoxValue` to an unused value. If there are neither masks nor regions in the study file, also sets
  /// `marksIrrelevantRegion`, so that everything outside the boxes is relevant.
  mutating func reserveValueForIrrelevantBoxes(hasMasks: Bool) {
    if configuredValues.isEmpty, !hasMasks { marksIrrelevantRegion = true }
    irrelevantBoxValue = unusedValue
  }

  /// The highest value that is neither listed nor named, except 255, which is the most common one in mask files.
  package var unusedValue: UInt8? {
    (1...254).last { !configuredValues.contains($0) && name(of: $0) == nil }
  }
}
