import Datasets
import Foundation
import Images
import Randomness
import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// The guesses about a dataset, which are made when its study is resolved.
@Suite struct DatasetGuessTests {
  private let directory: TrialDirectory

  /// Writes green photographs, two per patient.
  init() throws {
    directory = try TrialDirectory()
    var random = RandomGenerator(seed: 1)
    for image in 0..<24 {
      let folder = directory.url.appending(path: "photos/\(image < 12 ? "glaucoma" : "normal")")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      let pixels = (0..<32 * 32 * 3).map { UInt8(($0 % 3 == 1 ? 150 : 20) + random.uniform(below: 80)) }
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .rgb)
        .write(to: folder.appending(path: "p\(image / 2)_\(image % 2).png"))
    }
  }

  private func study(data: String = "", swapTest: String = "auto", mitigation: String = "recommended") throws -> Study {
    let text = """
      name: eyes
      evaluation: {swap_test: \(swapTest)}
      arms: [{name: a, mitigation: \(mitigation)}]
      experiments: [{name: eyes, data: {folder: photos, patients: "{patient}_*"\(data)}}]
      """
    return try StudyFile.parse(text: text, name: "eyes.yaml", directory: directory.url)
  }

  @Test func `images without masks get the swap test and the crop to the center`() throws {
    let experiment = try study().experiments[0]
    #expect(experiment.source.format.positiveClass == 0)
    #expect(
      experiment.arms[0].settings.patientInput == .logits && experiment.arms[0].settings.recommendation == [.secondPass]
    )
    #expect(
      experiment.source.region == .center(.standard)
        && experiment.arms[0].settings.mitigations[0].centerBox == .standard)
    #expect(experiment.evaluates(.swapAccuracy))
  }

  @Test func `writing the guesses changes nothing`() throws {
    let guessed = try study().trials()[0]
    let written = try study(data: ", positive: glaucoma, region: center", swapTest: "always", mitigation: "second_pass")
      .trials()[0]
    #expect(written.identity == guessed.identity && written.settings == guessed.settings)
    #expect(written.experiment.runsSwapTest == guessed.experiment.runsSwapTest)
    #expect(written.experiment.source.format == guessed.experiment.source.format)
  }

  @Test func `box can be moved, and no region means no swap test`() throws {
    let moved = try study(data: ", region: {center: [0, 0.25, 1, 0.5]}").experiments[0]
    let pixels = try #require(moved.arms[0].settings.mitigations[0].centerBox).pixels(height: 32, width: 48)
    #expect(pixels.rows == 8..<16 && pixels.columns == 0..<48)
    #expect(try !study(data: ", region: none", swapTest: "always", mitigation: "none").experiments[0].runsSwapTest)
    let growth = try StudyGrowth(
      from: study(mitigation: "none"), to: study(data: ", region: attention", mitigation: "none"))
    #expect(growth.violations.map(\.field) == ["data.region"])
  }

  @Test(arguments: [
    (", region: masks", "recommended", "no image has a mask"),
    (", region: center, irrelevant_boxes: [0, 0, 4, 4]", "recommended", "has masks, which would not be used"),
    (", region: {center: [0, 0, 1, 1]}", "recommended", "that leave a center and a border"),
    (", region: {center: [0.6, 0, 0.4, 1]}", "recommended", "that leave a center and a border"),
    (", region: {center: [0.1, 0.9]}", "recommended", "left, top, right and bottom"),
    (", region: attention", "cam_variance", "needs a pretrained transformer"),
    ("", "energy", "use `second_pass` on `region: center`"),
  ])
  func `region that cannot be used is an error`(data: String, mitigation: String, message: String) {
    let error = #expect(throws: (any Error).self) { try study(data: data, mitigation: mitigation) }
    #expect(error.map { "\($0)" }?.contains(message) == true, "\(String(describing: error))")
  }

  @Test func `another positive class keeps the trials, and reaches their images`() throws {
    let trials = try [study(), study(data: ", positive: normal")].map { $0.trials()[0] }
    #expect(trials[0].identity == trials[1].identity)
    let store = DatasetStore()
    #expect(try trials.map { try ImageSets(.init(of: $0), from: store).test.format.positiveClass } == [0, 1])
  }
}
