import Foundation
import Images
import Randomness
import TestKit
import Testing

extension EndToEndTests {
  /// What a study takes from DICOM headers, and what it does not take from the names of classes.
  @Suite struct StatedFactsTests {
    private let sandbox: StudySandbox

    /// Writes scans of which the adenomas are brighter. `later` has new scans of 20 patients, and of 4 further ones.
    init() throws {
      sandbox = try StudySandbox()
      var random = RandomGenerator(seed: 1)
      for (folder, patientCount) in [("scans", 20), ("later", 24)] {
        for number in 0..<2 * patientCount {
          let isAdenoma = (number / 2).isMultiple(of: 2)
          let values = (0..<32 * 32).map { Int16(random.uniform(below: 100) + (isAdenoma && $0 % 32 < 20 ? 100 : 0)) }
          var file = SmallDICOM(frames: [SmallDICOM.Frame(values: values)])
          file.others[0x0010_0020] = ("LO", Data("Secret\(number / 2)".utf8))
          let url = sandbox.root.appending(path: "\(folder)/\(isAdenoma ? "adenoma" : "hyperplastic")/\(number).dcm")
          try FileManager.default.createDirectory(
            at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
          try file.file.write(to: url)
        }
      }
    }

    private func run() throws {
      try sandbox.runStudy(
        data: "folder: scans, region: none, split: {folds: 3}", arms: "{name: a}",
        settings: "epochs: 2\ntrials_per_arm: 3\nmodel: {layers: [conv 3x3x4, pool, global average, dense 2]}")
    }

    @Test func `test and predict take the patients from DICOM headers`() throws {
      try run()
      let test = try sandbox.succeed("test", "output", "later")
      #expect(
        test.errors.contains("40 of 48 images do not count: patients of the study have the same"), "\(test.errors)")
      for patients in ["{patient}.dcm", "none"] {
        let renamed = try sandbox.succeed("test", "output", "later", "--patients", patients)
        #expect(renamed.errors.contains("40 of 48 images do not count"), "\(renamed.errors)")
        #expect(renamed.errors.contains("one patient: "), "\(renamed.errors)")
      }
      let ignoring = try sandbox.succeed("test", "output", "later", "--patients", "none", "--ignore-dicom-patients")
      #expect(!ignoring.errors.contains("do not count"), "\(ignoring.errors)")
      try sandbox.succeed("export", "output", "--with-image-hashes", "--output", "model.heatsweep")
      let audit = try sandbox.succeed("test", "model.heatsweep", "later", "--region", "none")
      #expect(audit.errors.contains("40 of 48 images do not count"), "\(audit.errors)")
      #expect(audit.output.contains("recall (adenoma)") && !audit.output.contains("sensitivity"), "\(audit.output)")
      let predict = try sandbox.succeed("predict", "output", "later", "--output", "later.csv")
      let patients = try Dictionary(grouping: sandbox.rows("later.csv")) { $0["patient"] }
      #expect(patients.count == 24 && patients.values.allSatisfy { $0.count == 2 })
      for text in [test.errors, predict.errors, sandbox.text("later.csv"), sandbox.text("output/external.json")] {
        #expect(!text.lowercased().contains("secret"))
      }
    }

    @Test func `headers join the files of a folder unless they are declared meaningless`() throws {
      let check = ["check", "scans", "--patients", "none", "--model", "compact"]
      #expect(try sandbox.succeed(check).output.contains("40 images of 20 patients"))
      #expect(try sandbox.succeed(check + ["--ignore-dicom-patients"]).output.contains(": 40 images\n"))
    }

    @Test func `no class is positive by its place in the alphabet`() throws {
      try run()
      let table = try sandbox.summary().firstScreen.table
      #expect(Set(table.rows[0]).isSuperset(of: ["recall of adenoma", "recall of hyperplastic"]), "\(table.rows)")
      let result = try #require(try sandbox.rows("output/results.csv").first)
      let ofClass = try sandbox.rows("output/classes.csv").first { $0["class"] == "adenoma" }
      #expect(result["sensitivity"] == nil && result["recall_adenoma"] != nil)
      #expect(result["recall_adenoma"].flatMap(Double.init) == ofClass?["sensitivity"].flatMap(Double.init))
      #expect(!sandbox.text("output/report.html").contains("positive class is"))

      let arguments = ["predict", "output", "later", "--sensitivity", "0.95"]
      let refused = try sandbox.start(arguments)
      #expect(try refused.waitForExit() != 0 && refused.errors.contains("--positive"), "\(refused.errors)")
      let stated = try sandbox.succeed(arguments + ["--positive", "adenoma"])
      #expect(stated.errors.contains("adenoma is predicted above"), "\(stated.errors)")

      try sandbox.write(
        sandbox.text("scans.yaml").replacing("robustness: false", with: "sensitivity: 0.9"), to: "s.yaml")
      try expectSingleLineError(sandbox.start(["check", "s.yaml"]), ["set `positive` in `data`"])
    }
  }
}
