import Autodiff
import Foundation
import Images
import Kernels
import ModelExchange
import Networks
import Randomness
import SwiftProtobuf
import TestKit
import Testing

extension EndToEndTests {
  /// Networks that state nothing about their images, and whose right outcome is known by construction.
  @Suite struct ThirdPartyNetworkTests {
    private static let side = 32
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    /// Writes `mine.onnx`, whose second output wins if the mean of a filter's positive responses exceeds a threshold.
    /// - Parameters:
    ///   - kernel: 2 x 2 x 3 weights.
    ///   - center: the number that a first layer subtracts from the images; `nil` for no such layer.
    private func writeNetwork(kernel: [Float], threshold: Float, center: Float? = nil, hasDynamicSize: Bool = false)
      throws
    {
      var network = Network(name: "mine", inputShape: [Self.side, Self.side, 3])
      var weights: [(name: String, tensor: Tensor)] = []
      if let center {
        try network.add("center", Arithmetic(.subtract, constant: ConstantParameter(shape: [1, 1, 1])))
        weights.append(("center/constant", Tensor([1, 1, 1], [center])))
      }
      try network.add("filter", Convolution(filters: 1, window: Window(2)))
      try network.add("relu", Activation.relu)
      try network.add("mean", AveragePool.global)
      try network.add("flatten", Reshaping([1]))
      try network.add("fc", Dense(2))
      weights += [
        ("filter/kernel", Tensor([2, 2, 3, 1], kernel)), ("fc/kernel", Tensor([1, 2], [-10, 10])),
        ("fc/bias", Tensor([2], [10 * threshold, -10 * threshold])),
      ]
      let parameters = Parameters(weights)
      var file = try Onnx_ModelProto(
        serializedBytes: PlainONNXFile(network, parameters, classNames: ["0", "1"]).encoded())
      file.metadataProps = []
      for axis in hasDynamicSize ? [2, 3] : [] {
        file.graph.input[0].type.tensorType.shape.dim[axis].dimParam = "side\(axis)"
      }
      try file.serializedData().write(to: sandbox.root.appending(path: "mine.onnx"))
    }

    /// Returns a kernel that has these weights for red, green and blue in its first position.
    private func kernel(_ weights: [Float]) -> [Float] {
      weights + Array(repeating: 0, count: 12 - weights.count)
    }

    /// Writes 30 images of each class into `photos`, with a little noise.
    /// - Parameter color: returns the red, green and blue of a pixel.
    private func writePhotos(_ classes: [String], color: (_ classIndex: Int, _ row: Int, _ column: Int) -> [Int]) throws
    {
      var random = RandomGenerator(seed: 1)
      for number in 0..<30 * classes.count {
        let classIndex = number % classes.count
        let pixels = (0..<Self.side * Self.side).flatMap { color(classIndex, $0 / Self.side, $0 % Self.side) }
        let noisy = pixels.map { UInt8($0 + random.uniform(below: 12)) }
        try write(noisy, as: .rgb, to: "photos/\(classes[classIndex])/\(number).png")
        let mask = (0..<Self.side * Self.side).map { UInt8(Self.isObject($0 / Self.side, $0 % Self.side) ? 255 : 0) }
        try write(mask, as: .gray, to: "masks/\(classes[classIndex])/\(number).png")
      }
    }

    private func write(_ bytes: [UInt8], as kind: PNGWriter.ColorType, to path: String) throws {
      let file = sandbox.root.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try PNGWriter.encode(bytes, width: Self.side, height: Self.side, as: kind).write(to: file)
    }

    /// The object is a disc, since a box would have to be located.
    private static func isObject(_ row: Int, _ column: Int) -> Bool {
      (row - 16) * (row - 16) + (column - 16) * (column - 16) < 80
    }

    /// Tests the network without the swap test, and returns the lines with their continuations.
    private func test(_ options: String...) throws -> (output: String, errors: String) {
      let run = try sandbox.start(["test", "mine.onnx", "photos", "--region", "none", "--patients", "none"] + options)
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      return (run.output.replacing("\n  ", with: " "), run.errors)
    }

    private func writeDarkAndBright(_ classes: [String]) throws {
      try writePhotos(classes) { classIndex, _, _ in Array(repeating: classIndex == 0 ? 140 : 220, count: 3) }
      try writeNetwork(kernel: kernel([1]), threshold: 1)
    }

    @Test func `classes are in torchvision's order, whichever is positive`() throws {
      try writeDarkAndBright(["abnormal", "normal"])
      let (output, errors) = try test()
      #expect(output.hasPrefix("The model follows the brightness."), "\(output)")
      #expect(output.contains("On “photos”, balanced accuracy is 100 %"), "\(output)")
      #expect(output.contains(/sensitivity \(abnormal\) +1\.000/), "\(output)")
      let line = """
        mine.onnx: assuming outputs in the order abnormal, normal (--classes); ImageNet normalization \
        (--preprocessing); logits for a softmax (--activation)
        """
      #expect(errors.contains(line), "\(errors)")
      #expect(
        try !test("--classes", "abnormal,normal", "--preprocessing", "imagenet", "--activation", "softmax").errors
          .contains("assuming"))
    }

    @Test func `test set of one class gets its accuracy, and no suggestion`() throws {
      try writeDarkAndBright(["abnormal", "normal"])
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "photos/normal"))
      let output = try test("--classes", "abnormal,normal").output
      #expect(output.hasPrefix("On “photos”, which has a single class, accuracy is 100 %"), "\(output)")
    }

    @Test func `swapped classes are suggested, and never applied`() throws {
      try writeDarkAndBright(["wolf", "husky"])
      let output = try test().output
      #expect(output.hasPrefix("The model probably needs --classes wolf,husky: it then gets 100 %"), "\(output)")
      #expect(output.contains(/test_accuracy +0\.000/) && output.contains("--patients none --classes wolf,husky"))
      #expect(try test("--classes", "husky,wolf").output.hasPrefix("The model is worse than guessing"))
    }

    @Test func `size of a network with dynamic axes is stated and checked`() throws {
      try writePhotos(["coarse", "fine"]) { classIndex, _, column in
        Array(repeating: column / (classIndex == 0 ? 8 : 2) % 2 == 0 ? 80 : 180, count: 3)
      }
      try writeNetwork(kernel: kernel([1, 0, 0, -1]), threshold: 0.3, hasDynamicSize: true)
      let (output, errors) = try test()
      #expect(errors.contains("whole images resized to 224 x 224 pixels (--size)"), "\(errors)")
      #expect(output.hasPrefix("The model probably needs --size 32x32: it then gets 100 %"), "\(output)")
      let stretched = try test("--size", "16x32")
      #expect(stretched.output.contains(/test_accuracy +1\.000/) && !stretched.errors.contains("stretched"))
    }

    @Test func `normalization is checked in a test and in a study`() throws {
      try writePhotos(["dark", "light"]) { classIndex, _, _ in Array(repeating: classIndex == 0 ? 55 : 90, count: 3) }
      try writeNetwork(kernel: kernel([1]), threshold: 0.3)
      #expect(try test().output.hasPrefix("The model probably needs --preprocessing unit"))
      let study = """
        {name: mine, model: {onnx: mine.onnx}, trials_per_arm: 1, arms: [{name: plain}],
         experiments: [{name: photos, data: {folder: photos, patients: none}}]}
        """
      try sandbox.write(study, to: "study.yaml")
      let output = try sandbox.succeed("check", "study.yaml").output
      #expect(output.contains("mine.onnx probably needs `preprocessing: unit`: it then gets 100 %"), "\(output)")
      #expect(output.contains("assuming outputs in the order dark, light (`classes`); ImageNet normalization"))
    }

    @Test func `normalization that the first layers suggest is named and checked`() throws {
      try writePhotos(["dark", "light"]) { classIndex, _, _ in Array(repeating: 140 + 80 * classIndex, count: 3) }
      try writeNetwork(kernel: kernel([1]), threshold: 1, center: 0.2)
      let (output, errors) = try test()
      #expect(errors.contains("pixels from 0 to 1 (--preprocessing)"), "\(errors)")
      #expect(output.hasPrefix("The model probably needs --preprocessing imagenet: it then gets 100 %"), "\(output)")
    }

    @Test(arguments: [(70, "caffe"), (1, "{mean: [0.485, 0.456, 0.406], std: [0.229, 0.224, 0.225], channels: bgr}")])
    func `network that takes blue first gets an option that works`(threshold: Int, option: String) throws {
      try writePhotos(["gray", "navy"]) { classIndex, _, _ in [100, 100, 140 + 80 * classIndex] }
      try writeNetwork(kernel: kernel([1]), threshold: Float(threshold))
      let output = try test().output.replacing("'", with: "")
      #expect(output.hasPrefix("The model probably needs --preprocessing \(option): it then gets 100 %"), "\(output)")
      #expect(try test("--preprocessing", option).output.contains("On “photos”, balanced accuracy is 100 %"))
    }

    @Test func `guessed activation is reported even if the first arm sets its loss`() throws {
      try writeNetwork(kernel: kernel([1]), threshold: 0.3)
      try writePhotos(["dark", "light"]) { classIndex, _, _ in Array(repeating: 40 + 100 * classIndex, count: 3) }
      let study = """
        {name: mine, model: {onnx: mine.onnx}, trials_per_arm: 1,
         arms: [{name: stated, classification_loss: normalized_sigmoid_cross_entropy}, {name: guessed}],
         experiments: [{name: photos, data: {folder: photos, patients: none}}]}
        """
      try sandbox.write(study, to: "study.yaml")
      let output = try sandbox.succeed("check", "study.yaml").output
      #expect(output.contains("logits for a softmax (`classification_loss`)"), "\(output)")
    }

    @Test(arguments: ["test", "predict"]) func `slash after a folder is not doubled`(command: String) throws {
      try writeDarkAndBright(["dark", "light"])
      try sandbox.write("no image", to: "photos/dark/text.png")
      let errors = try sandbox.run(command, "mine.onnx", "photos/", "--patients", "none").errors
      #expect(errors.contains("text.png") && !errors.contains("photos//"), "\(errors)")
    }

    @Test func `audit of a folder keeps the dot in its name`() throws {
      try writePhotos(["cat", "dog"]) { classIndex, _, _ in [classIndex == 0 ? 40 : 230, 40, 90] }
      try writeNetwork(kernel: kernel([1]), threshold: 0.2)
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: "photos"), to: sandbox.root.appending(path: "photos.v1"))
      let run = try sandbox.succeed("test", "mine.onnx", "photos.v1", "--patients", "none", "--region", "none")
      #expect(run.output.contains("heatsweep-audit-mine-photos.v1/"), "\(run.output)")
    }

    /// The object is red or not, and the background green or not. The network reads one of the two.
    @Test(arguments: [true, false]) func `audit reports a shortcut only if there is one`(readsBackground: Bool) throws {
      try writePhotos(["cat", "dog"]) { classIndex, row, column in
        Self.isObject(row, column) ? [classIndex == 0 ? 40 : 230, 40, 90] : [40, classIndex == 0 ? 40 : 230, 200]
      }
      try writeNetwork(kernel: kernel(readsBackground ? [0, 1] : [1]), threshold: readsBackground ? 0.7 : 0.2)
      let run = try sandbox.succeed(
        "test", "mine.onnx", ".", "--images", "photos/{label}/{name}.png", "--masks", "masks/{label}/{name}.png",
        "--patients", "none")
      let path = try #require(run.output.firstMatch(of: /report: (.*)/)).1
      let page = try String(contentsOf: sandbox.root.appending(path: String(path)), encoding: .utf8)
      let title = try #require(page.firstMatch(of: /<h1>(.*?)<\/h1>/)).1
      #expect(title.hasPrefix("The model relies on the background") == readsBackground, "\(title)")
      #expect(run.output.contains("is not shown to rely") != readsBackground, "\(run.output)")
      let sections = page.matches(of: /<section id="(\w+)"/).map { String($0.1) }
      #expect(sections == ["cues", "confusion", "heatmaps", "swap", "notes", "next"])
      #expect(page.contains(readsBackground ? "with masks of what matters" : "if they show an artifact"))
      #expect(page.contains("The search for concepts (which needs DINOv2) has not run."))
    }
  }
}
