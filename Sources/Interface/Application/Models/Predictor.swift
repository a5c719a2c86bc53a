import Attribution
import Images
import Models
import Statistics
import Studies

/// Makes the rows and the heatmaps of `heatsweep predict` from the decisions of a pipeline.
struct Predictor {
  /// The heatmaps to write for each image.
  struct Heatmaps {
    let writer: HeatmapWriter
    let methods: [AttributionMethodKind]

    /// The class to explain; `nil` for the one that the evaluation of a study explains.
    let classIndex: Int?
  }

  let pipeline: Pipeline

  /// The heatmaps to write; `nil` for none.
  var heatmaps: Heatmaps?

  /// The shift of the images of all calls of `rows` as a whole.
  private(set) var shift = DistributionShift()

  init(pipeline: Pipeline) {
    self.pipeline = pipeline
  }

  /// - Parameters:
  ///   - hasLabels: whether the classes of the images are known.
  ///   - progress: receives the completed fraction.
  mutating func rows(
    for images: ImageDataset, hasLabels: Bool, progress: (Double) -> Void = { _ in }
  ) throws -> [PredictionTable.Row] {
    var rows: [PredictionTable.Row] = []
    let all = try pipeline.decisions(for: images) { batch, range, decisions in
      var new = zip(range, decisions).map { image, decision in
        var row = PredictionTable.Row(
          file: images.names.isEmpty ? "test-\(image)" : images.names[image], decision, classes: pipeline.classes)
        row.trueClass = hasLabels ? images.className(of: image) : nil
        return row
      }
      let predicted = decisions.map(\.classIndex)
      try addRegions(in: batch, to: &new)
      try addHeatmaps(
        of: batch, predicted: predicted, trueClasses: hasLabels ? Array(images.classIndices[range]) : nil, to: &new)
      rows += new
      progress(Double(range.upperBound) / Double(images.count))
    }
    for (image, name) in images.patientNames.enumerated() where !name.isEmpty {
      rows[image].setPatient(name, all.patients[image], classes: pipeline.classes)
    }
    for (image, oodLevel) in all.oodLevels.enumerated() {
      rows[image].isOutOfDistribution = oodLevel == .outOfDistribution
    }
    shift.add(all.oodLevels, patients: images.imagesByPatient)
    return rows
  }

  private func addRegions(in batch: ImageBatch, to rows: inout [PredictionTable.Row]) throws {
    for (row, region) in (try pipeline.regions(in: batch) ?? []).enumerated() {
      rows[row].regionArea = region.area
      rows[row].regionImage = try heatmaps?.writer.write(
        region.probabilities, of: batch.images()[row], name: rows[row].file, suffix: "region"
      ).overlay
    }
  }

  private func addHeatmaps(
    of batch: ImageBatch, predicted: [Int], trueClasses: [Int]?, to rows: inout [PredictionTable.Row]
  ) throws {
    guard let heatmaps else { return }
    let images = try batch.images()
    let requests = heatmaps.methods.map { method in
      let defaultClasses = method.type.explainsTrueClass ? trueClasses ?? predicted : predicted
      return HeatmapRequest(method, classes: defaultClasses.map { heatmaps.classIndex ?? $0 })
    }
    for (request, maps) in zip(requests, try pipeline.heatmaps(requests, for: batch)) {
      for (row, map) in maps.enumerated() {
        let files = try map.map { map in
          try heatmaps.writer.write(
            map.pixels, of: images[row], name: rows[row].file, suffix: request.method.rawValue)
        }
        let metrics = map.map { MaskedHeatmap($0, ImageMasks(images[row], image: 0)).metrics() } ?? [:]
        rows[row].heatmaps.append(
          PredictionTable.Heatmap(
            method: request.method.rawValue, explained: pipeline.classes[request.classes[row]], overlay: files?.overlay,
            map: files?.array, metrics: Dictionary(uniqueKeysWithValues: metrics.map { ($0.key.rawValue, $0.value) })))
      }
    }
  }
}
