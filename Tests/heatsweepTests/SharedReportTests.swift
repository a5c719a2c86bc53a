import Datasets
import Documents
import Foundation
import TestKit
import Testing

extension EndToEndTests {
  /// Reports count patients and files, and the terminal names them.
  @Suite struct SharedReportTests {
    /// Expects that only the files that `SECURITY.md` lists have the name of a patient of `GeneratedScans`.
    private func expectNoNames(in directory: String, of sandbox: StudySandbox) throws {
      let paths = try FileManager.default.subpathsOfDirectory(atPath: sandbox.root.appending(path: directory).path)
      let confidential = ["images.csv", "datasets.json", "external.json", "study.sqlite", "logs/", "splits/"]
      for path in paths where !confidential.contains(where: path.hasPrefix) {
        let text = sandbox.text("\(directory)/\(path)")
        #expect((0...9).filter { strstr(text, "patient\($0)") != nil } == [], "\(path)")
      }
    }

    @Test func `reports of a study and of a model file name no patient`() throws {
      let sandbox = try StudySandbox()
      let scans = GeneratedScans(contrast: 0)
      var rows = try scans.write(0..<30, to: sandbox.root.appending(path: "scans"), hasMasks: false)
      try scans.write(24..<40, to: sandbox.root.appending(path: "new"), hasMasks: false)
      let copy = "malignant/patient50\u{1B}[2J\ncopy.png"
      try FileManager.default.copyItem(
        atPath: "\(sandbox.root.path)/scans/\(rows[0][0])", toPath: "\(sandbox.root.path)/scans/\(copy)")
      rows += [[copy, "malignant", "patient50"], ["benign/patient51.png", "benign", "patient51"]]
      rows[4][2] = "patient02"
      try scans.writeTable(rows, to: sandbox.root.appending(path: "scans/images.csv"), hasMasks: false)
      try sandbox.write("damaged", to: "scans/benign/patient6.png")
      try sandbox.write("damaged", to: "new/benign/patient38.png")
      try sandbox.write(
        """
        # A guess: 30 values such as `patient0`.
        {name: scans, model: {layers: [conv 3x3x4, global average, dense 2]}, epochs: 1, trials_per_arm: 1,
         min_validation_accuracy: 0, arms: [{name: a}], experiments: [{name: e, data: {table: scans/images.csv}}],
         external: new/images.csv}  # without patient7
        """, to: "small.yaml")

      let check = try sandbox.succeed("check", "small.yaml", "--skip-damaged")
      #expect(check.output.contains(#"patient50\u001b[2J\ncopy.png"#), "\(check.output)")
      let run = try sandbox.succeed(SmallStudy.run + ["--skip-damaged"])
      #expect(run.errors.contains(/They are patient2\d/) && run.errors.contains("patient38.png"), "\(run.errors)")
      try expectNoNames(in: "output", of: sandbox)
      let count = "Left out 1 of 16 images that cannot be used: 1 with a damaged or unreadable file."
      #expect(sandbox.text("output/report.html").contains(count))

      try sandbox.succeed("export", "output", "--output", "model.heatsweep")
      let test = try sandbox.succeed(
        "test", "model.heatsweep", "new/images.csv", "--skip-damaged", "--region", "none")
      try expectNoNames(in: "heatsweep-audit-model-images", of: sandbox)
      #expect(test.errors.contains("patient38.png"), "\(test.errors)")
      #expect(sandbox.text("heatsweep-audit-model-images/report.html").contains(count))
    }

    @Test func `study file loses its comments, and nothing else`() {
      let text = "# it's\na: ['x # y', \"#f00\"]  # z\nb: it's c#  # d # e\nf: |\n  # g\n\n"
      #expect(YAMLText.removingComments(from: text) == "a: ['x # y', \"#f00\"]\nb: it's c#\nf: |\n  # g\n\n")
    }

    @Test func `warning of version 3 loses the names at its stored positions`() throws {
      let stored = """
        {"problem": "1 of 1 résumé, such as 1.", "problemNames": [[25, 26]], "details": "They are é, 1.",
         "detailNames": [[9, 14]], "canOverturnConclusion": true, "isRemediedByClassWeights": false}
        """
      let warning = try JSONDecoder().decode(DatasetWarning.self, from: Data(stored.utf8))
      #expect(warning.text == "1 of 1 résumé, such as 1. They are é, 1.")
      #expect(warning.withoutNames.text == "1 of 1 résumé, such as [name withheld]. They are [name withheld].")
    }
  }
}
