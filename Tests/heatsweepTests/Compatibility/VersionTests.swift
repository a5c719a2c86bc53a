import Cluster
import Documents
import Foundation
import Models
import Networks
import Studies
import TestKit
import Testing

extension EndToEndTests {
  /// Notices changes that need a new `TrainingVersion`, or a migration in `StoreFormat`.
  ///
  /// The names of the stored files contain the versions. After a version is raised, its files are missing: these tests
  /// then write them, and fail once. Commit them, and delete those of the old version.
  @Suite struct VersionTests {
    private static let golden = repositoryRoot.appending(path: "Tests/heatsweepTests/Golden/versions")
    private static let layers = [
      "conv 3x3x8", "pool", "conv 3x3x8", "pool", "conv 3x3x16", "pool", "global average", "dense 2",
    ]

    /// Few steps, so that training does not amplify the differences in rounding between CPUs.
    private static let study = """
      name: formats
      trials_per_arm: 1
      experiments:
        - name: hearts
          scenario: tag
          images: {training: 16, validation: 8, test: 8}
          epochs: 1
          batch_size: 8
          arms:
            - name: plain
            - {name: paper, classification_loss: mse, mitigation: paper}
            - {name: contrastive, last_layer_init: uniform, mitigation: contrastive}
            - {name: reasons, mitigation: right_reasons}
            - {name: exchange, mitigation: background_exchange}
            - name: sampled
              optimizer: sgd
              lr_schedule: constant
              last_layer_init: uniform
              sampler: sobol
              learning_rate: {low: 0.001, high: 0.01}
              batch_size: {low: 4, high: 16}
              augmentation: {flip: horizontal, rotation: 10}
        - name: scans
          data: {table: scans/images.csv, split: {folds: 4}}
          model: {layers: [\(layers.joined(separator: ", "))]}
          weights: start.safetensors
          trainable_layers: head
          arms: [{name: solved}, {name: recommended, mitigation: recommended}]

      """

    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
    }

    private func runStudy() throws {
      try GeneratedScans(hasViews: true).write(0..<24, to: sandbox.root.appending(path: "scans"))
      let side = GeneratedScans.side
      try Network.sequential("layers", inputShape: [side, side, 1], layers: Self.layers).initialParameters(seed: 3)
        .safetensors().write(to: sandbox.root.appending(path: "start.safetensors"))
      try sandbox.write(Self.study, to: "formats.yaml")
      try sandbox.succeed("run", "formats.yaml", "--output", "output")
    }

    @Test func `study gives the results of its training version, and stores the keys of its storage version`() throws {
      try runStudy()
      // Unlike accuracies, these numbers change only a little with the rounding.
      let columns = ["learning_rate", "validation_loss", "test_loss", "hirescam_inside", "region_dice"]
      let results = try numbers(in: "output/results.csv", key: "trial_id", columns: columns)
      let expected = try storedValue("training-\(TrainingVersion.current).json", orWriting: results)
      #expect(Set(results.keys) == Set(expected.keys))
      for (name, value) in expected {
        let difference = abs((results[name] ?? .nan) - value)
        #expect(difference <= 0.01 * max(abs(value), 0.1), "\(name): raise TrainingVersion, if this is intended")
      }

      let stored = try StoredStudy(directory: sandbox.output)
      let trials = try stored.trials.flatMap { [$0.plan.payload, try #require($0.result)] }
      let keys = try ([stored.sweep.resolvedStudy, stored.sweep.analysisPlan] + trials).flatMap { data in
        Self.keys(in: try JSONSerialization.jsonObject(with: data))
      }
      let sortedKeys = Set(keys).sorted()
      let expectedKeys = try storedValue("storage-\(StoreFormat.current.version).json", orWriting: sortedKeys)
      #expect(Set(keys).symmetricDifference(expectedKeys) == [], "add a migration, if this is intended")
    }

    @Test func `model of an unknown format is refused`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let name = "model.heatsweep"
      try sandbox.succeed("export", "output", "--trial", "0", "--output", name)
      let file = sandbox.root.appending(path: name)
      // The version is the first text after its key.
      var bytes = try Data(contentsOf: file)
      let key = try #require(bytes.firstRange(of: Data(ModelFormat.key.utf8)))
      let version = try #require(bytes[key.upperBound...].firstRange(of: Data("\(ModelFormat.version)".utf8)))
      let messages = [999: "is from a newer heatsweep (model format 999)", 101: "is not a model of heatsweep 3.0"]
      for (number, message) in messages {
        bytes.replaceSubrange(version, with: "\(number)".utf8)
        try bytes.write(to: file)
        try expectSingleLineError(try sandbox.start(["predict", name, "."]), ["\(name): \(message)"])
      }
    }

    /// Returns the numbers in some columns of a table, by the key of their row and their column.
    private func numbers(in table: String, key: String, columns: [String]) throws -> [String: Double] {
      var numbers: [String: Double] = [:]
      for row in try sandbox.rows(table) {
        for column in columns {
          numbers["\(row[key, default: ""]) \(column)"] = row[column].flatMap(Double.init)
        }
      }
      return numbers
    }

    /// Returns the value in a stored file. If the file is missing, writes it and records an issue.
    private func storedValue<Value: Codable>(_ name: String, orWriting value: Value) throws -> Value {
      let file = Self.golden.appending(path: name)
      if !FileManager.default.fileExists(atPath: file.path) {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        try encoder.encode(value).write(to: file)
        Issue.record("wrote \(file.path); commit it")
      }
      return try JSONDecoder().decode(Value.self, from: Data(contentsOf: file))
    }

    private static func keys(in json: Any) -> [String] {
      if let object = json as? [String: Any] { return object.flatMap { [$0.key] + keys(in: $0.value) } }
      return (json as? [Any])?.flatMap(keys(in:)) ?? []
    }
  }
}
