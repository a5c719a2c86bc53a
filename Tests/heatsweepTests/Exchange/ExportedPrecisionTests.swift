import Foundation
import TestKit
import Testing

private let python = Python.withModules("numpy", "onnxruntime", "PIL", "sklearn")

extension EndToEndTests {
  /// The default precision of frozen layers, against the exported file in Float32.
  @Suite(.integration(if: python != nil, "needs Python with onnxruntime, Pillow and scikit-learn"))
  struct ExportedPrecisionTests {
    /// Cuts scikit-learn's two photographs into tiles. A third get the wrong class, so that the model is unsure.
    private static let tiles = """
      import os
      from PIL import Image
      from sklearn.datasets import load_sample_images
      for photograph, pixels in enumerate(load_sample_images().images):
          for number in range(54):
              row, column = 70 * (number // 9), 70 * (number % 9)
              folder = "new" if number % 4 == 0 else f"tiles/class{photograph ^ (number % 3 == 0)}"
              os.makedirs(folder, exist_ok=True)
              Image.fromarray(pixels[row:row + 70, column:column + 70]).save(f"{folder}/{photograph}-{number}.png")
      """

    private static let comparison = """
      import csv, numpy, onnxruntime
      from PIL import Image
      session = onnxruntime.InferenceSession("model.onnx")
      for row in csv.DictReader(open("predictions.csv")):
          (probabilities,) = session.run(["probabilities"], {"image": numpy.asarray(Image.open(row["file"]))})
          print(abs(probabilities[1] - float(row["probability_class1"])))
      """

    @Test(.enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
    func `exported DINOv2 is within a thousandth on photographs`() throws {
      let python = try #require(python)
      let sandbox = try StudySandbox()
      try sandbox.linkWeights()
      try #require(try python.run(["-c", Self.tiles], in: sandbox.root).status == 0)
      try sandbox.runStudy(
        data: "folder: tiles, patients: none, size: [70, 70], split: {folds: 3}", arms: "{name: baseline}",
        settings: "model: dinov2_small\nweights: facebook/dinov2-small\ntrainable_layers: head\ntrials_per_arm: 3")
      try sandbox.succeed("export", "output", "--output", "model.onnx")
      try sandbox.succeed("predict", "output", "new", "--output", "predictions.csv")
      let probabilities = try sandbox.rows("predictions.csv").compactMap {
        $0["probability_class1"].flatMap(Double.init)
      }
      try #require(probabilities.contains { $0 < 0.4 } && probabilities.contains { $0 > 0.6 }, "\(probabilities)")
      let outcome = try python.run(["-c", Self.comparison], in: sandbox.root)
      let differences = String(decoding: outcome.output, as: UTF8.self).split(separator: "\n").compactMap { Double($0) }
      #expect(differences.count == 28 && differences.allSatisfy { $0 < 1e-3 }, "\(differences) \(outcome.errors)")
    }
  }
}
