import Foundation
import Images
import Randomness
import Testing

extension EndToEndTests {
  @Suite struct OutOfDistributionTests {
    private static let side = 64
    private let sandbox: StudySandbox
    private var random = RandomGenerator(seed: 1)

    init() throws {
      sandbox = try StudySandbox()
    }

    /// A blob with vertical stripes if the patient is ill, and horizontal ones otherwise.
    private mutating func scene(isIll: Bool) -> [UInt8] {
      let center = (row: 14 + random.uniform(below: 8), column: 18 + random.uniform(below: 16))
      return (0..<Self.side * Self.side).map { pixel in
        let (row, column) = pixel.quotientAndRemainder(dividingBy: Self.side)
        let isInside = hypot(Double(row - center.row), Double(column - center.column)) < 11
        let stripe = (isIll ? column : row) % 4 < 2 ? 50 : 170
        return UInt8(40 + random.uniform(below: 40) + (isInside ? stripe : 0))
      }
    }

    private func write(_ pixels: [UInt8], to path: String) throws {
      let file = sandbox.root.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try PNGWriter.encode(pixels, width: Self.side, height: Self.side, as: .gray).write(to: file)
    }

    private mutating func writeImages() throws {
      for number in 0..<130 {
        let isIll = number % 2 == 1
        let pixels = scene(isIll: isIll)
        try write(pixels, to: "\(number < 120 ? "scans" : "twin")/\(isIll ? "malignant" : "benign")/\(number).png")
      }
      let image = scene(isIll: false)
      let noise = image.indices.map { _ in UInt8(random.uniform(below: 256)) }
      let bordered = image.indices.map { pixel -> UInt8 in
        let (row, column) = pixel.quotientAndRemainder(dividingBy: Self.side)
        guard (12..<52).contains(row), (12..<52).contains(column) else { return 255 }
        return image[(row - 12) * 8 / 5 * Self.side + (column - 12) * 8 / 5]
      }
      try write(noise, to: "odd/benign/noise.png")
      try write(image.map { _ in 0 }, to: "odd/benign/black.png")
      try write(image.map { _ in 255 }, to: "odd/benign/white.png")
      try write(image.map { 255 - $0 }, to: "odd/malignant/inverted.png")
      try write(bordered, to: "odd/malignant/border.png")
    }

    @Test mutating func `foreign images are marked by predict, test and an exported file`() throws {
      try writeImages()
      try sandbox.runStudy(
        data: "folder: scans, patients: none", arms: "{name: plain}",
        settings: "model: compact\nepochs: 3\nbatch_size: 8\ntrials_per_arm: 1")
      try sandbox.succeed("export", "output", "--output", "model.heatsweep")
      let sentence = "These images as a whole are out-of-distribution"
      for model in ["output", "model.heatsweep"] {
        let odd = try sandbox.succeed("predict", model, "odd", "--output", "p.csv").errors
        let marks = try sandbox.rows("p.csv").map { $0["out_of_distribution"] }
        #expect(marks == Array(repeating: "true", count: 5), "\(model)")
        #expect(odd.contains(sentence) && odd.contains("`heatsweep test`"), "\(odd)")
        let twin = try sandbox.succeed("predict", model, "twin", "--output", "p.csv").errors
        let inDistributionCount = try sandbox.rows("p.csv").count { $0["out_of_distribution"] == "false" }
        #expect(inDistributionCount >= 9 && !twin.contains(sentence), "\(twin)")
      }

      let ofFile = try sandbox.succeed("test", "model.heatsweep", "odd", "--patients", "none")
      #expect(ofFile.output.contains("out-of-distribution: 5 of 5 images") && ofFile.errors.contains(sentence))
      let ofStudy = try sandbox.succeed("test", "output", "odd", "--patients", "none")
      let rows = try sandbox.rows("output/images.csv").filter { $0["test_set"] != "internal" }
      #expect(rows.map { $0["out_of_distribution"] } == Array(repeating: "true", count: 5))
      #expect(ofStudy.errors.contains(sentence), "\(ofStudy.errors)")
    }
  }
}
