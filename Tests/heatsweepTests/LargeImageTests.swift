import Foundation
import Images
import Models
import Networks
import Randomness
import StudyRuns
import StudyTestKit
import TestKit
import Testing
import TrialResults

@Suite struct LargeBatchTests {
  @Test(arguments: [(28, 16), (512, 16), (518, 15), (1024, 4), (2048, 1)])
  func `batch has no more pixels than at a side of 512`(side: Int, count: Int) throws {
    let layers = ["conv 3x3x4", "global average", "dense 2"]
    let network = try Network.sequential("layers", inputShape: [side, side, 1], layers: layers)
    #expect(ImageBatch.size(for: [network]) == count)
  }

  @Test func `large image is shown with the means of its pixels, and a smaller one as it is`() {
    let format = ImageFormat(height: 2, width: 1024, channels: 3, classes: ["a", "b"], segments: [])
    let pixels = (0..<2048).flatMap { (pixel: Int) -> [UInt8] in
      [pixel < 1024 ? 10 : 30, pixel.isMultiple(of: 2) ? 0 : 100, UInt8(pixel % 1024 / 4)]
    }
    let shown = format.shown(pixels: pixels)
    #expect(format.shown.height == 1 && format.shown.width == 512)
    #expect(shown == (0..<512).flatMap { [20, 50, UInt8($0 / 2)] })
    #expect(format.shown.shown(pixels: shown) == shown)
  }
}

extension EndToEndTests {
  @Suite struct LargeImageTests {
    /// The lower right quarter of each image is its mask, and shows the class.
    @Test func `study of large images learns, and its examples are reduced with their masks`() throws {
      let sandbox = try StudySandbox()
      var random = RandomGenerator(seed: 1)
      let isInside = (0..<1024).map { $0 >= 512 && $0 % 32 >= 16 }
      var lines = ["image,mask,label"]
      try PNGWriter.encode(isInside.map { $0 ? 255 : 0 }, width: 32, height: 32, as: .gray)
        .write(to: sandbox.root.appending(path: "mask.png"))
      for number in 0..<30 {
        let pixels = isInside.map { UInt8(random.uniform(below: 100) + ($0 ? 150 * (number % 2) : 0)) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray)
          .write(to: sandbox.root.appending(path: "\(number).png"))
        lines.append("\(number).png,mask.png,\(["dark", "bright"][number % 2])")
      }
      try sandbox.write(lines.joined(separator: "\n"), to: "images.csv")
      try sandbox.runStudy(
        data: "table: images.csv, patients: none, size: [160, 2048]", arms: "{name: a}",
        settings: """
          model: {layers: [pool, pool, conv 3x3x4, global average, dense 2]}
          trials_per_arm: 1
          learning_rate: 0.05
          epochs: 10
          """)
      let record = try StudyDirectory(sandbox.output).records[0]
      #expect(try sandbox.results()[record.trial.id]?["auroc"].flatMap(Double.init) == 1)
      let examples = try TrialExamples(contentsOf: sandbox.file("models/scans-a-00/examples.json"), of: record.trial)
      let first = try #require(examples.examples.first)
      #expect(first.heatmap.count == 40 * 512 && first.pixels.count == 40 * 512)
      #expect(first.mask.map { $0 != 0 } == (0..<40 * 512).map { $0 / 512 >= 20 && $0 % 512 >= 256 })
      let report = sandbox.text("output/report.html")
      #expect(report.contains(#"width="512""#) && !report.contains(#"width="2048""#))
    }
  }
}
