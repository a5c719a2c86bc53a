import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Earlier models keep the preparation of their images. Each archive has a study, with its exports and predictions.
  /// That of 4.0 has large JPEG files, 16-bit files with a mark, and scans between black bars. That of 5.0 has zoomed
  /// copies, 16-bit files, and plots whose margins were taken for bars.
  @Suite struct StoredPreparationTests {
    @Test(arguments: ["4.0", "5.0"])
    func `stored models predict what they did, also after their study has grown`(version: String) throws {
      let sandbox = try StudySandbox()
      try sandbox.unpack(repositoryRoot.appending(path: "Tests/heatsweepTests/Golden/preparation-\(version).tar.gz"))

      func differences(_ experiment: String, _ model: String...) throws -> Double {
        try sandbox.succeed(["predict"] + model + [experiment, "--output", "predicted.csv"])
        let tables = try ["predicted.csv", "expected/\(experiment).csv"].map { name in
          try sandbox.rows(name).compactMap { $0["probability_b"].flatMap(Double.init) }
        }
        try #require(tables.map(\.count) == [20, 20])
        return zip(tables[0], tables[1]).map { abs($0 - $1) }.max() ?? .nan
      }

      let grown = sandbox.text("study.yaml").replacing("trials_per_arm: 1", with: "trials_per_arm: 2")
      try sandbox.write(grown, to: "study.yaml")
      let run = try sandbox.succeed("run", "study.yaml", "--output", "output", "--mix-training-versions")
      #expect(run.errors.contains("6 trials, 3 new"))
      for experiment in ["photos", "deep", "padded"] {
        try sandbox.succeed("export", "output", "--trial", "\(experiment)-center-00", "--output", "new.heatsweep")
        #expect(try differences(experiment, "\(experiment).heatsweep") < 1e-4)
        #expect(try differences(experiment, "new.heatsweep") < 1e-4)
      }
    }
  }
}
