import DatasetSources
import Documents
import Images

/// A pixel value (or a range of values) in the mask files, with the area that it covers and how it was interpreted.
package struct MaskValueArea: Codable, Sendable, Equatable {
  /// The maximum number of values that are listed one by one. More values are listed as ranges.
  static let maxValues = 20

  package let name: String

  /// The fraction of all mask pixels in the dataset that have this value, 0 to 1.
  package let fraction: Double

  package let meaning: String

  static func all(in images: StoredImages, _ settings: DatasetSettings) -> [MaskValueArea] {
    let counts = images.masks.counts
    let values = images.masks.presentValues
    let regions = settings.maskValues.resolving(images.maskEncoding).regionByValue

    func meaning(_ value: UInt8) -> String {
      if images.maskEncoding == .weights, value > 0 { return "weight" }
      let stored = images.maskEncoding == .noisyBinary ? images.maskEncoding.normalized([[value]])[0][0] : value
      return switch regions[Int(stored)] {
      case .inside?: "relevant"
      case .marker? where settings.maskValues.marksIrrelevantRegion: "irrelevant"
      case let region?: region.name
      case nil: "background"
      }
    }

    let runs = values.chunked { values.count > maxValues && meaning($0) == meaning($1) }.map { [UInt8]($0) }
    let total = Double(counts.reduce(0, +))
    return runs.map { run in
      let count: Int = run.map { counts[Int($0)] }.reduce(0, +)
      return MaskValueArea(
        name: run.count == 1 ? settings.maskValues.nameOrNumber(of: run[0]) : "\(run[0]) to \(run[run.count - 1])",
        fraction: Double(count) / total, meaning: meaning(run[0]))
    }
  }
}

extension DatasetChecks {
  /// Warns about mask values and labels that may have been misinterpreted, such as the background value of a trimap
  /// that counts as relevant.
  func checkInferenceSettings() {
    let areListed = settings.classes != nil || settings.label != nil
    if let text = RawLabel.emptyLabelWarning(among: manifest.rawLabels) { warn(isSerious: !areListed, "\(text)") }
    if !areListed, let text = RawLabel.placeholderDoubt(among: summary.classes) {
      warn(DatasetWarning("\(text)", canOverturnConclusion: true, topic: .misreading))
    }
    let values = images.masks.presentValues
    let counts = images.masks.counts
    guard settings.maskValues.configuredValues.isEmpty, settings.maskValues.labels.isEmpty,
      images.maskEncoding == .labels,
      (2...MaskValueArea.maxValues).contains(values.count)
    else { return }

    func relevant(without others: UInt8...) -> String {
      let omitted: [UInt8] = others + [0]
      let names: [String] = values.filter { !omitted.contains($0) }.map { "\($0)" }
      return "`relevant: [\(names.joined(separator: ", "))]`"
    }

    let commonest: UInt8 = values.max { counts[Int($0)] < counts[Int($1)] } ?? 0
    if values == [1, 2, 3] {
      warn(
        isSerious: true,
        "Masks have the values 1, 2 and 3, and all count as relevant.",
        details:
          "In trimaps, 2 is the background and 3 the border. If the masks are trimaps, set \(relevant(without: 2)).")
    } else if values[0] != 0 || 3 * counts[Int(commonest)] > 2 * counts.reduce(0, +), commonest != 0 {
      let line = values[0] == 0 ? "`irrelevant: [\(commonest)]`" : relevant(without: commonest)
      warn(
        isSerious: true,
        "The mask value \(commonest) covers the largest area, and counts as relevant.",
        details:
          "Such a value is commonly the background, as in inverted masks. If it is the background here, set \(line).")
    } else if values.count > 2, values.last == 255, values.dropLast().allSatisfy({ $0 < 64 }) {
      warn(
        """
        The mask value 255 counts as relevant. In masks whose other values are small, 255 commonly marks pixels \
        without a label, as in Pascal VOC. If it does so here, set \(relevant(without: 255)).
        """)
    } else if values.count > 2 {
      warn(
        """
        All of the mask values \(values.dropFirst().map(String.init).list("and")) count as relevant. They commonly \
        mark different structures, such as an organ and its lesion. To use only some, set for example `relevant: \
        [\(values[values.count - 1])]`.
        """)
    }
  }
}
