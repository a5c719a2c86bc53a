import Foundation
import Images
import Randomness
import Studies
import StudyRuns
import Testing

extension EndToEndTests {
  /// `heatsweep run FOLDER`, which needs no study file.
  @Suite struct FolderStudyTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    private static let brief = [
      "--patients", "none", "--model", "compact", "--epochs", "1", "--trials", "1", "--workers", "1",
    ]

    private func text(_ file: String) throws -> String {
      try String(contentsOf: sandbox.root.appending(path: file), encoding: .utf8)
    }

    @Test func `folder of images without masks is trained on`() throws {
      try sandbox.writePhotos()
      let options = ["--model", "compact", "--patients", "none"]
      let run = try sandbox.start(["run", "photos/", "--workers", "2", "--output", "output"] + options)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.contains("study file: photos.yaml, written for these images"), "\(run.errors)")
      let warnings = run.errors.split(separator: "\n").filter { $0.hasPrefix("warning:") }
      #expect(warnings.first?.lowercased().contains("border color alone tells “day”") == true, "\(run.errors)")
      #expect(try sandbox.summary().findings.contains("confounded"), "\(run.errors)")
      #expect(run.errors.contains(/region +center/) && !run.errors.contains(/positive +night/))
      #expect(
        try text("photos.yaml").hasPrefix(
          "# Written by `heatsweep run photos --model compact --patients none` for 24 images"))
      let results = try sandbox.results()
      #expect(
        results.keys.sorted() == (0..<3).map { "photos-baseline-0\($0)" })
      for row in results.values {
        #expect(row["state"] == "done" && row["test_accuracy"] != "")
        #expect(row["robust_accuracy"] ?? "" == "" && row["hirescam_inside"] ?? "" == "")
      }

      try expectPredictions(of: "output")
      let export = try sandbox.start(["export", "output", "--output", "best.heatsweep"])
      #expect(try export.waitForExit() == 0, "\(export.errors)")
      try expectPredictions(of: "best.heatsweep")

      // The same command uses the file again, with its changes.
      try sandbox.write(try text("photos.yaml").replacing("seed: 1 ", with: "seed: 2 "), to: "photos.yaml")
      let check = try sandbox.start(["check", "./photos"] + options)
      #expect(try check.waitForExit() == 0, "\(check.errors)")
      #expect(check.errors.contains("study file: photos.yaml\n"), "\(check.errors)")
      #expect(check.output.hasPrefix("Dataset photos: 24 images\n"), "\(check.output)")
      #expect(try text("photos.yaml").contains("seed: 2 "))
    }

    @Test func `external test set is read with the positive class of the study`() throws {
      try sandbox.writePhotos()
      try FileManager.default.copyItem(
        at: sandbox.root.appending(path: "photos"), to: sandbox.root.appending(path: "more"))
      let experiment = "{name: e, data: {folder: photos, patients: none, positive: night}, arms: [{name: a}]}"
      try sandbox.write("name: s\nepochs: 1\ntrials_per_arm: 1\nexperiments: [\(experiment)]\n", to: "s.yaml")
      try sandbox.succeed("run", "s.yaml", "--output", "output", "--workers", "1")
      let errors = try sandbox.run("test", "output", "more", "--patients", "none").errors
      #expect(errors.contains("more is read with folder: more; patients: one per file; positive: night"), "\(errors)")
    }

    @Test(arguments: [false, true])
    func `pseudo-masks of the folder are used, unless its study file was edited`(isEdited: Bool) throws {
      try sandbox.writePhotos()
      try sandbox.succeed("check", "photos", "--model", "compact")
      let first = try text("photos.yaml") + (isEdited ? "epochs: 3\n" : "")
      try sandbox.write(first, to: "photos.yaml")
      let directory = sandbox.root.appending(path: "heatsweep-masks-photos")
      let masks = directory.appending(path: "masks")
      try FileManager.default.createDirectory(at: masks.appending(path: "day"), withIntermediateDirectories: true)
      try PNGWriter.encode((0..<32 * 32).map { $0 < 500 ? 255 : 0 }, width: 32, height: 32, as: .gray)
        .write(to: masks.appending(path: "day/1.png"))
      let photos = sandbox.root.appending(path: "photos")
      try PseudoMaskManifest(
        files: .folder(masks.path), irrelevantValues: [], source: photos, studyText: first, time: 1
      )
      .write(to: directory)
      let check = try sandbox.succeed("check", "photos", "--model", "compact")
      #expect(check.output.contains(isEdited ? /region +center/ : /region +masks/), "\(check.output)")
      #expect(check.errors.contains("set `masks: heatsweep-masks-photos/masks`") == isEdited, "\(check.errors)")
      #expect(try (text("photos.yaml") == first) == isEdited)
    }

    @Test func `strongest column becomes the group of an adjusted arm, and can be dismissed`() throws {
      let folder = sandbox.root.appending(path: "scans")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      var random = RandomGenerator(seed: 1)
      var table = "image,label,ruler,sex\n"
      for image in 0..<60 {
        let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: folder.appending(path: "\(image).png"))
        // Eight images contradict the ruler. Only six contradict the sex, which never becomes the group.
        let isSick = !image.isMultiple(of: 2)
        let cells = [
          isSick ? "sick" : "healthy", isSick != (image < 8) ? "yes" : "no", isSick != (image < 6) ? "F" : "M",
        ]
        table += "\(image).png,\(cells.joined(separator: ","))\n"
      }
      try sandbox.write(table, to: "scans/metadata.csv")
      let check = try sandbox.succeed("check", "scans", "--model", "compact")
      #expect(check.errors.contains("the column `ruler` is associated with the class"), "\(check.errors)")
      #expect(check.output.contains("Plan: 2 arms") && check.output.contains(/screened +sex\n/), "\(check.output)")
      #expect(try sandbox.page(of: check).contains("not_shortcuts: [sex]"))
      let study = try text("scans.yaml")
      #expect(study.contains("group: ruler "))
      #expect(study.contains("{name: group_adjustment, mitigation: group_adjustment}"))

      try sandbox.write(
        study.replacing("group: ruler", with: "not_shortcuts: [ruler]\n      group: ruler"), to: "scans.yaml")
      let dismissed = try sandbox.succeed("check", "scans.yaml")
      #expect(dismissed.output.contains(/not used +columns: ruler/), "\(dismissed.output)")
    }

    /// The arms of a folder with masks or columns depend on its images, which are thus prepared before its study.
    @Test(arguments: [["--cache-limit", "0"], ["--cache", "elsewhere"]])
    func `images of a folder are kept only where the options say`(options: [String]) throws {
      let rows = try GeneratedScans().write(0..<24, to: sandbox.root.appending(path: "scans"))
      let lines = rows.enumerated().map { "\($1[0]),\($1[1]),\($1[4]),\($0 % 3)\n" }
      try sandbox.write("image,label,mask,scanner\n" + lines.joined(), to: "scans/metadata.csv")
      let run = try sandbox.start(["run", "scans"] + Self.brief + options)
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      try sandbox.succeed("predict", "scans")
      let names = try FileManager.default.contentsOfDirectory(atPath: sandbox.root.path)
      #expect(try !sandbox.hasCachedImages && names.contains("elsewhere") == options.contains("elsewhere"))
    }

    @Test func `launch takes a folder and its options`() throws {
      let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - {host: here, device: cpu}\n  - refuses")
      try sandbox.writePhotos()
      let options = ["--model", "compact", "--epochs", "1", "--hosts", "hosts.yaml", "--output", "output"]
      try DetachedStudy(["run", "photos/", "--patients", "none"] + options, in: sandbox, environment: environment)
        .waitForExit()
      #expect(Set(try sandbox.column("finished_epochs").values) == ["1"])
      #expect(Set(try sandbox.column("worker").values) == ["here-1"])
    }

    /// The classes are easy to distinguish, so that most predictions are right.
    private func expectPredictions(of model: String) throws {
      let run = try sandbox.start(["predict", model, "photos", "photos/day/1.png", "--output", "predictions.csv"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let rows = try text("predictions.csv").split(separator: "\n").map { $0.split(separator: ",").map(String.init) }
      #expect(rows[0].starts(with: ["file", "predicted", "probability", "probability_day", "probability_night"]))
      #expect(rows.count == 26 && rows.count { $0[0].contains("/\($0[1])/") } > 20, "\(rows)")
    }

    @Test func `new photographs need another output directory, which the folder then stands for`() throws {
      try sandbox.writePhotos()
      let arguments = ["run", "photos"] + Self.brief
      #expect(try sandbox.start(arguments).waitForExit() == 0)
      let photos = sandbox.root.appending(path: "photos/day")
      try FileManager.default.copyItem(at: photos.appending(path: "1.png"), to: photos.appending(path: "new.png"))
      let second = try sandbox.start(arguments)
      #expect(try second.waitForExit() == 1 && second.errors.contains("data (1 image added"), "\(second.errors)")
      try sandbox.succeed(arguments + ["--output", "second"])
      let errors = try sandbox.succeed("export", "photos", "--output", "model.onnx").errors
      #expect(errors.contains("using the study photos in second: "), "\(errors)")
    }

    @Test func `folder stands for the study that was run last`() throws {
      for (folder, patients) in [("photos", 0..<24), ("more", 100..<112), ("new", 200..<212)] {
        try GeneratedScans().write(patients, to: sandbox.root.appending(path: folder), hasMasks: false)
        try FileManager.default.removeItem(at: sandbox.root.appending(path: "\(folder)/images.csv"))
      }

      func run(_ options: String...) throws {
        let run = try sandbox.start(["run", "photos"] + Self.brief + options)
        try #require(try run.waitForExit() == 0, "\(run.errors)")
      }

      try run()
      try run("--counterexamples", "more")
      for command in [
        try sandbox.succeed("predict", "photos", "more"),
        try sandbox.succeed("test", "photos", "new", "--patients", "none"),
        try sandbox.succeed("export", "photos", "--output", "model.onnx"),
      ] {
        #expect(command.errors.contains("using the study photos-2 in heatsweep-output-photos-2: "), "\(command.errors)")
      }
      // The first study is finished, so that nothing is trained.
      try run()
      let errors = try sandbox.succeed("predict", "photos", "more").errors
      #expect(errors.contains("using the study photos in heatsweep-output-photos: "), "\(errors)")
      try FileManager.default.createDirectory(
        at: sandbox.root.appending(path: "heatsweep-output-photos-3"), withIntermediateDirectories: false)
      try sandbox.write("no database", to: "heatsweep-output-photos-3/study.sqlite")
      let warnings = try sandbox.succeed("export", "photos", "--output", "model.onnx").errors
      #expect(warnings.contains("ignoring heatsweep-output-photos-3, which may be a later study"), "\(warnings)")
    }

    @Test func `failed download leaves no study file that lacks an arm`() throws {
      let rows = try GeneratedScans().write(0..<12, to: sandbox.root.appending(path: "photos"))
      let lines = rows.enumerated().map { "\($1[0]),\($1[1]),\($0 % 3)\n" }
      try sandbox.write("image,label,scanner\n" + lines.joined(), to: "photos/metadata.csv")
      let environment = ["HF_ENDPOINT": "file:///missing", "XDG_DATA_HOME": sandbox.root.appending(path: "data").path]
      let run = try sandbox.start(["run", "photos"], environment: environment)
      #expect(try run.waitForExit() == 1 && run.errors.contains("cannot download"), "\(run.errors)")
      #expect(!FileManager.default.fileExists(atPath: sandbox.root.appending(path: "photos.yaml").path))
    }

    @Test func `damaged photographs are reported together or left out`() throws {
      try sandbox.writePhotos()
      try FileManager.default.copyItem(
        at: sandbox.root.appending(path: "photos"), to: sandbox.root.appending(path: "intact"))
      let paths = ["photos/day/1.png", "photos/day/3.png", "photos/night/0.png"]
      for path in paths {
        try sandbox.write("", to: path)
      }
      let check = try sandbox.start(["check", "photos", "--model", "compact"])
      #expect(try check.waitForExit() == 1)
      for path in paths {
        #expect(check.errors.contains("/\(path)"), "\(check.errors)")
      }
      let rest = try sandbox.start(["check", "photos", "--model", "compact", "--skip-damaged"])
      #expect(try rest.waitForExit() == 0, "\(rest.errors)")
      #expect(rest.output.hasPrefix("Dataset photos: 21 images\n"), "\(rest.output)")
      #expect(rest.output.contains("Left out 3 of 24 images that cannot be used: "), "\(rest.output)")

      // The files of an external test set are checked before the training.
      try sandbox.write(
        """
        name: other
        model: compact
        external: {folder: photos, patients: none}
        experiments: [{name: intact, data: {folder: intact, patients: none}, arms: [{name: plain}]}]
        """, to: "other.yaml")
      let run = try sandbox.run("run", "other.yaml", "--output", "output")
      #expect(try run.waitForExit() == 1 && run.errors.contains("3 of 24 images cannot be used"), "\(run.errors)")
      #expect(!sandbox.exists("study.sqlite"))
      let skipping = try sandbox.succeed("check", "other.yaml", "--skip-damaged")
      #expect(skipping.errors.contains("Left out 3 of 24 images"), "\(skipping.errors)")
    }

    @Test func `file of the same name is not overwritten`() throws {
      try sandbox.writePhotos()
      try sandbox.write("name: mine\n", to: "photos.yaml")
      let check = try sandbox.run("check", "photos", "--model", "compact")
      #expect(try check.waitForExit() == 0, "\(check.errors)")
      #expect(try text("photos.yaml") == "name: mine\n" && check.errors.contains("photos.yaml is not used"))
      #expect(try text("photos-2.yaml").contains("folder: photos\n"))
      // Another name is another output directory.
      #expect(try text("photos-2.yaml").contains("\nname: photos-2 "))
    }

    @Test func `table and output directory are not taken for a study`() throws {
      try sandbox.write("image,label\n1.png,a\n", to: "images.csv")
      try expectSingleLineError(
        try sandbox.start(["run", "images.csv"]),
        [
          """
          images.csv: this is a table; name it in a study file (`data: {table: images.csv}`), or pass its folder: \
          heatsweep run .
          """
        ])
      try sandbox.write("", to: "images.xlsx")
      try expectSingleLineError(
        try sandbox.start(["run", "images.xlsx"]),
        ["images.xlsx: this is a table; name it in a study file"])
      try sandbox.write("", to: "cat.JPG")
      try expectSingleLineError(
        try sandbox.start(["check", "cat.JPG"]), ["cat.JPG: this is an image; pass its folder: heatsweep run ."])
      // Printed commands can be pasted.
      let folder = sandbox.root.appending(path: "Anna's photos")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      try sandbox.write("", to: "Anna's photos/cat.jpg")
      try expectSingleLineError(
        try sandbox.start(["run", "Anna's photos/cat.jpg"]), [#"pass its folder: heatsweep run 'Anna'\''s photos'"#])
      try sandbox.write("", to: "photos.zip")
      try expectSingleLineError(
        try sandbox.start(["check", "photos.zip"]), ["photos.zip: this is an archive; unpack it, and pass its folder"])
      try sandbox.write("", to: "study.sqlite")
      try expectSingleLineError(
        try sandbox.start(["check", "."]),
        [".: this is the output directory of a study; to resume it, run: heatsweep run ."])
    }
  }
}
