import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing
import Statistics

/// The numbers of images in a dataset, their properties, and warnings.
package struct DatasetSummary: Codable, Sendable, Equatable {
  package struct Split: Codable, Sendable, Equatable {
    package var split: DatasetSplit

    /// The number of images per class, after balancing.
    package var imageCounts: [Int]

    package var imageCountsBeforeBalancing: [Int]

    package var patientCount: Int
    package var withoutMaskCount: Int

    /// The number of images whose mask has no relevant region. They are treated like images without a mask, but are not
    /// counted in `withoutMaskCount`.
    package var emptyMaskCount: Int
  }

  /// A size of images in the files, before preparation, and the number of images that have it.
  package struct SourceSize: Codable, Sendable, Equatable {
    package var rows: Int
    package var columns: Int
    package var channels: Int
    package var imageCount: Int
  }

  /// The minimum, median and maximum of some numbers.
  package struct Spread: Codable, Sendable, Equatable {
    package var minimum: Double
    package var median: Double
    package var maximum: Double
  }

  /// Two images that are nearly equal, or of which one can be a changed copy of the other.
  package struct Duplicate: Codable, Sendable, Equatable {
    package var first: String
    package var second: String

    /// Whether the dataset has the two in different splits for some model; see `Leaks`.
    package var isDivided: Bool
  }

  package var classes: [String]

  /// The counts of the training, validation and test splits.
  package var splits: [Split]

  /// The number of images or volumes that were left out because the study file does not list their class.
  package var excludedCount: Int

  /// The sizes of the original images, the most frequent one first.
  package var sourceSizes: [SourceSize]

  /// For each class, the spread of the fraction of an image (0 to 1) that the relevant region covers. An element is
  /// `nil` if no image of that class has a relevant region.
  package var insideFractions: [Spread?]

  /// The lowest intensity in the files.
  package var minIntensity: Double

  /// The highest intensity in the files.
  package var maxIntensity: Double

  // The format of the prepared images.
  package var rows: Int
  package var columns: Int
  package var channels: Int
  package var bits: Int

  /// All pairs of duplicates, beginning with those that are divided.
  package var duplicates: [Duplicate]

  /// Whether the study file or the DICOM headers name the patients of all but a tenth of each class.
  package var arePatientsStated = true

  /// Why images that leak into another split could not be left out; `nil` if there are none, or they were.
  package var leakObstacle: String?

  /// A description of how related images were recognized and kept in one split; `nil` if there are none.
  package var grouping: String?

  /// The number of folds, or `nil` without cross-validation. With cross-validation, `splits` describes the first
  /// model's splits.
  package var foldCount: Int?

  /// How well each image property predicts the class, the most predictive first. Properties that are equal in all
  /// images are omitted.
  package var properties: [PropertyAccuracy]

  package var fingerprint: DatasetFingerprint

  package var warnings: [DatasetWarning]

  /// The number of classes on which `properties` were tested: 0 if they were not tested, and `nil` if all classes were
  /// used.
  package var propertyClassCount: Int?

  /// The chance level for the accuracies in `properties`.
  var propertyChance: Double { 1 / Double(propertyClassCount ?? classes.count) }

  /// A description of the dataset's layout; see `DatasetManifest.layoutDescription`.
  package var layout: String?

  /// The spellings of the labels; empty unless a table has the labels.
  package var labels: [RawLabel] = []

  /// The values in the masks, with their areas; empty without masks.
  package var maskValues: [MaskValueArea] = []

  package var screening = ColumnScreening()

  /// See `ImageFormat.backgroundClass`.
  var backgroundClass: Int?

  /// Whether each fold of the cross-validation is a site.
  package var areFoldsSites = false

  /// Whether the dataset names patients, or has volumes.
  package var hasPatients = false

  /// The files that `--skip-damaged` has left out.
  package var unusableFiles = UnusableFiles()
}

extension DatasetSummary {
  /// The summary for the page of `heatsweep check`: aligned tables, then warnings.
  package var text: String {
    let blocks = [
      layout ?? "", imagesText, foldsText, countsText, grouping ?? "", labelsText,
      screening.text(classes: classes, hasFolds: foldCount != nil, unit: unit),
      sizesText, propertiesText, maskValuesText, areasText, fingerprint.table,
      unusableFiles.listing ?? "", warnings.map { "Warning: \($0.text)" }.joined(separator: "\n"),
    ]
    return blocks.filter { !$0.isEmpty }.joined(separator: "\n\n") + "\n"
  }

  private var imagesText: String {
    let colors = channels == 3 ? "RGB" : "gray"
    let total = splits.reduce(0) { $0 + $1.imageCounts.reduce(0, +) }
    var lines = [
      "\(total) images of \(rows) x \(columns) pixels, \(colors), \(bits) bits",
      "Intensities in the files: \(number(minIntensity)) to \(number(maxIntensity))",
    ]
    if excludedCount > 0 { lines.append("Excluded, as their class is not listed: \(excludedCount)") }
    return lines.joined(separator: "\n")
  }

  private var foldsText: String {
    guard let count = foldCount else { return "" }
    let folds = areFoldsSites ? "folds, one per site" : "folds"
    return "\(count) \(folds). Each model is tested on a different fold. For the first model:"
  }

  /// The noun for an independent unit of images: `patient`, or `case` (a set of related images) if the dataset names no
  /// patients.
  private var unit: String { hasPatients ? "patient" : "case" }

  /// A table of image counts with one row per split and one column per class. With more than 20 classes, only the
  /// smallest and the largest class are shown.
  private var countsText: String {
    let hasManyClasses = classes.count > 20
    let columns =
      ["Split"] + (hasManyClasses ? ["smallest class", "largest class"] : classes)
      + ["total", "\(unit)s", "without mask", "empty mask"]
    let rows = splits.flatMap { counts -> [[String]] in
      func row(_ name: String, _ imageCounts: [Int], _ otherCounts: [Int]) -> [String] {
        let shown = hasManyClasses ? [imageCounts.min() ?? 0, imageCounts.max() ?? 0] : imageCounts
        return [name] + (shown + [imageCounts.reduce(0, +)] + otherCounts).map(String.init)
      }

      let otherCounts = [counts.patientCount, counts.withoutMaskCount, counts.emptyMaskCount]
      guard counts.imageCounts != counts.imageCountsBeforeBalancing else {
        return [row(counts.split.rawValue, counts.imageCounts, otherCounts)]
      }
      return [
        row(counts.split.rawValue, counts.imageCountsBeforeBalancing, otherCounts),
        row("  balanced", counts.imageCounts, []) + ["", "", ""],
      ]
    }
    return TextTable([columns] + rows).description
  }

  private var labelsText: String {
    guard !labels.isEmpty else { return "" }
    let maxCount = 30
    let rows = labels.prefix(maxCount).map { label in
      let fate =
        switch label.outcome {
        case .className(let name): "class \(name)"
        case .missing: "left out: no label"
        case .unlisted: "left out: not in `classes`"
        }
      return [label.text.isEmpty ? "(empty)" : DocumentField.truncated(label.text), fate, "\(label.count)"]
    }
    let others = labels.dropFirst(maxCount)
    let last = others.isEmpty ? [] : [[others.count.counted("other"), "", "\(others.reduce(0) { $0 + $1.count })"]]
    return TextTable([["Label in the table", "became", "files"]] + rows + last, textColumns: 2).description
  }

  private var maskValuesText: String {
    guard !maskValues.isEmpty else { return "" }
    let rows = maskValues.map { [$0.name, $0.meaning, String(format: "%.2f %%", 100 * $0.fraction)] }
    return TextTable([["Mask value", "became", "area"]] + rows, textColumns: 2).description
  }

  private var sizesText: String {
    let maxCount = 8
    let rows = sourceSizes.prefix(maxCount).map { size in
      ["\(size.rows) x \(size.columns)\(size.channels == 3 ? ", RGB" : "")", "\(size.imageCount)"]
    }
    let others = sourceSizes.dropFirst(maxCount)
    let last =
      others.isEmpty ? [] : [[others.count.counted("other size"), "\(others.reduce(0) { $0 + $1.imageCount })"]]
    return TextTable([["Image size", "images"]] + rows + last).description
  }

  private var propertiesText: String {
    let requirement = "at least \(PropertyTest.minPatients) \(unit)s"
    guard propertyClassCount != 0 else {
      return "Not checked whether properties such as size reveal the class: this needs two classes of \(requirement)."
    }
    guard !properties.isEmpty else { return "" }
    let rows = properties.map { result -> [String] in
      let interval = result.interval.map { "\(percent($0.lower)) to \(percent($0.upper))" } ?? ""
      let best = String(format: "%.2f", result.separation.auroc) + " (\(classes[result.separation.classIndex]))"
      return [result.property, percent(result.accuracy), interval, best]
    }
    let chance = ["chance", percent(propertyChance), "", ""]
    let titles = ["Class predicted by", "accuracy", "95 % interval", "best AUROC of a class"]
    let table = TextTable([titles] + rows + [chance]).description
    guard let propertyClassCount else { return table }
    return """
      \(table)
      This table covers \(propertyClassCount) of the \(classes.count) classes: up to \(PropertyTest.maxClasses) are \
      checked, each with \(requirement).
      """
  }

  private var areasText: String {
    guard insideFractions.contains(where: { $0 != nil }) else { return "" }
    let rows = zip(classes, insideFractions).map { name, spread -> [String] in
      guard let spread else { return [name, "-", "-", "-"] }
      return [name, percent(spread.minimum), percent(spread.median), percent(spread.maximum)]
    }
    return TextTable([["Relevant area", "min", "median", "max"]] + rows).description
  }

  private func percent(_ fraction: Double) -> String {
    String(format: "%.1f %%", 100 * fraction)
  }

  private func number(_ value: Double) -> String {
    String(format: "%.6g", value)
  }
}
