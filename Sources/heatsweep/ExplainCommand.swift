import ArgumentParser
import Attribution
import Cluster
import Files
import Foundation
import Images
import Logging
import Report
import Studies
import StudyRuns
import Training

struct ExplainCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "explain", abstract: "Compute heatmaps of trained models for single images.",
    discussion: """
      Writes an overlay (PNG) and the heatmap (NumPy, height x width, 0 to 1) for each image and method, and the table \
      explanations.csv. Images are preprocessed like those of the study.

      Without --trial, uses the median model of each arm. Models are ranked by the fraction of their HiResCAM heatmaps \
      inside the mask or, if there are no masks, by test accuracy.

      Examples: heatsweep explain results --count 4
                heatsweep explain results --image photos/*.jpg
                heatsweep explain results --trial size-heatmap-03 --image heart.png --method gradcam --json
      """)

  private static let fileExtensions = imageFileFormats.flatMap { $0.fileExtensions } + ["npz"]

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("id", "ID or number of a trained trial, as in results.csv; repeatable."))
  var trial: [String] = []

  // Shells replace `*.png` by a list of files.
  @Option(
    parsing: .upToNextOption,
    help: .value(
      "file",
      "\(imageFileFormats.map { $0.name }.list("or")) files; repeatable (default: test images of the study)."),
    completion: .file(extensions: Self.fileExtensions))
  var image: [String] = []

  @Option(
    parsing: .upToNextOption,
    help: .value("file", "Masks of the images, in the same order; repeatable."),
    completion: .file(extensions: Self.fileExtensions))
  var mask: [String] = []

  @Option(help: .value("n", "Number of test images, if there is no --image.")) var count = 8

  @Option(help: .value("method", "Attribution method; repeatable (default: hirescam and gradcam)."))
  var method: [AttributionMethodKind] = []

  @Option(
    name: .customLong("class"),
    help: .value("name", "Class to explain (default: the predicted one; for contrastive_cam, the true one if known)."))
  var target: String?

  @Option(help: .value("directory", "Output directory."), completion: .directory) var output = "heatsweep-explain"

  @Flag(help: "Print the table as JSON.") var json = false

  func validate() throws {
    try requireOption("--count", count, in: 1...10_000)
    guard mask.isEmpty || mask.count == image.count else {
      throw ValidationError("--mask: expected one per --image, found \(mask.count) for \(image.count)")
    }
  }

  func run() throws {
    let study = try results.read()
    let writer = ExplanationWriter(directory: URL(filePath: output))
    var rows: [ExplanationRow] = []
    var warnings: Set<String> = []
    for record in try selectTrials(in: study) {
      let trial = record.trial
      let images = try loadImages(for: trial, warnings: &warnings)
      let model = try TrainedModel(trial, weights: study.weightsFile(of: trial))
      let methods = method.isEmpty ? [.hirescam, .gradcam] : method
      let plan = EvaluationPlan(methods: methods, slowMethodImages: 0)
      if let error = plan.unsupportedMethod(of: trial.network) { throw HeatsweepError("--method: \(error)") }
      let explanations = model.explanations(
        of: images, methods: methods, target: try targetClass(in: trial), hasLabels: image.isEmpty)
      rows += try writer.write(explanations, of: images, trial: trial, hasLabels: image.isEmpty)
    }
    let table = try writer.write(rows)
    if json {
      try printJSON(rows)
    } else {
      for row in rows {
        print(row.text(in: output))
      }
      print(table.path)
    }
  }

  /// The given ones, or the median model of each arm.
  private func selectTrials(in study: StudyDirectory) throws -> [TrialRecord] {
    guard trial.isEmpty else { return try trial.map { try study.trainedTrial($0) } }
    let medianModels = study.study.experiments.flatMap { experiment in
      experiment.arms.compactMap { study.records.medianModel(experiment: experiment.name, arm: $0.name) }
    }
    guard !medianModels.isEmpty else {
      throw HeatsweepError(
        """
        \(results.directory): no trained model is included in the comparisons; select a trained trial with --trial, \
        even an excluded one
        """
      )
    }
    return medianModels
  }

  private func targetClass(in trial: Trial) throws -> Int? {
    guard let target else { return nil }
    let classes = trial.experiment.source.format.classes
    guard let index = classes.firstIndex(of: target) else {
      throw HeatsweepError("--class \(target): expected one of \(classes.joined(separator: ", "))")
    }
    return index
  }

  /// - Parameter warnings: the warnings that were already printed. The models of an experiment cause the same ones.
  private func loadImages(for trial: Trial, warnings: inout Set<String>) throws -> ImageDataset {
    guard !image.isEmpty else {
      let test = try ImageSets(ImageSets.Source(of: trial), from: .standard()).test
      return test.subset(0..<min(count, test.count))
    }
    return try trial.experiment.source.preprocessing.images(
      files: image.map { URL(filePath: $0) }, masks: mask.map { URL(filePath: $0) }
    ) {
      if warnings.insert($0).inserted { Logger.console.warning("\($0)") }
    }
  }
}

extension AttributionMethodKind: ExpressibleByArgument {}

/// Writes the output files of `explain`: `TRIAL/IMAGE-METHOD.png`, `TRIAL/IMAGE-METHOD.npy`, `explanations.csv`.
struct ExplanationWriter {
  let directory: URL

  func write(
    _ explanations: [Explanation], of images: ImageDataset, trial: Trial, hasLabels: Bool
  ) throws -> [ExplanationRow] {
    try directory.appending(path: trial.id).makeDirectory()
    let classes = trial.experiment.source.format.classes
    return try explanations.map { explanation in
      let name = images.names.isEmpty ? nil : images.names[explanation.imageIndex]
      let file = "\(trial.id)/\(Self.fileName(name ?? "test-\(explanation.imageIndex)"))-\(explanation.method.rawValue)"
      if let map = explanation.map {
        let shape = [images.format.height, images.format.width]
        try write(NumPyWriter.npy(shape: shape, floats: map), file + ".npy")
        try write(try Self.overlay(map, images, explanation.imageIndex), file + ".png")
      }
      return ExplanationRow(
        trial: trial.id, image: explanation.imageIndex, name: name,
        trueClass: hasLabels ? images.className(of: explanation.imageIndex) : nil,
        predicted: classes[explanation.predictedClass], explained: classes[explanation.explainedClass],
        probabilities: Dictionary(uniqueKeysWithValues: zip(classes, explanation.probabilities)),
        method: explanation.method.rawValue, inside: explanation.inside, lift: explanation.lift,
        isPointingHit: explanation.isPointingHit, overlay: explanation.map.map { _ in file + ".png" },
        map: explanation.map.map { _ in file + ".npy" })
    }
  }

  /// Returns the path of the table.
  func write(_ rows: [ExplanationRow]) throws -> URL {
    let table = DataTable(columns: ExplanationRow.columns, rows: rows.map(\.fields))
    try write(Data(table.csv.utf8), "explanations.csv")
    return directory.appending(path: "explanations.csv")
  }

  /// The picture of an image with a heatmap, as PNG. Enlarged by the largest integer factor that keeps its shorter side
  /// within 256 pixels.
  static func overlay(_ map: [Float], _ images: ImageDataset, _ index: Int) throws -> Data {
    let format = images.format
    let pixels = ImageRenderer.blended(map, on: images.bytes(of: index), channels: format.channels)
    let scale = max(1, 256 / min(format.height, format.width))
    let height = format.height * scale
    let width = format.width * scale
    var enlarged: [UInt8] = []
    enlarged.reserveCapacity(height * width * 3)
    for row in 0..<height {
      for column in 0..<width {
        let start = (row / scale * format.width + column / scale) * 3
        enlarged += pixels[start..<start + 3]
      }
    }
    return try PNGWriter.encode(enlarged, width: width, height: height, as: .rgb)
  }

  private func write(_ data: Data, _ name: String) throws {
    try DurableFile.write(data, to: directory.appending(path: name).path)
  }

  /// A file name for an image. If characters are replaced or left out, a digest keeps the names of different images
  /// different.
  static func fileName(_ name: String) -> String {
    let maxLength = 100
    // Otherwise, `../a.png` would become `..-a.png`, a hidden file.
    let path = name.split(separator: "/").filter { $0 != ".." && $0 != "." }.joined(separator: "/")
    let safe = String(path.map { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) ? $0 : "-" })
    guard safe != name || safe.count > maxLength else { return name }
    return "\(safe.suffix(maxLength))-\(sha256([Array(name.utf8)]).prefix(8))"
  }
}

/// The explanation of an image by one attribution method, as a row of `explanations.csv`.
struct ExplanationRow: Encodable {
  enum CodingKeys: String, CodingKey {
    case trial, image, name, predicted, explained, probabilities, method, inside, lift, overlay, map
    case trueClass = "class"
    case isPointingHit = "pointing"
  }

  let trial: String

  /// Index of the image in `--image` or in the test images.
  let image: Int

  /// The source file; `nil` for a synthetic image.
  let name: String?

  /// `nil` for files given by `--image`.
  let trueClass: String?

  let predicted: String
  let explained: String
  let probabilities: [String: Double]
  let method: String
  let inside: Double?

  /// `inside` relative to the mask's fraction of the image.
  let lift: Double?

  /// Whether the maximum of the heatmap is inside the mask (the metric "pointing game").
  let isPointingHit: Bool?

  // Paths relative to the output directory; `nil` if the heatmap has no positive value.
  let overlay: String?
  let map: String?

  static let columns = [
    "trial", "image", "name", "class", "predicted", "explained", "probability", "method", "inside", "lift", "pointing",
    "overlay", "map",
  ]

  var fields: [String] {
    [
      trial, "\(image)", name ?? "", trueClass ?? "", predicted, explained, "\(probabilities[explained] ?? 0)", method,
      inside.map { "\($0)" } ?? "", lift.map { "\($0)" } ?? "", isPointingHit.map { "\($0)" } ?? "", overlay ?? "",
      map ?? "",
    ]
  }

  func text(in directory: String) -> String {
    let imageName = name ?? "test image \(image)"
    let correction = trueClass.map { $0 == predicted ? "" : " (true class \($0))" } ?? ""
    let fraction = inside.map { String(format: ", %.0f %% inside the mask", $0 * 100) } ?? ""
    let probability = String(format: "%.2f", probabilities[explained] ?? 0)
    return "\(trial) \(imageName): \(predicted)\(correction), \(method) of \(explained) (\(probability))\(fraction)"
      + (overlay.map { ": \(directory)/\($0)" } ?? ": no positive value")
  }
}
