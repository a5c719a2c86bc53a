import Conclusions
import Documents
import Evaluation
import Images

/// The pictures of the cues in the order of their ranking, a row for each.
struct CueFigure {
  private static let side = 140.0

  let found: FoundCues

  /// The concepts that have the pictures: those of the first label that the study has had.
  let illustrated: ConceptRecord?

  let format: ImageFormat
  let className: (Int) -> String

  /// Returns the figure of the large cues and of all concepts, since several can be parts of one artifact.
  func figure(of reliances: [Reliance]) throws -> Figure? {
    let shown = reliances.filter { $0.isLarge || $0.cue.kind == .concept }
    let panels = try shown.flatMap { reliance in
      let size = reliance.deciding.map { "\(NumberText.wholePercent($0.fraction.value)), " } ?? ""
      let title = "\(reliance.cue.kind.title(of: reliance.cue.name).capitalizedStart): \(size)\(reliance.answer)"
      return try self.panels(of: reliance.cue, title: title)
    }
    guard !panels.isEmpty else { return nil }
    return Figure(
      name: "cues", title: "Cues",
      caption: """
        what the model might use, by its fraction of the gap between the classes. A concept has outlined patches of \
        different patients, and the whole image of the first. Other cues have real images from both ends, and one that \
        is edited as in the test. Click to enlarge.
        """,
      panels: panels, rowLength: 2,
      data: DataTable(columns: CueTable.columns, rows: CueTable(models: [("", shown)]).rows))
  }

  /// Returns two panels, or none without pictures.
  private func panels(of cue: Cue, title: String) throws -> [Panel] {
    var examples = found.properties?.examples[cue.id] ?? []
    var titles = [title, "an edit"]
    var lastCount = cue.change == nil || cue.measures.isEmpty ? 0 : 2
    if let index = found.concepts?.concepts.all.firstIndex(where: { $0.name == cue.name }), cue.kind == .concept,
      let profile = found.concepts?.profiles[index]
    {
      examples = (illustrated?.profiles.dropFirst(index).first?.pictures ?? []).map { .init($0, label: "") }
      // A long title loses its end.
      titles = [
        [title, place(of: profile), "in \(frequencies(of: profile))"].compactMap(\.self).joined(separator: "; "),
        "whole image",
      ]
      lastCount = 1
    }
    let pictures = examples.compactMap { example in
      example.picture.contents.map { (label: example.label, contents: $0) }
    }
    guard let last = pictures.last?.contents.format else { return [] }
    return try zip([pictures.dropLast(lastCount), pictures.suffix(lastCount)], titles).map { part, title in
      let format = part.first?.contents.format ?? last
      let items = try part.filter { $0.contents.format == format }.map {
        try ImageGrid.Item(
          $0.contents.pixels, format, mask: $0.contents.mask, label: $0.label, description: "\(cue.name) \($0.label)")
      }
      let isFirst = title == titles[0]
      let width = Self.side * min(Double(format.width) / Double(format.height), isFirst ? 1 : 2)
      return ImageGrid(
        title: isFirst || !items.isEmpty ? title : "", format: format, items: items,
        columns: isFirst ? Int(6 * Self.side / width) : max(items.count, 1), imageWidth: width
      ).panel
    }
  }

  /// Returns how often the classes have a concept. Of many, it names those with the highest and the lowest frequency.
  private func frequencies(of profile: ConceptRecord.Profile) -> String {
    let ranked = profile.frequencies.enumerated().sorted { ($1.element, $0.offset) < ($0.element, $1.offset) }
    let shown = ranked.count > 4 ? ranked.prefix(3) + ranked.suffix(1) : ranked[...]
    return shown.map { "\(NumberText.wholePercent($0.element)) of \(className($0.offset))" }.joined(separator: ", ")
  }

  private func place(of profile: ConceptRecord.Profile) -> String? {
    profile.irrelevantFraction.map {
      format.masksMarkIrrelevantRegion
        ? ($0 > 0.5 ? "on the marked artifacts" : "outside the masks")
        : ($0 > 0.5 ? "outside the masks" : "in the masks")
    }
  }
}
