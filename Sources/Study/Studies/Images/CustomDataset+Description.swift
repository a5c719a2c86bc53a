import DatasetSources
import Datasets
import Images

extension CustomDataset {
  var datasetDescription: DatasetDescription {
    let size = "\(format.height) x \(format.width) pixels"
    let classes = "\(format.classes.count) classes"
    let color = format.channels == 3 ? " in color" : ""
    return DatasetDescription(
      title: "\(settings.name), \(classes), \(size)",
      explanation: """
        Dataset \(settings.name): \(classes) (\(format.classes.joined(separator: ", "))), \(size)\(color). \
        \(maskExplanation)
        """,
      shortcut: format.masksMarkIrrelevantRegion ? "the marked artifact" : "the background",
      shortcutRegion: format.regions.contains(.marker) ? .marker : nil,
      isShortcutMarked: format.masksMarkIrrelevantRegion)
  }

  private var maskExplanation: String {
    let maskLabels = format.segments
    if maskLabels.isEmpty { return "There are no masks (region: \(region.text))." }
    if format.masksMarkIrrelevantRegion { return "Masks mark an irrelevant artifact." }
    if format.hasSoftMasks { return "Masks are soft: their values are weights." }
    let names = maskLabels.filter { $0.region == .inside }.map(\.name)
    let maxCount = 10
    let listed = names.prefix(maxCount).joined(separator: ", ")
    let rest = names.count > maxCount ? " and \(names.count - maxCount) more" : ""
    return "Inside the mask: \(listed)\(rest)."
  }
}
