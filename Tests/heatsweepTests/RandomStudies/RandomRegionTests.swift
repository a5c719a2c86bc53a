import DatasetSources
import Datasets
import Foundation
import Images
import Mitigations
import Models
import Randomness
import Statistics
import Studies
import StudyTestKit
import TestKit
import Testing

/// Holds studies against the guarantee that what a model is said not to see has no effect on it.
@Suite(.serialized) struct RandomRegionTests {
  private let sandbox: StudySandbox
  private let datasets = DatasetStore(cache: nil)

  init() throws {
    sandbox = try StudySandbox()
  }

  /// Returns the trials of a study file; `nil` if it is refused, or new images would need masks.
  /// - Parameter scale: the factor by which its PNG files are turned into files of 16 bits; 1 to keep them.
  private func plannedTrials(of file: RandomStudyFile, hasMasks: Bool, scale: Int) throws -> [Trial]? {
    guard let dataset = file.dataset, dataset.hasMasks == hasMasks, dataset.data["region"] != "none",
      dataset.classCount < 5, scale == 1 || (dataset.hasFiles && dataset.sliceCount == nil)
    else { return nil }
    for name in try FileManager.default.contentsOfDirectory(atPath: sandbox.root.path) {
      try FileManager.default.removeItem(at: sandbox.root.appending(path: name))
    }
    try file.write(to: sandbox.root)
    for path in try FileManager.default.subpathsOfDirectory(atPath: sandbox.root.path)
    where scale > 1 && path.contains("images/") && path.hasSuffix(".png") {
      let url = sandbox.root.appending(path: path)
      // Formats are detected by the contents.
      try pnm(ImageDecoder.read(url).values.map { Int($0) * scale }, like: dataset).write(to: url)
    }
    let trials = try? StudyFile(text: file.text, name: "study.yaml", directory: sandbox.root).resolved(with: datasets)
      .trials()
    return trials?[0].experiment.source.preprocessing.needsMasks == false ? trials : nil
  }

  private func pnm(_ values: [Int], like dataset: RandomDataset) -> Data {
    let header = "P\(dataset.channels == 3 ? 6 : 5) \(dataset.columns) \(dataset.rows) 65535\n"
    return Data(header.utf8) + values.map { UInt16($0).bigEndian }.withUnsafeBytes { Data($0) }
  }

  @Test(arguments: RandomStudyTests.chosenSeeds ?? Array(0..<(isThorough ? 500 : 8)))
  func `marks outside the region of a random study do not reach it`(seed: Int) throws {
    let hasMasks = seed % 4 == 3
    let scale = seed.isMultiple(of: 2) ? 1 : 10
    var accepted: (file: RandomStudyFile, trials: [Trial])?
    for attempt in 0..<400 where accepted == nil {
      let file = RandomStudyFile(seed: RandomGenerator.derive(UInt64(seed), "region", "\(attempt)"))
      accepted = try plannedTrials(of: file, hasMasks: hasMasks, scale: scale).map { (file, $0) }
    }
    let (file, trials) = try #require(accepted)
    let dataset = try #require(file.dataset)
    let source = trials[0].experiment.source
    // An object can be anywhere, unless the user has asked for the percentiles of the center.
    let isScaledByCenter = dataset.data["intensities"]?.contains("percentiles") == true
    let object = isScaledByCenter ? .standard : CenterBox(left: 0.3, top: 0.3, right: 0.7, bottom: 0.7)
    let kept = (source.region.centerBox ?? object).pixels(in: cropped(dataset, by: source.preprocessing.settings.crop))
    var random = RandomGenerator(seed: UInt64(seed))
    let plain = (0..<dataset.rows * dataset.columns * dataset.channels).map { _ in
      (40 + random.uniform(below: 120)) * scale
    }
    let marked = plain.indices.map { index in
      let (row, column) = (index / dataset.channels).quotientAndRemainder(dividingBy: dataset.columns)
      return kept.rows.contains(row) && kept.columns.contains(column) ? plain[index] : 250 * scale
    }
    let images = try [plain, marked].map { values in
      let url = sandbox.root.appending(path: "new.pnm")
      try pnm(values, like: dataset).write(to: url)
      let list = try ImageList(paths: [url.path], for: source.preprocessing)
      return try source.preprocessing.read(list, allowsMismatch: true).images
    }
    let seen = source.region.centerBox ?? CenterBox(left: 0.45, top: 0.45, right: 0.55, bottom: 0.55)
    let channels = source.format.channels
    let isSeen = seen.mask(in: source.format).flatMap { repeatElement($0, count: channels) }
    let pixels = images.map { zip($0.pixels(of: 0, channels: channels), isSeen).filter(\.1).map(\.0) }
    #expect(pixels[0] == pixels[1], "\(file.text)")
    let cropping = trials.first { $0.settings.mitigations.contains { $0.centerBox != nil && $0.type == .secondPass } }
    guard let trial = cropping, let model = try InProcessWorker(in: sandbox, datasets: datasets).train(trial)?.model
    else { return }
    let decisions = try images.map { try model.decisions(for: ImageBatch($0, 0..<1))[0].probabilities }
    #expect(decisions[0] == decisions[1], "\(trial.id):\n\(file.text)")
  }

  private func cropped(_ dataset: RandomDataset, by crop: Crop?) -> PixelRectangle {
    let size = crop?.size ?? PixelSize(rows: dataset.rows, columns: dataset.columns)
    let top = (dataset.rows - size.rows) / 2
    let left = (dataset.columns - size.columns) / 2
    return PixelRectangle(rows: top..<top + size.rows, columns: left..<left + size.columns)
  }
}
