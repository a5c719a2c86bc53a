import Foundation
import Images
import ModelExchange
import SwiftProtobuf
import TestKit
import Testing

extension EndToEndTests {
  /// ONNX files with several outputs, with labels, and with the files of transformers beside them.
  @Suite struct OwnModelTests {
    private let sandbox: StudySandbox

    /// Writes 40 images of noise, of which the healthy ones have a gray of about 140, and the ill ones of 220.
    init() throws {
      sandbox = try StudySandbox()
      var rows = ["image,Mass,Edema,Scar"]
      for number in 0..<40 {
        let path = "scans/\(["healthy", "ill"][number % 2])/\(number).png"
        try write((0..<1024).map { UInt8(134 + 80 * (number % 2) + ($0 * $0 * (2 * number + 7)) % 97 % 13) }, to: path)
        rows.append("\(path),\(number % 2),\(1 - number % 2),\(number / 2 % 2)")
      }
      try sandbox.write(rows.joined(separator: "\n"), to: "labels.csv")
      try write(Array(repeating: 180, count: 1024), to: "gray.png")
    }

    private func write(_ gray: [UInt8], to path: String) throws {
      let file = sandbox.root.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try PNGWriter.encode(gray, width: 32, height: 32, as: .gray).write(to: file)
    }

    /// Writes `mine.onnx`, each of whose outputs is linear in the mean sum of the channels.
    private func writeNetwork(_ heads: KeyValuePairs<String, [(slope: Float, bias: Float)]>, side: Int64 = 32) throws {
      var model = Onnx_ModelProto()
      func add(_ type: String, _ inputs: [String], _ output: String) {
        model.graph.node.append(.with { ($0.opType, $0.input, $0.output) = (type, inputs, [output]) })
      }
      func constant(_ name: String, _ sizes: [Int64], _ values: [Float]) -> String {
        model.graph.initializer.append(
          .with { ($0.name, $0.dims, $0.dataType, $0.floatData) = (name, sizes, 1, values) })
        return name
      }
      func info(_ name: String, _ sizes: [Int64]) -> Onnx_ValueInfoProto {
        .with { ($0.name, $0.type.tensorType.shape.dim) = (name, sizes.map { size in .with { $0.dimValue = size } }) }
      }
      model.opsetImport = [.with { $0.version = 17 }]
      model.graph.input = [info("image", [1, 3, side, side])]
      add("Conv", ["image", constant("sum", [1, 3, 1, 1], [1, 1, 1])], "map")
      add("GlobalAveragePool", ["map"], "means")
      add("Flatten", ["means"], "flat")
      for (name, units) in heads {
        let count = Int64(units.count)
        let weights = [
          constant("\(name).w", [1, count], units.map(\.slope)), constant("\(name).b", [count], units.map(\.bias)),
        ]
        add("Gemm", ["flat"] + weights, name)
        model.graph.output.append(info(name, count == 1 ? [1] : [1, count]))
      }
      try model.serializedData().write(to: sandbox.root.appending(path: "mine.onnx"))
    }

    /// Returns the row of `gray.png`.
    private func predict(_ options: String...) throws -> [String: String] {
      try sandbox.succeed(["predict", "mine.onnx", "gray.png", "--output", "found.csv"] + options)
      return try sandbox.rows("found.csv")[0]
    }

    private func isNear(_ cell: String?, _ expected: Double) -> Bool {
      cell.flatMap(Double.init).map { abs($0 - expected) < 1e-3 } ?? false
    }

    /// With pixels from 0 to 1, the sum of `gray.png` is 2.118, whose sigmoid is 0.8926.
    @Test func `user names one of several outputs that fit`() throws {
      try writeNetwork(["features": [(1, 0), (2, 0), (3, 0)], "sex": [(1, 0), (0, 0)], "disease": [(0, 0), (1, 0)]])
      let unnamed = try sandbox.run("predict", "mine.onnx", "gray.png")
      try expectSingleLineError(unnamed, ["features", "sex", "disease", "--onnx-output"])
      let two = try sandbox.run("test", "mine.onnx", "scans", "--patients", "none")
      try expectSingleLineError(two, [#"outputs "sex", "disease" could"#])
      let misspelled = try sandbox.run("predict", "mine.onnx", "gray.png", "--onnx-output", "illness")
      try expectSingleLineError(misspelled, ["illness", "`disease` (2)"])
      #expect(isNear(try predict("--onnx-output", "disease", "--preprocessing", "unit")["probability_1"], 0.8926))
      try writeNetwork(["sex": [(1, 0), (0, 0)], "squeezed": [(1, 0)]])
      try expectSingleLineError(try sandbox.run("predict", "mine.onnx", "gray.png", "--classes", "a,b"), ["squeezed"])
    }

    @Test func `study starts from the output that it names`() throws {
      try writeNetwork(["sex": [(9, -19), (0, 0)], "disease": [(0, 0), (9, -19)]])
      func write(arms: String) throws {
        let study = """
          {name: s, trials_per_arm: 1, epochs: 1, learning_rate: 1e-6, preprocessing: unit, arms: [\(arms)],
           evaluation: {concepts: false},
           experiments: [{name: e, data: {folder: scans, patients: none}}]}
          """
        try sandbox.write(study, to: "study.yaml")
      }
      try write(arms: "{name: a, model: {onnx: mine.onnx}}")
      try expectSingleLineError(try sandbox.run("check", "study.yaml"), ["sex", "disease", "output: NAME"])
      try write(
        arms: ["sex", "disease"].map { "{name: \($0), model: {onnx: mine.onnx, output: \($0)}, weights: mine.onnx}" }
          .joined(separator: ",")
      )
      try sandbox.succeed("run", "study.yaml", "--output", "out")
      let results = try sandbox.rows("out/results.csv")
      #expect(results.filter { $0["arm"] == "disease" }.allSatisfy { isNear($0["auroc"], 1) }, "\(results)")
      #expect(results.contains { $0["arm"] == "sex" && !isNear($0["auroc"], 1) }, "\(results)")
    }

    @Test func `independent sigmoids get a probability and a test per label`() throws {
      try writeNetwork(["findings": [(9, -19), (1, 0), (0, -2)]])
      let options = ["--activation", "sigmoid", "--classes", "Mass,Edema,Hernia", "--preprocessing", "unit"]
      try sandbox.succeed(["predict", "mine.onnx", "gray.png", "--output", "found.csv"] + options)
      let row = try sandbox.rows("found.csv")[0]
      #expect(row["predicted"] == "Mass|Edema" && isNear(row["probability_Mass"], 0.5147), "\(row)")
      #expect(isNear(row["probability_Edema"], 0.8926) && isNear(row["probability_Hernia"], 0.1192), "\(row)")
      let normalized = try predict("--activation", "normalized_sigmoid", "--preprocessing", "unit")
      #expect(isNear(normalized["probability_1"], 0.8926 / (0.5147 + 0.8926 + 0.1192)), "\(normalized)")

      let test = ["test", "mine.onnx", "labels.csv", "--patients", "none", "--region", "none"]
      let run = try sandbox.succeed(test + options)
      let aurocs = run.output.matches(of: /auroc \((\w+)\) +([\d.]+)/).map { "\($0.1) \($0.2)" }
      #expect(aurocs == ["Mass 1.000", "Edema 0.000"] && run.errors.contains("label `Hernia`"), "\(run.output)")
      #expect(sandbox.text("heatsweep-audit-mine-labels/Edema/report.html").contains("Edema"))
      try expectSingleLineError(try sandbox.start(test), ["--activation sigmoid"])
      try expectSingleLineError(try sandbox.start(test + ["--classes", "Mass,Mass,Edema"]), ["called `Mass`"])
    }

    /// ONNX Runtime gives 0.6824 for pixels from -1 to 1.
    @Test func `files of transformers state the classes, the normalization and the size`() throws {
      try writeNetwork(["logits": [(1, -2), (0, 0)]], side: 0)
      try sandbox.write(#"{"id2label": {"0": "ill", "1": "healthy"}}"#, to: "config.json")
      let processor = #"{"image_mean": [0.5, 0.5, 0.5], "image_std": 0.5, "size": {"shortest_edge": 32}}"#
      try sandbox.write(processor, to: "preprocessor_config.json")
      #expect(isNear(try predict()["probability_healthy"], 0.6824))
      let run = try sandbox.succeed("test", "mine.onnx", "scans", "--patients", "none", "--region", "none")
      #expect(run.output.contains(/test_accuracy +1\.000/), "\(run.output)")
      #expect(run.errors.contains("assuming logits for a softmax (--activation)\n"), "\(run.errors)")
      #expect(run.errors.contains("config.json beside it states outputs in the order ill, healthy"))

      try sandbox.write(#"{"id2label": {"0": "tench", "1": "goldfish", "2": "shark"}}"#, to: "config.json")
      try expectSingleLineError(try sandbox.run("predict", "mine.onnx", "gray.png"), ["config.json beside it names 3"])

      let labels = #"{"id2label": {"0": "LABEL_0", "1": "LABEL_1"}, "problem_type": "multi_label_classification"}"#
      try sandbox.write(labels, to: "config.json")
      #expect(isNear(try predict()["probability_1"], 0.5))
    }
  }
}
