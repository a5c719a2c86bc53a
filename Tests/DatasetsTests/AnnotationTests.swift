import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

@Suite struct AnnotationTests {
  /// A COCO file with boxes: left, top, width, height.
  private func coco(_ objects: [(image: String, category: String, box: [Int])], size: String = "") -> String {
    let names = Array(Set(objects.map(\.image))).sorted()
    let images = names.map { #"{"id": "\#($0)", "file_name": "\#($0)"\#(size)}"# }
    let annotations = objects.map {
      #"{"image_id": "\#($0.image)", "category_id": "\#($0.category)", "bbox": \#($0.box)}"#
    }
    return #"{"images": [\#(images.joined(separator: ","))], "annotations": [\#(annotations.joined(separator: ","))]}"#
  }

  private let first = PixelBox(left: 4, top: 4, right: 24, bottom: 24)
  private let second = PixelBox(left: 14, top: 14, right: 34, bottom: 34)

  @Test func `irrelevant objects cover relevant ones in any order`() throws {
    for order in [["ruler", "lesion"], ["lesion", "ruler"]] {
      try inTemporaryDirectory { url in
        let folder = try AnnotatedFolder(url)
        let boxes = ["ruler": [4, 4, 20, 20], "lesion": [14, 14, 20, 20]]
        try folder.write(coco(order.map { ("image2.jpg", $0, boxes[$0] ?? []) }), to: "coco.json")
        let prepared = try folder.prepare("annotations: coco.json\nregions: {marker: [ruler]}")
        // `ruler` has the first value, since the study file lists it.
        #expect(prepared.mask("image2") == AnnotatedFolder.mask([(second, 2), (first, 1)]))
        #expect(prepared.regions == ["lesion": .inside, "ruler": .marker])
      }
    }
  }

  @Test func `coordinates refer to the size that the annotations state`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.write(
        coco([("image2.jpg", "x", [8, 8, 40, 40])], size: #", "width": 96, "height": 80"#), to: "coco.json")
      #expect(try folder.prepare("annotations: coco.json").mask("image2") == AnnotatedFolder.mask([(first, 1)]))
      try folder.write(
        coco([("image2.jpg", "x", [8, 8, 20, 20])], size: #", "width": 40, "height": 48"#), to: "coco.json")
      let exchanged = try folder.prepare("annotations: coco.json")
      #expect(exchanged.mask("image2")?.count { $0 == 1 } == 400)
      #expect(exchanged.hasWarning("Annotations state height and width of 1 image in reverse order"))
    }
  }

  /// As CVAT exports them.
  @Test func `boxes of COCO can be rotated`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let box = #""bbox": [9, 1, 6, 16], "segmentation": [], "attributes": {"occluded": false, "rotation": 90.0}"#
      try folder.write(
        #"{"images": [{"id": 1, "file_name": "image2.jpg"}], "annotations": [{"image_id": 1, \#(box)}]}"#,
        to: "coco.json")
      let expected = AnnotatedFolder.mask([(PixelBox(left: 4, top: 6, right: 20, bottom: 12), 1)])
      #expect(try folder.prepare("annotations: coco.json").mask("image2") == expected)
    }
  }

  @Test func `annotations for another size are noticed`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.write(
        coco([("image2.jpg", "x", [4, 4, 20, 20])], size: #", "width": 96, "height": 40"#), to: "coco.json")
      #expect(
        folder.message("annotations: coco.json")?.hasPrefix(
          "images.csv line 4: expected annotations of an image of 40 x 48, found the size 40 x 96.") == true)
      try folder.write(coco([("image2.jpg", "x", [20, 20, 200, 200])]), to: "coco.json")
      #expect(try folder.prepare("annotations: coco.json").hasWarning("objects extend far beyond 1 image:"))
      // A box from its lower right corner.
      try folder.write(coco([("image2.jpg", "x", [24, 24, -20, -20])]), to: "coco.json")
      let prepared = try folder.prepare("annotations: coco.json")
      #expect(prepared.mask("image2") == AnnotatedFolder.mask([(first, 1)]))
      #expect(!prepared.hasWarning("far beyond"))
      #expect(prepared.hasWarning("No image of b has a mask"))
    }
  }

  @Test func `masks that are photographs or ignored are noticed`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      for number in 0..<12 {
        let values = speckles(AnnotatedFolder.rows * AnnotatedFolder.columns).map { $0 &+ UInt8(7 * number) }
        try folder.write(
          NumPyWriter.npy(shape: [AnnotatedFolder.rows, AnnotatedFolder.columns], uint8: values),
          to: "masks/image\(number).npy")
      }
      #expect(try folder.prepare("masks: masks").hasWarning("like photographs"))
      for number in 0..<12 {
        try folder.writeMask(first, to: "masks/image\(number).npy")
      }
      #expect(
        folder.message("masks: masks\nirrelevant_boxes: [0, 0, 30, 30]")
          == "images.csv: the boxes of `irrelevant_boxes` cover everything that the masks mark")
    }
  }

  @Test(arguments: [
    #"C:\\data\\scans\\p1\\IMAGE2.JPG"#, "p1/image2", "./images/p1/image2.png", "/home/me/other/image2.tif",
    "image2.webp.jpg", #"..\\media\\upload\\4\\cb0618f6-image2.png"#,
  ])
  func `images are found by paths on other computers`(path: String) throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url, names: (0..<12).map { "scans/p1/image\($0)" })
      try folder.write(coco([(path, "x", [4, 4, 20, 20])]), to: "coco.json")
      #expect(
        try folder.prepare("annotations: coco.json").mask("scans/p1/image2") == AnnotatedFolder.mask([(first, 1)]))
    }
  }

  @Test func `ambiguous paths are rejected`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url, names: (0..<12).map { "p\($0 % 3)/image\($0 / 3)" })
      try folder.write(coco([("image1.jpg", "x", [4, 4, 20, 20])]), to: "coco.json")
      #expect(
        folder.message("annotations: coco.json")
          == "coco.json: `image1` can be `p0/image1.npy` or `p1/image1.npy`. Add the folder to its path")
      try folder.write(coco([("p2/image1.jpg", "x", [4, 4, 20, 20])]), to: "coco.json")
      #expect(try folder.prepare("annotations: coco.json").mask("p2/image1") == AnnotatedFolder.mask([(first, 1)]))
    }
  }

  @Test func `the error for an ambiguous path names only the best matches`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url, names: ["x", "a/p/x", "b/p/x"] + (3..<12).map { "image\($0)" })
      try folder.write(coco([("p/x.jpg", "x", [4, 4, 20, 20])]), to: "coco.json")
      #expect(folder.message("annotations: coco.json")?.contains("can be `a/p/x.npy` or `b/p/x.npy`") == true)
    }
  }

  @Test func `annotations replace masks of the table`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      var table = "image,label,box\n"
      for number in 0..<12 {
        table += "image\(number).npy,\(number % 2),14 14 34 34\n"
      }
      try folder.write(table, to: "images.csv")
      #expect(try folder.prepare("irrelevant: [1]").mask("image2") == AnnotatedFolder.mask([(second, 1)]))
      try folder.write(coco([("image2.jpg", "x", [4, 4, 20, 20])]), to: "coco.json")
      let prepared = try folder.prepare("annotations: coco.json")
      #expect(prepared.mask("image2") == AnnotatedFolder.mask([(first, 1)]))
      #expect(prepared.mask("image3") == nil)
      #expect(prepared.hasWarning("`annotations` replaces the masks that the dataset lists for 12 images."))
    }
  }

  @Test func `entries of arrays are annotated by their number`() throws {
    try inTemporaryDirectory { url in
      try FileManager.default.copyItem(at: Golden.url("arrays/all.npz"), to: url.appending(path: "all.npz"))
      let text = coco([("4.png", "x", [4, 4, 20, 20])])
      try Data(text.utf8).write(to: url.appending(path: "coco.json"))
      let images = try settings("npz: all.npz\nannotations: coco.json", in: url).prepare(seed: 1).byName
      #expect(images["images[4]"]?.mask?.count { $0 == 1 } == 400)
      #expect(images["images[5]"]?.mask == nil)
    }
  }

  @Test func `annotations of images that their file does not list are counted`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let boxes = (1...3).map { #"{"image_id": \#($0), "bbox": [4, 4, 20, 20]}"# }.joined(separator: ", ")
      try folder.write(#"{"images": [{"id": 1, "file_name": "image1.jpg"}], "annotations": [\#(boxes)]}"#, to: "a.json")
      let warning = "Ignored 2 annotations of images that the file does not list, such as `annotations[1].image_id`"
      #expect(try folder.prepare("annotations: a.json").hasWarning(warning))
    }
  }

  @Test func `unknown images and categories are reported`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)

      func message(_ objects: [(String, String, [Int])], _ yaml: String = "") throws -> String? {
        try folder.write(coco(objects.map { ($0.0, $0.1, $0.2) }), to: "coco.json")
        return folder.message("annotations: coco.json\n\(yaml)")
      }

      let box = [4, 4, 20, 20]
      #expect(
        try message([("x.jpg", "ruler", box)])
          == """
          coco.json: no annotated image is in the dataset: the annotations name `x.jpg`, but the dataset has \
          `image0.npy`
          """)
      #expect(
        try message([("image1.jpg", "ruler", box)], "irrelevant: [rulr]")
          == "coco.json: no category `rulr`, which the study file lists; did you mean `ruler`?")
      #expect(
        try message([("image1.jpg", "ruler", box)], "irrelevant: [1]")
          == "coco.json: no category `1`, which the study file lists; the categories are `ruler`")
      #expect(
        try message([("image1.jpg", "ruler", box), ("x.jpg", "hair", box)], "irrelevant: [hair]")
          == "coco.json: no image of the dataset has an object of `hair`; found 1 of `ruler`")
      #expect(try message([("image1.jpg", "ruler", box), ("x.jpg", "hair", box)], "irrelevant: [hair, ruler]") == nil)
      let warnings = try folder.prepare("annotations: coco.json\nirrelevant: [hair, ruler]")
      #expect(warnings.hasWarning("Annotated images that are not in the dataset: 1, such as `x.jpg`."))
      #expect(warnings.hasWarning("No mask has `hair` of `irrelevant`."))
    }
  }

  @Test(arguments: [
    ("a.json", "{", "a.json: "),
    (
      "a.json", "{}",
      "a.json: expected annotated objects: COCO, LabelMe or Label Studio (.json), Pascal VOC or CVAT (.xml) and YOLO"
    ),
    ("a.json", #"{"images": [{"id": 1}], "annotations": []}"#, "a.json: images[0]: missing field `file_name`"),
    (
      "a.json",
      #"{"images": [], "annotations": [{"image_id": 1, "segmentation": {"size": [2, 3], "counts": [5]}}]}"#,
      "a.json: annotations[0].segmentation.counts: expected run lengths with a sum of 2 x 3"
    ),
    (
      "a.json", #"{"images": [], "annotations": [{"image_id": 1, "segmentation": [[1, 2, 3, 4, 5, 6, 7]]}]}"#,
      "a.json: annotations[0]: expected pairs of x and y, found 7 numbers"
    ),
    (
      "a.json", #"{"shapes": [{"label": "x", "points": [[1, 2]], "shape_type": "circle"}]}"#,
      "a.json: shapes[0]: expected 2 points or more, found 1"
    ),
    (
      "a.json", #"{"images": [], "annotations": [{"image_id": "7", "bbox": [1, 1, 5, 5]}]}"#,
      "a.json: no `image_id` in `annotations`, such as `7`, is an `id` in `images`"
    ),
    (
      "a.json", #"{"images": [{"id": 1, "file_name": "a"}, {"id": 1, "file_name": "b"}], "annotations": []}"#,
      "a.json: images[1].id: images[0] has the same id, `1`"
    ),
    (
      "a.json", #"{"images": [{"id": 1, "file_name": "a"}], "annotations": [{"image_id": 1, "bbox": [1, 1, 0, 5]}]}"#,
      """
      a.json: annotations[0].bbox: expected left, top, width and height of a box with an area, found [1.0, 1.0, 0.0, \
      5.0]
      """
    ),
    (
      "a.json", #"{"images": [], "annotations": [{"image_id": 1, "bbox": ["1", 1, 5, 5]}]}"#,
      "a.json: annotations[0].bbox[0]: expected a number, found a string"
    ),
    ("a.json", #"{"shapes": [{"label": null, "points": []}]}"#, "a.json: shapes[0].label: expected text, found null"),
    ("a.json", "{\"images\": [],\n\"annotations\": [NaN]}", "a.json: the JSON is invalid: "),
    ("a.json", "", "a.json: the file is empty"),
    ("a.xml", "<annotation><object></annotation>", "a.xml line 1: the XML cannot be read: mismatched tag"),
    ("a.xml", "<annotation><object/></annotation>", "a.xml: object 1: missing element `bndbox`"),
    (
      "a.xml", "<annotation><object><bndbox><xmin>x</xmin></bndbox></object></annotation>",
      "a.xml: object 1: `xmin`: expected a number, found `x`"
    ),
    (
      "a.xml", #"<annotations><image name="1.jpg" width="9" height="9"><box xtl="x"/></image></annotations>"#,
      "a.xml: image `1.jpg`: box: `xtl`: expected a number, found `x`"
    ),
    (
      "a.xml",
      #"""
      <annotations><image name="1" width="9" height="9"><mask rle="3,2" width="2" height="2"/></image></annotations>
      """#,
      "a.xml: image `1`: mask: `rle`: expected run lengths with a sum of `width` x `height`"
    ),
    (
      "a.xml",
      #"""
      <annotations><image name="1" width="9" height="9"><mask rle="3600000000" width="60000" \#
      height="60000"/></image></annotations>
      """#,
      "a.xml: image `1`: mask: `rle`: expected run lengths with a sum of `width` x `height`"
    ),
    ("a.xml", "<annotations><track/></annotations>", "a.xml: the file has the tracks of a video."),
    (
      "a.json",
      #"[{"data": {"image": "1.jpg"}, "annotations": [{"result": [{"value": {"rle": [0], "labels": ["x"]}}]}]}]"#,
      "a.json: [0]: `rle` is not a mask of 1 x 1 pixels"
    ),
    ("a.xml", String(repeating: "<a>", count: 101), "a.xml: expected at most 100 levels of nesting"),
    ("a.txt", "1 0.5 0.5 0.1 0.1\nx 1 2 3 4", "a.txt line 2: expected a class number, found `x`"),
    ("a.txt", "1 20 30 40 50", "a.txt line 1: expected normalized coordinates, 0 to 1, found `20`"),
    (
      "a.txt", "1 0.5 0.5 0.1 0.1 0.1 0.1 0.1",
      """
      a.txt line 1: expected a class number with center and size of a box, or with x and y of each corner of a \
      polygon, found 8 numbers
      """
    ),
  ])
  func `malformed annotations are rejected`(file: String, text: String, expected: String) throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.write(text, to: file)
      let message = try #require(folder.message("annotations: \(file)"))
      #expect(message.hasPrefix(expected), "\(message)")
    }
  }

  @Test(arguments: [("classes.txt", "lesion\n\nruler\n"), ("data.yaml", "names: [lesion, [hair], ruler]\n")])
  func `gap in the names of YOLO classes is rejected`(file: String, text: String) throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.write(text, to: file)
      try folder.write("1 0.5 0.5 0.1 0.1", to: "image0.txt")
      #expect(folder.message("annotations: image0.txt")?.contains("the name of class 1 is missing") == true)
    }
  }

  @Test func `keypoints of YOLO are not read as a polygon`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.write("names: [lesion]\nkpt_shape: [3, 2]\n", to: "data.yaml")
      try folder.write("0 0.5 0.5 0.6 0.6 0.4 0.3 0.6 0.3 0.5 0.6", to: "image0.txt")
      #expect(folder.message("annotations: image0.txt")?.contains("keypoints (`kpt_shape`) are not supported") == true)
    }
  }

  @Test func `boxes are parsed from text`() {
    let box = MaskShape(value: 1, outline: .box(left: 10, top: 20.5, right: 110, bottom: 80))
    for text in ["10 20.5 110 80", "[10, 20.5, 110, 80]", "10;20.5;110;80", " (10,20.5 , 110,80) "] {
      #expect(MaskShape(boxText: text) == box, "\(text)")
    }
    for text in ["", "10 20 110", "10 20 110 80 1", "110 20 10 80", "10 80 110 20", "a b c d", "1 1 inf 2"] {
      #expect(MaskShape(boxText: text) == nil, "\(text)")
    }
  }
}
