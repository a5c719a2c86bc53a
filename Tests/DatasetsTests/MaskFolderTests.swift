import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

@Suite struct MaskFolderTests {
  private let box = PixelBox(left: 4, top: 4, right: 24, bottom: 24)

  @Test(arguments: [
    "image3", "image3_mask", "image3_segmentation", "image3-GT", "image3 mask 1", "sub/labels/image3_seg",
    "Image3_lesion",
  ])
  func `masks are found by the names of images`(name: String) throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.writeMask(box, to: "masks/\(name).npy")
      let prepared = try folder.prepare("masks: masks")
      #expect(prepared.mask("image3") == AnnotatedFolder.mask([(box, 1)]))
      #expect(prepared.mask("image4") == nil)
    }
  }

  @Test func `masks in several folders belong to the images in folders of the same names`() throws {
    try inTemporaryDirectory { url in
      let names = (0..<12).map { "images/p\($0 % 3)/\($0 / 3)" }
      let folder = try AnnotatedFolder(url, names: names)
      for (number, name) in names.enumerated() {
        try folder.writeMask(box, to: name.replacing("images", with: "masks") + ".npy", value: UInt8(number + 1))
      }
      let prepared = try folder.prepare("masks: masks")
      for (number, name) in names.enumerated() {
        #expect(prepared.mask(name) == AnnotatedFolder.mask([(box, UInt8(number + 1))]), "\(name)")
      }
    }
  }

  @Test func `masks of an image in two folders are rejected even if a third is listed between them`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      for path in ["a/image3.npy", "image3.npy", "z/image3.npy"] {
        try folder.writeMask(box, to: "masks/\(path)")
      }
      #expect(folder.message("masks: masks")?.contains("several files match the image `image3.npy`") == true)
    }
  }

  @Test func `several masks of an image are combined`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let other = PixelBox(left: 14, top: 14, right: 34, bottom: 34)
      // The masks are in the folder of the images.
      try folder.writeMask(box, to: "image3_mask.npy")
      try folder.writeMask(other, to: "image3_mask_1.npy")
      let prepared = try folder.prepare("masks: .")
      #expect(prepared.mask("image3") == AnnotatedFolder.mask([(box, 1), (other, 1)]))
    }
  }

  @Test func `dark color with noise marks its whole region`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let expected = AnnotatedFolder.mask([(box, 255)])
      // The red of Pascal VOC, #800000, as after lossy compression.
      let pixels = expected.enumerated().flatMap { (index: Int, value: UInt8) -> [UInt8] in
        value == 0 ? [0, 0, 0] : [UInt8(122 + index % 13), UInt8(index % 11), 0]
      }
      let file = try PNGWriter.encode(pixels, width: AnnotatedFolder.columns, height: AnnotatedFolder.rows, as: .rgb)
      try folder.write(file, to: "masks/image3.png")
      #expect(try folder.prepare("masks: masks").mask("image3") == expected)
    }
  }

  /// As CVAT exports `Segmentation mask 1.1`.
  @Test func `masks of classes are read with the names of their colors`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let other = PixelBox(left: 30, top: 14, right: 44, bottom: 34)

      func write(_ colors: [[UInt8]], to path: String) throws {
        let pixels = AnnotatedFolder.mask([(box, 1), (other, 2)]).flatMap { colors[Int($0)] }
        try folder.write(
          PNGWriter.encode(pixels, width: AnnotatedFolder.columns, height: AnnotatedFolder.rows, as: .rgb), to: path)
      }

      for number in 0..<12 {
        try write([[0, 0, 0], [250, 50, 83], [36, 179, 83]], to: "export/SegmentationClass/image\(number).png")
        try write([[0, 0, 0], [128, 0, 0], [0, 128, 0]], to: "export/SegmentationObject/image\(number).png")
      }
      let labels = "# label:color_rgb:parts:actions\nbackground:0,0,0::\nlesion:250,50,83::\nruler:36,179,83::\n"
      try folder.write(labels, to: "export/labelmap.txt")
      let expected = AnnotatedFolder.mask([(box, 1), (other, 2)])
      for masks in ["export", "export/SegmentationClass"] {
        let prepared = try folder.prepare("masks: \(masks)")
        #expect(prepared.mask("image3") == expected)
        #expect(prepared.regions == ["lesion": .inside, "ruler": .inside])
        // Masks of new images may have any color.
        let data = try settings("table: images.csv\nmasks: \(masks)", in: url)
        let new = try Preprocessing(data, format: prepared.training.format).images(
          files: [url.appending(path: "image3.npy")],
          masks: [url.appending(path: "export/SegmentationObject/image3.png")])
        #expect(new.hasMask == [true])
      }
      let prepared = try folder.prepare("masks: export\nregions: {marker: [ruler]}")
      #expect(prepared.regions == ["lesion": .inside, "ruler": .marker])
      #expect(
        folder.message("masks: export\nirrelevant: [rulr]")
          == "export/labelmap.txt: no category `rulr`, which the study file lists; did you mean `ruler`?")
      #expect(
        folder.message("masks: export\nirrelevant: [1]")
          == "images.csv: no mask has the value 1; masks contain black, lesion and ruler. Change `irrelevant` in the "
          + "study file, for example to [\"lesion\"]")
      try FileManager.default.removeItem(at: url.appending(path: "export/labelmap.txt"))
      #expect(
        folder.message("masks: export\nirrelevant: [ruler]")?.hasPrefix(
          "export: no `labelmap.txt` defines the color of `ruler`.") == true)
    }
  }

  @Test func `masks with the names of photographs are no photographs`() throws {
    try inTemporaryDirectory { url in
      let names = (0..<12).map { "\($0 % 2 == 0 ? "a" : "b")/\($0)" }
      let folder = try ImageFolder(url, names.map { "tiles/\($0).jpg" })
      // Photographs in two formats.
      for name in names {
        try folder.write(speckles(32 * 32), to: "tiles/\(name).png")
      }
      #expect(try folder.prepare("folder: tiles").byName.count == 24)
      for name in names.dropLast() {
        try folder.write((0..<32 * 32).map { $0 < 100 ? 255 : 0 }, to: "tiles/\(name).png")
      }
      try FileManager.default.removeItem(at: url.appending(path: "tiles/\(names[11]).png"))
      let yaml = "images: tiles/{label}/{id}.jpg\nmasks: tiles/{label}/{id}.png"
      let prepared = try folder.prepare(yaml)
      #expect(prepared.byName.count == 12)
      #expect(prepared.byName["a/0.jpg"]?.mask?.count { $0 != 0 } == 100)
      #expect(prepared.byName["b/11.jpg"]?.mask == nil)
      #expect(try DatasetSurvey(settings(yaml, in: url)).hasMasks)
    }
  }

  @Test func `masks beside the images of a folder are no images`() throws {
    try inTemporaryDirectory { url in
      for number in 0..<12 {
        let folder = url.appending(path: "skin/\(number % 2 == 0 ? "a" : "b")")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let values = speckles(32 * 32).map { $0 &+ UInt8(number) }
        try NumPyWriter.npy(shape: [32, 32], uint8: values).write(to: folder.appending(path: "\(number).npy"))
        try NumPyWriter.npy(shape: [32, 32], uint8: values.map { $0 > 100 ? 1 : 0 }).write(
          to: folder.appending(path: "\(number)_segmentation.npy"))
      }
      let prepared = try settings("folder: skin\nmasks: skin", in: url).prepare(seed: 1)
      #expect(prepared.byName.count == 12)
      #expect(prepared.byName.values.allSatisfy { $0.mask != nil })
    }
  }

  @Test func `masks without images are reported`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.writeMask(box, to: "masks/x_mask.npy")
      #expect(
        folder.message("masks: masks")
          == "masks: no mask has the name of an image: the folder has `x_mask.npy`, but the dataset has `image0.npy`"
          + ". Describe both by patterns in `images` and `masks`")
      try folder.writeMask(box, to: "masks/image1.npy")
      let prepared = try folder.prepare("masks: masks")
      #expect(prepared.hasWarning("masks without an image in the dataset: 1, such as `x_mask.npy`."))
      try folder.write("", to: "empty/notes.txt")
      #expect(folder.message("masks: empty") == "empty: the folder contains no images")
    }
  }
}

@Suite struct IgnoredBoxTests {
  private let ignored = PixelBox(left: 0, top: 0, right: 10, bottom: 6)
  private let object = PixelBox(left: 4, top: 4, right: 24, bottom: 24)

  @Test(arguments: [
    "[0, 0, 10, 6]", "[[0, 0, 10, 6]]", "[[0, 0, 10, 3], [0, 3, 10, 6]]",
  ])
  func `without masks, everything outside the box is relevant`(boxes: String) throws {
    try inTemporaryDirectory { url in
      let prepared = try AnnotatedFolder(url).prepare("irrelevant_boxes: \(boxes)")
      #expect(prepared.training.format.masksMarkIrrelevantRegion)
      #expect(prepared.regions == ["background": .inside, "ignored box": .marker])
      for image in prepared.byName.values {
        #expect(image.mask == AnnotatedFolder.mask([(ignored, 254)]))
      }
    }
  }

  @Test func `box covers objects`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.writeMask(object, to: "masks/image2.npy")
      // The value of the box in a file becomes the nearest one with the same meaning.
      try folder.writeMask(object, to: "masks/image4.npy", value: 254)
      let prepared = try folder.prepare("masks: masks\nirrelevant_boxes: [0, 0, 10, 6]")
      for (name, value) in [("image2", UInt8(1)), ("image4", 253)] {
        #expect(prepared.mask(name) == AnnotatedFolder.mask([(object, value), (ignored, 254)]), "\(name)")
      }
      #expect(!prepared.training.format.masksMarkIrrelevantRegion)
      // The rest of the image is unknown.
      #expect(prepared.mask("image3") == nil)
    }
  }

  @Test func `box is added to marked artifacts`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.writeMask(object, to: "masks/image2.npy")
      let prepared = try folder.prepare("masks: masks\nirrelevant: [1]\nirrelevant_boxes: [0, 0, 10, 6]")
      #expect(prepared.mask("image2") == AnnotatedFolder.mask([(object, 1), (ignored, 254)]))
      #expect(prepared.mask("image3") == AnnotatedFolder.mask([(ignored, 254)]))
      #expect(prepared.regions == ["background": .inside, "value 1": .marker, "ignored box": .marker])
    }
  }

  @Test(arguments: ["", "masks: masks", "masks: masks\nrelevant: [1]", "masks: masks\nirrelevant: [1]"])
  func `new images get the boxes too`(fields: String) throws {
    try inTemporaryDirectory { url in
      try AnnotatedFolder(url).writeMask(object, to: "masks/image2.npy")
      let data = try settings("table: images.csv\nirrelevant_boxes: [0, 0, 10, 6]\n\(fields)", in: url)
      let prepared = try data.prepare(seed: 1)
      let format = prepared.training.format
      let model = Preprocessing(data, format: format, fingerprint: prepared.summary.fingerprint)
      let new = try model.images(
        files: [url.appending(path: "image2.npy")], masks: [url.appending(path: "masks/image2.npy")])
      let expected = AnnotatedFolder.mask([(object, format.masksMarkIrrelevantRegion ? 1 : 0), (ignored, 1)])
      #expect(new.mask(of: .marker, image: 0) == expected.map { $0 == 1 })
    }
  }

  @Test func `box outside of images is reported`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let prepared = try folder.prepare("irrelevant_boxes: [[0, 0, 10, 6], [100, 0, 110, 6]]")
      #expect(prepared.hasWarning("The box [100, 0, 110, 6] of `irrelevant_boxes` is outside of 12 images."))
      try folder.write(NumPyWriter.npy(shape: [50, 60], uint8: speckles(3000)), to: "image0.npy")
      let resized = try folder.prepare("size: [40, 48]\nirrelevant_boxes: [0, 0, 10, 6]")
      #expect(resized.hasWarning("Images differ in size"))
    }
  }

  @Test(arguments: [
    (
      "irrelevant_boxes: [0, 0, 10]",
      "3: data.irrelevant_boxes: expected left, top, right and bottom in pixels, such as [0, 0, 60, 20], found a list"
    ),
    ("irrelevant_boxes: [0, 0, 0, 20]", "with left < right and top < bottom, found [0, 0, 0, 20]"),
    ("irrelevant_boxes: {box: [0, 0, 9, 9]}", "study.yaml:3: data.irrelevant_boxes: expected a list of boxes"),
    ("masks: missing", "study.yaml:3: data.masks: file not found"),
    (
      "masks: table\nannotations: table",
      "study.yaml:3: data.masks: not allowed: `annotations` already defines the masks"
    ),
    (
      "relevant: [lesion]",
      """
      data.relevant[0]: expected a mask value from 1 to 255, a color such as "#ff0000" or, with `annotations`, a \
      category, found `lesion`
      """
    ),
    ("masks: none\nrelevant: [lesion]", "data.relevant[0]: expected a mask value from 1 to 255"),
    ("annotations: table\nrelevant: [a, a]", "study.yaml:4: data.relevant[1]: duplicate name"),
    ("annotations: table\nrelevant: [a]\nregions: {marker: [a]}", "data.regions: `a` is in two regions"),
  ])
  func `errors state the line and the field`(yaml: String, expected: String) throws {
    let message = try #require(message { _ = try settings("table: table/images.csv\n\(yaml)") })
    #expect(message.contains(expected), "\(message)")
  }
}
