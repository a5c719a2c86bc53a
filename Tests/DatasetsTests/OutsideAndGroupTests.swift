import Datasets
import Foundation
import Images
import Testing

/// Masks of the irrelevant region, and subgroups.
@Suite struct OutsideAndGroupTests {
  @Test func `masks can mark the irrelevant region`() throws {
    let plain = try settings("table: table/images.csv").prepare(seed: 1).training
    let inverted = try settings("table: table/images.csv\nirrelevant: [2]").prepare(seed: 1).training
    #expect(inverted.format.segments.contains(Segment(value: 0, name: "background", region: .inside)))
    for image in 0..<inverted.count where inverted.hasMask[image] {
      let values = inverted.mask(of: image)
      #expect(inverted.mask(of: .inside, image: image) == values.map { $0 != 2 })
      #expect(inverted.mask(of: .marker, image: image) == values.map { $0 == 2 })
    }
    #expect(plain.format.segments.allSatisfy { $0.value != 0 })
    #expect(
      message { _ = try settings("table: table/images.csv\nirrelevant: [1]\nrelevant: [2]") }?
        .hasSuffix(
          "relevant: not allowed: `irrelevant` already defines the irrelevant region, and everything else is relevant")
        == true)
  }

  @Test func `column defines the groups`() throws {
    try withCopy(of: "table") { folder in
      let table = folder.appending(path: "images.csv")
      let lines = try String(contentsOf: table, encoding: .utf8).split(whereSeparator: \.isNewline)
      let text = lines.enumerated().map {
        $0 == 0 ? "group,\($1)" : "\(["land", "water"][$0 % 2]),\($1)"
      }
      try text.joined(separator: "\n").write(to: table, atomically: true, encoding: .utf8)
      let prepared = try settings("table: images.csv", in: folder).prepare(seed: 1)
      let images = prepared.training
      #expect(images.format.groups == ["land", "water"])
      #expect(Set(images.groupNames) == ["land", "water"])
      // The digest of a dataset's file leaves out its positive class.
      var format = images.format
      format.positiveClass = ImageFormat.defaultPositiveClass
      let again = try #require(ImageDataset(encoded: images.encoded, format, hasVariants: false, count: images.count))
      #expect(again.groupIndices == images.groupIndices && again.digest == images.digest)
    }
  }
}
