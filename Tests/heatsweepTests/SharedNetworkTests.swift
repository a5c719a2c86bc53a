import Application
import Datasets
import Files
import Foundation
import Images
import Models
import Networks
import Randomness
import Studies
import StudyRuns
import StudyTestKit
import TestKit
import Testing
import Training
import TrialTestKit

private let python = Python.withModules("numpy", "onnx", "onnxruntime", "PIL")

extension EndToEndTests {
  /// Several labels that train one network.
  @Suite struct SharedNetworkTests {
    fileprivate static let labels = ["top", "middle", "bottom"]
    private static let model = "{layers: [conv 3x3x8, pool, conv 3x3x16, pool, global average, dense 2]}"
    fileprivate let sandbox: StudySandbox

    /// Each label is a square with a pattern of its own, in a band of rows. `bottom` is missing for half of the
    /// images, all of which show it: read as negative, they would teach the opposite.
    init() throws {
      sandbox = try StudySandbox()
      try FileManager.default.createDirectory(
        at: sandbox.root.appending(path: "scans/masks"), withIntermediateDirectories: true)
      var random = RandomGenerator(seed: 1)
      var lines = ["image,top,middle,bottom"]
      for number in 0..<240 {
        var pixels = (0..<1024).map { _ in UInt8(110 + random.uniform(below: 36)) }
        var cells = ["\(number).png"]
        for (band, label) in Self.labels.enumerated() {
          let isMissing = band == 2 && number.isMultiple(of: 2)
          let isPresent = isMissing || random.uniform() < 0.5
          cells.append(isMissing ? "n/a" : isPresent ? "1" : "0")
          guard isPresent else { continue }
          let left = 2 + random.uniform(below: 20)
          let square = pixels.indices.filter {
            (10 * band + 2..<10 * band + 10) ~= $0 / 32 && (left..<left + 8) ~= $0 % 32
          }
          for pixel in square { pixels[pixel] = [255, 0, pixel.isMultiple(of: 2) ? 255 : 0][band] }
          try write(pixels.indices.map { square.contains($0) ? 255 : 0 }, to: "masks/\(label)/\(number).png")
        }
        try write(pixels, to: "\(number).png")
        lines.append(cells.joined(separator: ","))
      }
      try sandbox.write(lines.joined(separator: "\n"), to: "scans/labels.csv")
    }

    private func write(_ pixels: [UInt8], to path: String) throws {
      let file = sandbox.root.appending(path: "scans/\(path)")
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
    }

    fileprivate func writeStudy(labels: String = "all", arms: String = "{name: a}", _ fields: String = "epochs: 12")
      throws
    {
      try sandbox.write(
        """
        name: s
        model: \(Self.model)
        learning_rate: 0.01
        last_layer_init: uniform
        trials_per_arm: 1
        evaluation: {methods: [hirescam], concepts: false, swap_test: never}
        \(fields)
        arms: [\(arms)]
        experiments:
          - name: e
            data:
              root: scans
              images: "{id}.png"
              masks: "masks/{label}/{id}.png"
              table: scans/labels.csv
              columns: {id: image}
              patients: none
              labels: \(labels)
        """, to: "study.yaml")
    }

    fileprivate func run(into output: String = "output") throws {
      try sandbox.succeed("run", "study.yaml", "--workers", "2", "--output", output)
    }

    private func digests(in output: String = "output") throws -> [String: String?] {
      let records = try StudyDirectory(sandbox.root.appending(path: output)).records
      return Dictionary(uniqueKeysWithValues: records.map { ($0.trial.id, $0.result?.modelDigest) })
    }

    /// Returns the number of different first layers among the models of an arm.
    private func networkCount(of arm: String) throws -> Int {
      let directory = try StudyDirectory(sandbox.output)
      let networks = try directory.records.filter { $0.trial.armName == arm }.map(directory.model).map(\.firstNetwork)
      return Set(networks.map { $0.parameters[$0.parameters.names[0]].array }).count
    }

    @Test func `one network learns all labels without the missing ones, and a loss guides the map of each`() throws {
      try writeStudy(
        arms: "{name: a}, {name: guided, mitigation: energy}, {name: own, mitigation: background_exchange, epochs: 1}")
      let check = try sandbox.succeed("check", "study.yaml").output.replacing(/\s+/, with: " ")
      #expect(check.contains("The arm guided of e trains one network for 3 labels."), "\(check)")
      #expect(check.contains("The arm own of e trains a network per label, since `background_exchange`"), "\(check)")
      try run()
      #expect(try ["a", "guided", "own"].map(networkCount) == [1, 1, 3])
      let results = try sandbox.results()
      func value(_ column: String, _ label: String, _ arm: String) -> Double {
        results["e-\(label)-\(arm)-00"]?[column].flatMap(Double.init) ?? .nan
      }
      for label in Self.labels {
        #expect(value("auroc", label, "a") > 0.95 && value("auroc", label, "guided") > 0.95, "\(label)")
        #expect(value("hirescam_inside", label, "guided") > value("hirescam_inside", label, "a"), "\(label)")
      }
      let directory = try StudyDirectory(sandbox.output)
      let shared = directory.records.filter { $0.trial.armName == "a" }
      #expect(shared.allSatisfy { $0.result?.epochs.count == 12 })
      // The model of `bottom` has learned from the images that lack this label, too.
      #expect(Set(try shared.map { try directory.model(of: $0).trainingImages.count }).count == 1)
      for id in ["middle-a", "bottom-a", "middle-guided", "bottom-guided"].map({ "e-\($0)-00" }) {
        let log = sandbox.text("output/logs/trials/\(id).log")
        #expect(log.contains("taking the network of e-") && !log.contains(", loss "), "\(log)")
      }
    }

    @Test(arguments: [
      "epochs: 3\nmitigation: energy\naugmentation: {shift: 0.1}\nclass_weights: {bottom: 3}",
      "epochs: 6\nkeep: best\npatience: 1\nsubset: {images_per_split: 40}\nclass_weights: balanced",
    ])
    func `any label trains the same network, also if it is interrupted`(fields: String) throws {
      try writeStudy(fields)
      try run()
      let expected = try digests()
      let trial = try StudyDirectory(sandbox.output).records[2].trial
      let cache = ImageCache()
      let directory = sandbox.root.appending(path: "alone")
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      var trainer = TrialTrainer(trial: trial, images: try cache.images(for: trial), directory: directory)
      trainer.dataset = try cache.dataset(ofLabelsIn: trial) { _ in nil }
      for steps in [3, 8] {
        trainer.delegate = TestDelegate(cancellingAfter: steps) { Issue.record("\($0)") }
        #expect(throws: CancellationError.self) { try trainer.run() }
      }
      trainer.delegate = TestDelegate(warn: { Issue.record("\($0)") })
      #expect(try trainer.run().modelDigest == expected[trial.id])
    }

    @Test func `killed study resumes to the same weights`() throws {
      try writeStudy("epochs: 40")
      try run(into: "whole")
      let first = try sandbox.start(["run", "study.yaml", "--workers", "2", "--output", "output"])
      try eventually("the network has a checkpoint") { !sandbox.checkpoints("e-top-a-00").isEmpty }
      let workers = WorkerProcess.all(of: first)
      first.signal(SIGKILL)
      for process in workers { kill(process, SIGKILL) }
      #expect(try first.waitForExit() == -SIGKILL)
      for process in workers { try eventually("worker \(process) ends") { WorkerProcess.hasEnded(process) } }
      #expect(!sandbox.checkpoints("e-top-a-00").isEmpty)
      try run()
      #expect(try digests() == digests(in: "whole") && sandbox.results()["e-top-a-00"]?["attempts"] == "2")
    }

    /// Returns the probabilities of the labels for one image, and the predicted labels.
    fileprivate func prediction(by model: String...) throws -> (probabilities: [Double], labels: Set<String>) {
      try sandbox.succeed(["predict"] + model + ["scans/7.png", "--output", "p.csv"])
      let row = try sandbox.rows("p.csv")[0]
      let probabilities = try Self.labels.map { try #require(row["probability_\($0)"].flatMap(Double.init)) }
      return (probabilities, Set(row["predicted", default: ""].split(separator: "|").map(String.init)))
    }

    /// Returns the number of times that a batch runs the layers before the heads.
    private func passCount(of pipelines: [Pipeline]) -> Int {
      let networks = pipelines.map(\.models[0].firstNetwork)
      return networks.indices.count { index in
        !networks[..<index].contains { $0.sharesOutput(of: $0.headInputIndex, with: networks[index]) }
      }
    }

    @Test(arguments: [("{name: a}", 1), ("{name: a, mitigation: background_exchange}", 3)])
    func `study, its folder and its one file predict the same, with a pass per network`(arm: String, count: Int) throws
    {
      try writeStudy(arms: arm, "epochs: 1")
      try run()
      let study = try StudyDirectory(sandbox.output)
      let trained = try study.deployedPipelines(of: study.ensembles(experiment: nil, arm: "a"))
      #expect(passCount(of: trained) == count)
      let expected = try prediction(by: "output", "--arm", "a")
      for path in ["models", "all.heatsweep"] {
        try sandbox.succeed("export", "output", "--arm", "a", "--format", "heatsweep", "--output", path)
        let found = try prediction(by: path)
        #expect(Set(found.probabilities).count == 3 && found == expected)
        let source = try ModelSource(path: sandbox.root.appending(path: path).path, options: .init()) { nil }
        guard case .files(let files) = source else { throw HeatsweepError("\(path) is read as a study") }
        #expect(passCount(of: files.map(\.pipeline)) == count)
        #expect(files.allSatisfy { $0.pipeline.trainingImages.count == 0 && $0.pipeline.trainingImages.isIncomplete })
      }
      let file = sandbox.root.appending(path: "all.heatsweep")
      let kernels = try Safetensors(contentsOf: file).tensors.filter { $0.tensor.shape == [3, 3, 1, 8] }
      #expect(kernels.count == count)
      let hashes = try PrivateHashes.read(for: file) { try sha256(Data(contentsOf: file)) }
      #expect(hashes == ImageHashes(unionOf: trained.map(\.trainingImages)))
      let error = #expect(throws: WeightsError.self) { try Pipeline(contentsOf: file) }
      #expect(error?.description.contains("found those of 3 labels; export one with --experiment") == true)
      try [trained[0], trained[0]].write(to: file)
      let twice = try sandbox.start(["predict", "all.heatsweep", "scans/7.png"])
      #expect(try twice.waitForExit() != 0 && twice.errors.contains("expected one model for each label"))
    }

    private func trains(_ id: String) -> Bool {
      !sandbox.text("output/logs/trials/\(id).log").contains("taking the network of")
    }

    @Test func `network is trained again if all its labels are retried`() throws {
      try writeStudy("epochs: 1")
      try run()
      let ids = Self.labels.map { "e-\($0)-a-00" }
      try sandbox.succeed(["run", "output", "--workers", "2"] + ids.flatMap { ["--retry", $0] })
      #expect(ids.map(trains) == [true, false, false])
    }

    @Test func `estimate of the cache has the features of each network once`() throws {
      try writeStudy()
      let text = sandbox.text("study.yaml").replacing("trials_per_arm: 1", with: "trials_per_arm: 3")
      try sandbox.write(text + "\n      split: {folds: 3}\n", to: "study.yaml")
      let study = try StudyFile.load(path: sandbox.root.appending(path: "study.yaml").path).study
      // Three networks have 240 images each.
      let bytesPerImage = study.estimatedCacheUsage(like: study.trials()).features / 720
      #expect(bytesPerImage == Double(4 * study.trials()[0].network.featureShape.count))
    }

    @Test func `copies of an image count as images`() throws {
      let lines = sandbox.text("scans/labels.csv").split(separator: "\n")
      for number in 0..<240 {
        try FileManager.default.copyItem(
          at: sandbox.root.appending(path: "scans/\(number).png"),
          to: sandbox.root.appending(path: "scans/c\(number).png"))
      }
      try sandbox.write((lines + lines.dropFirst().map { "c\($0)" }).joined(separator: "\n"), to: "scans/labels.csv")
      try writeStudy("epochs: 8")
      try sandbox.write(sandbox.text("study.yaml").replacing(/\ +masks: .*\n/, with: ""), to: "study.yaml")
      try run()
      let accuracies = try StudyDirectory(sandbox.output).records.map { $0.result?.epochs.last?.trainingAccuracy ?? 0 }
      #expect(accuracies.count == 3 && accuracies.allSatisfy { $0 > 0.9 }, "\(accuracies)")
    }

    @Test func `label that is added later gets a network of its own, and changes no result`() throws {
      try writeStudy(labels: "[top, bottom]", "epochs: 1")
      try run()
      let before = try digests()
      try writeStudy(labels: "[top, bottom, middle]", "epochs: 1")
      try run()
      #expect(try digests().filter { before[$0.key] != nil } == before && networkCount(of: "a") == 2)
    }

    @Test func `study that has begun with a network per label goes on so`() throws {
      try writeStudy()
      let file = try StudyFile(path: sandbox.root.appending(path: "study.yaml").path)
      let fresh = try file.resolved(with: DatasetStore())
      var json = String(decoding: try JSONEncoder.stable.encode(fresh), as: UTF8.self)
      json = json.replacing(#""labelSet":{"group":"#, with: #""labelSet":{"unknown":"#)
      let trials = try file.resolved(
        with: DatasetStore(), continuing: JSONDecoder().decode(Study.self, from: Data(json.utf8))
      ).trials()
      #expect(Set(fresh.trials().map(\.seed)).count == 1 && fresh.trials().allSatisfy { $0.sharedLabelIndex != nil })
      #expect(Set(trials.map(\.seed)).count == 3 && trials.allSatisfy { $0.sharedLabelIndex == nil })
    }

    @Test func `labels of a search share each network, and prune and choose on their own`() throws {
      try writeStudy(
        arms: "{name: a, weight_decay: {low: 0.001, high: 1}, pruner: asha, sampler: sobol}",
        "epochs: 4\nfinal_trials: 1")
      try sandbox.write(
        sandbox.text("study.yaml").replacing("trials_per_arm: 1", with: "trials_per_arm: 5"), to: "study.yaml")
      try run()
      let records = try StudyDirectory(sandbox.output).records
      #expect(records.count == 18 && records.allSatisfy { [.done, .pruned].contains($0.state) })
      #expect(records.count(where: \.trial.isFinal) == 3)
      let finished = records.filter { $0.state == .done && !$0.trial.isFinal }
      try #require(finished.count > Set(finished.map(\.trial.replicate)).count)
      #expect(finished.count { trains($0.trial.id) } == Set(finished.map(\.trial.replicate)).count)
    }
  }

  @Suite(.integration(if: python != nil, "needs Python with numpy, onnx, onnxruntime and Pillow"))
  struct SharedNetworkExportTests {
    @Test func `one ONNX file has the layers once, and predicts all labels as the study does`() throws {
      struct Output: Decodable {
        let probabilities: [Double]
        let labels: Set<String>
        let convolutions: Int
      }
      let tests = try SharedNetworkTests()
      let sandbox = tests.sandbox
      try tests.writeStudy("epochs: 4")
      try tests.run()
      try sandbox.succeed("export", "output", "--output", "all.onnx")
      let script = """
        import json, numpy, onnx, onnxruntime
        from PIL import Image
        onnx.checker.check_model("all.onnx", full_check=True)
        session = onnxruntime.InferenceSession("all.onnx")
        labels = json.loads(session.get_modelmeta().custom_metadata_map["labels"])
        probabilities, predicted = session.run(None, {"image": numpy.atleast_3d(Image.open("scans/7.png"))})
        print(json.dumps({
            "probabilities": [float(probabilities[labels.index(name)]) for name in \(SharedNetworkTests.labels)],
            "labels": [name for name, flag in zip(labels, predicted) if flag],
            "convolutions": sum(node.op_type == "Conv" for node in onnx.load("all.onnx").graph.node)}))
        """
      let outcome = try #require(python).run(["-c", script], in: sandbox.root)
      try #require(outcome.status == 0, "\(outcome.errors)")
      let (found, expected) = try (outcome.decoded(as: Output.self), tests.prediction(by: "output"))
      #expect(zip(found.probabilities, expected.probabilities).allSatisfy { abs($0 - $1) < 1e-3 })
      #expect(found.labels == expected.labels && found.convolutions == 2)
    }
  }
}
