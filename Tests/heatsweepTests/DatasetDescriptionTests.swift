import Foundation
import Images
import Randomness
import StudyTestKit
import TestKit
import Testing

extension EndToEndTests {
  /// How a user describes a folder and its patients, and what heatsweep says if they do not.
  @Suite struct DatasetDescriptionTests {
    private static let check = ["check", "photos", "--model", "compact"]
    private static let run = [
      "run", "photos", "--model", "compact", "--epochs", "1", "--trials", "1", "--workers", "1", "--output", "output",
    ]
    private static let patients = ["--patients", "{patient}_*"]
    private static let warning = "warning: The patients are not stated"
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    private func url(_ path: String) -> URL {
      sandbox.root.appending(path: path)
    }

    private func writeNoise(to paths: [String], seed: UInt64 = 1) throws {
      var random = RandomGenerator(seed: seed)
      for file in paths.map(url) {
        try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
        let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
      }
    }

    /// Writes a folder per class, with two images of each of 20 patients.
    private func writePhotos() throws {
      try writeNoise(to: (20..<60).map { "photos/\($0 < 40 ? "healthy" : "ill")/p\($0 / 2)_\($0 % 2).png" })
    }

    /// Writes the folder that the manual has as its example of another layout.
    private func writeEyes() throws {
      let photos = (12..<100).flatMap { patient in ["left", "right"].map { (patient, "\(patient)_\($0).png") } }
      try writeNoise(to: photos.map { "eyes/photos/\($1)" })
      let rows = photos.map { "\($0),\($1),\($0.isMultiple(of: 3) ? "ill" : "healthy")\n" }
      try sandbox.write("ID,photo,grade\n" + rows.joined(), to: "eyes/grades.csv")
    }

    @Test func `masks beside their images stop a run, until patterns tell them apart`() throws {
      try writePhotos()
      for number in 20..<60 {
        let pixels = (0..<32 * 32).map { $0 < 8 * number ? UInt8.max : 0 }
        let path = "photos/\(number < 40 ? "healthy" : "ill")/p\(number / 2)_\(number % 2)_mask.png"
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: url(path))
      }
      try expectRefusal(saying: "40 images look like the mask of another one")
      try expectRun(on: "images: 'photos/{label}/{id}.png', masks: 'photos/{label}/{id}_mask*.png'")
    }

    @Test func `many files of 8 bits beside many of 12 stop a run, until one scaling is stated`() throws {
      try writePhotos()
      var random = RandomGenerator(seed: 2)
      for number in 0..<10 {
        let values = (0..<32 * 32).map { _ in UInt16(random.uniform(below: 4096)) }
        try NumPyWriter.npy(shape: [32, 32], uint16: values).write(to: url("photos/ill/q\(number)_0.npy"))
      }
      try expectRefusal(saying: "40 images have 8 bits and 10 a different type")
      try expectRun(on: "folder: photos, intensities: {percentiles: [0.5, 99.5]}")
    }

    private func expectRefusal(saying problem: String) throws {
      let refusal = try sandbox.start(Self.run + Self.patients)
      #expect(try refusal.waitForExit() == 1)
      let last = try #require(refusal.messages.split(separator: "\n").last)
      #expect(last.hasPrefix("Error: ") && last.contains("photos.yaml: \(problem)"))
    }

    private func expectRun(on data: String) throws {
      let study = """
        name: stated
        epochs: 1
        trials_per_arm: 1
        evaluation: {concepts: false}
        experiments: [{name: photos, data: {\(data), patients: none}, arms: [{name: baseline}]}]
        """
      try sandbox.write(study, to: "stated.yaml")
      #expect(try sandbox.run("run", "stated.yaml", "--workers", "1", "--output", "stated").waitForExit() == 0)
    }

    @Test func `other layout is listed, and is read once it is described, as the manual shows`() throws {
      try writeEyes()
      let page = try DocumentationPage(named: "datasets")

      func block(_ language: String, with text: String) throws -> DocumentationPage.CodeBlock {
        try #require(page.code(in: language).first { $0.text.contains(text) })
      }

      for command in ["check", "run"] {
        let refusal = try sandbox.run(command, "eyes/", "--model", "compact")
        #expect(try refusal.waitForExit() == 1)
        #expect(try refusal.messages == block("text", with: "Error: eyes").text)
      }
      let recipe = try block("yaml", with: "eyes/grades.csv").lines.map { "    \($0)\n" }.joined()
      try sandbox.write(sandbox.text("eyes.yaml").replacing("    data:\n", with: recipe), to: "eyes.yaml")
      let check = try sandbox.succeed("check", "eyes/", "--model", "compact")
      #expect(try check.output.hasPrefix(block("text", with: "Dataset eyes").text), "\(check.output)")
      #expect(!check.output.contains(Self.warning), "\(check.output)")
    }

    @Test func `study file follows its folder until it is edited`() throws {
      try writeNoise(to: ["photos/1.png"])
      #expect(try sandbox.start(Self.check).waitForExit() == 1)
      #expect(sandbox.text("photos.yaml").contains("Complete `data`"))

      try FileManager.default.removeItem(at: url("photos"))
      try writePhotos()
      try sandbox.succeed(Self.check)
      #expect(sandbox.text("photos.yaml").contains("for 40 images of 2 classes"))

      try writeNoise(to: (0..<10).map { "photos/other/\($0).png" }, seed: 2)
      try sandbox.succeed(Self.check)
      #expect(sandbox.text("photos.yaml").contains("for 50 images of 3 classes"))

      let edited = sandbox.text("photos.yaml") + "epochs: 3\n"
      try sandbox.write(edited, to: "photos.yaml")
      try writeNoise(to: ["photos/other/new.png"], seed: 3)
      #expect(try sandbox.succeed(Self.check).output.hasPrefix("Dataset photos: 51 images\n"))
      #expect(sandbox.text("photos.yaml") == edited)
    }

    @Test func `account shows the patients with the most, a median number of and the fewest files`() throws {
      try writePhotos()
      try writeNoise(to: ["photos/ill/p25_2.png", "photos/ill/p30_0.png"], seed: 2)
      let output = try sandbox.succeed(Self.check + Self.patients).output
      let rows = """
        Dataset photos: 42 images of 21 patients
          images         a folder per class
          patient        {patient}_*
                         p25: ill/p25_0.png, ill/p25_1.png and ill/p25_2.png
                         p19: healthy/p19_0.png and healthy/p19_1.png
                         p30: ill/p30_0.png
          classes
        """
      #expect(output.hasPrefix(rows) && !output.contains(Self.warning), "\(output)")
      #expect(sandbox.text("photos.yaml").contains(#"patients: "{patient}_*""#))
    }

    @Test func `patients may be declared to be the files`() throws {
      try writePhotos()
      let output = try sandbox.succeed(Self.check + ["--patients", "none"]).output
      #expect(output.contains(/patient +none: each file/) && !output.contains(Self.warning), "\(output)")
    }

    @Test(arguments: [
      (["photos", "--patients", "p_*"], "--patients: expected a pattern with {patient}, or 'none', found 'p_*'"),
      (["photos", "--patients", "{patient}-*"], "`{patient}-*` does not match the end of `healthy/p10_0.png`"),
      (["tiny.yaml", "--patients", "none"], "--patients and --counterexamples are for folders of images"),
    ])
    func `option for patients that cannot apply is an error`(arguments: [String], text: String) throws {
      try writePhotos()
      let check = try sandbox.start(["check", "--model", "compact"] + arguments)
      #expect(try check.waitForExit() != 0 && check.errors.contains(text), "\(check.errors)")
    }

    @Test func `option cannot deny the patients of a column`() throws {
      let rows = try GeneratedScans().write(0..<12, to: url("photos"), hasMasks: false)
      try GeneratedScans().writeTable(rows, to: url("photos/metadata.csv"), hasMasks: false)
      let check = try sandbox.start(Self.check + ["--patients", "none"])
      let problem = "the patients are stated by the column `patient`, and as `none`"
      #expect(try check.waitForExit() == 1 && check.errors.contains(problem), "\(check.errors)")
    }

    @Test func `run and check stop at a doubt about the labels, or about the patients of a test set`() throws {
      let paths = (0..<36).map { "photos/\(["healthy", "ill", "unsure"][$0 % 3])/\($0).png" }
      try writeNoise(to: paths, seed: 2)
      let cases = [
        ("", "", "`classes: [healthy, ill]`"), ("external: photos", ", classes: [healthy, ill]", "not stated"),
      ]
      for (external, classes, text) in cases {
        let experiment = "{name: e, data: {folder: photos, patients: none\(classes)}, arms: [{name: a}]}"
        try sandbox.write("name: s\n\(external)\nexperiments: [\(experiment)]", to: "s.yaml")
        for command in ["check", "run"] {
          let run = try sandbox.run(command, "s.yaml", "--output", command == "run" ? "output" : "checked")
          #expect(try run.waitForExit() == 1 && run.errorLines.last?.contains(text) == true, "\(run.errors)")
        }
        #expect(!sandbox.exists("study.sqlite"))
      }
      let settled = sandbox.text("s.yaml").replacing(
        "external: photos", with: "external: {root: photos, patients: none}")
      try sandbox.write(settled, to: "s.yaml")
      try sandbox.succeed("check", "s.yaml", "--output", "checked")
    }

    @Test func `run stops until the patients are stated, and check only warns`() throws {
      try writePhotos()
      #expect(try sandbox.succeed(Self.check).output.contains(Self.warning))
      let refused = try sandbox.start(Self.run)
      #expect(try refused.waitForExit() == 1 && !FileManager.default.fileExists(atPath: sandbox.output.path))
      for text in ["`healthy/p10_0.png`, `healthy/p10_1.png`", "--patients none"] {
        #expect(refused.errorLines.last?.contains(text) == true, "\(refused.errors)")
      }
      let ofFile = try sandbox.run("run", "photos.yaml")
      #expect(ofFile.errorLines.last?.contains("In `data` of photos.yaml, add") == true, "\(ofFile.errors)")
      try sandbox.succeed(Self.run + Self.patients)
      // The refused run has other options than the check, and so has a file of its own.
      #expect(sandbox.text("photos-2.yaml").contains("{patient}_*") && sandbox.text("photos-3.yaml").isEmpty)
    }

    @Test func `page of check shows each pair of duplicates side by side`() throws {
      try writePhotos()
      #expect(try !sandbox.page(of: sandbox.succeed(Self.check)).contains("-duplicates"))
      for (original, copy) in [("healthy/p10_0", "healthy/x"), ("ill/p29_1", "ill/y")] {
        try FileManager.default.copyItem(at: url("photos/\(original).png"), to: url("photos/\(copy).png"))
      }
      let page = try sandbox.page(of: sandbox.succeed(Self.check))
      let start = try #require(page.firstRange(of: /<figure id="[\w-]*-duplicates"/))
      let end = try #require(page[start.upperBound...].firstRange(of: "</figure>"))
      let panels = page[start.upperBound..<end.lowerBound].matches(of: /(?s)<svg.*?<\/svg>/).map(\.output)
      let names = panels.map { $0.matches(of: /\w+\/\w+\.png/).map { String($0.0) } }
      #expect(panels.map { $0.ranges(of: "<image ").count } == [2, 2])
      #expect(names == [["healthy/p10_0.png", "healthy/x.png"], ["ill/p29_1.png", "ill/y.png"]])
    }

    @Test func `table beside class folders is said to be unread`() throws {
      try writePhotos()
      try sandbox.write("image,grade\n", to: "photos/grades.csv")
      #expect(try sandbox.succeed(Self.check).errors.contains("`grades.csv` is not read"))
    }

    @Test func `metadata table of new files comes before the patterns of the model, and omits nothing silently`() throws
    {
      try writePhotos()
      try sandbox.runStudy(
        data: #"images: "photos/{label}/{patient}_*.png""#, arms: "{name: a}", settings: "epochs: 1\ntrials_per_arm: 1")
      // By their names, these would be patients of the study.
      let files = (0..<9).map { (label: $0 < 4 ? "healthy" : "ill", name: "p\(10 + $0)_0.png") }
      try writeNoise(to: files.map { "new/\($0)/\($1)" }, seed: 2)
      let rows = files.dropLast().enumerated().map { "\($1.label)/\($1.name),\($1.label),q\($0)\n" }
      try sandbox.write("image,label,patient\n" + rows.joined(), to: "new/metadata.csv")
      for command in [["predict", "output", "new", "--output", "p.csv"], ["test", "output", "new"]] {
        let errors = try sandbox.succeed(command).errors
        #expect(errors.contains("Left out images that have no row in the table: 1"), "\(errors)")
      }
      #expect(try sandbox.rows("p.csv").map { $0["patient"] } == (0..<8).map { "q\($0)" })
      #expect(try sandbox.rows("output/images.csv").count { $0["test_set"] == "new" } == 8)
    }

    @Test func `new files without a stated patient are classified one by one, and not tested`() throws {
      try writePhotos()
      try sandbox.succeed(Self.run + Self.patients)
      // The pattern of the study does not match these names.
      try writeNoise(to: (0..<8).map { "new/\($0 < 4 ? "healthy" : "ill")/q\($0 / 2)-\($0 % 2).png" }, seed: 2)
      let note = "Files without a stated patient are classified one by one: 8"

      let alone = try sandbox.succeed("predict", "output", "new", "--output", "p.csv")
      #expect(alone.errors.contains(note), "\(alone.errors)")
      #expect(try sandbox.rows("p.csv").map { $0["patient"] ?? "" } == Array(repeating: "", count: 8))
      let test = try sandbox.run("test", "output", "new")
      #expect(try test.waitForExit() == 1 && test.errors.contains(/are not stated.*--patients none/), "\(test.errors)")
      #expect(!sandbox.exists("external.json"))
      try sandbox.succeed("test", "output", "new", "--patients", "{patient}-*")
      #expect(try sandbox.rows("output/images.csv").count { $0["test_set"] == "new" } == 8)

      let stated = try sandbox.succeed("predict", "output", "new", "--patients", "{patient}-*", "--output", "p.csv")
      #expect(!stated.errors.contains(note) && stated.errors.contains("8 files of 4 patients"), "\(stated.errors)")
      #expect(stated.errors.contains("q0: new/healthy/q0-0.png and new/healthy/q0-1.png"), "\(stated.errors)")
      #expect(try sandbox.rows("p.csv").map { $0["patient"] } == (0..<8).map { "q\($0 / 2)" })

      // A file that the pattern does not match is not left out.
      try writeNoise(to: ["new/ill/single.png"], seed: 3)
      let mixed = try sandbox.succeed("predict", "output", "new", "--patients", "{patient}-*", "--output", "p.csv")
      #expect(try mixed.errors.contains("one by one: 1") && sandbox.rows("p.csv").count == 9, "\(mixed.errors)")
    }
  }
}
