import Conclusions
import Dashboard
import Foundation
import Images
import Networks
import Randomness
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// Studies of images with several labels, and of properties that reveal the class.
  @Suite struct LabelStudyTests {
    private static let probe = "weights: start.safetensors\ntrainable_layers: head\ntrials_per_arm: 1"
    private static let data = "table: scans/labels.csv, patients: none, split: {folds: 3}"
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    private func write(_ pixels: [UInt8], side: Int = 64, to path: String) throws {
      let file = sandbox.root.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try PNGWriter.encode(pixels, width: side, height: side, as: .gray).write(to: file)
    }

    /// Writes random weights, which stand for pretrained ones, and returns the fields of a study that uses them.
    private func writeSmallNetwork() throws -> String {
      let layers = ["conv 3x3x8", "pool", "conv 3x3x16", "pool", "global average", "dense 2"]
      try Network.sequential("layers", inputShape: [64, 64, 1], layers: layers).initialParameters(seed: 3)
        .safetensors().write(to: sandbox.root.appending(path: "linear.safetensors"))
      return "model: {layers: \(layers)}\nweights: linear.safetensors"
    }

    /// A `spot` is visible. The boxes of `ghost` contain nothing, and `vague` has none.
    private func writeFindings(count: Int, to folder: String) throws {
      var random = RandomGenerator(seed: UInt64(count))
      var lines = ["image,label,box"]
      for number in 0..<count {
        let labels = ["spot", "ghost", "vague"].filter { _ in random.uniform() < 0.4 } + (number < 2 ? ["rare"] : [])
        let pixels = (0..<4096).map { pixel in
          UInt8(random.uniform(below: 120) + (labels.contains("spot") && pixel < 2048 && pixel % 64 < 32 ? 130 : 0))
        }
        try write(pixels, to: "\(folder)/\(number).png")
        let boxes = ["spot": "0 0 32 32", "ghost": "30 30 60 60"]
        lines += (labels.isEmpty ? [""] : labels).map { "\(number).png,\($0),\(boxes[$0] ?? "")" }
      }
      try sandbox.write(lines.joined(separator: "\n"), to: "\(folder)/labels.csv")
    }

    @Test func `search is not said to validate by a swap test that the labels do not take`() throws {
      try writeFindings(count: 60, to: "scans")
      try sandbox.write(
        """
        name: search
        trials_per_arm: 2
        arms: [{name: a, sampler: sobol, learning_rate: {low: 1e-4, high: 1e-2}}]
        experiments: [{name: e, data: {table: scans/labels.csv, patients: none, labels: [spot, vague]}}]
        """, to: "search.yaml")
      let check = try sandbox.succeed("check", "search.yaml")
      let text = (check.output + check.errors).replacing(/\s+/, with: " ")
      #expect(text.contains("maximizes") && !text.contains("swap accuracy"), "\(text)")
    }

    @Test func `all labels are trained, tested, exported and predicted at once`() throws {
      try writeFindings(count: 120, to: "scans")
      try writeFindings(count: 30, to: "new")
      // By default, the exchange would also change the brightness, which is all that shows a spot.
      let mitigations = ["variance", "region_ensemble", "{type: background_exchange, fill: exchange}"]
      let arms = mitigations.enumerated().map { "{name: arm\($0), mitigation: \($1)}" }
      try sandbox.runStudy(
        data: "\(Self.data), labels: all", arms: "{name: baseline}, " + arms.joined(separator: ", "),
        settings: "\(try writeSmallNetwork())\ntrainable_layers: head\ntrials_per_arm: 1")
      let report = try StudyDirectory(sandbox.output).report()
      let summary = try sandbox.summary()
      let names = ["ghost", "spot", "vague"]
      let aurocs = names.map { name in summary.labels.filter { $0.label == name }.map(\.auroc.value) }
      try #require(aurocs.map(\.count) == [4, 4, 1])
      #expect(aurocs[0].allSatisfy { abs($0 - 0.5) < 0.17 }, "having a box predicts nothing")
      #expect(aurocs[1].allSatisfy { $0 > 0.9 }, "\(aurocs[1])")
      let mean = try #require(summary.labels.first { $0.label == nil }).auroc.value
      #expect(abs(mean - aurocs.map { $0[0] }.reduce(0, +) / 3) < 1e-9)
      #expect(["`rare`", "`vague`"].allSatisfy(summary.warnings(.incomplete).joined().contains))
      #expect(try report.html().contains("left out: <code>rare</code>"))

      let link = try PrintedLink(of: sandbox.start(["status", "output", "--web", "0"]))
      func waitForTable(on testSet: String) throws {
        try eventually("the live page shows the labels on \(testSet)") {
          let labels = try? DashboardState(json: Data(link.get("/api/state").body.utf8)).labels
          return labels?.caption.contains(testSet) == true && labels?.rows.count == 7
        }
      }

      try waitForTable(on: "3 folds")
      try sandbox.succeed("test", "output", "new/labels.csv", "--patients", "none")
      try waitForTable(on: "of “")
      try sandbox.succeed("export", "output", "--arm", "baseline", "--format", "heatsweep", "--output", "models")
      let partial = try sandbox.start([
        "export", "output", "--arm", "arm0", "--format", "heatsweep", "--output", "models",
      ])
      #expect(try partial.waitForExit() != 0 && partial.errors.contains("would be mixed with the new models"))
      let tested = try sandbox.rows("output/images.csv").filter { $0["file"] == "7.png" }
      try sandbox.succeed("export", "output", "--arm", "baseline", "--output", "all.heatsweep")
      let audits = try sandbox.succeed("test", "all.heatsweep", "new/labels.csv", "--patients", "none").output
      #expect(names.allSatisfy { audits.contains("report: heatsweep-audit-all-labels/\($0)/") }, "\(audits)")
      for model in [["output", "--arm", "baseline"], ["models"], ["all.heatsweep"]] {
        try sandbox.succeed(["predict"] + model + ["new/7.png", "--output", "p.csv", "--heatmaps", "maps"])
        let row = try sandbox.rows("p.csv")[0]
        for label in names {
          let expected = tested.first { $0["trial_id"] == "scans-\(label)-baseline-mean" }
          let both = [row, expected].compactMap { $0?["probability_\(label)"].flatMap(Double.init) }
          #expect(both.count == 2 && abs(both[0] - both[1]) < 1e-3 && row["heatmap_\(label)"] != nil, "\(both)")
        }
      }

      // In a folder per label, an image with two labels has two copies.
      let rows = try sandbox.rows("new/labels.csv").map { ($0["image"] ?? "", $0["label"] ?? "") }
      for (file, label) in rows where !label.isEmpty {
        let folder = sandbox.root.appending(path: "sorted/\(label)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        try FileManager.default.copyItem(
          at: sandbox.root.appending(path: "new/\(file)"), to: folder.appending(path: file))
      }
      try sandbox.succeed("test", "output", "sorted", "--patients", "none")
      let table = try sandbox.summary().firstScreen.table
      #expect(table.caption.contains("“sorted”"))
      #expect(table.rows[1...3].map { Int($0[1]) } == names.map { name in rows.count { $1 == name } })
    }

    /// Each label is a square, anywhere in its own band of rows. Half of the squares have a box.
    @Test func `recommended fine-tuning learns several labels from some boxes, with augmentation`() throws {
      var random = RandomGenerator(seed: 1)
      var lines = ["image,split,label,box"]
      for number in 0..<200 {
        var pixels = (0..<4096).map { _ in UInt8(100 + random.uniform(below: 56)) }
        var cells: [String] = []
        for (bit, label, top, offset) in [(1, "bright", 16, 100), (2, "dark", 40, -100)] where number & bit != 0 {
          let left = 16 + random.uniform(below: 28)
          for pixel in pixels.indices where (top..<top + 16) ~= pixel / 64 && (left..<left + 16) ~= pixel % 64 {
            pixels[pixel] = UInt8(Int(pixels[pixel]) + offset)
          }
          cells.append("\(label),\(number & 4 == 0 ? "" : "\(left) \(top) \(left + 16) \(top + 16)")")
        }
        try write(pixels, to: "scans/\(number).png")
        let split = number < 120 ? "training" : number < 140 ? "validation" : "test"
        lines += (cells.isEmpty ? [","] : cells).map { "\(number).png,\(split),\($0)" }
      }
      try sandbox.write(lines.joined(separator: "\n"), to: "scans/labels.csv")
      try sandbox.runStudy(
        data: "table: scans/labels.csv, patients: none, labels: all",
        arms: "{name: recommended, mitigation: recommended}",
        settings: """
          \(try writeSmallNetwork())
          trainable_layers: conv2
          learning_rate: 1e-2
          epochs: 6
          augmentation: {flip: horizontal, shift: 0.05}
          trials_per_arm: 1
          """)
      #expect(sandbox.text("output/report.html").contains("second pass + "))
      let aurocs = try sandbox.summary().labels.filter { $0.label != nil }.map(\.auroc.value)
      #expect(aurocs.count == 2 && aurocs.allSatisfy { $0 > 0.8 }, "\(aurocs)")

      let methods = ["--method", "hirescam", "--method", "hierarchical_occlusion"]
      try sandbox.succeed(["predict", "output", "scans/3.png", "--output", "p.csv", "--heatmaps", "maps"] + methods)
      let row = try sandbox.rows("p.csv")[0]
      #expect(row["heatmap_dark"] != nil && row["hierarchical_occlusion_dark"]?.hasSuffix("occlusion.png") == true)
    }

    @Test func `frame is the group of the label that it reveals, and no label is tested on patients of another`() throws
    {
      var random = RandomGenerator(seed: 1)
      for (folder, count) in [("scans", 160), ("new", 30)] {
        var lines = ["image,patient,first,framed"]
        for number in 0..<count {
          let hasFrame = number.isMultiple(of: 2) != number.isMultiple(of: 9)
          let pixels = (0..<4096).map { hasFrame && $0 % 64 < 8 ? 0 : UInt8(100 + random.uniform(below: 100)) }
          try write(pixels, to: "\(folder)/\(number).png")
          let isShared = number < 3
          lines.append(
            "\(number).png,\(isShared ? "both" : folder)\(number),\(isShared ? -1 : number / 2 % 2),\(number % 2)")
        }
        try sandbox.write(lines.joined(separator: "\n"), to: "\(folder)/labels.csv")
      }
      try sandbox.runStudy(
        data: "table: scans/labels.csv, split: {folds: 3}, labels: all, group: borders",
        arms: "{name: baseline}, {name: adjusted, mitigation: group_adjustment}",
        settings: Self.probe)
      let results = try StudyDirectory(sandbox.output)
      #expect(results.study.experiments.map(\.arms.count) == [1, 2])
      let summary = try sandbox.summary()
      #expect(summary.findings[0] == "follows" && summary.finding.contains("“framed”"), "\(summary.finding)")
      let test = try sandbox.start(["test", "output", "new/labels.csv"])
      #expect(try test.waitForExit() == 0 && test.errors.contains("3 of 30 images do not count: patients of the study"))
    }

    @Test func `volumes with an uncertain label and slices outside their masks are divided into folds`() throws {
      var random = RandomGenerator(seed: 1)
      var lines = ["image,mask,Edema,Mass"]
      for number in 0..<36 {
        let pixels = (0..<3072).map { _ in UInt8(random.uniform(below: 200)) }
        let mask = (0..<3072).map { UInt8($0 < 300 ? 1 : 0) }
        for (name, values) in [("\(number).nii", pixels), ("\(number)_mask.nii", mask)] {
          try GeneratedScans.volume(values, width: 32, height: 32, sliceCount: 3).write(
            to: sandbox.root.appending(path: name))
        }
        lines.append("\(number).nii,\(number)_mask.nii,\(number % 3 - 1),\(number % 2)")
      }
      try sandbox.write(lines.joined(separator: "\n"), to: "labels.csv")
      try sandbox.runStudy(
        data: "table: labels.csv, patients: none, labels: all, slices: masked, split: {folds: 3}",
        arms: "{name: baseline}",
        settings: "epochs: 1\nbatch_size: 4\ntrials_per_arm: 1")
      #expect(try sandbox.summary().labels.map(\.label) == ["Edema", "Mass", nil])
    }

    @Test func `weights of a label do not depend on the others`() throws {
      try writeFindings(count: 60, to: "scans")
      let files = try ["spot", "[ghost, spot]"].map { labels in
        try? FileManager.default.removeItem(at: sandbox.output)
        try sandbox.runStudy(
          data: "table: scans/labels.csv, patients: none, labels: \(labels)", arms: "{name: a, mitigation: variance}",
          settings: "epochs: 1\ntrials_per_arm: 1\naugmentation: {flip: horizontal}")
        return try Data(contentsOf: sandbox.file("models/scans-spot-a-00/weights.safetensors"))
      }
      #expect(files[0] == files[1])
    }

    /// If no image contradicts the frame, nothing can show whether the model follows it.
    @Test(arguments: [(8, "follows"), (1000, "confounded")])
    func `frame that reveals the class is on the first screen, until it is dismissed`(period: Int, finding: String)
      throws
    {
      var random = RandomGenerator(seed: 1)
      for number in 1...160 {
        let hasFrame = (number > 80) != number.isMultiple(of: period)
        let pixels = (0..<4096).map { hasFrame && $0 % 64 < 8 ? 0 : UInt8(100 + random.uniform(below: 100)) }
        try write(pixels, to: "scans/\(number > 80 ? "ill" : "normal")/\(number).png")
      }
      for dismissed in ["date", "borders, border color, compression"] {
        try? FileManager.default.removeItem(at: sandbox.output)
        try sandbox.runStudy(
          data: "folder: scans, patients: none, split: {folds: 3}, region: none, group: borders, "
            + "not_shortcuts: [\(dismissed)]",
          arms: "{name: baseline}", settings: Self.probe)
        let summary = try sandbox.summary()
        #expect(summary.findings[0] == (dismissed == "date" ? finding : "result"), "\(summary.finding)")
        let shown = summary.finding + summary.firstScreen.warnings.joined()
        #expect(shown.contains("border") == (dismissed == "date"), "\(shown)")
      }
    }
  }
}
