import Foundation
import HeatsweepKit

// A heatsweep with an extension of each kind, for `LibraryTests`. The environment can give the loss another name and a
// reference. `results DIRECTORY` prints what the library reads, and `remote` launches the study.

let environment = ProcessInfo.processInfo.environment

// Uses each operation of tensors once, like the formula in `LibraryTests`.
let everything = Loss(
  name: environment["LOSS_NAME"] ?? "everything", title: "loss of everything", definition: "a sum of all operations",
  reference: environment["LOSS_REFERENCE"] ?? "Doe, J., Roe, R. (2026). A loss. Journal of Losses.",
  maps: [.classMap, .contrast, .gradient]
) { maps in
  let map = maps[.classMap]
  let paper = map.ratio((relu(map.values) * map.outside).meanPerImage(), map.values.maxPerImage())

  let contrast = maps[.contrast].values
  let smooth = log(1 + exp(-contrast)) - tanh(contrast) / (sigmoid(contrast) + 2)
  let bounded = 3 / (softplus(contrast) * 2 + 1) + maximum(2 - abs(contrast), 4 * contrast.detached - 1) / 5
  let rowSums = (smooth + bounded).sum(axes: [2])
  let rows = rowSums.shape[1]
  let total = rowSums.sliced(0..<1, axis: 1) + rowSums.sliced(1..<rows, axis: 1).sumPerImage()

  let gradient = maps[.gradient]
  let rightReasons = pow(gradient.values * gradient.outside, 2).sumPerImage().reshaped(paper.shape)
  return paper + total * Tensor(shape: [1], elements: [0.01]) + rightReasons
}

let noise = ImageMitigation(name: "noise", title: "noise", definition: "noise outside the mask") { image in
  for pixel in 0..<image.height * image.width where image.isIrrelevant[pixel] {
    for channel in 0..<image.channels {
      image.pixels[pixel * image.channels + channel] = Float(image.random() * 2 - 1)
    }
  }
}

// The same as the built-in `inside`.
let fraction = HeatmapMetric(name: "fraction", title: "fraction", definition: "the fraction in the mask") { heatmap in
  var inside = 0.0
  var total = 0.0
  for pixel in 0..<heatmap.height * heatmap.width {
    total += Double(heatmap.values[pixel])
    if heatmap.isInside[pixel] { inside += Double(heatmap.values[pixel]) }
  }
  return inside / total
}

let branched = Architecture(
  name: "branched", title: "a network with branches",
  layers: [
    .convolution("stem", filters: 4, size: 3, stride: 2),
    .batchNormalization("norm"),
    .relu("relu"),
    .maxPool("max"),
    .averagePool("average").taking("relu"),
    .concatenation("both", of: ["max", "average"]),
    .convolution("grouped", filters: 8, size: 3, groups: 2),
    .sum("residual", of: "both", "grouped"),
  ])

let broken = Architecture(name: "broken", title: "a broken network", layers: [.relu("relu").taking("missing")])

let extensions = Extensions(
  losses: [everything], mitigations: [noise], metrics: [fraction], architectures: [branched, broken])

Heatsweep.main(extensions) { heatsweep in
  let arguments = CommandLine.arguments
  let results =
    if arguments[1] == "results" {
      try StudyResults(directory: arguments[2])
    } else {
      try heatsweep.launch("tiny.yaml", hosts: "hosts.yaml", output: "output", options: Array(arguments[2...]))
    }
  for trial in results.trials {
    let hasWeights = trial.weightsPath.map(FileManager.default.fileExists) ?? false
    let value = trial.metrics["hirescam_fraction"] ?? .nan
    print(
      trial.id, trial.experiment, trial.arm, trial.replicate, trial.exclusionReason ?? "included", hasWeights, value)
  }
  for comparison in results.comparisons {
    let numbers = [comparison.difference, comparison.adjustedP].map { $0 ?? .nan }
    print(comparison.experiment, comparison.metric, comparison.arm, comparison.reference, numbers)
  }
}
