import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Studies
import TestKit
import Testing

/// Holds random datasets against the guarantee that images which any source calls one patient stay together.
@Suite struct RandomPatientSourceTests {
  private static let imageCount = 48

  /// Three random groupings take the roles of a column, a pattern and the DICOM headers in turn, with shuffled rows.
  @Test(arguments: RandomStudyTests.chosenSeeds ?? Array(0..<(isThorough ? 30 : 1)))
  func `order in which sources name patients does not matter`(seed: Int) throws {
    var random = RandomGenerator(seed: UInt64(seed))
    let images = 0..<Self.imageCount
    // Names are shared only within blocks of four images, so that enough patients remain.
    let groupings = (0..<3).map { _ in images.map { $0 / 4 * 8 + random.uniform(below: 8) } }
    var expected = images.map { Set([$0]) }
    for names in groupings {
      for (first, second) in images.flatMap({ first in images.map { (first, $0) } }) where names[first] == names[second]
      {
        let union = expected[first].union(expected[second])
        for image in union { expected[image] = union }
      }
    }
    for roles in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
      let sandbox = try StudySandbox()
      var rows = ["image,label,patient"]
      for image in random.permutation(of: Self.imageCount) {
        var file = SmallDICOM(frames: [.init(values: (0..<32 * 32).map { _ in Int16(random.uniform(below: 999)) })])
        file.others[0x0010_0020] = ("LO", Data("\(1000 + groupings[roles[2]][image])".utf8))
        let name = "\(groupings[roles[1]][image])_\(image).dcm"
        try file.file.write(to: sandbox.root.appending(path: name))
        rows.append("\(name),\(image / 4 % 2),\(groupings[roles[0]][image])")
      }
      try sandbox.write(rows.joined(separator: "\n"), to: "t.csv")
      let data = "table: t.csv, patients: '{patient}_*', split: {folds: 3}"
      let text = "{name: s, trials_per_arm: 3, experiments: [{name: e, data: {\(data)}, arms: [{name: a}]}]}"
      let datasets = DatasetStore(cache: nil)
      let study = try StudyFile(text: text, name: "s.yaml", directory: sandbox.root).resolved(with: datasets)
      let sets = try #require(study.experiments[0].source.customDataset).load(from: datasets).sets
      // A patient in two folds would be counted as two.
      let patients = (0..<3).map { sets.fold($0, of: 3).test }.flatMap { test in
        test.imagesByPatient.map { Set($0.compactMap { Int(test.names[$0].split { !$0.isNumber }[1]) }) }
      }
      #expect(Set(patients) == Set(expected), "RANDOM_STUDY_SEEDS=\(seed), roles \(roles)")
    }
  }
}
