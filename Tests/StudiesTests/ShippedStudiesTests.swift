import Attribution
import Documents
import Foundation
import Images
import Mitigations
import Networks
import Randomness
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialTestKit

/// The study files of the repository.
@Suite struct ShippedStudiesTests {
  let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    .deletingLastPathComponent()

  func load(_ name: String) throws -> Study {
    try StudyFile.load(path: root.appendingPathComponent("cluster/studies/\(name).yaml").path).study
  }

  @Test func `default study has the paper's experiments, and matched arms`() throws {
    let study = try load("default")
    #expect(study.experiments.map(\.source.syntheticDataset) == [.corner, .size, .tag])
    #expect(study.trials().count >= 100)
    #expect(study.experiments.allSatisfy { $0.minValidationAccuracy == 0.95 })
    let arms = study.experiments[1].arms
    #expect(arms.map(\.name) == ["baseline", "baseline-mse", "paper", "contrastive"])
    #expect(study.experiments[2].arms == arms.filter { $0.name != "baseline-mse" })
    for (var arm, other) in zip(study.experiments[0].arms, study.experiments[2].arms) {
      arm.settings.targetLayers = []
      #expect(arm == other)
    }
    #expect(
      arms[2].settings.mitigation
        == MitigationSettings(type: .paper, method: .hirescam, targetClass: .trueClass, weight: 1))
    // The arms of a pair differ only in the heatmap loss.
    for (arm, reference) in [(3, 0), (2, 1)] {
      var matched = arms[arm]
      matched.name = arms[reference].name
      matched.settings.mitigation = nil
      #expect(matched == arms[reference])
    }
    #expect(study.comparisons.first?.metric == Metric(.accuracyMarkerSwapped))
    #expect(try study.published.count == 3 && study.published == parse("paper").published)
  }

  @Test func `quick study asks the question of the default study`() throws {
    let study = try load("quick")
    let whole = try load("default")
    #expect(study.question == whole.question && study.trials().count == 18)
    #expect(study.experiments[0].arms == whole.experiments[0].arms)
    var comparison = whole.comparisons[0]
    comparison.experiment = nil
    #expect(study.comparisons == [comparison])
  }

  @Test func `each study has a question`() throws {
    let folder = root.appendingPathComponent("cluster/studies")
    let files = try FileManager.default.contentsOfDirectory(at: folder, includingPropertiesForKeys: nil)
      .filter { $0.pathExtension == "yaml" }
    #expect(files.count >= 7)
    for file in files {
      let question = try StudyFile(path: file.path).root.node.fields?.first { $0.name.text == "question" }
      #expect(question?.value.text?.hasSuffix("?") == true, "\(file.lastPathComponent)")
    }
  }

  @Test func `arms are named after their mitigation`() throws {
    let folder = root.appending(path: "cluster/studies")
    let files = try FileManager.default.contentsOfDirectory(at: folder, includingPropertiesForKeys: nil)
    var texts = try files.filter { $0.pathExtension == "yaml" }.map { try String(contentsOf: $0, encoding: .utf8) }
    texts += try DocumentationPage.all().flatMap { $0.code(in: "yaml") }.filter { $0.lines.contains("experiments:") }
      .map(\.text)
    func field(_ name: String, of node: YAMLNode?) -> YAMLNode? { node?.fields?.first { $0.name.text == name }?.value }
    var count = 0
    for text in texts {
      let experiments = field("experiments", of: try StudyFile(text: text, name: "study.yaml").root.node)?.list ?? []
      for arm in experiments.flatMap({ field("arms", of: $0)?.list ?? [] }) {
        let mitigation = field("mitigation", of: arm).map { $0.list?.first ?? $0 }
        let type =
          field("formula", of: mitigation) == nil
          ? (field("type", of: mitigation) ?? mitigation)?.text ?? "baseline" : "formula"
        let name = try #require(field("name", of: arm)?.text)
        #expect(name.hasPrefix(type) || type == "recommended", "\(name)")
        count += 1
      }
    }
    #expect(count > 20)
  }

  /// Parses a study whose weights are not in the repository.
  func parse(_ name: String) throws -> Study {
    let url = root.appendingPathComponent("cluster/studies/\(name).yaml")
    let study = try StudyFile.parse(text: String(contentsOf: url, encoding: .utf8), name: name)
    #expect(study.name == name)
    #expect(study.experiments.map(\.source.syntheticDataset) == [.size, .tag])
    for experiment in study.experiments {
      #expect(experiment.arms[0].settings.model == .vgg16)
      #expect(experiment.arms[0].settings.weights?.title == "vgg16.tv_in1k")
      #expect(experiment.images == ImageCounts(training: 10_000, validation: 3000, test: 300))
      #expect(experiment.minValidationAccuracy == 0.95)
      #expect(experiment.arms.allSatisfy { $0.settings.optimizer == .adam })
    }
    return study
  }

  @Test func `paper study has the author's configuration`() throws {
    let study = try parse("paper")
    #expect(study.experiments.map(\.trialsPerArm) == [34, 29])
    for experiment in study.experiments {
      var expected = [
        Arm(
          name: "baseline", classificationLoss: .normalizedSigmoidCrossEntropy, trainableLayers: .head,
          optimizer: .adam,
          learningRate: 0, epochs: 6, batchSize: 1
        ).sampling(learningRates: 5e-6...1e-3, by: .bayesian),
        Arm(
          name: "paper", classificationLoss: .meanSquaredError,
          mitigations: [MitigationSettings(type: .paper, method: .hirescam, targetClass: .predictedClass, weight: 1)],
          trainableLayers: .all, optimizer: .adam, learningRate: 0, epochs: 2, batchSize: 1
        ).sampling(learningRates: 5e-7...5e-5, by: .bayesian),
      ]
      for index in expected.indices {
        expected[index].settings.model = .vgg16
        expected[index].settings.weights = experiment.arms[0].settings.weights
        expected[index].settings.inputNormalization = InputNormalization(mean: [0.5], standardDeviation: [0.5])
      }
      #expect(experiment.arms == expected)
    }
  }

  /// The published figures belong to these rates.
  @Test func `default study keeps its learning rates`() throws {
    let text = try String(contentsOf: root.appendingPathComponent("cluster/studies/default.yaml"), encoding: .utf8)
    let rates = try StudyFile.parse(text: text, name: "default").trials().prefix(2).map(\.settings.learningRate)
    #expect(rates == [0.0012010560074962049, 0.0012105941390563664])
  }

  @Test func `paper study measures and compares what the paper does`() throws {
    let study = try parse("paper")
    let planned = study.plannedComparisons.map { [$0.experiment, $0.metric.name, $0.reference, $0.arm] }
    #expect(planned == study.published.map { [$0.experiment, $0.metric.name, $0.reference.arm, $0.treatment.arm] })
    for experiment in study.experiments {
      #expect(experiment.evaluation.methods == [.hirescam] && experiment.evaluates(.testAccuracy))
      #expect(!experiment.evaluates(.robustAccuracy) && !experiment.evaluates(Metric(.accuracyMarkerSwapped)))
    }
  }

  @Test func `replication is the paper study with fewer images and models`() throws {
    let text = try String(contentsOf: root.appending(path: "cluster/studies/replication.yaml"), encoding: .utf8)
    let study = try StudyFile.parse(text: text, name: "replication")
    let paper = try parse("paper")
    var experiments = paper.experiments
    for index in experiments.indices {
      experiments[index].images = ImageCounts(training: 600, validation: 200, test: 300)
      experiments[index].trialsPerArm = 10
    }
    #expect(study.experiments == experiments && study.question == paper.question)
    #expect(study.comparisons == paper.comparisons && study.published == paper.published)
  }

  @Test func `arms of the matched study differ only in their losses`() throws {
    for experiment in try parse("paper-matched").experiments {
      #expect(experiment.arms.map(\.name) == ["baseline", "baseline-mse", "paper", "energy"])
      #expect(
        experiment.arms.map(\.settings.classificationLoss) == [
          .crossEntropy, .meanSquaredError, .meanSquaredError, .meanSquaredError,
        ])
      #expect(experiment.arms.map(\.settings.mitigation?.type) == [nil, nil, .paper, .energy])
      for var arm in experiment.arms {
        arm.name = "baseline"
        arm.settings.classificationLoss = .crossEntropy
        arm.settings.mitigation = nil
        arm.settings.recommendation = []
        #expect(arm == experiment.arms[0])
        #expect(arm.settings.trainableLayers == .all)
      }
    }
  }

  @Test func `arms of the markers study differ only in their losses`() throws {
    for experiment in try load("markers").experiments {
      for var arm in experiment.arms {
        #expect(arm.isMatched(with: experiment.arms[0]))
        arm.name = "baseline"
        arm.settings.mitigation = nil
        arm.settings.recommendation = []
        #expect(arm == experiment.arms[0])
      }
    }
  }

  @Test func `default study omits no planned comparison`() throws {
    let study = try load("default")
    let named = study.comparisons.reduce(0) { sum, comparison in
      sum
        + study.experiments.count { experiment in
          (comparison.experiment ?? experiment.name) == experiment.name
            && [comparison.reference, comparison.arm].allSatisfy { name in experiment.arms.contains { $0.name == name }
            }
        }
    }
    #expect(study.plannedComparisons.count == named && named == 11)
  }

  @Test(arguments: MaskKind.allCases) func `each kind of mask can be named`(kind: MaskKind) throws {
    let text = StudySamples.valid(replacing: "weight: 0.5", by: "mask: \(kind.rawValue)")
    #expect(
      try StudyFile.parse(text: text, name: "study.yaml").experiments[0].arms[1].settings.mitigation?.mask == kind)
  }

  @Test func `all methods are those for all networks`() throws {
    let evaluation = "evaluation: {methods: all, slow_method_images: 1}"
    let text = StudySamples.valid(replacing: "seed: 7", by: "seed: 7\n\(evaluation)")
    let study = try StudyFile.parse(text: text, name: "study.yaml")
    #expect(study.experiments[0].evaluation.methods == AttributionMethodKind.forAllNetworks)
  }

  @Test func `weights study searches weight and learning rate`() throws {
    let trials = try load("weights").trials()
    #expect(trials.count == 80)
    #expect(Set(trials.compactMap(\.settings.mitigation?.weight)).count == 40)
    #expect(trials.allSatisfy { $0.rejectionReason == nil })
  }

  @Test func `losses have their default weights`() throws {
    // The sample trains all layers, which a loss for linear probes does not.
    for kind in MitigationKind.allCases where kind.addsLossTerm && kind != .camVariance {
      let text = StudySamples.valid(replacing: "type: energy, weight: 0.5", by: "type: \(kind.rawValue)")
      let arm = try StudyFile.parse(text: text, name: "study.yaml").experiments[0].arms[1]
      #expect(arm.settings.mitigation?.weight == kind.defaultWeight)
    }
  }

  @Test func `examples in the documentation are valid studies`() throws {
    var count = 0
    for page in try DocumentationPage.all() {
      for block in page.code(in: "yaml") where block.lines.contains("experiments:") {
        // Without its images, only the outline of a study can be read.
        _ = try StudyFile(text: block.text, name: page.path)
        guard !block.text.contains("data:") else { continue }
        #expect(try !StudyFile.parse(text: block.text, name: page.path).trials().isEmpty)
        count += 1
      }
    }
    #expect(count >= 3)
  }

  @Test func `examples of searches are valid for images with a scanner`() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    defer { try? FileManager.default.removeItem(at: directory) }
    var random = RandomGenerator(seed: 1)
    var table = "image,label,scanner\n"
    for number in 0..<200 {
      let label = ["benign", "malignant"][number % 2]
      let file = directory.appending(path: "lesions/\(label)/\(number).png")
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      let pixels = (0..<1024).map { _ in UInt8(random.uniform(below: 256)) }
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
      table += "\(label)/\(number).png,\(label),\(number % 3 == 0 ? "old" : "new")\n"
    }
    try Data(table.utf8).write(to: directory.appending(path: "lesions/images.csv"))
    let examples = try DocumentationPage(named: "searching").code(in: "yaml").filter { $0.text.contains("data:") }
    #expect(examples.count == 2)
    for example in examples {
      #expect(try StudyFile.parse(text: example.text, name: "study.yaml", directory: directory).trials().count > 20)
    }
  }
}
