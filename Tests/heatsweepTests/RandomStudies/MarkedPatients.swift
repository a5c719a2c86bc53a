import Foundation
import Images
import Networks
import Randomness
import TestKit

/// Patients with three images of a disc, which is brighter if they are ill. A mark above it reveals the class too.
struct MarkedPatients {
  private static let side = 32

  let count: Int

  /// Whether the masks show the disc, instead of the mark.
  var masksShowDisc = true

  /// Returns whether the mark of a patient belongs to the other class.
  var isReversed: (Int) -> Bool = { _ in false }

  var hasMasks: (Int) -> Bool = { _ in true }

  /// Further columns of the table, each of which gets the patient and the number of their image.
  var columns: [String: (Int, Int) -> String] = [:]

  /// Writes `images.csv` and its files.
  func write(to directory: URL, seed: UInt64) throws {
    var random = RandomGenerator(seed: seed)
    let names = columns.keys.sorted()
    var rows = [["image", "mask", "label", "patient"] + names]
    for image in 0..<3 * count {
      let patient = image / 3
      let isIll = !patient.isMultiple(of: 2)
      let (pixels, mask) = scan(isIll: isIll, isMarked: isIll != isReversed(patient), &random)
      for (values, name) in [(pixels, "\(image).png"), (mask, "\(image)-mask.png")] {
        try PNGWriter.encode(values, width: Self.side, height: Self.side, as: .gray)
          .write(to: directory.appending(path: name))
      }
      let cells = [
        "\(image).png", hasMasks(patient) ? "\(image)-mask.png" : "", isIll ? "ill" : "healthy", "p\(patient)",
      ]
      rows.append(cells + names.compactMap { columns[$0]?(patient, image % 3) })
    }
    let table = rows.map { $0.joined(separator: ",") + "\n" }.joined()
    try Data(table.utf8).write(to: directory.appending(path: "images.csv"))
  }

  private func scan(isIll: Bool, isMarked: Bool, _ random: inout RandomGenerator) -> (pixels: [UInt8], mask: [UInt8]) {
    let center = (row: 17 + random.uniform(below: 6), column: 13 + random.uniform(below: 6))
    let brightness = (isIll ? 167 : 125) + random.normals(1, deviation: 12)[0]
    var pixels: [UInt8] = []
    var mask: [UInt8] = []
    for noise in random.normals(Self.side * Self.side, deviation: 18) {
      let (row, column) = pixels.count.quotientAndRemainder(dividingBy: Self.side)
      let isDisc = hypot(Double(row - center.row), Double(column - center.column)) < 7
      let isMark = isMarked && row < 6 && column < 28
      pixels.append(isMark ? 255 : UInt8(clamping: Int(noise + (isDisc ? brightness : 90))))
      mask.append((masksShowDisc ? isDisc : isMark) ? 1 : 0)
    }
    return (pixels, mask)
  }

  /// Writes random weights, which stand for pretrained ones.
  /// - Returns: the fields of a study that starts from them.
  static func writeNetwork(head: String, to directory: URL) throws -> String {
    let layers = ["conv 3x3x8", "pool", "conv 3x3x16", head, "dense 2"]
    try Network.sequential("layers", inputShape: [side, side, 1], layers: layers).initialParameters(seed: 3)
      .safetensors().write(to: directory.appending(path: "start.safetensors"))
    return "model: {layers: \(yamlList(layers))}\nweights: start.safetensors"
  }
}
