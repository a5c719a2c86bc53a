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
    private static let options = ["--model", "compact", "--epochs", "1", "--trials", "1", "--workers", "1"]
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// Writes two images per patient, and a table that has two more rows.
    private func writeEyes(count: Int, header: String = "ID,diagnosis,Age,camera") throws {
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
      try sandbox.write("file,\(header)\n" + rows.joined(), to: "eyes/table.csv")
    }

    @Test func `check and run begin with the same account`() throws {
      try writeEyes(count: 80)
      try sandbox.write("{}", to: "eyes/grades.xlsx")
      let expected = """
        Dataset eyes: 80 images of 40 patients
          images         column file
          table          table.csv: 80 of 82 rows
          patient        column ID  (a guess)
          classes        glaucoma (40) and normal (40), from column diagnosis  (a guess)
          masks          none
          split          56 training, 12 validation, 12 test, at random, by patient
          screened       Age
          not used       columns: camera
          not used       files: grades.xlsx
          positive       glaucoma  (a guess)
          swap_test      never, since the images look like scans
          patient_input  logits
          To change a guess, edit eyes.yaml.

        """
      let loss = "\nwarning: 5 % of the images of `normal` are left out or have contradictory labels. Left out 2 of 82"
      let run = try sandbox.start(["run", "eyes", "--output", "output"] + Self.options)
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      for text in [run.errors, try sandbox.succeed("check", "eyes.yaml").output] {
        #expect(text.contains(expected) && text.contains(loss), "\(text)")
      }
      #expect(try sandbox.summary().warnings(.dataset).contains { $0.hasPrefix("5 % of the images") })
    }

    @Test func `folder with several readings stops until one is chosen`() throws {
      try writeEyes(count: 80, header: "ID,status,decade,camera")
      let table = sandbox.text("eyes/table.csv").replacing(/,(\d)\d,A/) { ",\($0.1)0s,A" }
      try sandbox.write(table, to: "eyes/table.csv")
      for _ in 0..<2 {
        let check = try sandbox.run("check", "eyes", "--model", "compact")
        #expect(try check.waitForExit() == 1 && check.errors.contains("can be read in 2 ways"), "\(check.errors)")
      }
      let line = "columns: {image: file, patient: ID, label: status}"
      try sandbox.write(sandbox.text("eyes.yaml").replacing("# \(line)", with: line), to: "eyes.yaml")
      #expect(try sandbox.succeed("check", "eyes", "--model", "compact").output.contains("from column status\n"))
    }

    @Test func `error that may follow from a guess names it`() throws {
      try writeEyes(count: 42)
      let check = try sandbox.run("check", "eyes", "--model", "compact")
      #expect(try check.waitForExit() == 1, "\(check.errors)")
      #expect(check.errors.contains("one of these guesses in eyes.yaml:\n  table: eyes/table.csv\n  columns: {"))
    }

    @Test func `added images can leave the earlier ones in their splits`() throws {
      func run(_ split: String, output: String) throws -> ProgramRun {
        let data = "table: eyes/table.csv, columns: {image: file, label: diagnosis}\(split)"
        let experiments = "experiments: [{name: e, data: {\(data)}, arms: [{name: a}]}]"
        try sandbox.write("name: s\nmodel: compact\nepochs: 1\ntrials_per_arm: 1\n\(experiments)", to: "s.yaml")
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
