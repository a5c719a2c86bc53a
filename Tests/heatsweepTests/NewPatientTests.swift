import Autodiff
import Documents
import Foundation
import Images
import Kernels
import Networks
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// Situations in which `test` and `predict` could give a wrong answer without a word.
  @Suite struct NewPatientTests {
    private static let frozen =
      "weights: start.safetensors\ntrainable_layers: head\noptimizer: adamw\ntrials_per_arm: 1\nepochs: 1\n"
      + "patient_input: features"
    private static let learner =
      "{name: plain, trainable_layers: all, epochs: 8, batch_size: 4, optimizer: adam, lr_schedule: constant}"
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    private func url(_ path: String) -> URL {
      sandbox.root.appending(path: path)
    }

    private func runStudy(_ scans: GeneratedScans, count: Int, data: String = "", arms: String = "{name: plain}") throws
    {
      try scans.write(0..<count, to: url("scans"))
      try sandbox.runStudy(data: "table: scans/images.csv, \(data)", arms: arms, settings: Self.frozen)
    }

    private func result(_ column: String) throws -> Double? {
      try sandbox.results()["scans-plain-00"]?[column].flatMap(Double.init)
    }

    /// Each patient has one of three views twice.
    @Test func `views that most patients lack do not enter their diagnosis`() throws {
      let sandbox = try StudySandbox()
      let scans = GeneratedScans(hasViews: true)
      let folder = sandbox.root.appending(path: "scans")
      let rows = try scans.write(0..<60, to: folder, hasMasks: false).enumerated().map { index, row in
        row.prefix(3) + [["PA", "AP", "L"][index / 2 % 3], ""]
      }
      try scans.writeTable(rows.map(Array.init), to: folder.appending(path: "images.csv"), hasMasks: false)
      try sandbox.runStudy(
        data: "table: scans/images.csv, region: none", arms: "{name: a}", settings: "epochs: 1\ntrials_per_arm: 1")
      #expect(try StudyDirectory(sandbox.output).records.map(\.result?.hasPatientClassifier) == [false])
    }

    @Test func `ONNX file has a view that only some of its models know`() throws {
      let scans = GeneratedScans(hasViews: true)
      let folder = sandbox.root.appending(path: "scans")
      var rows = try scans.write(0..<60, to: folder, hasMasks: false).map(Array.init)
      // Both views of another patient become a third view of the first.
      for index in rows.indices.suffix(2) { rows[index][1...3] = [rows[0][1], rows[0][2], "rare"] }
      try scans.writeTable(rows, to: folder.appending(path: "images.csv"), hasMasks: false)
      try sandbox.runStudy(
        data: "table: scans/images.csv, region: none, split: {folds: 3}", arms: "{name: a}",
        settings: "epochs: 1\ntrials_per_arm: 3")
      try sandbox.succeed("export", "output", "--output", "model.onnx")
      let file = String(decoding: try Data(contentsOf: url("model.onnx")), as: UTF8.self)
      let lists = file.matches(of: /(\w*views)[^\[]{1,4}(\[[^\]]*\])/).map { "\($0.1) \($0.2)" }
      #expect(lists.sorted() == [#"common_views ["front","side"]"#, #"views ["front","rare","side"]"#])
    }

    @Test func `volumes without masks are classified by the slices that show the lesion`() throws {
      let scans = GeneratedScans(sliceCount: 12)
      try runStudy(scans, count: 40, data: "intensities: {range: [0, 255]}")
      let rows = try scans.write(100..<112, to: url("new"), hasMasks: false)
      try sandbox.succeed("test", "output", "new/images.csv")
      #expect(try result("patient_accuracy") == 1 && result("external_patient_accuracy") == 1)

      let slices = rows.flatMap { row in ["1", "2"].map { CSVWriter.line(row[..<3] + [$0]) } }
      try sandbox.write("image,label,patient,slice\n" + slices.joined(), to: "new/slices.csv")
      try sandbox.succeed("test", "output", "new/slices.csv")
      #expect(try sandbox.rows("output/images.csv").count { $0["test_set"]?.contains("slices") == true } == 24)
      try sandbox.succeed("predict", "output", "new/slices.csv", "--output", "p.csv")
      #expect(try sandbox.rows("p.csv").count == 24)
      try expectSlicesOfLesions(in: rows[1][0])
    }

    /// Checks that the report, and the heatmap of a new volume, point to the slices 1 and 2, which show the lesion.
    private func expectSlicesOfLesions(in file: String) throws {
      let names = try sandbox.rows("output/images.csv").filter { $0["test_set"]?.contains("new") != true }
      let shown = try sandbox.rows("output/figures/scans-slices.csv")
      let first = shown.uniqued { $0["class"] }.compactMap { $0["image"].flatMap { Int($0) } }
      #expect(first.map { names[$0]["file"]?.contains(/slice [12]$/) } == [true, true], "\(shown)")
      #expect(shown.allSatisfy { $0["class"] == $0["patient_predicted"] })

      try sandbox.succeed("predict", "output", "new/\(file)", "--heatmaps", "maps", "--output", "maps.csv")
      let paths = Set(try sandbox.rows("maps.csv").map { $0["heatmap_volume"] ?? "" })
      try #require(paths.count == 1 && paths.joined().contains("malignant"), "\(paths)")
      let heatmap = try Volume(contentsOf: url(paths.joined()))
      let peaks = (0..<heatmap.sliceCount).map { heatmap.slice($0, frame: 0).max() ?? 0 }
      #expect(peaks.count == 12 && peaks.indices.filter { peaks[$0] > 0.3 } == [1, 2], "\(peaks)")
    }

    @Test func `patients get no class if that of a training patient differs between images`() throws {
      let scans = GeneratedScans(hasViews: true)
      let rows = try scans.write(0..<16, to: url("scans")).map { row in
        [row[0], row[3] == "side" ? row[1] : "benign"] + row[2...]
      }
      try scans.writeTable(rows, to: url("scans/images.csv"), hasMasks: false)
      try sandbox.runStudy(data: "table: scans/images.csv", arms: "{name: plain}", settings: Self.frozen)
      try sandbox.succeed("predict", "output", "scans/images.csv", "--output", "p.csv")
      let first = try #require(try sandbox.rows("p.csv").first)
      #expect(first["patient"] == "patient0" && first["patient_predicted"] == nil)
      #expect(try sandbox.rows("output/images.csv").allSatisfy { $0["patient_predicted"] == nil })
      try scans.write(20..<24, to: url("new"), hasMasks: false)
      try sandbox.succeed("test", "output", "new/images.csv")
      #expect(try result("external_auroc") != nil)
      #expect(try result("patient_auroc") == nil && result("external_patient_auroc") == nil)
      let printed = try sandbox.succeed("predict", "output", "scans/images.csv")
      #expect(!printed.output.contains("\npatient ") && printed.errors.contains("patients get no class"))
      try sandbox.succeed("export", "output", "--output", "model.onnx")
      let file = try Data(contentsOf: url("model.onnx"))
      #expect(file.contains(Data("cutoffs".utf8)) && !file.contains(Data("patient_cutoffs".utf8)))
    }

    @Test func `views are pooled in the same way whatever the other arms are`() throws {
      let probabilities = try ["", ", {name: guided, mitigation: energy}"].map { other in
        try? FileManager.default.removeItem(at: sandbox.output)
        try runStudy(GeneratedScans(hasViews: true), count: 60, arms: "{name: plain, optimizer: adam}\(other)")
        #expect(try result("patient_accuracy") == 1)
        return try sandbox.rows("output/images.csv").filter { $0["trial"] == "0" }.map { $0["patient_probability"] }
      }
      #expect(probabilities[0] == probabilities[1])
    }

    @Test func `patient is classified alike with and without others, also by an exported file`() throws {
      let rows = try GeneratedScans(hasViews: true, contrast: 12).write(0..<30, to: url("scans"))

      func writeTable(_ rows: some Sequence<[String]>, to path: String) throws {
        let lines = ["image,label,case,view"] + rows.map { $0.prefix(4).joined(separator: ",") }
        try sandbox.write(lines.joined(separator: "\n"), to: path)
      }

      try writeTable(rows, to: "scans/cases.csv")
      try sandbox.runStudy(
        data: "table: scans/cases.csv, columns: {patient: case}", arms: "{name: plain}",
        settings: "weights: start.safetensors\ntrainable_layers: head\ntrials_per_arm: 1")
      try sandbox.succeed("export", "output", "--output", "model.heatsweep")
      // The first patient has one image in both tables, and the second has two images in the longer one.
      let probabilities = try [[0], [0, 2, 3]].map { indices in
        try writeTable(indices.map { rows[$0] }, to: "scans/new.csv")
        try sandbox.succeed("predict", "model.heatsweep", "scans/new.csv", "--output", "p.csv")
        return try sandbox.rows("p.csv").map { try #require($0["patient_probability"].flatMap(Double.init)) }
      }
      #expect(abs(probabilities[0][0] - probabilities[1][0]) < 1e-4 && probabilities[1][1] == probabilities[1][2])
    }

    @Test func `patients with one image and with several are on the same scale`() throws {
      let rows = try GeneratedScans(hasViews: true, contrast: 12).write(0..<30, to: url("scans"))
      let lines = rows.map { $0.prefix(3).joined(separator: ",") }
      try sandbox.write((["image,label,patient"] + lines).joined(separator: "\n"), to: "scans/cases.csv")
      try sandbox.runStudy(
        data: "table: scans/cases.csv", arms: "{name: plain}",
        settings: "weights: start.safetensors\ntrainable_layers: head\ntrials_per_arm: 1")
      // The patient `twice` has two copies of the only image of the patient `once`.
      try FileManager.default.copyItem(at: url("scans/\(rows[0][0])"), to: url("scans/a.png"))
      try FileManager.default.copyItem(at: url("scans/\(rows[0][0])"), to: url("scans/b.png"))
      try sandbox.write("image,patient\n\(rows[0][0]),once\na.png,twice\nb.png,twice\n", to: "scans/new.csv")
      try sandbox.succeed("predict", "output", "scans/new.csv", "--output", "p.csv")
      let probabilities = try sandbox.rows("p.csv").map { try #require($0["patient_probability"].flatMap(Double.init)) }
      #expect(probabilities.count == 3 && abs(probabilities[0] - probabilities[1]) < 1e-4)
    }

    @Test func `network of another program gets its class names and a stated normalization`() throws {
      var network = Network(name: "brightness", inputShape: [64, 64, 1])
      try network.add("gray", Convolution(filters: 1, window: Window(1)))
      try network.add("mean", AveragePool.global)
      try network.add("flatten", Reshaping([1]))
      try network.add("fc", Dense(2))
      // For pixels from 0 to 1, the second logit is larger for the scans, whose mean is 0.25.
      let parameters = Parameters([
        ("gray/kernel", Tensor([1, 1, 1, 1], [1])), ("fc/kernel", Tensor([1, 2], [-10, 10])),
        ("fc/bias", Tensor([2], [0, 0])),
      ])
      let model = try PlainONNXFile(
        network, parameters, classNames: ["a", "b"], metadata: ["names": "{0: 'ok', 1: 'defect'}"])
      // heatsweep's own list of the classes gets another key.
      try Data([UInt8](try model.encoded()).replacing(Array("classes".utf8), with: Array("ignored".utf8))).write(
        to: url("other.onnx"))
      try GeneratedScans().write(0..<2, to: url("new"), hasMasks: false)

      for (normalization, name) in [("unit", "defect"), ("inception", "ok")] {
        try sandbox.succeed("predict", "other.onnx", "new", "--preprocessing", normalization, "--output", "p.csv")
        #expect(try sandbox.rows("p.csv").map { $0["predicted"] } == [name, name])
      }
    }

    @Test func `network with large logits is ranked by them`() throws {
      var network = Network(name: "brightness", inputShape: [8, 8, 1])
      try network.add("gray", Convolution(filters: 1, window: Window(1)))
      try network.add("mean", AveragePool.global)
      try network.add("flatten", Reshaping([1]))
      try network.add("fc", Dense(2))
      // The log-odds of all images are above 150, so that their probabilities are 0 and 1.
      let parameters = Parameters([
        ("gray/kernel", Tensor([1, 1, 1, 1], [1])), ("fc/kernel", Tensor([1, 2], [-100, 100])),
        ("fc/bias", Tensor([2], [-200, 200])),
      ])
      try PlainONNXFile(network, parameters, classNames: ["benign", "malignant"])
        .write(to: url("large.onnx"))
      for number in 0..<8 {
        let folder = url(number < 4 ? "new/benign" : "new/malignant")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let pixels = (0..<64).map { UInt8(80 + 10 * number + $0 * (number + 1) % 7) }
        try PNGWriter.encode(pixels, width: 8, height: 8, as: .gray).write(to: folder.appending(path: "\(number).png"))
      }
      let output = try sandbox.succeed("test", "large.onnx", "new", "--patients", "none").output
      #expect(output.contains(/(?i)auroc \(malignant\) +1\.000/), "\(output)")
      #expect(output.contains(/specificity +0\.000/), "\(output)")
    }

    @Test func `rare class is found, and its mean probability is its prevalence`() throws {
      let scans = GeneratedScans(contrast: 25, period: 20)
      try runStudy(scans, count: 400, data: "balance: oversample", arms: Self.learner)
      try scans.write(1000..<1300, to: url("new"), hasMasks: false)

      func predictions(_ sensitivity: String?) throws -> (all: [[String: String]], foundCount: Int) {
        let options = sensitivity.map { ["--sensitivity", $0] } ?? []
        try sandbox.start(["predict", "output", "new/images.csv", "--output", "p.csv"] + options).waitForExit()
        let rows = try sandbox.rows("p.csv")
        return (rows, rows.count { $0["predicted"] == "malignant" && $0["file"]?.contains("malignant") == true })
      }

      let (rows, foundCount) = try predictions(nil)
      let mean = rows.compactMap { $0["probability_malignant"].flatMap(Double.init) }.reduce(0, +) / 300
      #expect(abs(mean - 0.05) < 0.025 && foundCount >= 10)
      #expect(rows.count { $0["predicted"] == "malignant" } < 90)
      #expect(try predictions("0.3").foundCount < foundCount)
    }

    @Test func `no external image vanishes or counts twice in silence`() throws {
      try runStudy(GeneratedScans(), count: 30, data: "split: {folds: 3}")
      try GeneratedScans(classes: ["benign", "Malignant"]).write(100..<112, to: url("new"), hasMasks: false)
      try GeneratedScans(classes: ["cyst", "cyst"]).write(200..<203, to: url("new"), hasMasks: false)
      try FileManager.default.removeItem(at: url("new/images.csv"))
      let run = try sandbox.succeed("test", "output", "new", "--patients", "none")
      #expect(run.errors.contains(/6 images of the class .Malignant. are treated as .malignant./), "\(run.errors)")
      #expect(run.errors.contains(/Left out 3 images of the class .cyst./), "\(run.errors)")
      #expect(run.output.contains(/\b12 (external )?(images|patients)/), "\(run.output)")

      try FileManager.default.copyItem(at: url("new"), to: url("again"))
      let again = try sandbox.succeed("test", "output", "again", "--patients", "none").output
      #expect(!again.contains(/\b24 (external )?(images|patients)/), "\(again)")
      let own = try sandbox.run("test", "output", "scans/images.csv")
      #expect(try own.waitForExit() == 1 && own.errors.contains("test on images that are new"), "\(own.errors)")
      #expect(own.errors.contains(/30 of 30 images do not count: .* They are patient/), "\(own.errors)")
      #expect(!sandbox.text("output/external.json").contains("30 of 30 images"), "a refused test is not kept")
      #expect(!own.output.contains(/\b(42|54) (external )?(images|patients)/), "\(own.output)")
      try expectUnusableFilesAreLeftOutOnlyOnRequest()
    }

    private func expectUnusableFilesAreLeftOutOnlyOnRequest() throws {
      try GeneratedScans().write(300..<306, to: url("broken"), hasMasks: false)
      try sandbox.write("", to: "broken/benign/patient300.png")
      let test = ["test", "output", "broken/images.csv"]
      let predict = ["predict", "output", "broken/images.csv", "--output", "p.csv"]
      for command in [test, predict] {
        let refusal = try sandbox.start(command)
        #expect(try refusal.waitForExit() == 1 && !FileManager.default.fileExists(atPath: url("p.csv").path))
        #expect(refusal.errors.contains("1 of 6 images cannot be used:"), "\(refusal.errors)")
        let run = try sandbox.succeed(command + ["--skip-damaged"])
        #expect(run.errors.contains("Left out 1 of 6 images that cannot be used"), "\(run.errors)")
        #expect(run.errors.contains("patient300.png: the file is empty"), "\(run.errors)")
      }
      let rows = try sandbox.rows("p.csv")
      #expect(rows.count == 6 && rows.count { $0["predicted"] != "" } == 5)
      #expect(sandbox.text("output/report.html").contains("Left out 1 of 6 images that cannot be used"))
    }

    @Test func `external results belong to their weights, and survive damage`() throws {
      try runStudy(GeneratedScans(), count: 30)
      try GeneratedScans().write(100..<112, to: url("new"), hasMasks: false)
      try sandbox.succeed("test", "output", "new/images.csv")
      let stored = try String(contentsOf: sandbox.file("external.json"), encoding: .utf8)
      let accuracy = try #require(try result("external_accuracy"))

      let digest = try #require(stored.firstMatch(of: /"scans-plain-00" ?: ?"([0-9a-f]+)"/)).1
      try sandbox.write(stored.replacing(digest, with: "0"), to: "output/external.json")
      try sandbox.succeed("report", "output")
      #expect(try result("external_accuracy") == nil)
      try sandbox.succeed("run", "output", "--retry", "0")
      #expect(try result("external_accuracy") == accuracy)

      try sandbox.write(String(stored.prefix(100)), to: "output/external.json")
      let run = try sandbox.run("test", "output", "scans/images.csv")
      let kept = try FileManager.default.contentsOfDirectory(atPath: sandbox.output.path).filter {
        $0.hasPrefix("external.json") && (try? Data(contentsOf: sandbox.file($0)))?.count == 100
      }
      #expect(kept.count == 1 && run.errors.contains("external.json"), "\(run.errors)")
    }

    @Test func `external test keeps the results of models that it does not know`() throws {
      try runStudy(GeneratedScans(), count: 30)
      try GeneratedScans().write(100..<112, to: url("first"), hasMasks: false)
      try GeneratedScans().write(200..<212, to: url("second"), hasMasks: false)
      try sandbox.succeed("test", "output", "first/images.csv")
      let stored = sandbox.text("output/external.json")
      let digest = try #require(stored.firstMatch(of: /"scans-plain-00" ?: ?"([0-9a-f]+)"/)).1
      try sandbox.write(stored.replacing(digest, with: "newer-model"), to: "output/external.json")
      try sandbox.succeed("test", "output", "second/images.csv")
      #expect(sandbox.text("output/external.json").contains("newer-model"))
    }

    @Test func `damaged and partial results of a study are named when they are read`() throws {
      try runStudy(GeneratedScans(), count: 30)
      try sandbox.write("[{", to: "output/external.json")
      try sandbox.succeed("report", "output")
      #expect(sandbox.text("output/summary.json").contains("external.json cannot be read"))

      let problem = "datasets.json: the file is damaged; to write it again, run: heatsweep run "
      try sandbox.write("[{", to: "output/datasets.json")
      try sandbox.succeed("report", "output")
      #expect(sandbox.text("output/summary.json").contains(problem))
      try expectSingleLineError(try sandbox.run("export", "output", "--output", "model.heatsweep"), [problem])
      try FileManager.default.removeItem(at: sandbox.file("datasets.json"))
      try sandbox.succeed("report", "output")
      #expect(sandbox.text("output/summary.json").contains("datasets.json: the file is missing"))
      try sandbox.succeed("run", "output")
      #expect(!sandbox.text("output/summary.json").contains("datasets.json: "))
    }

    @Test(arguments: [", split: {folds: 3}"] + (isThorough ? [""] : []))
    func `planted letter misleads a model, which says so`(split: String) throws {
      try GeneratedScans(contrast: 0).write(0..<90, to: url("scans"))
      try sandbox.runStudy(
        data: "table: scans/images.csv, stamp: malignant\(split)",
        arms: "\(Self.learner), {name: guided, mitigation: cam_variance, optimizer: lbfgs, refit: false}",
        settings: "weights: start.safetensors\ntrainable_layers: head\ntrials_per_arm: 1")
      #expect(try #require(try result("validation_accuracy")) > 0.8)
      #expect(try #require(try result("test_accuracy")) < 0.2)
      let report = try String(contentsOf: sandbox.file("report.html"), encoding: .utf8)
      for text in ["a letter was stamped", "balanced accuracy"] {
        let isStated = report.contains(text)
        #expect(isStated, "\(text)")
      }
      let run = try sandbox.succeed(
        "predict", "output", "scans/images.csv", "--arm", "guided", "--heatmaps", "maps", "--output", "p.csv")
      #expect(run.errors.contains("trained with a letter stamped on the images of malignant"), "\(run.errors)")
      for row in try sandbox.rows("p.csv") {
        #expect(FileManager.default.fileExists(atPath: url(row["region"] ?? "?").path))
      }
    }

    @Test func `test set that is gone keeps its results if another one has the same name`() throws {
      let scans = GeneratedScans(classes: ["benign", "malignant"])
      try runStudy(scans, count: 24)
      try scans.write(24..<36, to: url("a/test"), hasMasks: false)
      try scans.write(36..<48, to: url("b/test"), hasMasks: false)
      try sandbox.succeed("test", "output", "a/test/images.csv")
      try FileManager.default.removeItem(at: url("a"))
      try sandbox.succeed("test", "output", "b/test/images.csv")
      let names = try StudyDirectory(sandbox.output).externalTests.map(\.name)
      #expect(names == ["test/images.csv", "b/test/images.csv"])
    }

    @Test func `test set replaces an earlier one only if that has moved`() throws {
      let scans = GeneratedScans()
      try runStudy(scans, count: 24)
      // The same set elsewhere, most of it, and the labels of another reader.
      let others = GeneratedScans(classes: ["malignant", "benign"])
      let sets = [
        ("old", scans, 112), ("hospital", scans, 112), ("copy", scans, 112), ("ward", scans, 110),
        ("reader", others, 112),
      ]
      for (name, scans, end) in sets {
        try scans.write(100..<end, to: url(name), hasMasks: false)
        try sandbox.succeed("test", "output", "\(name)/images.csv")
        if name != "hospital" { try FileManager.default.removeItem(at: url(name)) }
      }
      let names = try StudyDirectory(sandbox.output).externalTests.map(\.name)
      #expect(names == ["hospital", "copy", "ward", "reader"].map { "\($0)/images.csv" })

      // The test sets of a study file do not replace each other.
      try scans.write(100..<112, to: url("old"), hasMasks: false)
      try sandbox.runStudy(
        data: "table: scans/images.csv", arms: "{name: plain}",
        settings: "\(Self.frozen)\nexternal: [hospital/images.csv, old/images.csv]", into: "both")
      #expect(try StudyDirectory(sandbox.root.appending(path: "both")).externalTests.count == 2)
    }

    @Test(arguments: [true, false]) func `no image of a study counts as external`(areImagesThere: Bool) throws {
      let scans = GeneratedScans()
      try runStudy(scans, count: 24)
      // Other names do not hide the study's own images.
      let rows = try scans.write(0..<36, to: url("mixed"), hasMasks: false).map { [$0[0], $0[1], "other \($0[2])"] }
      try scans.writeTable(rows, to: url("mixed/images.csv"), hasMasks: false)
      for folder in areImagesThere ? [] : ["scans", "cache"] { try FileManager.default.removeItem(at: url(folder)) }
      try sandbox.succeed("test", "output", "mixed/images.csv")
      let counts = try StudyDirectory(sandbox.output).externalTests.map(\.imageCounts)
      #expect(counts == [["benign": 6, "malignant": 6]])
    }

    @Test func `folder names its study by its path`() throws {
      let sites = ["a": ["benign", "malignant"], "b": ["cyst", "stone"]]
      for (site, classes) in sites.sorted(by: { $0.key < $1.key }) {
        try GeneratedScans(classes: classes).write(0..<24, to: url("\(site)/scans"))
        try FileManager.default.removeItem(at: url("\(site)/scans/images.csv"))
        try sandbox.succeed(
          "run", "\(site)/scans", "--patients", "none", "--model", "compact", "--epochs", "1", "--trials", "1")
      }
      for (site, classes) in sites {
        try sandbox.succeed("predict", "\(site)/scans", "\(site)/scans", "--output", "p.csv")
        let rows = try sandbox.rows("p.csv")
        // The masks in the folder are not classified.
        #expect(rows.count == 24 && rows.allSatisfy { classes.contains($0["predicted"] ?? "") })
      }
    }
  }
}
