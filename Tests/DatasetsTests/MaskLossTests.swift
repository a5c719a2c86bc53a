import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// Masks that the preparation empties.
@Suite struct MaskLossTests {
  /// Runs `body` with twelve masks of 128 x 128 pixels. Resizing to 32 x 32 keeps the rows and columns 2, 6, 10 and so
  /// on, and so misses the corner that the first `tinyCount` masks mark. The last mask is empty.
  private func withTable(imageSide: Int = 128, tinyCount: Int = 8, _ body: (SquareTable) throws -> Void) throws {
    try inTemporaryDirectory { url in
      let table = try SquareTable(url, count: 12, side: imageSide)
      for number in 0..<12 {
        let square = number < tinyCount ? 0..<2 : number < 11 ? 40..<48 : 0..<0
        try table.writeMask(number, rows: 128, columns: 128, marking: square)
      }
      try body(table)
    }
  }

  @Test func `masks that resizing empties are counted, with advice on the size`() throws {
    try withTable { table in
      let prepared = try table.prepare("size: [32, 32]")
      let warning = try #require(prepared.summary.warnings.first { $0.text.contains("empties") })
      #expect(warning.text.hasPrefix("Resizing to 32 x 32 pixels empties 8 of 11 masks, such as the mask of i0.png"))
      #expect(warning.text.contains("a larger `size`") && warning.text.contains("`crop`"))
      #expect(warning.canOverturnConclusion)
      #expect(!prepared.hasWarning("`irrelevant"))
      #expect(prepared.hasWarning("1 mask marks no relevant region, such as the mask of i11.png"))
      #expect(try !table.prepare().hasWarning("empties"))
    }
  }

  @Test func `empty masks of a class are not called missing`() throws {
    try inTemporaryDirectory { url in
      var table = try SquareTable(url, count: 12)
      let healthy = stride(from: 1, to: 12, by: 2)
      for number in healthy {
        try table.writeMask(number, rows: 32, columns: 32, marking: 0..<0)
      }
      let empty = try table.prepare()
      let note = try #require(empty.summary.warnings.first { $0.text.hasPrefix("The masks of b are empty") })
      #expect(!note.canOverturnConclusion && note.text.contains("apply it only to the other classes"))
      #expect(!empty.hasWarning("has a mask") && !empty.hasWarning("without a mask"))

      for number in healthy {
        table.rows[number].mask = ""
      }
      let missing = try table.prepare().summary.warnings.filter(\.canOverturnConclusion)
      #expect(missing.contains { $0.text.hasPrefix("No image of b has a mask.") })
    }
  }

  @Test func `loss of a few masks cannot overturn a conclusion`() throws {
    try withTable(tinyCount: 1) { table in
      let warnings = try table.prepare("size: [32, 32]").summary.warnings
      #expect(warnings.first { $0.text.contains("empties 1 of 11 masks") }?.canOverturnConclusion == false)
    }
  }

  @Test func `masks outside of the crop are counted as that`() throws {
    try withTable { table in
      let prepared = try table.prepare("crop: {size: [64, 64]}\nsize: [32, 32]")
      #expect(prepared.hasWarning("Cropping to 64 x 64 pixels empties 8 of 11 masks"))
      #expect(prepared.hasWarning("or `center: mask`") && !prepared.hasWarning("Resizing"))
      #expect(try !table.prepare("crop: {size: [64, 64], center: mask}").hasWarning("empties"))
    }
  }

  @Test func `lost marks of the irrelevant region are counted too`() throws {
    try withTable { table in
      let prepared = try table.prepare("size: [32, 32]\nirrelevant: [255]")
      #expect(prepared.hasWarning("empties 8 of 11 masks") && prepared.hasWarning("1 image has no marked region"))
    }
  }

  @Test func `masks that are emptied while they are scaled to their images are counted`() throws {
    try withTable(imageSide: 32) { table in
      let prepared = try table.prepare()
      #expect(prepared.hasWarning("Resizing empties 8 of 11 masks"))
    }
  }

  @Test func `loss of all masks is an error with this reason`() throws {
    try withTable(tinyCount: 12) { table in
      let error = try #require(message { _ = try table.prepare("size: [32, 32]") })
      #expect(error.contains(": resizing to 32 x 32 pixels empties 12 of 12 masks"), "\(error)")
    }
  }

  @Test func `emptied mask of a new image is named`() throws {
    try withTable { table in
      let data = try table.settings("size: [32, 32]")
      let preprocessing = Preprocessing(data, format: try data.prepare(seed: 1).training.format)
      let files = ["i0.png", "m0.png"].map { table.folder.url.appending(path: $0).path }
      let new = try preprocessing.read(ImageList(paths: [files[0]], masks: [files[1]], for: preprocessing))
      #expect(new.warnings.contains { $0.hasSuffix("i0.png: resizing to 32 x 32 pixels empties the mask") })
    }
  }
}
