import Foundation
import Models
import Statistics
import TestKit
import Testing

private let python = Python.withModules("nibabel", "numpy", "onnx", "onnxruntime", "PIL")

extension EndToEndTests {
  /// The Python of the manual, which classifies images and patients with an exported ONNX file, against `predict`.
  @Suite(.integration(if: python != nil, "needs Python with nibabel, numpy, onnx, onnxruntime and Pillow"))
  struct DocumentedRuntimeTests {
    /// Writes files of several sizes, with noise and two brighter boxes, which their masks mark. Some white pixels give
    /// an image other percentiles than its resized version.
    private static let generator = """
      import os, struct, nibabel, numpy
      from PIL import Image
      random = numpy.random.default_rng(1)

      def scan(number, label, color=False, shift=0):
          shape = (60 + number % 7 * 4, 93 - number % 5 * 6)
          pixels, mask = random.uniform(0, 120, shape + (3,)) * ([1, 0.6, 0.3] if color else 1), numpy.zeros(shape)
          mask[10 + shift:34 + shift, 8:30] = mask[40:44 + number % 3 * 7, 42:64] = 255
          pixels[mask > 0] += number % 5 * 10 + 50 + 30 * label
          pixels[random.uniform(size=shape) < 0.02] = 255
          return pixels if color else pixels[..., 0], numpy.uint8(mask)

      def dicom(pixels, center, is_inverted):
          short = struct.Struct("<H").pack
          gray = {2: short(1), 4: b"MONOCHROME1 " if is_inverted else b"MONOCHROME2 ",
                  0x10: short(len(pixels)), 0x11: short(len(pixels.T)),
                  0x100: short(16), 0x101: short(12), 0x102: short(11), 0x103: short(0),
                  0x1050: b"%d" % center, 0x1051: b"3000"}
          elements = [(0x28, *entry) for entry in gray.items()] + [(0x7FE0, 0x10, pixels.tobytes())]
          header = bytes(128) + b"DICM" + struct.pack("<HH2sH18s", 2, 0x10, b"UI", 18, b"1.2.840.10008.1.2")
          return header + b"".join(struct.pack("<HHI", group, tag, len(data)) + data for group, tag, data in elements)

      def write(kind, number, view):
          label, path = number % 2, f"{kind}/{number}{view}"
          pixels, mask = scan(number, label, kind == "color" or kind == "tinted" and number > 48)
          if kind.endswith("padded"):
              pixels[:4 + number % 3] = pixels[-9:] = pixels[:, :number % 2 * 7] = 0
              if number == 50: pixels[:, -24:] = 0
              if number > 49: pixels[1] = pixels[-4] = 200
          if kind == "volumes":
              slices, masks = zip(*(scan(number, label, shift=shift) for shift in range(4)))
              masks[0][:] = 0
              for name, values in [("", numpy.float32(slices) * 9 - 300), ("-mask", numpy.uint8(masks))]:
                  nibabel.save(nibabel.Nifti1Image(values.T, numpy.diag([0.8, 1.1, 5, 1])), f"{path}{name}.nii")
              return f"{number}.nii,{number}-mask.nii"
          Image.fromarray(mask).save(f"{path}-mask.png")
          if kind == "dicom":
              is_inverted = number % 3 == 0
              values = numpy.uint16(4080 - 16 * pixels if is_inverted else 16 * pixels)
              open(f"{path}.dcm", "wb").write(dicom(values, 1500 + 10 * number, is_inverted))
              numpy.savez(f"{path}.dcm", image=numpy.float32(values)[..., None],
                          window=numpy.float32([2999, 0] if is_inverted else [0, 2999]) + 10 * number)
              return f"{number}.dcm,{number}-mask.png"
          gain = 16 * 4 ** (number % 3) if kind == "deep-padded" else 16
          image = Image.fromarray(numpy.uint16(gain * pixels) if kind.startswith("deep") else numpy.uint8(pixels))
          (image.convert("RGB") if kind == "tinted" else image).save(f"{path}.png")
          return f"{number}{view}.png,{number}{view}-mask.png"

      for kind in ["gray", "color", "tinted", "deep", "dicom", "volumes", "views", "padded", "deep-padded"]:
          os.makedirs(kind)
          for table, numbers in [("old", range(48)), ("new", range(48, 52))]:
              with open(f"{kind}/{table}.csv", "w") as file:
                  print("image,mask,label,patient,view", file=file)
                  for number in numbers:
                      name = "aaaaabbc"[number % 8] if kind == "color" else "ab"[number % 2]
                      # One new patient lacks a view, and another has two images of one.
                      views = {48: "x", 49: "xyY"}.get(number, "xy") if kind == "views" else [""]
                      for view in views:
                          print(write(kind, number, view), name, f"p{number}", view.lower(), sep=",", file=file)
      Image.open("gray/48.png").save("new.png")
      """

    /// Runs the model on the files of the table in its argument, and prints the differences from `predictions.csv`.
    private static let comparison = """
      import csv, os, sys, nibabel, onnx
      onnx.checker.check_model("model.onnx", full_check=True)
      assert {entry.domain for entry in onnx.load("model.onnx").opset_import} == {""}
      classes, folder = json.loads(metadata["classes"]), os.path.dirname(sys.argv[1])
      expected = list(csv.DictReader(open("predictions.csv")))
      differences = {"probabilities": [], "wrongDecisions": [], "heatmaps": [], "patients": []}

      def inputs(row):
          path = f"{folder}/{row['image']}"
          if path.endswith(".nii"):
              volume, mask = (nibabel.load(f"{folder}/{row[key]}").get_fdata().T for key in ["image", "mask"])
              all = {"image": numpy.float32(volume)[..., None], "mask": mask > 0, "spacing": numpy.float32([1.1, 0.8])}
          elif path.endswith(".dcm"):
              all = numpy.load(f"{path}.npz")
          else:
              all = {"image": numpy.atleast_3d(Image.open(path))}
          return {input.name: all[input.name] for input in session.get_inputs()}

      def compare(row, prefix, probabilities, predicted):
          stated = [row.get(f"{prefix}probability_{name}") for name in classes]
          differences["wrongDecisions"].append(classes[predicted] != row[f"{prefix}predicted"])
          return abs(probabilities - numpy.float32(stated)).max()

      def placed(small, rows, columns):
          height, width = (72, 56) if sys.argv[2] == "cropped" else (rows, columns)
          image = Image.new("F", (columns, rows))
          large = Image.fromarray(small).resize((width, height), Image.BILINEAR)
          image.paste(large, ((columns - width) // 2, (rows - height) // 2))
          return numpy.array(image)

      table = list(csv.DictReader(open(sys.argv[1])))
      for file in table:
          rows = [row for row in expected if row["patient"] == file["patient"] and file["image"] in row["file"]]
          outputs = session.run(["probabilities", "predicted", "heatmap"], inputs(file))
          is_volume = outputs[0].ndim == 2
          by_slice = zip(*outputs) if is_volume else [outputs]
          for row, (probabilities, predicted, heatmap) in zip(rows, by_slice, strict=True):
              differences["probabilities"].append(compare(row, "", probabilities, predicted))
              assert heatmap.shape == inputs(file)["image"].shape[-3:-1]
              # In a volume, predict explains the class of the patient. `placed` knows neither masks nor padding.
              if is_volume and row["predicted"] != row["patient_predicted"]: continue
              if sys.argv[2] in ["masked", "padded", "deep-padded", "resampled"]: continue
              small = numpy.load(row["heatmap"][:-3] + "npy") if row["heatmap"] else numpy.zeros((1, 1), numpy.float32)
              differences["heatmaps"].append(abs(heatmap - placed(small, *heatmap.shape)).max())
          if not is_volume and views == [""]: continue
          files = [(inputs(other), other["view"]) for other in table if other["patient"] == file["patient"]]
          differences["patients"].append(compare(rows[0], "patient_", *classify_patient(files)))
      print(json.dumps({name: [float(value) for value in values] for name, values in differences.items()}))
      """

    private struct Differences: Decodable {
      let probabilities: [Double]
      let wrongDecisions: [Double]
      let heatmaps: [Double]
      let patients: [Double]
    }

    /// The folder of an experiment's images, its further fields in `data`, and its other settings.
    private typealias Case = (name: String, folder: String, data: String, settings: String)

    private static let experiments: [Case] = [
      ("gray", "gray", "", "trials_per_arm: 2, target_layers: [conv1, conv2]"),
      ("color", "color", "", "model: {layers: [conv 3x3x4, pool, conv 3x3x4, pool, global average, dense 3]}"),
      ("grayed", "color", "color: gray, classes: [a, b]", ""),
      ("tinted", "tinted", "", ""),
      ("percentiles", "gray", "intensities: {percentiles: [1, 99]}", ""),
      (
        "center", "color", "classes: [a, b], masks: none, region: {center: [0.1, 0.2, 0.7, 1]}",
        "mitigation: recommended"
      ),
      ("cropped", "gray", "crop: {size: [72, 56]}, max_resolution: 24", ""),
      ("deep", "deep", "", ""),
      ("padded", "padded", "masks: none, max_resolution: 24", "mitigation: recommended"),
      ("deep-padded", "deep-padded", "masks: none, crop: {size: [72, 56]}", ""),
      ("resampled", "volumes", "masks: none, spacing: 1.5, crop: {size: [40, 60]}", "mitigation: recommended"),
      ("dicom", "dicom", "", ""),
      ("repeated", "gray", "", "model: mobilenet_v2, epochs: 1"),
      ("regions", "gray", "", "trials_per_arm: 2, mitigation: region_ensemble, \(frozen), \(exact)"),
      ("pooled", "gray", "", "mitigation: cam_variance, \(frozen)"),
      ("tuned", "gray", "", "mitigation: recommended, weights: start.safetensors, trainable_layers: all"),
      ("views", "views", "", "trials_per_arm: 2, model: {layers: [conv 3x3x4, pool 4, dense 2]}"),
      ("volumes", "volumes", "", "trials_per_arm: 2, mitigation: region_ensemble, \(frozen), \(exact)"),
      ("masked", "volumes", "spacing: 1.5, crop: {size: [40, 44], center: mask}", ""),
      ("middle", "volumes", "slices: middle, intensities: full", ""),
    ]

    private static let frozen = "weights: start.safetensors, trainable_layers: head"

    /// The edge of a crop moves with the rounding of `int16`, which would hide a wrong operator in the heatmap.
    private static let exact = "precision: float32"

    private static func study(of experiments: some Sequence<Case>) -> String {
      let lines = experiments.map { name, folder, data, settings in
        let fields = ["table: \(folder)/old.csv", "size: [32, 40]", data].filter { !$0.isEmpty }.joined(separator: ", ")
        return "  - {name: \(name), data: {\(fields)}, \(settings)}\n"
      }
      return """
        name: exported
        trials_per_arm: 1
        epochs: 4
        batch_size: 4
        learning_rate: 3e-3
        evaluation: {methods: [hirescam]}
        model: {layers: [conv 3x3x4, pool, conv 3x3x4, pool, global average, dense 2]}
        arms: [{name: plain}]
        experiments:

        """ + lines.joined()
    }

    @Test func `documented code gives the decisions, probabilities and heatmaps of predict`() throws {
      let python = try #require(python)
      let sandbox = try StudySandbox()
      let blocks = try DocumentationPage(named: "exporting").code(in: "python").map(\.text)
      let code = blocks.filter { $0.contains("session") }.joined(separator: "\n")

      func output(of script: String, _ arguments: String...) throws -> Data {
        let outcome = try python.run(["-c", script] + arguments, in: sandbox.root)
        try #require(outcome.status == 0, "\(arguments): \(outcome.errors)")
        return Data(outcome.output)
      }

      _ = try output(of: Self.generator)
      try sandbox.write(Self.study(of: Self.experiments.prefix(1)), to: "start.yaml")
      try sandbox.succeed("run", "start.yaml", "--output", "start")
      try sandbox.succeed("export", "start", "--trial", "0", "--output", "start.safetensors")
      try sandbox.write(Self.study(of: Self.experiments), to: "exported.yaml")
      try sandbox.succeed("run", "exported.yaml", "--output", "output")
      var emptyHeatmapCount = 0
      for (name, folder, _, _) in Self.experiments {
        let table = "\(folder)/new.csv"
        try sandbox.succeed("export", "output", "--experiment", name, "--output", "model.onnx")
        try sandbox.succeed(
          "predict", "output", table, "--experiment", name, "--allow-mismatch", "--heatmaps", "maps", "--method",
          "hirescam", "--output", "predictions.csv")
        // A model that ignores its images would agree with any code.
        let rows = try sandbox.rows("predictions.csv")
        try #require(Set(rows.map { $0["probability_a"] }).count >= 4, "\(name)")
        emptyHeatmapCount += rows.allSatisfy { $0["heatmap"] == "" } ? 1 : 0
        // The manual's last line is for a model of 8-bit images.
        let start =
          ["deep", "deep-padded", "dicom", "volumes"].contains(folder)
          ? code.replacing(/probabilities, predicted, h.*/, with: "") : code
        let found = try JSONDecoder().decode(
          Differences.self, from: output(of: "\(start)\n\(Self.comparison)", table, name))
        #expect((found.probabilities + found.patients).allSatisfy { $0 < 1e-3 }, "\(name): \(found)")
        #expect(!found.wrongDecisions.contains(1) && found.heatmaps.allSatisfy { $0 < 0.01 }, "\(name): \(found)")
        #expect(found.patients.isEmpty != ["views", "volumes"].contains(folder), "\(name)")
      }
      #expect(emptyHeatmapCount < 4)

      // Whatever the model has learned, one of these thresholds makes it predict the less probable class.
      try sandbox.succeed("export", "start", "--trial", "0", "--output", "model.heatsweep")
      let exported = try Pipeline(contentsOf: sandbox.root.appending(path: "model.heatsweep"))
      for (threshold, predicted) in [(0.0, "1\n"), (1, "0\n")] {
        var model = exported.models[0]
        model.rule = DecisionRule(model.rule.calibration, OperatingPoint(threshold: threshold))
        try Pipeline(preprocessing: exported.preprocessing, models: [model]).onnxFile(metadata: [:])
          .write(to: sandbox.root.appending(path: "model.onnx"))
        #expect(try output(of: code + "\nprint(predicted)") == Data(predicted.utf8))
      }
    }
  }
}
