import Documents
import Foundation
import Images
import Studies
import TrialResults

/// The example heatmaps that a report shows, from the files that workers have saved. They come from each arm's
/// `medianModel`. If an experiment has only one arm, they include that model's errors.
package struct ModelExamples: Sendable {
  /// Example images of each class and experiment, which are shown without their heatmaps.
  package private(set) var images: [ExampleMap] = []

  /// Heatmaps of a model of each arm.
  package private(set) var maps: [ExampleMap] = []

  /// Heatmaps of each arm for the test images that the user has chosen.
  package private(set) var chosen: [ExampleMap] = []

  /// Examples of predicted regions from one model per arm, for the arms that predict regions.
  package private(set) var regions: [SavedExample] = []

  /// Example images from the background swap test, from one model per arm.
  package private(set) var swaps: [SavedExample] = []

  /// The slices that count most for some patients, from one model per arm.
  package private(set) var slices: [SavedExample] = []

  /// Warnings about files that couldn't be read, one line each; their images are missing.
  package private(set) var warnings: [String] = []

  package init(images: [ExampleMap] = [], maps: [ExampleMap] = []) {
    self.images = images
    self.maps = maps
  }

  /// - Parameter models: the directory with a folder for each trained trial.
  package init(records: [TrialRecord], study: Study, models: URL, externalTests: [ExternalTest] = []) {
    for experiment in study.experiments {
      let arms = experiment.arms.map { arm in
        // The files may be missing from a copied output directory.
        records.included(experiment: experiment.name, arm: arm.name).filter {
          FileManager.default.fileExists(atPath: $0.examplesFile(in: models).path)
        }
      }
      let chosen = Self.modelsOfOneFold(arms)
      if chosen.isEmpty, records.contains(where: { $0.isIncluded && $0.trial.experiment.name == experiment.name }) {
        warnings.append(
          """
          no heatmaps of experiment \(experiment.name), since its trials have no \(TrialExamples.fileName); to create \
          it for a trial, run: heatsweep run DIRECTORY --retry ID
          """)
      }
      let shown = chosen.map { read($0, in: models).filter { !$0.isError } }
      images += (shown.first ?? []).filter { $0.rank == nil }
      maps += shown.joined()
      for record in chosen {
        // Errors can be ignored here, since `read` has already added a warning for an unreadable file.
        let examples = try? TrialExamples(contentsOf: record.examplesFile(in: models), of: record.trial)
        let all = SavedExample.all(in: examples, of: record.trial)
        regions += all.filter { $0.example.role == .region }
        swaps += all.filter { $0.example.swap != nil }
        slices += all.filter { $0.example.slice != nil }
      }
      if experiment.arms.count == 1 {
        maps += errors(of: arms[0].modelsByFold, in: models)
      }
    }
    for test in externalTests {
      for record in records {
        do {
          regions += try record.regionExamples(on: test)
        } catch {
          warnings.append("no images of the regions that \(record.trial.id) finds: \(error)")
        }
      }
    }
  }

  package mutating func addChosen(_ examples: TrialExamples, of record: TrialRecord) {
    chosen += record.maps(in: examples)
  }

  /// Returns the examples of one experiment.
  /// - Parameter hasGallery: whether to keep the best, median and worst heatmaps, which alone have a rank.
  func only(_ experiment: String, hasGallery: Bool) -> ModelExamples {
    var own = ModelExamples(
      images: images.filter { $0.experiment == experiment },
      maps: maps.filter { $0.experiment == experiment && (hasGallery || $0.rank == nil) })
    own.chosen = chosen.filter { $0.experiment == experiment }
    own.regions = regions.filter { $0.experiment == experiment }
    own.swaps = swaps.filter { $0.experiment == experiment }
    own.slices = slices.filter { $0.experiment == experiment }
    return own
  }

  /// Returns the heatmaps that the report would show next to an occlusion map: those of the images that all arms
  /// have in common. That is 100 passes per arm.
  package func mapsForOcclusion(in experiment: String) -> [ExampleMap] {
    let unranked = maps.filter { $0.experiment == experiment && $0.rank == nil }
    let common = Dictionary(grouping: unranked.filter { !$0.isError }, by: \.trialID)
    return common.values.flatMap { $0.prefix(TrialExamples.minCommonCount) }
  }

  /// Returns each arm's median model within a single fold, so that all arms show the same images. It uses the first of
  /// the folds in which the most arms have a model.
  private static func modelsOfOneFold(_ arms: [[TrialRecord]]) -> [TrialRecord] {
    let folds = Set(arms.joined().map { $0.trial.fold ?? 0 }).sorted()
    let candidates = folds.map { fold in
      arms.compactMap { models in models.filter { ($0.trial.fold ?? 0) == fold }.medianModel }
    }
    // `max` returns the first of several equal elements.
    return candidates.max { $0.count < $1.count } ?? []
  }

  /// The wrong predictions with the highest probability.
  /// - Parameter records: models that were tested on different images.
  private mutating func errors(of records: [TrialRecord], in models: URL) -> [ExampleMap] {
    let errors = records.flatMap { record in
      let maps = read(record, in: models).filter { $0.isError }
      return zip(maps, record.result?.test?.mostConfidentErrors ?? []).map { (map: $0, logOdds: $1.logOdds) }
    }
    return errors.sorted { $0.logOdds > $1.logOdds }.prefix(TrialExamples.maxErrorCount).map(\.map)
  }

  private mutating func read(_ record: TrialRecord, in models: URL) -> [ExampleMap] {
    do {
      return try record.examples(in: models)
    } catch {
      if !warnings.contains("\(error)") { warnings.append("\(error)") }
      return []
    }
  }
}

extension TrialRecord {
  package func examplesFile(in models: URL) -> URL {
    models.appending(path: trial.id).appending(path: TrialExamples.fileName)
  }

  fileprivate func regionExamples(on test: ExternalTest) throws -> [SavedExample] {
    guard let data = test.regionExamples[trial.id] else { return [] }
    let saved = try TrialExamples(
      encoded: data, name: "the results on \(test.name)", format: trial.experiment.source.format, imageCount: .max)
    return SavedExample.all(in: saved, of: trial, testSet: test.name).filter { $0.example.role == .region }
  }

  fileprivate func examples(in models: URL) throws -> [ExampleMap] {
    result?.test == nil ? [] : maps(in: try TrialExamples(contentsOf: examplesFile(in: models), of: trial))
  }

  fileprivate func maps(in examples: TrialExamples) -> [ExampleMap] {
    guard let result = result?.test else { return [] }
    let source = trial.experiment.source
    return examples.maps(
      of: result, format: source.format, origin: (trial.experiment.name, trial.armName, trial.id),
      className: source.className(at:))
  }
}

extension TrialExamples {
  /// Returns the examples that have a heatmap, with the classes and predictions of a result.
  func maps(
    of result: TestResult, format: ImageFormat, origin: (experiment: String, arm: String, trialID: String),
    className: (Int) -> String
  ) -> [ExampleMap] {
    let heatmaps = examples.filter {
      ![.occlusion, .region, .swap, .slice].contains($0.role) && $0.image < result.trueClasses.count
    }
    return heatmaps.map { example in
      var map = ExampleMap(
        experiment: origin.experiment, arm: origin.arm, trialID: origin.trialID,
        className: format.classes[result.trueClasses[example.image]], format: format.shown, pixels: example.pixels,
        mask: example.mask, map: example.heatmap, rank: ExampleMap.Rank(rawValue: example.role.rawValue))
      map.image = example.image
      map.hasMask = example.hasMask
      map.occlusionMap = examples.first { $0.role == .occlusion && $0.image == example.image }?.heatmap
      let predicted = result.predictedClasses[example.image]
      let probability = result.logits?.probabilities(of: example.image).dropFirst(predicted).first
      map.prediction = className(predicted) + (probability.map { " \(NumberText.percent(Double($0)))" } ?? "")
      map.isError = example.role == .error
      return map
    }
  }
}

/// The heatmap of a model for one test image of a class, as the dashboard and TensorBoard show it.
package struct ClassHeatmap: Sendable {
  package let className: String

  /// The fraction of the heatmap inside the mask; `nil` if the heatmap is empty.
  package let fractionInside: Double?

  package let format: ImageFormat
  package let png: Data

  /// Returns one heatmap per class, for the classes that occur among the trial's saved examples.
  /// - Parameter models: the directory with a folder for each trained trial.
  package static func all(of record: TrialRecord, in models: URL) throws -> [ClassHeatmap] {
    let common = try record.examples(in: models).filter { $0.rank == nil && !$0.isError }
    return try common.uniqued(by: \.className).map { example in
      ClassHeatmap(
        className: example.className, fractionInside: example.fractionInside, format: example.format,
        png: try ImageRenderer.outlinedOverlay(example))
    }
  }
}

extension ImageRenderer {
  /// Returns a PNG file of the example with the mask's outline in white.
  fileprivate static func outlinedOverlay(_ example: ExampleMap) throws -> Data {
    let format = example.format
    let mask = example.mask
    let isInside = format.membership(of: .inside)

    func isInsideMask(_ row: Int, _ column: Int) -> Bool {
      (0..<format.height).contains(row) && (0..<format.width).contains(column)
        && isInside[Int(mask[row * format.width + column])]
    }

    let outline = (0..<format.height * format.width).filter { pixel in
      let (row, column) = pixel.quotientAndRemainder(dividingBy: format.width)
      return isInsideMask(row, column)
        && ![(row - 1, column), (row + 1, column), (row, column - 1), (row, column + 1)].allSatisfy(isInsideMask)
    }
    return try png(of: example.map, on: example.pixels, format, outline: outline)
  }
}

/// Selections from an arm's included models, which are ordered by trial number.
extension [TrialRecord] {
  /// Models whose test sets together cover all test images: the first model of each fold or, without cross-validation,
  /// the model with the median test accuracy (the lower median for an even count).
  fileprivate var modelsByFold: [TrialRecord] {
    guard let count = first?.trial.experiment.source.foldCount else {
      return [median(by: .testAccuracy)].compactMap(\.self)
    }
    return (0..<count).compactMap { fold in first { $0.trial.fold == fold } }
  }

  /// The model with the median fraction of its HiResCAM heatmap inside the mask or, without masks, with the median test
  /// accuracy. For an even number of models, the lower median is used.
  package var medianModel: TrialRecord? { median(by: .hirescamInside) ?? median(by: .testAccuracy) }

  private func median(by metric: Metric) -> TrialRecord? {
    let table = OutcomeTable(self)
    let ranked = indices.compactMap { index in
      table.value(of: metric, for: self[index]).map { (value: $0, index: index) }
    }
    .filter { $0.value.isFinite }.sorted { $0 < $1 }
    return ranked.isEmpty ? nil : self[ranked[(ranked.count - 1) / 2].index]
  }
}
