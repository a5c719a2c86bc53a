import Datasets
import Files
import Foundation
import Images
import Models
import Studies
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// A model of heatsweep knows its training images, in whichever file it comes back.
  @Suite struct TrainedFurtherTests {
    private static let layers = "model: {layers: [conv 3x3x4, conv 3x3x4, global average, dense 2]}"

    private let sandbox: StudySandbox

    /// Writes the folders `old` and `new` with other images, and `renamed` with those of `old`.
    init() throws {
      sandbox = try StudySandbox()
      let root = sandbox.root
      let rows = try GeneratedScans().write(0..<20, to: root.appending(path: "old"), hasMasks: false)
      try GeneratedScans().write(20..<40, to: root.appending(path: "new"), hasMasks: false)
      for (number, row) in rows.reversed().enumerated() {
        let folder = root.appending(path: "renamed/\(row[1])")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        try FileManager.default.copyItem(
          at: root.appending(path: "old/\(row[0])"), to: folder.appending(path: "\(100 + number).png"))
      }
    }

    /// Writes a study and runs a command on it.
    /// - Returns: all that it prints, without line breaks within sentences.
    private func text(of command: String, _ name: String, start: String, data: String) throws -> String {
      try sandbox.write(
        """
        name: \(name)
        \(start)
        epochs: 1
        trials_per_arm: 1
        evaluation: {methods: [hirescam]}
        experiments: [{name: scans, data: {\(data)}, arms: [{name: plain}]}]

        """, to: "\(name).yaml")
      let run = try sandbox.succeed(command, "\(name).yaml", "--output", name)
      return (run.output + run.errors).replacing("\n  ", with: " ")
    }

    /// Returns the names of a study's patients, which those of the files contain, and some pixels of each image.
    private func secrets(of results: StudyDirectory) throws -> [Data] {
      let dataset = try #require(results.study.experiments[0].source.customDataset)
      let images = try dataset.load(from: DatasetStore(cache: nil)).sets.all
      return (0..<images.count).flatMap { image -> [Data] in
        let values = images.pixels(of: image, channels: 1).prefix(12)
        return [
          Data(images.patientNames[image].utf8), Data(images.bytes(of: image).prefix(12)),
          values.withUnsafeBytes { Data($0) },
        ]
      }
    }

    @Test func `exported files do not reveal their images, and later tests say so`() throws {
      _ = try text(of: "run", "first", start: Self.layers, data: "table: old/images.csv")
      let first = try StudyDirectory(sandbox.root.appending(path: "first"))
      let model = try first.model(of: first.records[0])
      let hashes = try #require(
        model.trainingImages.metadata[ImageHashes.key]?.split(separator: "/").max { $0.count < $1.count })
      for file in ["first.heatsweep", "first.safetensors", "first.onnx"] {
        try sandbox.succeed("export", "first", "--output", file)
        let contents = try Data(contentsOf: sandbox.root.appending(path: file))
        #expect([ImageHashes.key, "\(hashes)"].allSatisfy { contents.range(of: Data($0.utf8)) == nil }, "\(file)")
      }
      let exported = try Pipeline(contentsOf: sandbox.root.appending(path: "first.heatsweep")).models[0].rule
      let thresholds = try [model.rule, exported].map {
        try #require($0.withSensitivity(0.5, positiveClass: 1)?.operatingPoint.threshold(ofClass: 1))
      }
      #expect(thresholds[1] < thresholds[0] && thresholds[1] > 0.77 * thresholds[0], "no exact probability of an image")

      // Another model's hashes do not pass for those of a shared file.
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "first.heatsweep.private"))
      try FileManager.default.moveItem(
        at: sandbox.root.appending(path: "first.safetensors.private"),
        to: sandbox.root.appending(path: "first.heatsweep.private"))
      let notice = "Training images among these cannot be left out"
      #expect(try sandbox.succeed("test", "first.heatsweep", "renamed", "--patients", "none").errors.contains(notice))
      #expect(try !sandbox.succeed("test", "first", "new").errors.contains(notice))
      let start = "\(Self.layers)\nweights: first.safetensors"
      let second = try text(of: "run", "second", start: start, data: "folder: new, patients: none")
      #expect(second.contains("It is unknown whether the initial weights first.safetensors"), "\(second)")
      #expect(try sandbox.succeed("test", "second", "renamed", "--patients", "none").errors.contains(notice))
    }

    @Test func `weights that know the test patients stop a study`() throws {
      _ = try text(of: "run", "first", start: Self.layers, data: "table: old/images.csv")
      try sandbox.succeed("export", "first", "--output", "first.heatsweep", "--with-image-hashes")
      // The other images get the names of the first patients.
      let table = sandbox.text("new/images.csv").replacing(/,patient(\d+)/) { ",patient\((Int($0.1) ?? 0) - 20)" }
      try sandbox.write(table, to: "new/images.csv")
      let data = "table: new/images.csv, split: {folds: 3}"
      _ = try text(of: "check", "second", start: "model: first.heatsweep", data: data)
      let run = try sandbox.run("run", "second.yaml", "--output", "output")
      #expect(
        try run.waitForExit() == 1 && run.errors.contains("learned from patients with the names"), "\(run.errors)")
    }

    @Test(arguments: [[], ["--with-image-hashes"]])
    func `training images of a model are named among later test images`(options: [String]) throws {
      func export(_ study: String, to file: String) throws {
        try #require(try sandbox.start(["export", study, "--output", file] + options).waitForExit() == 0)
        let mode = sandbox.root.appending(path: "\(file).private").fileStatus.map { $0.st_mode & 0o777 }
        #expect(mode == (options.isEmpty ? 0o600 : nil))
      }

      _ = try text(of: "run", "first", start: Self.layers, data: "table: old/images.csv")
      let first = try StudyDirectory(sandbox.root.appending(path: "first"))
      let counts = first.study.experiments[0].images
      let trainingCount = counts.training + counts.validation
      let leak = "have learned from \(trainingCount) of the 20 test images."
      let files = ["first.heatsweep", "first.safetensors"]
      for file in files {
        try export("first", to: file)
      }
      try sandbox.succeed("export", "first", "--output", "first.onnx")
      let secrets = try secrets(of: first)
      let weights = first.weightsFile(of: first.records[0].trial).path
      for start in (files + [weights]).map({ "\(Self.layers)\nweights: \($0)" }) + ["model: first.heatsweep"] {
        let data = "folder: renamed, split: {folds: 4}, size: [32, 32]"
        let check = try text(of: "check", "check", start: start, data: data)
        #expect(check.contains(leak), "\(start): \(check)")
        #expect(!start.hasSuffix(".heatsweep") || !check.contains("does not state the preprocessing"), "\(check)")
      }
      for file in (files + ["first.onnx"]).map({ sandbox.root.appending(path: $0) }) + [URL(filePath: weights)] {
        let contents = try Data(contentsOf: file)
        #expect(secrets.allSatisfy { contents.range(of: $0) == nil }, "\(file)")
      }
      let test = try sandbox.succeed("test", "first.heatsweep", "renamed", "--patients", "none")
      #expect(test.errors.contains("\(trainingCount) of 20 images do not count"), "\(test.errors)")

      let second = try text(of: "run", "second", start: "model: first.heatsweep", data: "folder: new, patients: none")
      #expect(!second.contains("have learned from"), "\(second)")
      let external = try sandbox.succeed("test", "second", "renamed", "--patients", "none")
      #expect(external.errors.contains("\(trainingCount) of 20 images do not count"), "\(external.errors)")

      try export("second", to: "second.heatsweep")
      let data = "folder: old, patients: none, split: {folds: 3}"
      _ = try text(of: "check", "third", start: "model: second.heatsweep", data: data)
      let third = try sandbox.run("run", "third.yaml", "--output", "output")
      #expect(try third.waitForExit() == 1 && !sandbox.exists("study.sqlite"))
      #expect(third.errorLines.last?.contains("second.heatsweep \(leak)") == true, "\(third.errors)")
    }
  }
}
