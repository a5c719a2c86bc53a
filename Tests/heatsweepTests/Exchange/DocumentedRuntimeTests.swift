import Foundation
import ModelExchange
import Models
import Statistics
import TestKit
import Testing

private let python = Python.withModules("numpy", "onnxruntime", "PIL")

extension EndToEndTests {
  /// The Python of the manual, which classifies an image with an exported ONNX file.
  @Suite(.integration(if: python != nil, "needs Python with numpy, onnxruntime and Pillow"))
  struct DocumentedRuntimeTests {
    /// Writes noise with a brighter box. Some white pixels give an image other percentiles than its resized version.
    private static let generator = """
      import os, numpy
      from PIL import Image
      random = numpy.random.default_rng(1)
      for kind in ["gray", "color", "deep"]:
          for number in range(28):
              label = number % 2
              shape = (71, 93, 3) if kind == "color" else (71, 93)
              pixels = random.uniform(0, 120, shape) * ([1, 0.6, 0.3] if kind == "color" else 1)
              pixels[16:48, 20:60] += number % 5 * 10 + 30 * label
              pixels[random.uniform(size=shape[:2]) < 0.02] = 255
              name = "aaaaabbc"[number % 8] if kind == "color" else "ab"[label]
              folder = f"{kind}/{name}" if number < 24 else f"new-{kind}"
              os.makedirs(folder, exist_ok=True)
              values = numpy.uint16(16 * pixels) if kind == "deep" else numpy.uint8(pixels)
              Image.fromarray(values).save(f"{folder}/{number}.png")
      Image.open("new-gray/24.png").save("new.png")
      """

    /// The network of `repeated` takes a gray image in three channels.
    private static let study = """
      name: exported
      trials_per_arm: 1
      epochs: 4
      batch_size: 4
      learning_rate: 3e-3
      evaluation: {methods: [hirescam]}
      model: {layers: [conv 3x3x4, pool, conv 3x3x4, pool, global average, dense 2]}
      arms: [{name: plain}]
      experiments:
        - {name: gray, data: {folder: gray, size: [32, 40]}}
        - name: color
          model: {layers: [conv 3x3x4, pool, conv 3x3x4, pool, global average, dense 3]}
          data: {folder: color, size: [32, 40]}
        - {name: grayed, data: {folder: color, size: [32, 40], color: gray, classes: [a, b]}}
        - {name: percentiles, data: {folder: gray, size: [32, 40], intensities: {percentiles: [1, 99]}}}
        - name: center
          mitigation: recommended
          data: {folder: color, size: [32, 40], classes: [a, b], region: {center: [0.1, 0.2, 0.7, 1]}}
        - {name: deep, data: {folder: deep, size: [32, 40]}}
        - {name: repeated, model: mobilenet_v2, epochs: 1, data: {folder: gray, size: [71, 93]}}

      """

    private static let newImages = [
      "gray": "new-gray", "color": "new-color", "grayed": "new-color", "percentiles": "new-gray", "deep": "new-deep",
      "repeated": "new-gray", "center": "new-color",
    ]

    private struct Classification: Decodable {
      let predicted: String
      let probabilities: [String: Double]
    }

    @Test func `documented code gives the decisions and probabilities of predict`() throws {
      let python = try #require(python)
      let sandbox = try StudySandbox()
      let blocks = try DocumentationPage(named: "exporting").code(in: "python").map(\.text)
      let code = try #require(blocks.first { $0.contains("InferenceSession") })
      let script = code + "import sys\nprint(json.dumps([classify(path) for path in sys.argv[1:]]))\n"
      let generation = try python.run(["-c", Self.generator], in: sandbox.root)
      try #require(generation.status == 0, "\(generation.errors)")
      try sandbox.write(Self.study, to: "exported.yaml")
      try sandbox.succeed("run", "exported.yaml", "--output", "output")

      func classify(_ files: [String]) throws -> [Classification] {
        let outcome = try python.run(["-c", script] + files, in: sandbox.root)
        try #require(outcome.status == 0, "\(files): \(outcome.errors)")
        let line = try #require(outcome.output.split(separator: UInt8(ascii: "\n")).last)
        return try JSONDecoder().decode([Classification].self, from: Data(line))
      }

      func export(_ experiment: String) throws {
        try sandbox.succeed(
          "export", "output", "--experiment", experiment, "--format", "onnx", "--output", "model.onnx")
      }

      for (experiment, folder) in Self.newImages {
        try export(experiment)
        try sandbox.succeed("predict", "output", folder, "--experiment", experiment, "--output", "predictions.csv")
        let rows = try sandbox.rows("predictions.csv")
        let found = try classify(rows.compactMap { $0["file"] })
        // A model that ignores its images would agree with any code.
        try #require(found.count == 4 && Set(rows.map { $0["probability_a"] }).count == 4, "\(experiment)")
        for (row, result) in zip(rows, found) {
          let expected = try #require(row["probability_a"].flatMap(Double.init))
          #expect(result.predicted == row["predicted"], "\(experiment): \(row)")
          #expect(abs(result.probabilities["a", default: .nan] - expected) < 1e-3, "\(experiment): \(row)")
        }
      }

      // Whatever the model has learned, one of these thresholds makes it predict the less probable class.
      try export("gray")
      for (threshold, predicted) in [(0.0, "b"), (1, "a")] {
        try setThreshold(threshold, in: sandbox.root.appending(path: "model.onnx"))
        #expect(try classify(["new.png"]).map(\.predicted) == [predicted])
      }
    }

    /// Replaces the threshold of an exported model of two classes, and keeps its probabilities.
    private func setThreshold(_ threshold: Double, in file: URL) throws {
      let data = try Data(contentsOf: file)
      let exported = try Pipeline(onnx: data, name: file.lastPathComponent)
      var model = exported.models[0]
      model.rule = DecisionRule(model.rule.calibration, OperatingPoint(threshold: threshold))
      let changed = Pipeline(preprocessing: exported.preprocessing, models: [model])
      try #require(try changed.onnxModel(metadata: ONNXMetadata(data).properties)).write(to: file)
    }
  }
}
