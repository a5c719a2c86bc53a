import DatasetSources
import Datasets
import Documents
import Evaluation
import Images
import Parallelism
import PixelProcessing
import Processes
import Randomness

/// Measures the editable properties of a dataset's images, once for all its labels, and chooses examples of its cues.
package struct PropertyFinder {
  /// The side of an example in pixels.
  private static let side = 112

  /// The measures by `ExaminedImages.key`.
  private var measures: [Int: PropertyMeasures] = [:]

  package init() {}

  package mutating func record(of label: ExaminedImages, origin: String, seed: UInt64)
    -> PropertyRecord
  {
    let images = label.images
    let keys = (0..<images.count).map(label.key)
    let all = concurrentMap(images.count, threads: AvailableCores.count) { [measures] in
      measures[keys[$0]]
        ?? PropertyMeasures(images.pixels(of: $0, channels: images.format.channels), format: images.format)
    }
    measures.merge(zip(keys, all)) { $1 }
    let learned = images.subset(0..<label.learnedCount)
    let edits = PropertyEdit.all(in: learned, measures: Array(all.prefix(learned.count)), seed: seed)
    return PropertyRecord(
      experiment: label.experiment, origin: origin, edits: edits,
      measures: all, positions: images.positions, tests: label.tests)
  }

  /// Returns, for each cue, test images of different patients from both ends of its values, and an image with its
  /// control and its edit.
  package static func examples(of cues: [Cue], in label: ExaminedImages) -> [String: [PropertyRecord.Example]] {
    let all = label.tests.flatMap { fold in (0..<fold.count).map { (fold: fold, row: $0) } }
    let patients = label.tests.flatMap(\.patients)
    var examples: [String: [PropertyRecord.Example]] = [:]
    for cue in cues where cue.kind != .concept {
      let values = Array((cue.measures.first?.values ?? []).joined().prefix(all.count))
      let sorted = values.indices.filter { !values[$0].isNaN }.sorted { (values[$0], $0) < (values[$1], $1) }
      // The very ends of a property are often broken images.
      let skipped = cue.change == nil ? 0 : sorted.count / 20
      let ends = [sorted, sorted.reversed()].map { $0.dropFirst(skipped).uniqued { patients[$0] }.prefix(2) }
      let property = cue.steps.first?.property
      let isFine = [.sharpness, .noise, .compression].contains(property?.property)
      for (indices, word) in zip(ends, [property?.comparatives.less, property?.comparatives.more]) {
        examples[cue.id, default: []] += indices.map {
          example(
            all[$0].fold.subset([all[$0].row]), isFine: isFine, label: word ?? cue.measures[0].texts[values[$0]] ?? "")
        }
      }
      guard let step = cue.steps.first, let versions = Edit.named(step.edit)?.versions, !all.isEmpty else { continue }
      let (fold, row) = all[ends[0].first ?? 0]
      var random = RandomGenerator(seed: 1)
      let pair = versions(step, fold.pixels(of: row, channels: fold.format.channels), fold.format, &random)
      examples[cue.id, default: []] += zip([pair.control, pair.edited], ["control", "edited"]).map {
        example(fold.subset([row]).replacingImage(pixels: $0, mask: fold.mask(of: row)), isFine: isFine, label: $1)
      }
    }
    return examples
  }

  /// - Parameter isFine: whether to show the center instead of shrinking the image, which would hide the cue.
  private static func example(_ image: ImageDataset, isFine: Bool, label: String) -> PropertyRecord.Example {
    let sides = [image.format.height, image.format.width]
    guard !isFine else {
      let ranges = sides.map { max($0 - side, 0) / 2..<min(($0 + side) / 2, $0) }
      return .init(Picture(of: image, part: PixelRectangle(rows: ranges[0], columns: ranges[1])), label: label)
    }
    let reduced = sides.map { max($0 * side / max(sides[0], sides[1], side), 1) }
    let size = PixelSize(rows: reduced[0], columns: reduced[1])
    let resized = image.resized([0], to: size, channels: image.format.channels)
    return .init(Picture(of: resized, part: PixelRectangle(size)), label: label)
  }
}
