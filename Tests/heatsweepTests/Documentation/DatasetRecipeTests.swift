import DatasetSources
import Documents
import Foundation
import Images
import PixelProcessing
import TestKit
import Testing

/// Creates the files that each recipe of `datasets.md` sketches, and lists them by its `data` lines.
@Suite struct DatasetRecipeTests {
  /// The images of each recipe, by the first file of its sketch.
  private static let images: [String: [String]] = [
    "cxr/CHNCXR_0001_0.png": [
      "CHNCXR_0001_0.png: 0, patient 0001, mask CHNCXR_0001_0.png", "CHNCXR_0327_1.png: 1, patient 0327",
    ],
    "data/benign/images/12.png": ["12.png: benign, mask 12_mask.png 12_mask_1.png"],
    "eyes/photos/12_left.png": ["12_left.png: ill, patient 12"],
    "Train/1/1_ED.nii": ["1_ED.nii: DCM, patient 1, view ED, mask 1_ED_seg.nii", "1_ES.nii: DCM, patient 1, view ES"],
    "xrays/00013_005.png": ["00013_005.png: Effusion, patient 13"],
    // The images of `val` are later divided into validation and test images.
    "train/n01443537/images/n01443537_0.JPEG": ["n01443537_0.JPEG: n01443537, training", "val_0.JPEG: n03444034"],
    "photos/benign/ALWI_003.png": [
      "ALWI_003.png: benign, patient ALWI", "ALWI_004.png: benign, patient ALWI",
      "BOKE_001.png: malignant, patient BOKE",
    ],
    "bones/images/Fractured/IMG0019.jpg": ["IMG0001.jpg: Non_fractured", "IMG0019.jpg: Fractured, mask 1 shape"],
    "kos01/Part0.jpg": ["Part0.jpg: marked, patient kos01, mask Part0_label.bmp"],
    "JPEGImages/000001.jpg": [
      "000001.jpg: dog, test, mask 1 shape", "000005.jpg: dog, training, mask 1 shape",
      "000007.jpg: dog, validation, mask 1 shape",
    ],
    "scans/tumor/P01/IM0001": ["IM0001 IM0002: tumor, patient P01, mask P01.nii.gz"],
  ]

  private static let coco = """
    {"categories": [{"id": 1, "name": "fracture"}],
     "images": [{"id": 1, "file_name": "IMG0019.jpg", "width": 32, "height": 32}],
     "annotations": [{"id": 1, "image_id": 1, "category_id": 1, "bbox": [4, 4, 8, 8]}]}
    """

  private let sandbox: StudySandbox

  /// Each block of YAML that follows a sketch.
  private let recipes: [(sketch: [String], data: String)]

  init() throws {
    sandbox = try StudySandbox()
    let blocks = try DocumentationPage(named: "datasets").codeBlocks
    recipes = zip(blocks, blocks.dropFirst()).filter { $0.language == "text" && $1.language == "yaml" }
      .map { ($0.lines, $1.text) }
  }

  @Test func `every recipe is tested`() {
    #expect(recipes.map { $0.sketch[0] }.sorted() == Self.images.keys.sorted())
  }

  @Test(arguments: images.keys.sorted()) func `recipe reads the files of its sketch`(firstFile: String) throws {
    let recipe = try #require(recipes.first { $0.sketch[0] == firstFile })
    try write(recipe.sketch)
    let document = try DocumentField(document: recipe.data, file: "study.yaml", expected: "a study")
    let settings = try DatasetSettings(document.fields(known: ["data"]).required("data"), directory: sandbox.root)
    let listed = try DatasetLister(settings).manifest()
    let entries = try MaskAssignment(to: MaskLabeler(settings)?.labeled(listed) ?? listed, settings).manifest.entries
    let selected = entries.filter { settings.classes?.contains($0.label) ?? true }
    #expect(selected.map(description).sorted() == Self.images[firstFile])
  }

  /// Writes the files of a sketch. The lines of a text file stand to the right of its path.
  private func write(_ sketch: [String]) throws {
    var files: [(path: String, text: String)] = []
    for line in sketch {
      let (_, path, text) = try #require(line.wholeMatch(of: /(\S*) *(.*)/)).output
      if !path.isEmpty { files.append((String(path), "")) }
      if !text.isEmpty { files[files.count - 1].text += text + "\n" }
    }
    for (path, text) in files {
      let file = sandbox.root.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try (text.isEmpty ? contents(of: file) : Data(text.utf8)).write(to: file)
    }
  }

  private func contents(of file: URL) throws -> Data {
    let pixels = (0..<32 * 32).map { UInt8($0 < 500 ? 255 : 0) }
    switch file.pathExtension {
    case "json": return Data(Self.coco.utf8)
    case "xml":
      let box = "<bndbox><xmin>4</xmin><ymin>4</ymin><xmax>12</xmax><ymax>12</ymax></bndbox>"
      let name = "<filename>\(file.deletingPathExtension().lastPathComponent).jpg</filename>"
      return Data("<annotation>\(name)<object><name>dog</name>\(box)</object></annotation>".utf8)
    case "nii", "gz": return GeneratedScans.volume(pixels + pixels, width: 32, height: 32, sliceCount: 2)
    case "":
      let series = repositoryRoot.appending(path: "Tests/DatasetsTests/Golden/series")
      return try Data(contentsOf: series.appending(path: "IM\(file.path.suffix(1))"))
    // The format of an image is recognized by its contents.
    default: return try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray)
    }
  }

  private func description(of entry: ManifestEntry) -> String {
    func names(_ sources: [PixelSource]) -> String {
      sources.flatMap(\.files).map(\.lastPathComponent).sorted().joined(separator: " ")
    }

    let mask: String? =
      switch entry.mask {
      case .pixels(let source): names([source])
      case .files(let sources): names(sources)
      case .shapes(let shapes): shapes.count.counted("shape")
      default: entry.mask.map { "\($0)" }
      }
    let parts: [String?] = [
      entry.classes.joined(separator: " "), entry.patient.name.map { "patient \($0)" }, entry.view.map { "view \($0)" },
      entry.split?.rawValue, mask.map { "mask \($0)" },
    ]
    return "\(names([entry.pixels])): \(parts.compactMap(\.self).joined(separator: ", "))"
  }
}
