import Application
import Attribution
import Cluster
import Coordination
import Dashboard
import DatasetSources
import Datasets
import Files
import Foundation
import Images
import ModelExchange
import Models
import Networks
import Report
import Studies
import StudyRuns
import SwiftProtobuf
import TestKit
import Testing
import TrialResults

extension EndToEndTests {
  /// No result or file from a worker, and no file of a model, ends the process that reads and uses it.
  @Suite struct HostileFileTests {
    private static let layers = ["conv 3x3x4 stride 2", "pool", "conv 3x3x8", "global average", "dense 2"]

    /// The two models together have every part that a model can have.
    private static let study = """
      name: hostile
      trials_per_arm: 1
      min_validation_accuracy: 0
      model: {layers: [\(layers.joined(separator: ", "))]}
      weights: start.safetensors
      trainable_layers: head
      evaluation: {methods: [hirescam]}
      experiments:
        - name: scans
          data: {table: scans/images.csv}
          arms: [{name: pooled, mitigation: cam_variance}, {name: regions, mitigation: recommended}]

      """

    private let sandbox: StudySandbox
    private let results: StudyDirectory
    private let pooled: TrialRecord
    private let regions: TrialRecord

    /// Four new images of two patients, as a folder with a table and as the models see them.
    private let newFolder: String

    private let newImages: ImageDataset

    init() throws {
      sandbox = try StudySandbox()
      let side = GeneratedScans.side
      try GeneratedScans(hasViews: true).write(0..<24, to: sandbox.root.appending(path: "scans"))
      try GeneratedScans(hasViews: true).write(100..<102, to: sandbox.root.appending(path: "new"))
      try Network.sequential("layers", inputShape: [side, side, 1], layers: Self.layers).initialParameters(seed: 3)
        .safetensors().write(to: sandbox.root.appending(path: "start.safetensors"))
      try sandbox.write(Self.study, to: "hostile.yaml")
      try sandbox.succeed("run", "hostile.yaml", "--output", "output", "--workers", "1", "--device", "cpu")
      results = try StudyDirectory(sandbox.output)
      pooled = try results.trainedTrial("scans-pooled-00")
      regions = try results.trainedTrial("scans-regions-00")
      newFolder = sandbox.root.appending(path: "new").path
      newImages = try Self.images(in: newFolder, for: regions.trial.experiment.source.preprocessing)
    }

    /// One test, so that the study is trained once.
    @Test func `readers survive any field of results, examples, weights and exported models`() throws {
      try fuzzResult()
      try fuzzExamples()
      try fuzzWeights()
      try fuzzExportedModel()
      try fuzzONNXModel()
      try fuzzExternalTest()
      try fuzzStoredRecords()
    }

    private func expectBothOutcomes(_ fuzzer: FieldFuzzer, sourceLocation: SourceLocation = #_sourceLocation) {
      #expect(fuzzer.counts.accepted > 0 && fuzzer.counts.refused > 10, sourceLocation: sourceLocation)
    }

    private static func report(_ payload: Data, files: [String] = []) -> ResultReport {
      let outputFiles = files.map { TrialFile.outputFile($0, digest: String(repeating: "a", count: 64), size: 1) }
      return ResultReport(
        attempt: TrialAttempt(trialNumber: 0, number: 1), requestNumber: 1, digest: "d", kind: .done,
        outputFiles: outputFiles, payload: payload)
    }

    // MARK: What workers send

    /// An accepted result is shown on the live page and in TensorBoard, and reported.
    private func fuzzResult() throws {
      var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: "")
      try StudyRun(resuming: sandbox.output).configure(&options)
      _ = try options.workload.begin()
      let datasets = try JSONDecoder().decode(
        [DatasetRecord].self, from: Data(contentsOf: sandbox.file("datasets.json")))
      let metrics = results.study.dashboardMetrics(of: regions.trial.experiment)
      let eventFiles = try TensorBoardWriter(of: results) { _ in }
      var stored = results.stored.trials[regions.trial.number]
      var fuzzer = FieldFuzzer("a result")
      try fuzzer.fuzz(json: #require(stored.result), of: #require(regions.result)) { json in
        var report = Self.report(json, files: TrialResult.fileNames)
        report.attempt.trialNumber = stored.number
        if let reason = options.workload.rejectionReason(of: report, files: nil) { throw HeatsweepError(reason) }
        stored.result = json
        let record = try #require(results.record(of: stored))
        // An error here would let the study fail without a report.
        #expect(throws: Never.self, "\(String(decoding: json, as: UTF8.self))") {
          _ = record.dashboardRow(stored, metrics: metrics, in: OutcomeTable([record]))
          try eventFiles.write(record)
          try FileManager.default.removeItem(at: sandbox.file("tensorboard/\(stored.id)"))
          let studyReport = StudyReport(
            study: results.study, studyText: "", records: [pooled, record],
            datasets: datasets, versions: .current)
          _ = try studyReport.html()
          _ = try studyReport.write(to: sandbox.root, format: .json)
        }
      }
      expectBothOutcomes(fuzzer)
    }

    private func fuzzExamples() throws {
      let file = sandbox.file("models/\(regions.trial.id)/\(TrialExamples.fileName)")
      let original = try Data(contentsOf: file)
      var fuzzer = FieldFuzzer(TrialExamples.fileName)
      try fuzzer.fuzz(json: original) { json in
        try json.write(to: file)
        _ = try TrialExamples(contentsOf: file, of: regions.trial)
        #expect(throws: Never.self) {
          _ = try ClassHeatmap.all(of: regions, in: OutputEntry.models.url(in: results.url))
          _ = try results.writeReport()
        }
      }
      try original.write(to: file)
      expectBothOutcomes(fuzzer)
    }

    /// Accepted weights are applied to images, and exported together with honest ones.
    private func fuzzWeights() throws {
      let honest = try results.pipeline(of: [pooled])
      let file = sandbox.root.appending(path: TrialResult.weightsFileName)
      var other = try Safetensors(contentsOf: results.weightsFile(of: pooled.trial))
      other.metadata = other.metadata.mapValues { $0.replacing(#"{"relu":{}}"#, with: #"{"sigmoid":{}}"#) }
      try other.write(to: file)
      #expect(pooled.trial.rejectionReason(ofWeightsAt: file)?.contains("not a model of the trial") == true)
      var fuzzer = FieldFuzzer("the weights of a trial")
      try fuzzer.fuzz(safetensors: Data(contentsOf: results.weightsFile(of: pooled.trial)), of: honest) { data in
        try data.write(to: file)
        let model = try pooled.trial.model(contentsOf: file)
        let pipeline = Pipeline(preprocessing: honest.preprocessing, models: [model] + honest.models)
        try predict(newImages, with: pipeline)
        _ = try pipeline.onnxFile(metadata: [:])
      }
      expectBothOutcomes(fuzzer)
    }

    private func fuzzExternalTest() throws {
      let dataset = ExternalDataset(path: newFolder)
      let datasets = DatasetStore()
      var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: "")
      var chunks: [[ChunkPredictions]] = []

      func test(by executor: @escaping ExternalTestJob.Executor) throws {
        try results.test(on: dataset, datasets: datasets, warn: { _ in }, executor: executor)
      }

      try test { works in
        options.workload = try ExternalTestWorkload(works, of: results)
        chunks = try works[0].predictions { _ in }
        return [chunks]
      }
      var fuzzer = FieldFuzzer("the result of an external test")
      try fuzzer.fuzz(json: JSONEncoder().encode(chunks[0]), of: chunks[0]) { json in
        if let reason = options.workload.rejectionReason(of: Self.report(json), files: nil) {
          throw HeatsweepError(reason)
        }
        chunks[0] = try JSONDecoder().decode([ChunkPredictions].self, from: json)
        #expect(throws: Never.self) {
          try test { _ in [chunks] }
          _ = try results.writeReport(format: .json)
        }
      }
      expectBothOutcomes(fuzzer)
    }

    /// These files may come with another person's directory. The report has a warning if it refuses one.
    private func fuzzStoredRecords() throws {
      try sandbox.succeed("test", "output", newFolder)
      for name in ["datasets.json", "external.json"] {
        let original = try Data(contentsOf: sandbox.file(name))
        var fuzzer = FieldFuzzer(name)
        var acceptedCount = 0
        try fuzzer.fuzz(json: original) { json in
          try json.write(to: sandbox.file(name))
          let isAccepted =
            try name == "datasets.json" ? !results.storedDatasets().isEmpty : !results.externalTests.isEmpty
          guard isAccepted else { throw HeatsweepError("refused") }
          acceptedCount += 1
          if isThorough || acceptedCount.isMultiple(of: 6) { _ = try results.report().html() }
        }
        try original.write(to: sandbox.file(name))
        expectBothOutcomes(fuzzer)
      }
    }

    // MARK: Files of models

    private static func images(in folder: String, for preprocessing: Preprocessing) throws -> ImageDataset {
      let list = try ImageList(paths: ["\(folder)/images.csv"], for: preprocessing)
      return try preprocessing.read(list, allowsMismatch: true).images
    }

    /// Computes what `predict --heatmaps` shows.
    private func predict(_ images: ImageDataset, with pipeline: Pipeline) throws {
      let adjusted = pipeline.withSensitivity(0.9) ?? pipeline
      _ = try adjusted.decisions(for: images) { batch, _, decisions in
        let masks = ImageMasks(try batch.images()[0], image: 0)
        _ = try pipeline.regions(in: batch)?.map(\.area)
        let requests = [AttributionMethodKind.hirescam, .inputGradient].map {
          HeatmapRequest($0, classes: decisions.map(\.classIndex))
        }
        for maps in try pipeline.heatmaps(isThorough ? requests : [requests[0]], for: batch) {
          _ = MaskedHeatmap(maps[0], masks).metrics()
        }
      }
    }

    /// A preprocessing for the study's models with a value in each setting that changes pixels.
    private var elaboratePreprocessing: Preprocessing {
      let trained = regions.trial.experiment.source.preprocessing
      var settings = DatasetSettings(source: .files(.table("images.csv", columns: ["label": "label"])))
      settings.crop = Crop(size: PixelSize(rows: 60, columns: 56))
      settings.maxResolution = 48
      settings.spacing = 1.5
      settings.intensities = .percentiles(low: 0.5, high: 99.5)
      settings.irrelevantBoxes = [PixelBox(left: 1, top: 2, right: 10, bottom: 12)]
      settings.maskValues.relevant = [255]
      settings.maskValues.irrelevantBoxValue = 254
      var format = trained.format
      format.ctWindow = .linear(black: -160.5, white: 240.5)
      format.patients.patterns = [#"{patient,patient\d+}{view}.*"#]
      return Preprocessing(settings, format: format, fingerprint: trained.fingerprint)
    }

    private func fuzzExportedModel() throws {
      let file = sandbox.root.appending(path: "model.\(Pipeline.fileExtension)")
      let models = try results.pipeline(of: [regions]).models
      try Pipeline(preprocessing: elaboratePreprocessing, models: models).write(to: file)
      let original = try Pipeline(contentsOf: file)
      let preprocessing = try JSONEncoder.stable.encode(original.preprocessing)
      let images = try Self.images(in: newFolder, for: original.preprocessing)
      try #require(images.count == 4)
      var fuzzer = FieldFuzzer("an exported model")
      try fuzzer.fuzz(safetensors: Data(contentsOf: file), of: original) { data in
        try data.write(to: file)
        let pipeline = try Pipeline(contentsOf: file)
        guard try JSONEncoder.stable.encode(pipeline.preprocessing) != preprocessing else {
          return try predict(images, with: pipeline)
        }
        // `test` finds its images in another way than `predict`.
        _ = try? ImageList(ExternalDataset(path: newFolder), for: pipeline.preprocessing)
        try predict(Self.images(in: newFolder, for: pipeline.preprocessing), with: pipeline)
      }
      expectBothOutcomes(fuzzer)
    }

    /// The JSON form of the file's protocol buffer has all its fields.
    private func fuzzONNXModel() throws {
      let pooling = try results.pipeline(of: [regions]).models[0].branches[0].network
      let classes = regions.trial.experiment.source.format.classes
      let file = try PlainONNXFile(pooling.network, pooling.parameters, classNames: classes)
      let message = try Onnx_ModelProto(serializedBytes: file.encoded())
      var fuzzer = FieldFuzzer("an ONNX model")
      try fuzzer.fuzz(json: message.jsonUTF8Data()) { json in
        let data = try Onnx_ModelProto(jsonUTF8Data: json).serializedData()
        let pipeline = try ThirdPartyNetwork(data, name: "model.onnx", options: InferenceSettings.Options()).pipeline()
        try predict(Self.images(in: newFolder, for: pipeline.preprocessing), with: pipeline)
      }
      expectBothOutcomes(fuzzer)
    }
  }
}
