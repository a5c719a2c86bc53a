import Documents
import Foundation
import Images
import Randomness
import Report
import TestKit
import Testing

extension EndToEndTests {
  /// Custom datasets, from image files to report and explanations.
  @Suite struct CustomDatasetTests {
    private static let keys = ["own-plain-00", "own-plain-01", "own-guided-00", "own-guided-01"]
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    @Test func `dataset in ACDC layout is checked, trained on and reported`() throws {
      try sandbox.writeACDC()
      let check = try sandbox.run("check", "acdc.yaml", "--output", "data")
      #expect(check.output.hasPrefix("Dataset own: 60 images of 15 patients"), "\(check.output)\(check.errors)")
      let page = try String(contentsOf: sandbox.root.appending(path: "data/data.html"), encoding: .utf8)
      #expect(page.contains("data:image/png;base64,") && page.contains("60 images of 32 x 36 pixels"))
      let table = try CSVTable(path: sandbox.root.appending(path: "data/images.csv").path)
      #expect(table.rows.count == 60)

      let run = try sandbox.start(["run", "acdc.yaml", "--workers", "2", "--output", "output"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let results = try sandbox.results()
      #expect(Set(results.keys) == Set(Self.keys))
      for (key, row) in results {
        #expect(row["state"] == "done" && row["hirescam_inside"] != nil, "\(key)")
        #expect(!row.keys.contains { $0.contains("fat") || $0.contains("marker") }, "\(key)")
      }
      let report = try String(contentsOf: sandbox.file("report.html"), encoding: .utf8)
      #expect(report.contains("Dataset acdc: 3 classes (NOR, DCM, HCM), 32 x 36 pixels"))
      #expect(report.contains("own-maps"))
      let images = try CSVTable(path: sandbox.file("images.csv").path)
      let classes = Set(try images.rows.map { $0.cells[try images.index(ofColumn: "class")] })
      #expect(classes == ["NOR", "DCM", "HCM"])

      // A finished study can still be reported after its images were deleted.
      let again = try sandbox.run("run", "acdc.yaml", "--workers", "2", "--output", "output")
      #expect(again.errors.contains("4/4 trials finished"), "\(again.errors)")
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "acdc"))
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "cache"))
      #expect(try sandbox.run("report", "output").messages == "")
    }

    /// The class was tossed for each patient, so that models can only recognize patients, which does not help with new
    /// ones.
    @Test func `cross-validation by patient gives the accuracy on new patients`() throws {
      for patient in 0..<24 {
        for image in 0..<6 {
          var random = RandomGenerator(seed: UInt64(6 * patient + image))
          // New patients share their pattern with one of the other class, so that no model gets them right by luck.
          var pattern = RandomGenerator(seed: UInt64(1000 + (patient < 18 ? patient : patient / 2 * 2)))
          let a = pattern.uniform() * 0.8
          let b = pattern.uniform() * 0.8
          let c = pattern.uniform() * 6
          let pixels = (0..<32 * 32).map { pixel in
            let (row, column) = (Double(pixel / 32), Double(pixel % 32))
            let wave: Double = 60 * sin(a * row + b * column + c)
            return UInt8(128 + wave + 10 * random.uniform())
          }
          // Of 24 patients, the last six are new.
          let folder = sandbox.root.appending(
            path: "\(patient < 18 ? "scans" : "new")/\(patient % 2 == 0 ? "a" : "b")/patient\(patient + 10)")
          try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
          try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
            to: folder.appending(path: "\(image).png"))
        }
      }
      try sandbox.write(
        """
        name: scans
        epochs: 10
        trials_per_arm: 4
        external: new
        experiments:
          - name: scans
            data: {folder: scans, patients: "{patient}/*", split: {folds: 4}}
            arms: [{name: plain}]

        """, to: "scans.yaml")
      let run = try sandbox.start(["run", "scans.yaml", "--workers", "2", "--output", "output"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      // The intervals over the patients contain chance level.
      let summary = try sandbox.summary()
      #expect(summary.findings[0] == "chance", "\(summary.finding)")
      #expect(summary.firstScreen.table.caption.contains("6 patients of “new”"))
      let images = try CSVTable(path: sandbox.file("images.csv").path)
      let bySet = try Dictionary(grouping: images.rows) { $0.cells[try images.index(ofColumn: "test_set")] }
      let files = try bySet["internal", default: []].map { $0.cells[try images.index(ofColumn: "file")] }
      #expect(files.count == 108 && Set(files).count == 108 && bySet["new"]?.count == (4 + 1) * 36)

      // A copy of the results gives the same report without the images, their cache and the weights.
      let report = try Data(contentsOf: sandbox.file("report.html"))
      let copy = try StudySandbox()
      try FileManager.default.copyItem(at: sandbox.output, to: copy.output)
      for path in try FileManager.default.subpathsOfDirectory(atPath: copy.output.path) where path.hasSuffix("tensors")
      {
        try FileManager.default.removeItem(at: copy.file(path))
      }
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: "scans"), to: sandbox.root.appending(path: "gone"))
      #expect(try copy.run("report", "output").messages == "")
      #expect(try Data(contentsOf: copy.file("report.html")) == report)
      #expect(String(decoding: report, as: UTF8.self).contains("<figure id=\"scans-maps\""))

      let labels = ["a.csv": "file,label,probability\n1.png,ill,1\n", "a.json": #"[{"file": "1", "probability": 1}]"#]
      for (name, text) in labels {
        try sandbox.write(text, to: name)
        let refused = try sandbox.run("predict", "output", "new", "--output", name)
        #expect(refused.errors.contains("is no table of predictions") && sandbox.text(name) == text)
      }
      for name in ["new.json", "new.json", "new.csv"] {
        try sandbox.succeed("predict", "output", "new", "--output", name)
      }
      let byPatient = try sandbox.succeed("predict", "output", "new", "--output", "new.csv")
      let table = try CSVTable(path: sandbox.root.appending(path: "new.csv").path)
      #expect(byPatient.errors.contains("this model was not significantly better than chance"))
      let columns = try ["patient", "patient_probability"].map(table.index(ofColumn:))
      #expect(Set(table.rows.map { row in columns.map { row.cells[$0] } }).count == 6, "\(byPatient.errors)")

      // A file that is listed twice counts once for its patient, and a missing file keeps its row.
      let inputs = ["b/patient29/1.png", "a/patient28/0.png", "a/patient28/missing.png", "b/patient29/1.png"]
      try sandbox.write((["image"] + inputs).joined(separator: "\n"), to: "new/listed.csv")
      try sandbox.succeed("predict", "output", "new/listed.csv", "--skip-damaged", "--output", "listed.csv")
      let listed = try sandbox.rows("listed.csv")
      #expect(listed.map { $0["file"] } == inputs.map { "new/\($0)" })
      #expect(listed[0] == listed[3] && listed.map { $0["predicted"] == "" } == [false, false, true, false])

      // The study has no masks, so that any pixel that is not 0 is inside.
      let mask = (0..<32 * 32).map { UInt8($0 < 512 ? 1 : 0) }
      try PNGWriter.encode(mask, width: 32, height: 32, as: .gray).write(to: sandbox.root.appending(path: "mask.png"))
      let masked = try sandbox.run(
        "predict", "output", "new/a/patient28/0.png", "--mask", "mask.png", "--heatmaps", "maps")
      #expect(
        !masked.errors.contains(/warning: (?!this model was not)/) && masked.output.contains("maps/"),
        "\(masked.output)\(masked.errors)")

      let export = try sandbox.run("export", "output", "--output", "best.heatsweep")
      #expect(try export.waitForExit() == 0, "\(export.errors)")
      let test = try sandbox.run("test", "best.heatsweep", "new")
      #expect(
        test.output.contains("(patients: 3 of a, 3 of b)") && test.output.contains("recall (b)"),
        "\(test.output)\(test.errors)")
    }

    @Test func `dataset with a table is trained on and explained`() throws {
      try sandbox.writeFolder()
      let run = try sandbox.start(["run", "folder.yaml", "--workers", "2", "--output", "output"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(
        run.errors.contains("\n  8 images have no mask"), "\(run.errors)")
      // The classes are easy to distinguish.
      for (key, row) in try sandbox.results() {
        let accuracy = Double(row["test_accuracy"] ?? "") ?? 0
        #expect(accuracy > 0.9, "\(key)")
      }

      func predict(_ arguments: String...) throws -> (rows: [Predicted], errors: String) {
        let run = try sandbox.start(
          ["predict", "output", "--trial", "own-guided-00", "--output", "rows.json"] + arguments)
        #expect(try run.waitForExit() == 0, "\(run.errors)")
        let data = try Data(contentsOf: sandbox.root.appending(path: "rows.json"))
        return (try JSONDecoder().decode([Predicted].self, from: data), run.errors)
      }

      let best = try sandbox.run("predict", "output", "folder/1.png")
      #expect(best.errors.contains(/^using .* of the arm (plain|guided); --arm selects another\n/), "\(best.errors)")
      #expect(try predict("--count", "2", "--heatmaps", "maps").rows.map(\.heatmaps.count) == [1, 1])
      let own = try predict(
        "folder/1.png", "--mask", "folder/1-mask.png", "--method", "hirescam", "--method", "occlusion", "--class",
        "right",
        "--heatmaps", "maps")
      let row = try #require(own.rows.first)
      // The test set is too small to show that the model is better than chance.
      #expect(
        !own.errors.contains(/warning: (?!this model was not)/) && row.predicted == "right"
          && row.file == "folder/1.png")
      #expect(abs(row.probabilities.values.reduce(0, +) - 1) < 1e-5)
      #expect(try predict("folder/1.png").rows.map(\.probabilities) == [row.probabilities])
      #expect(row.heatmaps.map(\.method) == ["hirescam", "occlusion"] && row.heatmaps.contains { $0.overlay != nil })
      for heatmap in row.heatmaps {
        #expect(heatmap.explained == "right")
        guard let overlay = heatmap.overlay, let map = heatmap.map else { continue }
        #expect(try Data(contentsOf: sandbox.root.appending(path: overlay)).starts(with: [0x89, 0x50, 0x4E, 0x47]))
        // A header of 128 bytes and 32 x 40 Float32 values.
        #expect(try Data(contentsOf: sandbox.root.appending(path: map)).count == 128 + 4 * 32 * 40)
        #expect((0...1).contains(heatmap.metrics["inside"] ?? -1))
      }
      let wide = try PNGWriter.encode([UInt8](repeating: 9, count: 32 * 200), width: 200, height: 32, as: .gray)
      try wide.write(to: sandbox.root.appending(path: "wide.png"))
      #expect(
        try predict("wide.png").errors.contains("wide.png: stretched from 32 x 200 pixels to the training images'"))

      // Images with the same name in different directories have different output files.
      try sandbox.writeFolderCopy()
      let twins = try predict(
        "folder/1.png", "copy/1.png", "--method", "occlusion", "--class", "right", "--heatmaps", "maps")
      #expect(twins.rows.map(\.file) == ["folder/1.png", "copy/1.png"])
      #expect(Set(twins.rows.compactMap(\.heatmaps[0].map)).count == 2)
      try expectRefusalOfTwelveBits()
    }

    /// Checks that a study of files of 8 bits, and its exported model, know their fingerprint.
    private func expectRefusalOfTwelveBits() throws {
      var table = "image,label,patient\n"
      for number in 0..<6 {
        var random = RandomGenerator(seed: UInt64(number))
        let values = (0..<32 * 40).map { _ in UInt16(random.uniform(below: 4096)).bigEndian }
        let file = Data("P5 40 32 65535\n".utf8) + values.withUnsafeBytes { Data($0) }
        try file.write(to: sandbox.root.appending(path: "deep\(number).pgm"))
        table += "deep\(number).pgm,\(number.isMultiple(of: 2) ? "left" : "right"),new\(number)\n"
      }
      try sandbox.write(table, to: "deep.csv")
      try sandbox.succeed("export", "output", "--trial", "own-plain-00", "--output", "model.onnx")
      let exported = try Data(contentsOf: sandbox.root.appending(path: "model.onnx"))
      #expect(exported.firstRange(of: Data("channels: gray; intensities: 8 bits with values from 30".utf8)) != nil)
      try sandbox.succeed("export", "output", "--trial", "own-plain-00", "--output", "model.heatsweep")
      for arguments in [["predict", "model.heatsweep", "deep.csv"], ["test", "output", "deep.csv"]] {
        let refused = try sandbox.start(arguments)
        #expect(try refused.waitForExit() == 1 && refused.errors.contains("--allow-mismatch"), "\(refused.errors)")
        let allowed = try sandbox.start(arguments + ["--allow-mismatch"])
        #expect(try allowed.waitForExit() == 0 && allowed.errors.contains("have 8 bits"), "\(allowed.errors)")
      }
      #expect(sandbox.text("output/external.json").contains("Tested despite a mismatch"))

      let study = sandbox.text("folder.yaml") + "\nexternal: {table: deep.csv, allow_mismatch: true}\n"
      try sandbox.write(study, to: "folder.yaml")
      let run = try sandbox.succeed("run", "folder.yaml", "--workers", "1", "--trials", "1", "--output", "tested")
      #expect(run.errors.contains("Tested despite a mismatch"), "\(run.errors)")
    }

    @Test func `example study in the manual runs`() throws {
      try sandbox.writeFolder()
      let blocks = try DocumentationPage(named: "your-images").code(in: "yaml").map(\.text)
      let study = try #require(blocks.first { $0.contains("table: lesions.csv") })
      let shortStudy = study.replacing(/epochs: \d+/, with: "epochs: 2")
      try sandbox.write(shortStudy.replacing("lesions.csv", with: "images.csv"), to: "folder/study.yaml")
      let check = try sandbox.start(["check", "folder/study.yaml", "--output", "data"])
      #expect(try check.waitForExit() == 0, "\(check.errors)")
      #expect(try sandbox.page(of: check).contains("48 images of 128 x 128 pixels"), "\(check.output)")
      let run = try sandbox.start(["run", "folder/study.yaml", "--trials", "1", "--output", "output"])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(try sandbox.results().count == 2)
    }

    private struct Predicted: Decodable {
      struct Heatmap: Decodable {
        let method: String
        let explained: String
        let overlay: String?
        let map: String?
        let metrics: [String: Double]
      }

      let file: String
      let predicted: String
      let probabilities: [String: Double]
      let heatmaps: [Heatmap]
    }

    /// The coordinator reads the images once and sends them to workers that cannot access the files, even after its
    /// cache was deleted.
    @Test func `worker without the files receives the images from the coordinator`() throws {
      try sandbox.writeFolder()
      let endpoint = "ipc://\(sandbox.root.path)/s/socket"
      try FileManager.default.createDirectory(
        at: sandbox.root.appending(path: "s"), withIntermediateDirectories: true,
        attributes: [.posixPermissions: 0o700])
      let coordinator = try sandbox.start(["coordinator", "folder.yaml", "--bind", endpoint, "--output", "output"])
      try eventually("the coordinator is listening: \(coordinator.errors)") {
        coordinator.errors.contains("listening on")
      }
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: "folder"), to: sandbox.root.appending(path: "elsewhere"))
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "cache"))
      // The cache of another machine.
      let cache = sandbox.root.appending(path: "lab-cache")
      let worker = try sandbox.start(
        ["worker", "--connect", endpoint, "--name", "lab", "--directory", "lab"],
        environment: ["HEATSWEEP_CACHE": cache.path])
      #expect(try coordinator.waitForExit() == 0, "\(coordinator.errors)")
      #expect(try worker.waitForExit() == 0, "\(worker.errors)")
      #expect(worker.errors.matches(of: /downloading \d+ bytes of files/).count == 1, "\(worker.errors)")
      #expect(try FileManager.default.contentsOfDirectory(atPath: cache.path) == [])
      let digests = Set(try sandbox.results().values.map { $0["image_digest"] })
      #expect(try sandbox.results().count == 4 && digests.count == 1)
    }

    @Test func `run with changed image files is rejected`() throws {
      try sandbox.writeFolder()
      let part = try sandbox.start(["run", "folder.yaml", "--workers", "1", "--trials", "1", "--output", "output"])
      #expect(try part.waitForExit() == 0, "\(part.errors)")
      // Replaces an image by another one of the same size.
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "folder/0.png"))
      try FileManager.default.copyItem(
        at: sandbox.root.appending(path: "folder/2.png"), to: sandbox.root.appending(path: "folder/0.png"))
      let run = try sandbox.start(["run", "folder.yaml", "--workers", "1", "--trials", "1", "--output", "output"])
      #expect(try run.waitForExit() == 1)
      #expect(run.errorLines.count == 1, "\(run.errors)")
    }

    @Test(arguments: [
      ("1.png,1-mask.png,right,p1", "1.png,2-mask.png,right,p1", "mask"),
      ("3.png,3-mask.png,right,p3", "../3.png,3-mask.png,right,p3", "3.png"),
      ("3.png,3-mask.png,right,p3", "3.png,missing.png,right,p3", "missing.png"),
      ("image,mask,label", "picture,mask,label", "image"),
    ])
    func `invalid table entry is an error that names it`(old: String, new: String, named: String) throws {
      try sandbox.writeFolder()
      let file = sandbox.root.appending(path: "folder/images.csv")
      let table = try String(contentsOf: file, encoding: .utf8)
      try #require(table.contains(old))
      try sandbox.write(table.replacingOccurrences(of: old, with: new), to: "folder/images.csv")
      if named == "mask" {
        // A mask with a different size.
        try FileManager.default.removeItem(at: sandbox.root.appending(path: "folder/2-mask.png"))
        try CustomDatasetImage.small.write(to: sandbox.root.appending(path: "folder/2-mask.png"))
      }
      for command in [["check", "folder.yaml"], ["run", "folder.yaml", "--output", "output"]] {
        let run = try sandbox.start(command)
        #expect(try run.waitForExit() == 1)
        // Unusable files are listed, each on a line of its own.
        let isAboutFiles = ["mask", "missing.png"].contains(named)
        #expect(isAboutFiles ? run.errors.contains("--skip-damaged") : run.errorLines.count == 1, "\(run.errors)")
        #expect(run.messages.hasPrefix("Error: "), "\(run.errors)")
        #expect(run.errors.contains("images.csv") && run.errors.contains(named), "\(run.errors)")
      }
      #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
    }
  }
}

extension StudySandbox {
  /// Writes a dataset in the layout of the ACDC challenge (created with nibabel) to `acdc`, and a study to `acdc.yaml`.
  func writeACDC() throws {
    let golden = try #require(Bundle.module.resourceURL).appending(path: "Golden/acdc")
    try FileManager.default.copyItem(at: golden, to: root.appending(path: "acdc"))
    try write(
      CustomDatasetStudy.text(name: "acdc", data: "acdc: acdc\nsplit: {training: 0.6, validation: 0.2, test: 0.2}"),
      to: "acdc.yaml")
  }

  /// Copies an image of `folder` to `copy`, with the same name.
  func writeFolderCopy() throws {
    let copy = root.appending(path: "copy")
    try FileManager.default.createDirectory(at: copy, withIntermediateDirectories: true)
    try FileManager.default.copyItem(at: root.appending(path: "folder/1.png"), to: copy.appending(path: "1.png"))
  }

  /// Writes 48 images to `folder`, and a study to `folder.yaml`. The two classes have a bright square on the left or on
  /// the right, which is the region of the mask. Every sixth image has no mask.
  func writeFolder() throws {
    let folder = root.appending(path: "folder")
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    var table = "image,mask,label,patient\n"
    for number in 0..<48 {
      let isLeft = number.isMultiple(of: 2)
      var pixels = [UInt8](repeating: 30, count: 32 * 40)
      var mask = [UInt8](repeating: 0, count: 32 * 40)
      for row in 10..<20 {
        for column in (isLeft ? 6..<14 : 26..<34) {
          pixels[row * 40 + column] = UInt8(200 + number)
          mask[row * 40 + column] = 1
        }
      }
      try PNGWriter.encode(pixels, width: 40, height: 32, as: .gray).write(to: folder.appending(path: "\(number).png"))
      let hasMask = !number.isMultiple(of: 6)
      if hasMask {
        try PNGWriter.encode(mask, width: 40, height: 32, as: .gray).write(
          to: folder.appending(path: "\(number)-mask.png"))
      }
      table += "\(number).png,\(hasMask ? "\(number)-mask.png" : ""),\(isLeft ? "left" : "right"),p\(number)\n"
    }
    try write(table, to: "folder/images.csv")
    try write(CustomDatasetStudy.text(name: "folder", data: "table: folder/images.csv"), to: "folder.yaml")
  }
}

/// A small study of a custom dataset.
enum CustomDatasetStudy {
  /// - Parameter data: the contents of the field `data`.
  static func text(name: String, data: String) -> String {
    """
    name: \(name)
    seed: 3
    learning_rate: {low: 1e-3, high: 2e-3}
    classification_loss: mse
    epochs: 6
    batch_size: 4
    trials_per_arm: 2
    min_validation_accuracy: 0
    augmentation: {shift: 0.05, noise: 0.01}
    experiments:
      - name: own
        data:
          \(data.replacingOccurrences(of: "\n", with: "\n      "))
        arms:
          - {name: plain}
          - {name: guided, mitigation: {type: energy, weight: 0.3}}

    """
  }
}

enum CustomDatasetImage {
  /// An image with 2 x 3 pixels.
  static var small: Data {
    get throws { try PNGWriter.encode([0, 1, 1, 0, 1, 1], width: 3, height: 2, as: .gray) }
  }
}
