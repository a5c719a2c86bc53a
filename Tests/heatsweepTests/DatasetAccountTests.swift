import Foundation
import Images
import Randomness
import Testing

extension StudySandbox {
  /// Returns the page that `heatsweep check` has written.
  func page(of check: ProgramRun) throws -> String {
    let path = try #require(check.output.firstMatch(of: /report: (.*)/)).1
    return try String(contentsOfFile: String(path), encoding: .utf8)
  }
}

extension EndToEndTests {
  /// What `check` and `run` say about a dataset before they train.
  @Suite struct DatasetAccountTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// Writes two images per patient, and a table that has two more rows.
    private func writeEyes(count: Int) throws {
      let folder = sandbox.root.appending(path: "eyes/images")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      var random = RandomGenerator(seed: 1)
      for number in 0..<count {
        let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
          to: folder.appending(path: "\(number).png"))
      }
      let rows = (0..<count + 2).map {
        "\($0).png,p\($0 / 2),\($0 < 40 ? "glaucoma" : "normal"),\(50 + $0 / 2 % 19),A\n"
      }
      try sandbox.write("file,ID,diagnosis,Age,camera\n" + rows.joined(), to: "eyes/table.csv")
    }

    private func writeStudy(split: String = "") throws {
      let data = "table: eyes/table.csv, columns: {image: file, label: diagnosis, patient: ID}\(split)"
      let experiments = "experiments: [{name: e, data: {\(data)}, arms: [{name: a}]}]"
      try sandbox.write("name: s\nmodel: compact\nepochs: 1\ntrials_per_arm: 1\n\(experiments)", to: "s.yaml")
    }

    @Test func `check and run begin with the same account`() throws {
      try writeEyes(count: 80)
      try writeStudy()
      let expected = """
        Dataset e: 80 images of 40 patients
          images         column file
          table          table.csv: 80 of 82 rows
          patient        column ID
                         p0: images/0.png and images/1.png
                         p22: images/44.png and images/45.png
                         p4: images/8.png and images/9.png
          classes        glaucoma (40) and normal (40), from column diagnosis
          masks          none
          split          56 training, 12 validation, 12 test, at random, by patient
          screened       Age
          not used       columns: camera
          positive       glaucoma
          region         center; the default is `masks` if there are any, and otherwise `center`
          patient_input  logits

        """
      let note = "\n  Left out 2 of 82 rows of the table"
      let run = try sandbox.start(["run", "s.yaml", "--workers", "1", "--output", "output"])
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      for text in [run.errors, try sandbox.succeed("check", "s.yaml").output] {
        #expect(text.contains(expected) && text.contains(note), "\(text)")
      }
      #expect(try !sandbox.summary().warnings(.dataset).contains { $0.contains("2 of 82") })
    }

    @Test func `added images can leave the earlier ones in their splits`() throws {
      func run(_ split: String, output: String) throws -> ProgramRun {
        try writeStudy(split: split)
        return try sandbox.run("run", "s.yaml", "--workers", "1", "--output", output)
      }

      try writeEyes(count: 80)
      try #require(try run("", output: "output").waitForExit() == 0)
      try writeEyes(count: 82)
      let refusal = try run("", output: "output").errors
      let split = try #require(refusal.firstMatch(of: /in their splits, set `(split: .*?)`/), "\(refusal)").1
      try #require(try run(", \(split)", output: "next").waitForExit() == 0)
      let rows = ["output", "next"].map { Set(sandbox.text("\($0)/splits/e.csv").split(whereSeparator: \.isNewline)) }
      #expect(rows.map(\.count) == [81, 83] && rows[0].isSubset(of: rows[1]))
    }
  }
}
