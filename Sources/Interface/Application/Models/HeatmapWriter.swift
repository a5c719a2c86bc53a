import Attribution
import Datasets
import Files
import Foundation
import Images
import Models
import Studies

/// Computes the heatmaps of `heatsweep predict`, and writes each as a PNG overlay and as a NumPy array. Those of a
/// volume also become a NIfTI file.
package struct HeatmapWriter {
  /// Overlays are enlarged by the largest integer factor that keeps their sides within these limits, in pixels.
  private static let maxOverlaySides = (shorter: 256, longer: 8192)

  private let directory: URL
  private let methods: [AttributionMethodKind]
  private let explainedClass: String?
  private let files = DurableFiles()

  /// - Parameters:
  ///   - methods: the attribution methods; an empty array selects the default for each model.
  ///   - explainedClass: the class whose logit the heatmaps explain; `nil` for the predicted class. Methods that
  ///     explain the true class then use the true class, if it is known.
  package init(directory: URL, methods: [AttributionMethodKind], explainedClass: String?) {
    self.directory = directory
    self.methods = methods.uniqued()
    self.explainedClass = explainedClass
  }

  /// Returns the writer for one of several labels. Its maps explain the label, and are in a folder of its name.
  func forLabel(_ label: String) throws -> HeatmapWriter {
    guard explainedClass == nil else { throw UsageError("--class: each heatmap explains its label; remove the option") }
    return HeatmapWriter(
      directory: directory.appending(path: Self.fileName(label)), methods: methods, explainedClass: label)
  }

  /// Returns the methods that the user has named. The default is HiResCAM and, if that can miss a mark, occlusion.
  private func methods(for pipeline: Pipeline) -> [AttributionMethodKind] {
    guard methods.isEmpty else { return methods }
    return pipeline.models.hasGlobalReceptiveField ? [.hirescam, .hierarchicalOcclusion] : [.hirescam]
  }

  /// Returns a line that names the faster method if the default is slow for a model; otherwise `nil`.
  func speedHint(for pipeline: Pipeline) -> String? {
    guard methods.isEmpty, let slow = methods(for: pipeline).first(where: \.isSlow) else { return nil }
    return """
      each image also gets a map by \(slow.title), since HiResCAM can miss a small mark in this network. That runs the \
      model many times per image; `--method hirescam` runs it once
      """
  }

  /// Throws `HeatsweepError` if a model does not support a method, or lacks the class.
  func validate(for pipeline: Pipeline) throws {
    if let reason = pipeline.reasonForRejecting(methods(for: pipeline)) { throw HeatsweepError("--method: \(reason)") }
    if let explainedClass, !pipeline.classes.contains(explainedClass) {
      throw HeatsweepError("--class \(explainedClass): expected one of \(pipeline.classes.joined(separator: ", "))")
    }
  }

  func volumes(of new: NewImages, by pipeline: Pipeline) throws -> VolumeHeatmaps {
    try VolumeHeatmaps(of: new, by: pipeline, explainedClass: explainedClass.flatMap(pipeline.classes.firstIndex))
  }

  /// Returns the paths and metrics of the heatmaps, by image and method.
  /// - Parameters:
  ///   - range: the indices of the batch's images in `volumes`.
  ///   - willExplain: see `Pipeline.heatmaps`.
  func writeHeatmaps(
    of batch: ImageBatch, _ range: Range<Int>, named names: [String], volumes: VolumeHeatmaps?, by pipeline: Pipeline,
    predicted: [Int], trueClasses: [Int]?, willExplain: (Int) -> Void
  ) throws -> [[PredictionTable.Heatmap]] {
    let explainedIndex = explainedClass.flatMap(pipeline.classes.firstIndex)
    let slices = range.map { volumes?.slices[$0] }
    // If each slice has a class of its own, its heatmap explains that one.
    let predicted = zip(slices, predicted).map { pipeline.classifiesPatients ? $0?.classIndex ?? $1 : $1 }
    let requests = methods(for: pipeline).map { method in
      let defaultClasses = method.type.explainsTrueClass ? trueClasses ?? predicted : predicted
      return HeatmapRequest(method, classes: defaultClasses.map { defaultClass in explainedIndex ?? defaultClass })
    }
    let mapsByMethod = try pipeline.heatmaps(requests, for: batch, willExplain: willExplain)
    return try batch.images().enumerated().map { index, image in
      try zip(requests, mapsByMethod).map { request, maps in
        let method = request.method.rawValue
        var entry = PredictionTable.Heatmap(method: method, explained: pipeline.classes[request.classes[index]])
        if let volumes, let slice = slices[index] {
          let name = Self.fileName("\(slice.volume.name)-\(pipeline.classes[slice.classIndex])")
          let path = directory.appending(path: "\(name)-\(method).nii").relativePath
          let image = range.lowerBound + index
          if let file = volumes.add(maps[index]?.pixels, of: image, explaining: request.classes[index], method: method)
          {
            try directory.makeDirectory()
            try files.write(file, to: path)
          }
          entry.volume = path
        }
        guard let heatmap = maps[index] else { return entry }
        (entry.overlay, entry.map) = try write(heatmap.pixels, of: image, name: names[index], suffix: method)
        for (metric, value) in MaskedHeatmap(heatmap, ImageMasks(image, image: 0)).metrics() {
          entry.metrics[metric.rawValue] = value
        }
        return entry
      }
    }
  }

  /// Writes the heatmap of one image, and returns the paths of the two files.
  func write(
    _ pixels: [Float], of image: ImageDataset, name: String, suffix: String
  ) throws -> (overlay: String, array: String) {
    try directory.makeDirectory()
    let stem = directory.appending(path: "\(Self.fileName(name))-\(suffix)")
    let overlay = stem.appendingPathExtension("png")
    let array = stem.appendingPathExtension("npy")
    let format = image.format
    let scale = min(
      Self.maxOverlaySides.shorter / min(format.height, format.width),
      Self.maxOverlaySides.longer / max(format.height, format.width))
    try files.write(
      ImageRenderer.png(of: pixels, on: image.bytes(of: 0), format, scale: max(1, scale)), to: overlay.path)
    try files.write(NumPyWriter.npy(shape: [format.height, format.width], floats: pixels), to: array.path)
    return (overlay.relativePath, array.relativePath)
  }

  /// Returns a safe file name for an image. If characters are replaced or dropped, a digest keeps it unique.
  static func fileName(_ name: String) -> String {
    let maxLength = 100
    // Otherwise, `../a.png` would become `..-a.png`, a hidden file.
    let path = name.split(separator: "/").filter { $0 != ".." && $0 != "." }.joined(separator: "/")
    let safe = String(path.map { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) ? $0 : "-" })
    guard safe != name || safe.count > maxLength else { return name }
    return "\(safe.suffix(maxLength))-\(sha256([Array(name.utf8)]).prefix(8))"
  }
}

extension Pipeline {
  /// Returns the reason why a network cannot compute one of the methods; `nil` if all are supported.
  func reasonForRejecting(_ methods: [AttributionMethodKind]) -> String? {
    let plan = EvaluationPlan(methods: methods, slowMethodImages: 0)
    return models.flatMap(\.branches).compactMap { plan.unsupportedMethodError(of: $0.network.network) }.first
  }
}
