import Foundation
import Images
import Randomness
import Studies
import StudyTestKit
import Testing
import TrialTestKit

@Suite struct ClassWeightTests {
  @Test func `inner class weights override outer ones`() throws {
    let text = StudySamples.valid(replacing: "epochs: 2", by: "class_weights: balanced\nepochs: 2")
      .replacing("- name: b", with: "- name: b\n        class_weights: none")
      .replacing("scenario: tag", with: "scenario: tag\n    class_weights: [1, 2, 0.5, 4]")
    let study = try StudyFile.parse(text: text, name: "study.yaml")
    #expect(study.experiments[0].arms.map(\.settings.classWeights) == [.balanced, .equal])
    #expect(study.experiments[1].arms.map(\.settings.classWeights) == [.values([1, 2, 0.5, 4])])
  }

  @Test func `classes are weighted by name, and others get 1`() throws {
    func text(_ weights: String) -> String {
      StudySamples.valid(replacing: "epochs: 2", by: "class_weights: \(weights)\nepochs: 2")
    }

    let classes = try StudyFile.parse(text: text("none"), name: "study.yaml").experiments[0].source.format.classes
    let study = try StudyFile.parse(text: text("{\(classes[2]): 5, \(classes[0]): 20}"), name: "study.yaml")
    #expect(study.experiments[0].arms[0].settings.classWeights == .values([20, 1, 5, 1]))
    #expect(StudySamples.failure(text("{unicorn: 2}"))?.contains("known are \(classes[0]), ") == true)
  }

  @Test func `each label takes its own weight`() throws {
    let directory = try TrialDirectory()
    var random = RandomGenerator(seed: 1)
    var table = "image,Effusion,Mass\n"
    for number in 0..<60 {
      try PNGWriter.encode((0..<1024).map { _ in UInt8(random.uniform(below: 256)) }, width: 32, height: 32, as: .gray)
        .write(to: directory.url.appending(path: "\(number).png"))
      table += "\(number).png,\(number % 2),\(number / 2 % 2)\n"
    }
    try Data(table.utf8).write(to: directory.url.appending(path: "t.csv"))
    let text = """
      {name: s, class_weights: {Effusion: 2, Mass: 6}, arms: [{name: a}],
        experiments: [{name: e, data: {table: t.csv, labels: all}}]}
      """
    let study = try StudyFile.parse(text: text, name: "s.yaml", directory: directory.url)
    #expect(study.experiments.map(\.arms[0].settings.classWeights) == [.values([1, 2]), .values([1, 6])])
  }

  /// The weights of scikit-learn's `compute_class_weight("balanced")`.
  @Test func `balanced weights are inversely proportional to the class sizes`() {
    #expect(ClassWeights.balanced.values(classIndices: [0, 0, 1, 0], classCount: 2) == [4.0 / 6, 2])
    #expect(ClassWeights.balanced.values(classIndices: [2, 0, 0], classCount: 3)[1].isFinite)
    #expect(ClassWeights.values([1, 3]).values(classIndices: [0, 0, 1, 0], classCount: 2) == [1, 3])
  }

  @Test func `class weights affect training unless the classes are balanced`() throws {
    let weights = try [ClassWeights.equal, .balanced, .values([1, 1, 1, 5])].map { classWeights in
      var arm = TrainingSamples.arm(epochs: 1)
      arm.settings.classWeights = classWeights
      let directory = try TrialDirectory()
      let result = try directory.train(TrainingSamples.trial(arm))
      #expect(result.divergence == nil)
      return try directory.weights()
    }
    #expect(weights[0] == weights[1])
    #expect(weights[0] != weights[2])
  }
}
