import Foundation
import TestKit
import Testing

/// Photographs with natural shortcuts and others that show the truth, which the repository may not contain.
private let datasets: [URL] = {
  let cache = ProcessInfo.processInfo.environment["XDG_CACHE_HOME"] ?? "\(NSHomeDirectory())/.cache"
  let folder = URL(filePath: cache).appending(path: "heatsweep-datasets")
  let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
  return names.sorted().map { folder.appending(path: $0) }
    .filter { FileManager.default.fileExists(atPath: $0.appending(path: "truth").path) }
}()

extension EndToEndTests {
  @Suite(
    .enabled(
      if: isThorough && !datasets.isEmpty && hasPatchWeights,
      "needs --thorough, DINOv2, and the images of scripts/bench-peers/nature.py"))
  struct NaturalShortcutTests {
    /// The standard error of an accuracy on the test images of three models, about 90, which can be correlated.
    private static let samplingError = 0.07

    @Test(arguments: datasets)
    func `robust accuracy is that on images without the shortcut, or undefined`(dataset: URL) throws {
      let sandbox = try StudySandbox()
      try sandbox.linkWeights()

      func run(_ arguments: String...) throws {
        let run = try sandbox.start(arguments)
        try #require(try run.waitForExit(timeout: .seconds(1200)) == 0, "\(run.errors)")
      }

      try run("masks", dataset.appending(path: "train").path)
      let photos = dataset.appending(path: "train").path
      try sandbox.write(
        """
        name: train
        model: dinov2_small
        weights: facebook/dinov2-small
        trainable_layers: head
        trials_per_arm: 5
        evaluation: {methods: [hirescam]}
        experiments:
          - name: train
            data: {folder: "\(photos)", patients: none, masks: heatsweep-masks-train/masks,
              size: [224, 224], split: {folds: 5}}
            arms:
              - {name: baseline}
              - {name: recommended, mitigation: recommended}
              - {name: exchange, mitigation: background_exchange}

        """, to: "robust.yaml")
      try run("run", "robust.yaml", "--output", "output")
      try run("test", "output", dataset.appending(path: "truth").path, "--patients", "none")
      let results = try sandbox.results()
      #expect(results.count == 15)
      for (arm, trials) in Dictionary(grouping: results, by: { $0.value["arm"] ?? "" }) {
        func mean(_ values: [Double]) -> Double {
          values.reduce(0, +) / Double(values.count)
        }

        let truth = mean(trials.compactMap { $0.value["external_balanced_accuracy"].flatMap(Double.init) })
        let told = trials.compactMap { $0.value["robust_accuracy"].flatMap(Double.init) }
        #expect(
          trials.allSatisfy {
            $0.value["robust_accuracy", default: ""] + $0.value["robustness_unreliability", default: ""] != ""
          })
        #expect(
          told.isEmpty || abs(mean(told) - truth) <= 0.05 + 2 * Self.samplingError,
          "\(arm): reported \(told), truth \(truth)")
      }
    }
  }
}
