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

  @Test func `photographs with patients get the swap test and the background exchange`() throws {
    let experiment = try study().experiments[0]
    #expect(experiment.source.format.positiveClass == 0)
    #expect(experiment.arms[0].patientInput == .logits && experiment.arms[0].recommendation == [.backgroundExchange])
    #expect(experiment.evaluates(.swapAccuracy))
  }

  @Test func `writing the guesses changes nothing`() throws {
    let guessed = try study().trials()[0]
    let written = try study(data: ", positive: glaucoma", swapTest: "always", mitigation: "background_exchange")
      .trials()[0]
    #expect(written.identity == guessed.identity && written.arm == guessed.arm)
    #expect(written.experiment.resolvedEvaluation == guessed.experiment.resolvedEvaluation)
    #expect(written.experiment.source.format == guessed.experiment.source.format)
  }

  @Test func `another positive class keeps the trials, and reaches their images`() throws {
    let trials = try [study(), study(data: ", positive: normal")].map { $0.trials()[0] }
    #expect(trials[0].identity == trials[1].identity)
    let store = DatasetStore()
    #expect(try trials.map { try ImageSets(.init(of: $0), from: store).test.format.positiveClass } == [0, 1])
  }
}
