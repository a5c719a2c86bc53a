import Autodiff
import Documents
import Foundation
import Images
import Networks
import Randomness
import TestKit
import Testing

extension EndToEndTests {
  /// Mitigations that predict regions, and patients with two views, from image files to predictions.
  @Suite struct RegionStudyTests {
    private static let side = 96
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      let network = try #require(Architecture(named: "compact"))
        .network(imageHeight: Self.side, imageWidth: Self.side, imageChannels: 1, classCount: 2)
      try network.initialParameters(seed: 3).safetensors().write(to: sandbox.root.appending(path: "start.safetensors"))
    }

    /// Writes a table of patients with a bright disc, which is brighter in one view than in the other. The class says
    /// in which, so that no single image reveals it.
    /// - Parameter misplacedMasks: the patients whose masks are in the wrong place.
    private func writePatients(_ patients: Range<Int>, to folder: String, misplacedMasks: Set<Int> = []) throws {
      let url = sandbox.root.appending(path: folder)
      try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
      var table = "image,mask,label,patient,phase\n"
      for patient in patients {
        for view in 0..<2 {
          var random = RandomGenerator(seed: UInt64(2 * patient + view))
          let row = 25 + random.uniform(below: 46)
          let column = 25 + random.uniform(below: 46)
          let isInside = (0..<Self.side * Self.side).map { pixel in
            hypot(Double(pixel / Self.side - row), Double(pixel % Self.side - column)) < 22
          }
          let brightness = (patient + view).isMultiple(of: 2) ? 140 : 220
          let pixels = isInside.map { UInt8(($0 ? brightness : 20) + random.uniform(below: 30)) }
          let mask = isInside.map { UInt8($0 != misplacedMasks.contains(patient) ? 255 : 0) }
          let name = "\(patient)-\(view)"
          for (values, file) in [(pixels, "\(name).png"), (mask, "\(name)-mask.png")] {
            let png = try PNGWriter.encode(values, width: Self.side, height: Self.side, as: .gray)
            try png.write(to: url.appending(path: file))
          }
          let label = patient.isMultiple(of: 2) ? "rising" : "falling"
          table += "\(name).png,\(name)-mask.png,\(label),\(patient),\(["ED", "ES"][view])\n"
        }
      }
      try sandbox.write(table, to: "\(folder)/images.csv")
    }

    private func runStudy(arms: [String], output: String = "output", settings: String = "") throws {
      try sandbox.write(
        """
        name: discs
        weights: start.safetensors
        trainable_layers: head
        optimizer: adamw
        epochs: 2
        trials_per_arm: 4
        evaluation: {methods: [hirescam], robustness: false}
        \(settings)
        experiments:
          - name: discs
            data: {table: scans/images.csv, split: {folds: 4}}
            arms: [{name: plain}, \(arms.map { "{name: \($0), mitigation: \($0)}" }.joined(separator: ", "))]

        """, to: "discs.yaml")
      let run = try sandbox.start(["run", "discs.yaml", "--workers", "1", "--output", output])
      #expect(try run.waitForExit() == 0, "\(run.errors)")
    }

    @Test func `models find regions in new images, and classify patients by both views`() throws {
      try writePatients(0..<32, to: "scans")
      try writePatients(100..<110, to: "new")
      try runStudy(arms: ["region_pooling", "second_pass"], settings: "external: new\npatient_input: features")
      for (id, row) in try sandbox.results() {
        func number(_ column: String) -> Double {
          row[column].flatMap(Double.init) ?? .nan
        }

        guard row["arm"] != "plain" else {
          #expect(row["region_dice"] == "")
          continue
        }
        #expect(number("region_dice") > 0.7 && number("external_region_dice") > 0.7, "\(id)")
        #expect(number("patient_accuracy") == 1 && number("external_patient_accuracy") == 1, "\(id)")
        #expect(number("external_accuracy") < 0.85, "\(id)")
      }
      let report = try String(contentsOf: sandbox.file("report.html"), encoding: .utf8)
      #expect(report.contains("Dice with the masks") && report.contains("the first images of “new” of each class"))

      let black = [UInt8](repeating: 20, count: Self.side * Self.side)
      try PNGWriter.encode(black, width: Self.side, height: Self.side, as: .gray)
        .write(to: sandbox.root.appending(path: "empty.png"))
      for arm in ["region_pooling", "second_pass"] {
        _ = try sandbox.run("predict", "output", "new/images.csv", "--arm", arm, "--heatmaps", arm, "--output", "p.csv")
        for row in try sandbox.rows("p.csv") {
          let patient = try #require(row["patient"].flatMap { Int($0) })
          #expect(row["patient_predicted"] == (patient.isMultiple(of: 2) ? "rising" : "falling"))
          // The disc covers a sixth of the image. With random features, the localizer finds only half of the darker
          // ones.
          let area = try #require(row["region_area"].flatMap(Double.init))
          #expect((0.06...0.235).contains(area), "\(arm)")
          #expect(FileManager.default.fileExists(atPath: sandbox.root.appending(path: row["region"] ?? "?").path))
        }
        #expect(try sandbox.run("predict", "output", "empty.png", "--arm", arm).output.contains("none found"))
      }

      _ = try sandbox.run("export", "output", "--arm", "region_pooling", "--output", "pooled.heatsweep")
      #expect(try sandbox.run("predict", "pooled.heatsweep", "empty.png").output.contains("none found"))
      let refused = try sandbox.run("export", "output", "--arm", "second_pass", "--format", "safetensors")
      #expect(refused.errors.contains("safetensors cannot hold a model with a second pass"), "\(refused.errors)")
    }

    @Test func `training images in an external test set do not raise its Dice`() throws {
      try writePatients(0..<32, to: "scans")
      try writePatients(24..<36, to: "new", misplacedMasks: Set(32..<36))
      try runStudy(arms: ["region_pooling"], settings: "external: new")
      let overlaps = try sandbox.column("external_region_dice").values.compactMap { Double($0) }
      #expect(overlaps.count == 4 && overlaps.allSatisfy { $0 < 0.2 }, "\(overlaps)")
    }

    @Test func `localizers do not see the masks of the images that they are tested on`() throws {
      func localizers(in output: String) throws -> [Set<[Float]>] {
        try ["region_pooling", "second_pass"].map { arm in
          let file = sandbox.root.appending(path: "\(output)/models/discs-\(arm)-01/weights.safetensors")
          return Set(
            try Safetensors(contentsOf: file).tensors.filter { $0.name.contains(Network.localizerKernel) }.map(
              \.tensor.array))
        }
      }

      func tested(by trial: String, in output: String) throws -> Set<Int> {
        let images = try sandbox.rows("\(output)/images.csv").filter { $0["trial_id"] == trial }
        return Set(images.compactMap { $0["patient"].flatMap { Int($0) } })
      }

      try writePatients(0..<32, to: "scans")
      try runStudy(arms: ["region_pooling", "second_pass"])
      let original = try localizers(in: "output")
      #expect(original.map(\.count) == [1, 1])
      let patients = try tested(by: "discs-plain-01", in: "output")
      try writePatients(0..<32, to: "scans", misplacedMasks: patients)
      try runStudy(arms: ["region_pooling", "second_pass"], output: "changed")
      #expect(try tested(by: "discs-plain-01", in: "changed") == patients)
      #expect(try zip(localizers(in: "changed"), original).map { $0.intersection($1).count } == [1, 1])
      let dice = try sandbox.rows("changed/results.csv").filter { $0["replicate"] == "1" }.compactMap {
        $0["region_dice"]
      }
      let overlaps: [Double] = dice.compactMap { Double($0) }
      #expect(overlaps.count { $0 < 0.2 } == 2, "\(dice)")
    }
  }
}
