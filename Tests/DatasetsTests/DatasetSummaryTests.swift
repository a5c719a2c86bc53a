import Datasets
import Foundation
import Images
import Randomness
import StudyTestKit
import Testing

@Suite struct DatasetSummaryTests {
  /// Twelve images of 32 x 40 pixels in two classes, 9 to 3, with some problems, and a copy of the first.
  private func prepare(_ yaml: String = "") throws -> PreparedDataset {
    var prepared: PreparedDataset?
    try inTemporaryDirectory { folder in
      var rows = ["image,label,mask,split,patient,age"]
      for number in 0..<13 {
        var values = (0..<32 * 40).map { pixel in UInt8((pixel * 7 + number * 13) % 251) }
        // The last test image is also a training image.
        if number == 12 { values = speckles(32 * 40) }
        var mask = (0..<32 * 40).map { UInt8($0 % 40 < 10 ? 1 : 0) }
        if number == 1 { mask = mask.map { _ in 1 } }
        if number == 2 { mask = mask.map { _ in 0 } }
        try NumPyWriter.npy(shape: [32, 40], uint8: values).write(to: folder.appendingPathComponent("i\(number).npy"))
        if number != 3 {
          try NumPyWriter.npy(shape: [32, 40], uint8: mask).write(to: folder.appendingPathComponent("m\(number).npy"))
        }
        let split = number < 8 ? "train" : number < 10 ? "val" : "test"
        rows.append(
          """
          i\(number).npy,\([7, 8, 10].contains(number) ? "rare" : "usual"),\(number == 3 ? "" : "m\(number).npy"),\
          \(split),p\(number / 2),\(number)
          """)
      }
      try Data(rows.joined(separator: "\n").utf8).write(to: folder.appendingPathComponent("images.csv"))
      prepared = try settings("table: images.csv\n\(yaml)", in: folder).prepare(seed: 3)
    }
    return try #require(prepared)
  }

  @Test func `summary has the counts and ranges of the files`() throws {
    let summary = try prepare().summary
    #expect(summary.classes == ["rare", "usual"])
    #expect(summary.splits.map(\.imageCounts) == [[1, 7], [1, 1], [1, 1]])
    #expect(summary.splits.map(\.patientCount) == [4, 1, 1])
    #expect(summary.splits.map(\.withoutMaskCount) == [1, 0, 0])
    #expect(summary.splits.map(\.emptyMaskCount) == [1, 0, 0])
    #expect(summary.sourceSizes.map { [$0.rows, $0.columns, $0.channels, $0.imageCount] } == [[32, 40, 1, 12]])
    #expect(
      summary.insideFractions.map { [$0?.minimum, $0?.median, $0?.maximum] } == [
        [0.25, 0.25, 0.25], [0.25, 0.25, 1],
      ])
    #expect((summary.minIntensity, summary.maxIntensity) == (0, 250))
    #expect((summary.rows, summary.columns, summary.channels, summary.bits) == (32, 40, 1, 8))
    #expect(summary.duplicates.map { [$0.first, $0.second] } == [["i0.npy", "i12.npy"]])
    let again = try JSONDecoder().decode(DatasetSummary.self, from: JSONEncoder().encode(summary))
    #expect(again == summary)
  }

  @Test func `copy with a few changed pixels is a duplicate`() throws {
    let paths = ["train", "val", "test"].flatMap { ["\($0)/a/0.png", "\($0)/b/0.png"] } + ["test/b/1.png"]
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, paths)

      func duplicates() throws -> [[String]] {
        try folder.prepare("folder: .").summary.duplicates.map { [$0.first, $0.second] }
      }

      var copy = speckles(32 * 32)
      copy[500] ^= 128
      try folder.write(copy, to: "test/b/0.png")
      #expect(try duplicates() == [["train/a/0.png", "test/b/0.png"]])
      for pixel in 480..<500 {
        copy[pixel] ^= 128
      }
      try folder.write(copy, to: "test/b/0.png")
      #expect(try duplicates() == [])

      // Different objects of five pixels on a black background.
      for (number, path) in paths.enumerated() {
        let object = 100 + 10 * number..<105 + 10 * number
        try folder.write((0..<32 * 32).map { object.contains($0) ? 255 : 0 }, to: path)
      }
      #expect(try duplicates() == [])
    }
  }

  @Test func `summary has a warning for each problem`() throws {
    #expect(
      try prepare().summary.warnings.map(\.text) == [
        "1 image has a duplicate in another split, such as i12.npy (test) and i0.npy (training): it is left out.",
        """
        Training classes are imbalanced: 7 images of usual, 1 of rare. Arms that do not weight them may need \
        `class_weights: balanced`.
        """,
        """
        1 mask covers more than 80 % of the image, such as the mask of i1.npy. Check that the masks are white on \
        black, since 0 is the background.
        """,
        "1 image has no mask: excluded from heatmap losses and mask metrics.",
        "1 mask marks no relevant region, such as the mask of i2.npy: treated as images without a mask.",
        "Few patients in training: 1 patient of rare.", "Few patients in validation: 1 patient of rare.",
        "Few patients in test: 1 patient of rare.",
      ])
  }

  @Test func `only serious warnings can overturn a conclusion`() throws {
    let marked = try prepare().summary.warnings.filter(\.canOverturnConclusion).map(\.text)
    #expect(marked.map { $0.hasPrefix("1 mask covers more than 80 %") } == [true])
  }

  @Test func `summary text has aligned tables`() throws {
    let summary = try prepare("balance: oversample").summary
    #expect(summary.splits[0].imageCounts == [7, 7])
    #expect(!summary.warnings.contains { $0.text.contains("imbalanced") })
    let text = summary.text
    let expected = """
      18 images of 32 x 40 pixels, gray, 8 bits
      Intensities in the files: 0 to 250

      Split       rare  usual  total  patients  without mask  empty mask
      training       1      7      8         4             1           1
        balanced     7      7     14
      validation     1      1      2         1             0           0
      test           1      1      2         1             0           0

      Label in the table  became       files
      rare                class rare       3
      usual               class usual     10

      Not shown to be associated with the class: `age`

      Image size  images
      32 x 40         12

      Not checked whether properties such as size reveal the class: this needs two classes of at least 10 patients.

      Mask value  became         area
      0           background  70.83 %
      1           relevant    29.17 %

      Relevant area     min  median      max
      rare           25.0 %  25.0 %   25.0 %
      usual          25.0 %  25.0 %  100.0 %

      Fingerprint of the files
      orientation  not stated
      channels     gray
      intensities  8 bits with values from 0 to 250
      spacing      not stated
      size         32 x 40 pixels

      Warning: 1 image has a duplicate
      """
    #expect(text.hasPrefix(expected))
    #expect(text.hasSuffix("Warning: Few patients in test: 1 patient of rare.\n"))
  }

  /// As many as ImageNet has would take longer.
  @Test func `more than a hundred classes are read`() throws {
    try inTemporaryDirectory { folder in
      let classCount = 120
      let size = 28 * 28
      var random = RandomGenerator(seed: 5)
      let pixels = (0..<3 * classCount * size).map { _ in UInt8(truncatingIfNeeded: random.next()) }
      try NumPyWriter.npy(shape: [3 * classCount, 28, 28], uint8: pixels).write(
        to: folder.appending(path: "images.npy"))
      let labels = (0..<3 * classCount).map { UInt8($0 % classCount) }
      try NumPyWriter.npy(shape: [labels.count], uint8: labels).write(to: folder.appending(path: "labels.npy"))
      let prepared = try settings("npy: {images: images.npy, labels: labels.npy}", in: folder).prepare(seed: 1)
      #expect(prepared.training.format.classes == (0..<classCount).map(String.init))
      #expect(prepared.summary.text.contains("Split       smallest class  largest class  total"))
    }
  }

  @Test func `balance applies to the training set only`() throws {
    let more = try prepare("balance: oversample").training
    #expect(more.classIndices == [0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1])
    #expect(Set(more.names).count == 8)
    let fewer = try prepare("balance: undersample")
    #expect(fewer.training.count == 2)
    #expect(fewer.validation.count == 2)
    #expect(try prepare().training.classIndices.prefix(3) == [0, 1, 1])
  }

  @Test func `volumes without masks cause a warning`() throws {
    let warnings = try settings("acdc: acdc\nsize: [32, 32]").prepare(seed: 1).summary.warnings.map(\.text)
    #expect(warnings.contains("1 volume has no region to select slices by: models learn from all slices."))
    let table = try settings("table: table/images.csv\nspacing: 1\nrelevant: [3]").prepare(seed: 1).summary
    #expect(table.warnings.contains { $0.text.hasPrefix("`spacing` has no effect on ") })
  }

  @Test func `images of excluded classes are counted`() throws {
    let summary = try settings("npz: arrays/renamed.npz\narrays: {images: x, labels: y, masks: m}\nclasses: [10, 8]")
      .prepare(seed: 1).summary
    #expect(summary.excludedCount == 6)
    #expect(summary.classes == ["10", "8"])
    #expect(summary.text.contains("Excluded, as their class is not listed: 6\n"))
  }

  /// Small masks often mark the irrelevant region.
  @Test(arguments: [(6, true), (7, false)])
  func `small masks cause a warning`(side: Int, isSmall: Bool) throws {
    try inTemporaryDirectory { folder in
      let mask = (0..<32 * 40).map { pixel -> UInt8 in pixel / 40 < 6 && pixel % 40 < side ? 1 : 0 }
      try NumPyWriter.npy(shape: [12, 32, 40], uint8: (0..<12).flatMap { _ in mask })
        .write(to: folder.appending(path: "masks.npy"))
      try NumPyWriter.npy(shape: [12, 32, 40], uint8: speckles(12 * 32 * 40))
        .write(to: folder.appending(path: "images.npy"))
      try NumPyWriter.npy(shape: [12], uint8: (0..<12).map { $0 % 2 }).write(to: folder.appending(path: "labels.npy"))
      let warnings = try settings("npy: {images: images.npy, labels: labels.npy, masks: masks.npy}", in: folder)
        .prepare(seed: 1).summary.warnings.map(\.text)
      #expect(warnings.contains { $0.hasPrefix("Masks cover 2.8 % of an image") } == isSmall, "\(warnings)")
      #expect(warnings.contains { $0.contains("what models should ignore") } == isSmall)
    }
  }
}
