import Foundation
import Images
import Networks
import Randomness
import Studies
import StudyTestKit
import TestKit

/// A folder of 40 images of noise, with a table and random weights, which stand for pretrained ones.
package struct NoiseFolder {
  package static let classes = (0..<40).map { $0 % 2 }

  /// The group is the class in four of five images.
  package static let groups = (0..<40).map { $0 % 10 < 2 ? 1 - $0 % 2 : $0 % 2 }

  private static let layers = ["conv 3x3x8", "pool", "conv 3x3x8", "pool", "global average", "dense 2"]

  package let directory: TrialDirectory

  package init(seed: UInt64 = 1) throws {
    directory = try TrialDirectory()
    var random = RandomGenerator(seed: seed)
    for image in 0..<40 {
      let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
        to: directory.url.appending(path: "\(image).png"))
    }
    let rows = (0..<40).map {
      "\($0).png,\(Self.classes[$0]),\(Self.groups[$0]),\($0 / 20),dx\(Self.classes[$0]),p\($0)\n"
    }
    try Data(("image,label,marks,side,dx,patient\n" + rows.joined()).utf8).write(
      to: directory.url.appending(path: "images.csv"))
    try Network.sequential("layers", inputShape: [32, 32, 1], layers: Self.layers).initialParameters(seed: 3)
      .safetensors().write(to: directory.url.appending(path: "start.safetensors"))
  }

  /// Returns a study with the arms `plain` and `adjusted`, and a trial for each.
  package func study(data: String, mitigation: String = "group_adjustment", settings: String = "epochs: 1") throws
    -> Study
  {
    try study(
      "trials_per_arm: 1\n\(settings)", arms: "{name: plain}, {name: adjusted, mitigation: \(mitigation)}", data: data)
  }

  package func study(_ settings: String, arms: String = "{name: a}", data: String = "split: {folds: 4}") throws -> Study
  {
    let text = """
      name: noise
      model: {layers: [\(Self.layers.joined(separator: ", "))]}
      evaluation: {methods: [hirescam]}
      \(settings)
      arms: [\(arms)]
      experiments: [{name: noise, data: {table: images.csv, \(data)}}]
      """
    return try StudyFile.parse(text: text, name: "noise.yaml", directory: directory.url)
  }
}
