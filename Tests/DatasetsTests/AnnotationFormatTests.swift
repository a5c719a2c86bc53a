import DatasetSources
import Datasets
import Foundation
import Images
import Testing

@Suite struct AnnotationFormatTests {
  @Test func `COCO annotations give the masks of pycocotools`() throws {
    let expected: [String: [String]] = try Golden.json("annotations/masks")
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let prepared = try folder.prepare("annotations: \(Golden.url("annotations/coco.json").path)")
      for (name, rows) in expected {
        let golden = rows.joined().map { $0 == "#" }
        let mask = try #require(prepared.mask(name), "\(name)").map { $0 != 0 }
        // Pixels that the outline crosses may differ. Run lengths have no outline.
        let differences = golden.indices.filter { mask[$0] != golden[$0] }
        #expect(differences.allSatisfy { isAtEdge($0, of: golden) }, "\(name)")
        if ["image5", "image6"].contains(name) { #expect(differences.isEmpty, "\(name)") }
      }
    }
  }

  /// Files with the same masks, whose outlines are exact.
  @Test(arguments: ["cvat.xml", "label_studio.json"])
  func `masks of CVAT and Label Studio are read`(file: String) throws {
    let expected: [String: [String]] = try Golden.json("annotations/masks")
    try inTemporaryDirectory { url in
      let prepared = try AnnotatedFolder(url).prepare("annotations: \(Golden.url("annotations/\(file)").path)")
      for (name, rows) in expected {
        #expect(prepared.mask(name)?.map { $0 != 0 } == rows.joined().map { $0 == "#" }, "\(name)")
      }
    }
  }

  @Test func `polygon of CVAT may have spaces, but no invalid numbers`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let text = """
        <annotations><image name="image0.jpg" width="48" height="40">
          <polygon label="lesion" points="24,10; 40,10; 40,30; 24,30"/></image></annotations>
        """
      try folder.write(text, to: "cvat.xml")
      #expect(try folder.prepare("annotations: cvat.xml").mask("image0") == AnnotatedFolder.mask([(Self.lesion, 1)]))
      try folder.write(text.replacing("40,", with: "x,"), to: "cvat.xml")
      #expect(folder.message("annotations: cvat.xml")?.hasSuffix("`points`: expected a number, found `x`") == true)
      try folder.write(text.replacing("40,", with: "nan,"), to: "cvat.xml")
      #expect(folder.message("annotations: cvat.xml")?.hasSuffix("expected a number, found `nan`") == true)
    }
  }

  @Test func `corner of a Label Studio polygon must be a pair`() throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      let text = """
        [{"data": {"image": "image0.jpg"}, "annotations": [{"result": [
          {"value": {"points": [[50, 25], [80], [80, 75], [50, 75]], "polygonlabels": ["lesion"]}}]}]}]
        """
      try folder.write(text, to: "tasks.json")
      #expect(folder.message("annotations: tasks.json")?.contains("expected pairs of x and y") == true)
    }
  }

  /// Whether a pixel or one of its neighbors is inside the mask and another one is not.
  private func isAtEdge(_ pixel: Int, of mask: [Bool]) -> Bool {
    let row = pixel / AnnotatedFolder.columns
    let column = pixel % AnnotatedFolder.columns
    let rows = max(row - 1, 0)...min(row + 1, AnnotatedFolder.rows - 1)
    let columns = max(column - 1, 0)...min(column + 1, AnnotatedFolder.columns - 1)
    return rows.contains { row in columns.contains { mask[row * AnnotatedFolder.columns + $0] != mask[pixel] } }
  }

  private static let ruler = PixelBox(left: 4, top: 6, right: 20, bottom: 12)
  private static let lesion = PixelBox(left: 24, top: 10, right: 40, bottom: 30)

  /// The two boxes in the image `image0`, in each format.
  static let files: [[String: String]] = [
    [
      "annotations/instances.json": """
      {"images": [{"id": 3, "file_name": "image0.jpg", "width": 48, "height": 40}, {"id": 4, "file_name": \
      "image1.jpg"}],
       "categories": [{"id": 1, "name": "ruler"}, {"id": 2, "name": "lesion"}],
       "annotations": [{"image_id": 3, "category_id": 1, "bbox": [4, 6, 16, 6], "segmentation": []},
                       {"image_id": 3, "category_id": 2, "bbox": [0, 0, 1, 1],
                        "segmentation": [[24, 10, 40, 10, 40, 30, 24, 30]]}]}
      """
    ],
    [
      "annotations/image0.xml": """
      <?xml version="1.0"?>
      <annotation><folder>x</folder><filename>IMG_7.jpg</filename>
        <size><width>48</width><height>40</height><depth>3</depth></size>
        <object><name>ruler</name><part><name>end</name><bndbox><xmin>1</xmin></bndbox></part>
          <bndbox><xmin>5</xmin><ymin>7</ymin><xmax>20</xmax><ymax>12</ymax></bndbox></object>
        <object><name>lesion</name>
          <bndbox><xmin>25</xmin><ymin>11</ymin><xmax>40</xmax><ymax>30</ymax></bndbox></object>
      </annotation>
      """
    ],
    [
      "annotations/labels/image0.txt": """
      1 0.25 0.225 0.3333333 0.15
      0 0.5 0.25 0.8333333 0.25 0.8333333 0.75 0.5 0.75

      """,
      "annotations/labels/image1.txt": "",
      "annotations/data.yaml": "train: images\nnames: [lesion, ruler]\n",
      "annotations/classes.txt": "lesion\nruler\n",
    ],
    [
      "annotations/image0.txt":
        "\u{FEFF}7 0.25 0.225 0.3333333 0.15 0.9\r\n2.00e+00 0.6666667 0.5 0.3333333 0.5 0.8\r\n",
      "data.yaml": "names:\n  2: lesion\n  7: ruler\n",
    ],
    [
      "annotations/image0.json": """
      {"version": "5.0", "imagePath": "image0.jpg", "imageHeight": 40, "imageWidth": 48, "shapes": [
        {"label": "ruler", "points": [[20, 12], [4, 6]], "shape_type": "rectangle"},
        {"label": "hair", "points": [[0, 0], [9, 9], [30, 9]], "shape_type": "linestrip"},
        {"label": "lesion", "points": [[24, 10], [40, 10], [40, 30], [24, 30]]}]}
      """
    ],
    [
      "annotations/annotations.xml": """
      <?xml version="1.0" encoding="utf-8"?>
      <annotations><version>1.1</version><meta><task><name>skin</name></task></meta>
        <image id="0" name="image0.jpg" width="48" height="40">
          <box label="ruler" occluded="0" xtl="9.00" ytl="1.00" xbr="15.00" ybr="17.00" rotation="90.00" z_order="0">
            <attribute name="unit">cm</attribute></box>
          <polygon label="lesion" points="24.00,10.00;40.00,10.00;40.00,30.00;24.00,30.00" z_order="0"></polygon>
          <points label="lesion" occluded="0" points="1.00,1.00" z_order="0"></points><tag label="skin"></tag></image>
        <image id="1" name="image1.jpg" width="48" height="40"></image>
      </annotations>
      """
    ],
    [
      "annotations/project.json": """
      [{"id": 1, "data": {"image": "/data/local-files/?d=skin/image0.jpg", "age": 50}, "annotations": [{"result": [
        {"original_width": 48, "original_height": 40, "type": "rectanglelabels", "value":
          {"x": 41.6666667, "y": 15, "width": 12.5, "height": 40, "rotation": 90, "rectanglelabels": ["ruler"]}},
        {"original_width": 48, "original_height": 40, "type": "polygonlabels", "value":
          {"points": [[50, 25], [83.3333333, 25], [83.3333333, 75], [50, 75]], "polygonlabels": ["lesion"]}},
        {"from_id": "a", "to_id": "b", "type": "relation", "direction": "right"}]}]},
       {"id": 2, "data": {"image": "/data/local-files/?d=skin/image1.jpg"}, "annotations": []}]
      """
    ],
  ]

  @Test(arguments: files)
  func `all formats give the same masks`(files: [String: String]) throws {
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      for (path, text) in files {
        try folder.write(text, to: path)
      }
      let artifacts = try folder.prepare("annotations: annotations\nirrelevant: [ruler]")
      #expect(artifacts.mask("image0") == AnnotatedFolder.mask([(Self.ruler, 1)]))
      #expect(artifacts.mask("image1") == AnnotatedFolder.mask([]))
      #expect(artifacts.regions == ["background": .inside, "ruler": .marker])
      #expect(artifacts.hasWarning("Objects are annotated in 1 of 12 images: 1 of `lesion`, 1 of `ruler`."))
      #expect(!artifacts.hasWarning("without annotations"))

      let objects = try folder.prepare("annotations: annotations\nrelevant: lesion")
      #expect(objects.mask("image0") == AnnotatedFolder.mask([(Self.lesion, 1)]))
      #expect(objects.mask("image1") == nil)
      #expect(objects.regions == ["lesion": .inside])
    }
  }

  /// LabelMe's shapes in an image of twice the size.
  private func labelMe(_ shape: String) throws -> [Bool] {
    var mask: [UInt8]?
    try inTemporaryDirectory { url in
      let folder = try AnnotatedFolder(url)
      try folder.write(
        #"{"imageHeight": 80, "imageWidth": 96, "shapes": [{"label": "x", \#(shape)}]}"#, to: "shapes/image3.json")
      mask = try folder.prepare("annotations: shapes").mask("image3")
    }
    return try #require(mask).map { $0 != 0 }
  }

  @Test func `shapes of LabelMe are drawn`() throws {
    let circle = try labelMe(#""shape_type": "circle", "points": [[40, 40], [56, 40]]"#)
    for pixel in circle.indices {
      let y = Double(pixel / 48) + 0.5 - 20
      let x = Double(pixel % 48) + 0.5 - 20
      let distance = (y * y + x * x).squareRoot()
      if abs(distance - 8) > 0.1 { #expect(circle[pixel] == (distance < 8)) }
    }
    // A mask of 4 x 6 pixels, of which the left half is marked.
    let png = try PNGWriter.encode((0..<24).map { $0 % 6 < 3 ? 255 : 0 }, width: 6, height: 4, as: .gray)
    let mask = try labelMe(
      #""shape_type": "mask", "points": [[10, 20], [15, 23]], "mask": "\#(png.base64EncodedString())""#)
    // Of the columns 10 to 12, only 11 is at the center of a pixel of half the resolution.
    #expect(mask == AnnotatedFolder.mask([(PixelBox(left: 5, top: 10, right: 6, bottom: 12), 1)]).map { $0 != 0 })
  }

  @Test func `run lengths that do not fill the image are rejected`() {
    let size = PixelSize(rows: 2, columns: 3)
    #expect(RunLengths(size: size, lengths: [1, 2, 3]) != nil)
    #expect(RunLengths(size: size, lengths: [1, 2]) == nil)
    #expect(RunLengths(size: size, lengths: [1, 2, 4]) == nil)
    #expect(RunLengths(size: size, lengths: [7, -1]) == nil)
    #expect(RunLengths(size: size, lengths: [Int.max, Int.max]) == nil)
    #expect(RunLengths(size: PixelSize(rows: 0, columns: 3), lengths: []) == nil)
    #expect(RunLengths(size: size, text: "123") == RunLengths(size: size, lengths: [1, 2, 3]))
    for text in ["", "12", "12é", "1 2", "PPPPPPPPPPPPPPPPPPPP", "o", "12P"] {
      #expect(RunLengths(size: size, text: text) == nil, "\(text)")
    }
  }
}
