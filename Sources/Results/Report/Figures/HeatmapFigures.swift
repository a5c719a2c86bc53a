import Conclusions
import Images
import Models
import Studies
import TrialResults

/// Example images of each class, and heatmaps of one model of each arm. Figure numbers in comments refer to the paper
/// that heatsweep implements (see `README.md`).
struct HeatmapFigures {
  let experiment: ExperimentAnalysis

  /// The examples of this experiment.
  let saved: ModelExamples

  /// The example heatmaps of each arm. All arms must show the same images, so an arm whose images differ from the first
  /// arm's is left out.
  private var examplesByArm: [(arm: ArmAnalysis, maps: [ExampleMap])] {
    let common = saved.maps.filter { !$0.isError && $0.rank == nil }
    let byArm = experiment.arms.map { arm in
      let own = (saved.chosen.isEmpty ? common : saved.chosen).filter { $0.arm == arm.name }
      return (arm: arm, maps: saved.chosen.isEmpty ? Array(own.prefix(TrialExamples.minCommonCount)) : own)
    }
    guard let first = byArm.first(where: { !$0.maps.isEmpty })?.maps else { return [] }
    return byArm.filter { $0.maps.map(\.pixels) == first.map(\.pixels) }
  }

  /// Some test images, each beside the heatmap of every arm (Figure 1). Without masks, any pseudo-masks are outlined.
  func overlays() throws -> Figure? {
    let shown = examplesByArm
    guard let first = shown.first?.maps else { return nil }
    let source = experiment.source
    // Without masks, one model has saved the regions that the network's attention has found in these images.
    let found = saved.regions.filter { $0.testSet == nil && !source.hasMasks }
    let regions = found.filter { $0.trialID == found[0].trialID }.map(\.example)
    let hasRegions = first.map(\.pixels) == regions.map(\.pixels)
    let format = hasRegions ? first[0].format.markingRegion : first[0].format
    // A row has one image with its heatmaps. Two short rows fit side by side.
    let hasOcclusion = shown.allSatisfy { $0.maps.allSatisfy { $0.occlusionMap != nil } }
    let rowLength = 1 + shown.count * (hasOcclusion ? 2 : 1)
    let width = (1110 / Double(rowLength == 2 ? 4 : min(rowLength, 7))).rounded(.down) - 20
    let panels = try first.enumerated().flatMap { index, image in
      let mask = hasRegions ? RegionMap.likeliestRegion(in: regions[index].heatmap).map { $0 ? 255 : 0 } : image.mask
      func panel(_ title: String, map: [Float]?, label: String, note: String = "") throws -> Panel {
        var item = try ImageGrid.Item(
          image.pixels, format, mask: mask, map: map, label: label, description: "test image \(image.image)")
        item.note = note
        return ImageGrid(title: title, format: format, items: [item], columns: 1, imageWidth: width).panel
      }
      let heatmaps = try shown.flatMap { arm, maps in
        let example = maps[index]
        let percentage = example.fractionInside.map { NumberText.percent($0) }
        let note = percentage.map { "\($0) \(source.targetLocation)" } ?? (example.isEmpty ? "empty" : nil)
        let occlusion = hasOcclusion ? [(example.occlusionMap, example.occlusionLabel)] : []
        let label = [hasOcclusion ? "HiResCAM" : nil, hasOcclusion ? percentage ?? note : note].compactMap(\.self)
        return try ([(example.map, label.joined(separator: ": "))] + occlusion).map { map, label in
          try panel(arm.name, map: map, label: "predicted \(example.prediction)", note: label)
        }
      }
      return try [panel(source.className(image.className), map: nil, label: "true class")] + heatmaps
    }
    let model = source.foldCount == nil ? "its median model" : "the model that is tested on these images"
    let pseudoMasks =
      """
      Outline: a pseudo-mask from the network’s attention. To correct such masks, run: heatsweep masks FOLDER --web \
      8080.
      """
    let sentences = [
      saved.chosen.isEmpty
        ? "the first test images of each class\(source.hasMasks ? " that have a mask" : "")."
        : "the test images that were chosen.",
      "Each arm shows the HiResCAM heatmap of \(model), for the class that this model predicts.",
      hasOcclusion ? ExampleMap.occlusionNote : nil,
      hasOcclusion && source.hasMasks ? "A percentage is the fraction of HiResCAM \(source.targetLocation)." : nil,
      "Click to enlarge.",
      source.hasMasks ? "Outline: \(source.description.outlinedRegion)." : hasRegions ? pseudoMasks : nil,
      shown.map(\.arm).poolingNote,
    ]
    return Figure(
      of: experiment, "maps", title: "Heatmaps", caption: sentences.compactMap(\.self).joined(separator: " "),
      panels: panels + [.colorBar],
      rowLength: rowLength, data: Self.data(shown.flatMap(\.maps)))
  }

  func errors() throws -> Figure? {
    try ErrorFigure(errors: saved.maps.filter(\.isError), className: experiment.source.className).figure()?
      .attributed(to: experiment.name)
  }

  /// Best, median and worst heatmaps of each arm's median model.
  func gallery() throws -> Figure? {
    let source = experiment.source
    let rankedExamples = saved.maps.filter { !$0.isError && $0.rank != nil }
    let armPanels = try experiment.arms.compactMap { arm -> Panel? in
      let examples = rankedExamples.filter { $0.arm == arm.name }
      guard let format = examples.first?.format else { return nil }
      let items = try examples.map { example in
        let rank = example.rank?.rawValue ?? ""
        let fraction = example.fractionInside.map { "\(NumberText.percent($0)) \(source.targetLocation)" }
        let description = fraction ?? (example.isEmpty ? "empty heatmap" : "heatmap")
        return try ImageGrid.Item(
          example.pixels, example.format, mask: example.mask, map: example.map,
          label: "\(rank) \(NumberText.percent(example.fractionInside ?? 0))",
          description: "\(rank): \(example.trialID), \(source.className(example.className)): \(description)")
      }
      let title = arm.legend.title.capitalizedStart
      return ImageGrid(
        title: title, format: format, items: items, columns: 3, imageWidth: ImageGrid.imageWidthForThreeColumns
      ).panel
    }
    return Figure(
      of: experiment, "gallery", title: "Best, median and worst heatmaps",
      caption: """
        test images with the highest, the median and the lowest fraction of the HiResCAM heatmap \
        \(experiment.source.targetLocation), for one model of each arm.
        """,
      panels: armPanels.isEmpty ? [] : armPanels + [.colorBar], data: Self.data(rankedExamples))
  }

  /// Example images of each class (Figures 2 to 5).
  func samples() throws -> Figure? {
    let images = saved.images
    let names = Set(images.map(\.className))
    // Classes in the order of the dataset, followed by any others.
    let known = experiment.source.format.classes.filter(names.contains)
    let classes = known + names.subtracting(known).sorted()
    let classPanels = try classes.map { name -> Panel in
      let items = try images.filter { $0.className == name }.enumerated().map { index, image in
        try ImageGrid.Item(
          image.pixels, image.format, label: name.isNumeral ? "" : "\(name) \(index + 1)",
          description: "\(name), example \(index + 1)")
      }
      return ImageGrid(title: experiment.source.className(name), format: images[0].format, items: items).panel
    }
    let shortcut = experiment.source.description.shortcutRegion
    let rows = images.map { image -> [String] in
      guard experiment.source.hasMasks, image.hasMask else { return [image.className, "", ""] }
      let area = image.format.area(of: .inside, in: image.mask)
      let hasShortcut = shortcut.map { "\(image.format.area(of: $0, in: image.mask) > 0)" }
      return [image.className, "\(Double(area) / Double(image.mask.count))", hasShortcut ?? ""]
    }
    return Figure(
      of: experiment, "samples", title: "Example images",
      caption: """
        preprocessed test images of each class, \(classes.map(experiment.source.classTitle).joined(separator: ", ")).
        """,
      panels: classPanels, data: DataTable(columns: ["class", "mask_fraction", "has_shortcut"], rows: rows))
  }

  private static func data(_ examples: [ExampleMap]) -> DataTable {
    DataTable(
      columns: ["arm", "trial_id", "image", "rank", "class", "fraction_inside", "predicted"],
      rows: examples.map {
        [
          $0.arm, $0.trialID, "\($0.image)", $0.rank?.rawValue ?? "", $0.className, DataTable.number($0.fractionInside),
          $0.prediction,
        ]
      })
  }
}

extension [ExampleMap] {
  /// A sentence, with a leading space, that explains the occlusion maps in a caption. Empty if there are no occlusion
  /// maps.
  var occlusionSuffix: String { contains { $0.occlusionMap != nil } ? " \(ExampleMap.occlusionNote)" : "" }
}

extension ExampleMap {
  fileprivate static let occlusionNote = """
    HiResCAM can miss a small mark in this network, whose cells see the whole image. The map beside it, by \
    hierarchical occlusion, shows where hiding a part of the image changes the prediction most.
    """

  /// Whether the heatmap has no positive value.
  var isEmpty: Bool { !map.contains { $0 > 0 } }

  /// Whether the example has an occlusion map with at least one positive value.
  var showsOcclusion: Bool { occlusionMap?.contains { $0 > 0 } ?? false }

  /// The label below the occlusion map.
  var occlusionLabel: String { showsOcclusion ? "occlusion" : "occlusion: empty" }
}
