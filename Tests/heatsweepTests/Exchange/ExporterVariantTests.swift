import Foundation
import TestKit
import Testing

private let python = Python.withModules("numpy", "onnxruntime", "onnxscript", "PIL", "torch")

extension EndToEndTests {
  /// The probabilities of `predict` for the files that PyTorch's two exporters write, against ONNX Runtime.
  @Suite(.integration(if: python != nil, "needs Python with numpy, onnxruntime, onnxscript, Pillow and torch"))
  struct ExporterVariantTests {
    /// The number of endings for the newer exporter, which takes seconds for each file.
    private static let dynamoCount = isThorough ? 10 : 2

    /// Writes images and files, and prints for each file its options, and the probabilities of the last class.
    private static let script = """
      import json, os, numpy, onnxruntime, torch
      from PIL import Image
      from torch import nn

      class Apply(nn.Module):
          def __init__(self, function):
              super().__init__()
              self.function = function

          def forward(self, x):
              return self.function(x)

      def softmax(x):
          return numpy.exp(x) / numpy.exp(x).sum(1, keepdims=True)

      def sigmoid(x):
          return 1 / (1 + numpy.exp(-x))

      def normalized(x):
          return x / x.sum(1, keepdims=True)

      # The outputs, the last function, what a user of ONNX Runtime applies to the result, and the options.
      ENDINGS = {
          "logits": (3, lambda x: x, softmax, []),
          "softmax": (3, lambda x: x.softmax(1), lambda x: x, []),
          "log_softmax": (3, lambda x: x.log_softmax(1), numpy.exp, []),
          "ensemble": (3, lambda x: (x.softmax(1) + (2 * x).softmax(1)) / 2, lambda x: x, []),
          "sigmoids": (3, torch.sigmoid, lambda x: x, []),
          "normalized": (3, torch.sigmoid, normalized, ["--activation", "normalized_sigmoid"]),
          "logits_of_sigmoids": (3, lambda x: x, sigmoid, ["--activation", "sigmoid"]),
          "mean_of_sigmoids": (3, lambda x: (x.sigmoid() + (2 * x).sigmoid()) / 2, lambda x: x,
                               ["--activation", "none"]),
          "one_logit": (1, lambda x: x, sigmoid, []),
          "one_probability": (1, lambda x: torch.sigmoid(x).reshape(-1), lambda x: x[:, None], []),
      }
      random = numpy.random.default_rng(1)
      pixels = numpy.uint8(random.uniform(0, 1, (4, 24, 40, 3)) * random.uniform(60, 255, (4, 1, 1, 3)))
      os.makedirs("new")
      for number, image in enumerate(pixels):
          Image.fromarray(image).save(f"new/{number}.png")
      images = numpy.float32((pixels / 255 - [0.485, 0.456, 0.406]) / [0.229, 0.224, 0.225]).transpose(0, 3, 1, 2)
      cases = []
      for number, (ending, (count, function, to_probabilities, options)) in enumerate(ENDINGS.items()):
          for dynamo in (False, True)[:2 if number < \(dynamoCount) else 1]:
              torch.manual_seed(number)
              model = nn.Sequential(
                  nn.Conv2d(3, 4, 3), nn.BatchNorm2d(4), nn.ReLU(), nn.AdaptiveAvgPool2d(1), nn.Flatten(),
                  nn.Linear(4, count), Apply(function)).eval()
              model[5].weight.data *= 4
              file = f"{ending}-{dynamo}.onnx"
              is_dynamic = number % 2 == 0
              axes = {"dynamic_axes": {"images": {0: "count", 2: "rows", 3: "columns"}}}
              if dynamo:
                  axes = {"dynamic_shapes": ({axis: torch.export.Dim.DYNAMIC for axis in (0, 2, 3)},)}
              example = torch.tensor(images[:2 if is_dynamic else 1])
              torch.onnx.export(model, (example,), file, input_names=["images"], dynamo=dynamo,
                                **(axes if is_dynamic else {}))
              session = onnxruntime.InferenceSession(file)
              outputs = numpy.concatenate([session.run(None, {"images": image[None]})[0] for image in images])
              cases.append({
                  "arguments": [file, "new", "--classes", "a,b,z" if count == 3 else "a,z"] + options
                      + (["--size", "24x40"] if is_dynamic else []),
                  "probabilities": to_probabilities(outputs)[:, -1].tolist()})
      json.dump(cases, open("cases.json", "w"))
      """

    private struct Case: Decodable {
      let arguments: [String]
      let probabilities: [Double]
    }

    @Test func `probabilities equal those of ONNX Runtime`() throws {
      let sandbox = try StudySandbox()
      try sandbox.write(Self.script, to: "variants.py")
      let outcome = try #require(python).run(["variants.py"], in: sandbox.root)
      try #require(outcome.status == 0, "\(outcome.errors.suffix(2000))")
      let cases = try JSONDecoder().decode(
        [Case].self, from: Data(contentsOf: sandbox.root.appending(path: "cases.json")))
      #expect(cases.count == 10 + Self.dynamoCount)
      for example in cases {
        let run = try sandbox.start(["predict"] + example.arguments + ["--output", "found.csv"])
        try #require(try run.waitForExit() == 0, "\(example.arguments): \(run.errors)")
        let found = try sandbox.rows("found.csv").compactMap { $0["probability_z"].flatMap(Double.init) }
        let errors = zip(found, example.probabilities).map { abs($0 - $1) }
        #expect(errors.count == 4 && errors.allSatisfy { $0 < 1e-4 }, "\(example.arguments): \(found)")
      }
    }
  }
}
