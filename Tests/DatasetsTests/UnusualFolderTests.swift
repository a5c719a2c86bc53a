import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// Folders from which images or whole classes could go missing without notice.
@Suite struct UnusualFolderTests {
  /// Runs `body` with a folder of `count` images in each of the folders.
  private func inFolder(_ folders: [String], _ count: Int = 4, _ body: (ImageFolder) throws -> Void) throws {
    let paths = folders.flatMap { folder in (0..<count).map { "\(folder)/\($0).jpg" } }
    try inTemporaryDirectory { try body(ImageFolder($0.appending(path: "photos"), paths)) }
  }

  @Test(arguments: ["masks", "labels", "SegmentationClass"])
  func `folder of images beside one of masks contains the classes`(masks: String) throws {
    try inFolder(["images/cat", "images/dog"]) { folder in
      for name in ["cat", "dog"] {
        for number in 0..<4 {
          try folder.write((0..<32 * 32).map { $0 < 100 ? 255 : 0 }, to: "\(masks)/\(name)/\(number).png")
        }
      }
      let yaml = "folder: images\nmasks: \(masks)"
      #expect(try folder.prepare(yaml).byName["cat/1.jpg"]?.mask?.count { $0 == 255 } == 100)
      let survey = try DatasetSurvey(settings(yaml, in: folder.url))
      #expect(survey.hasMasks && survey.classes == ["cat", "dog"])
    }
  }

  @Test func `images of unsupported formats are not ignored if a class has no others`() throws {
    try inFolder(["cat", "dog"]) { folder in
      try folder.write("8BPS", to: "cat/4.psd")
      #expect(folder.message("folder: .")?.contains("4.psd` is a file of the format PSD, which cannot be") == true)
      try folder.write("8BPS", to: "bird/1.PSD")
      let problem = "`1.PSD` is a file of the format PSD, which cannot be read. Convert such files to PNG"
      #expect(folder.message("folder: .")?.hasSuffix(problem) == true)
    }
    try inFolder([]) { folder in
      try folder.write("GIF89a", to: "cat/1.gif")
      try folder.write("GIF89a", to: "dog/1.gif")
      #expect(folder.message("folder: .")?.contains("format GIF") == true)
    }
  }

  @Test func `broken links and names in other encodings are rejected`() throws {
    try inFolder(["cat", "dog"]) { folder in
      let nowhere = URL(filePath: "/nowhere/1")
      try folder.link("cat/link.png", to: nowhere)
      let problem = "the link `link.png` leads to `/nowhere/1`, which does not exist"
      #expect(folder.message("folder: .") == "cat/link.png: \(problem)")
      try FileManager.default.removeItem(at: folder.url.appending(path: "cat/link.png"))
      // It may have been the folder of a class.
      try folder.link("bird", to: nowhere)
      #expect(
        folder.message("folder: .")?.hasSuffix("the link `bird` leads to `/nowhere/1`, which does not exist") == true)
      try FileManager.default.removeItem(at: folder.url.appending(path: "bird"))

      // `café` in Latin-1.
      let path = Array(folder.url.path.utf8) + [0x2F, 0x63, 0x61, 0x66, 0xE9, 0]
      #expect(path.withUnsafeBytes { mkdir($0.assumingMemoryBound(to: CChar.self).baseAddress!, 0o700) } == 0)
      #expect(folder.message("folder: .")?.contains("is not in UTF-8. Rename the file") == true)
    }
  }

  @Test func `outer folders are the classes, unless they are splits or a pattern says otherwise`() throws {
    try inFolder(["train/cat", "train/dog", "holdout/cat", "holdout/dog"]) { folder in
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.summary.classes == ["cat", "dog"])
      #expect(prepared.hasWarning("Left out images outside the splits: 8, such as `holdout/cat/0.jpg`."))
    }
    try inFolder(["site1/cat", "site1/dog", "site2/cat", "site2/dog"]) { folder in
      let classes = try ["folder: .", "images: '{site}/{label}/*'"].map { try folder.prepare($0).summary.classes }
      #expect(classes == [["site1", "site2"], ["cat", "dog"]])
    }
  }

  @Test(arguments: [["cat", "Cat", "dog"], ["1", "1.0", "2"], ["type a", "type_a", "b"], ["cat", "cat ", "dog"]])
  func `spellings of a class are rejected unless the study file lists both`(names: [String]) throws {
    try inFolder(names) { folder in
      let message = folder.message("folder: .")
      #expect(message?.contains("are probably the same class") == true, "\(message ?? "")")
      let list = names.map { "\"\($0)\"" }.joined(separator: ", ")
      let listed = try folder.prepare("folder: .\nclasses: [\(list)]")
      #expect(listed.training.format.classes == names)
    }
  }

  @Test(arguments: ["", "train/"]) func `one error names all rare classes, and its line mends it`(split: String) throws
  {
    try inFolder(["\(split)a", "\(split)b"] + (split.isEmpty ? [] : ["test/a", "test/b", "test/c"])) { folder in
      for (number, name) in ["c", "d", "e"].enumerated() {
        try folder.write(speckles(32 * 32).map { $0 / UInt8(number + 2) }, to: "\(split)\(name)/0.png")
      }
      let message = try #require(folder.message("folder: ."))
      #expect(["`c`", "`d`", "`e`", "set `classes: [a, b]`"].allSatisfy { message.contains($0) }, "\(message)")
      #expect(folder.message("folder: .\nclasses: [a, b]") == nil)
    }
  }

  @Test func `one error names all spellings, or all unknown classes`() throws {
    try inFolder(["cat", "Cat", "dog", "Dog"]) { folder in
      #expect(folder.message("folder: .")?.contains("same class; so are `Dog` and `dog`") == true)
      #expect(folder.message("folder: .\nclasses: [cat, x, y]")?.contains("classes `x` and `y`") == true)
    }
  }

  @Test func `folder whose name begins with a combining mark is listed`() throws {
    try inFolder(["a/\u{301}b"], 8) { folder in
      let files = try FileTree(below: folder.url).files
      let lines = FolderOverview(of: "photos", files: files).lines
      #expect(lines == ["photos/a/\u{301}b/  8 files: 0.jpg, 1.jpg, 2.jpg, …, 7.jpg"])
    }
  }

  @Test func `conventions of boxes are stated`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png")
      try set.folder.write("0 0.5 0.5 0.4 0.4", to: "benign/100.txt")
      let text = try set.folder.prepare("folder: .\nannotations: .").summary.text
      #expect(text.contains("read as YOLO: a box is center, width and height"))
      for columns in ["x,y,w,h", "xmin,ymin,xmax,ymax"] {
        try set.writeTable(header: "image,label,\(columns)", row: "C/N.png,C,4,4,20,20", to: "boxes.csv")
        #expect(try set.folder.prepare("table: boxes.csv").hasWarning("top left corner") == (columns == "x,y,w,h"))
      }
    }
  }

  @Test func `size of a box is never read as a corner`() throws {
    try inFolder(["cat", "dog"]) { folder in
      func write(box: String) throws {
        let rows = ["cat", "dog"].flatMap { name in (0..<4).map { "\(name)/\($0).jpg,\(name),\(box)\n" } }
        try folder.write("image,label,x,y,width,height\n" + rows.joined(), to: "boxes.csv")
      }

      for box in ["2,3,10,5", " 2, 3, 10, 5", #""2,0","3,0","10,0","5,0""#] {
        try write(box: box)
        let mask = try folder.prepare("table: boxes.csv").byName["cat/1.jpg"]?.mask
        #expect(mask?.count { $0 != 0 } == 50, "\(box)")
      }
      try write(box: "[2,3,10,5]")
      #expect(folder.message("table: boxes.csv")?.contains("found `[2 3 10 5]`") == true)
    }
  }

  @Test func `damaged files are named together or left out`() throws {
    try inFolder(["cat", "dog"], 20) { folder in
      // A color image after gray ones, because of which all images are read again.
      let color = try PNGWriter.encode(speckles(3 * 32 * 32), width: 32, height: 32, as: .rgb)
      try folder.write(color, to: "cat/5.jpg")
      for path in ["dog/3.jpg", "cat/7.jpg", "cat/2.jpg"] {
        try folder.write("", to: path)
      }
      let unusable = #expect(throws: UnusableFiles.self) { try folder.prepare("folder: .") }
      #expect(unusable?.files.map(\.name) == ["cat/2.jpg", "cat/7.jpg", "dog/3.jpg"])
      #expect(folder.message("folder: .") == "cat/2.jpg: the file is empty")
      #expect(try DatasetSurvey(settings("folder: .", in: folder.url)).imageCount == 40)

      var tolerant = try settings("folder: .", in: folder.url)
      tolerant.skipsDamagedFiles = true
      let prepared = try tolerant.prepare(seed: 1)
      #expect(prepared.byName.count == 37)
      #expect(prepared.summary.unusableFiles == unusable)

      for number in 0..<20 {
        for name in ["cat", "dog"] {
          try folder.write("", to: "\(name)/\(number).jpg")
        }
      }
      let error = try #require(#expect(throws: UnusableFiles.self) { try tolerant.prepare(seed: 1) }).description
      #expect(error.hasPrefix("none of the 40 images can be used, such as:\n") && !error.contains("--skip-damaged"))
    }
  }

  @Test func `images that may reveal or contradict the class cause a warning`() throws {
    try inFolder(["cat", "dog"]) { folder in
      try folder.write(speckles(32 * 32), to: "dog/copy.png")
      var warnings = try folder.prepare("folder: .").summary.warnings.map(\.text)
      #expect(
        warnings.contains(
          "1 image looks like a copy of an image in another class, such as dog/copy.png (dog) and cat/0.jpg (cat)."),
        "\(warnings)")
      for number in 0..<4 {
        let values = (0..<32 * 32).map { Float($0 * (number + 3) % 1000) }
        try folder.write(NumPyWriter.npy(shape: [32, 32], floats: values), to: "dog/float\(number).npy")
      }
      warnings = try folder.prepare("folder: .").summary.warnings.map(\.text)
      #expect(warnings.contains { $0.hasPrefix("9 images have 8 bits and 4 a different type") }, "\(warnings)")
      let scaled = try folder.prepare("folder: .\nintensities: {percentiles: [1, 99]}").summary.warnings
      #expect(!scaled.contains { $0.text.contains("a different type") })

      warnings = try folder.prepare("folder: .\ncrop: {size: [40, 40], center: mask}").summary.warnings.map(\.text)
      #expect(warnings.contains("`center: mask` has no effect: no image has a mask."))
      #expect(
        warnings.contains("`crop` is larger than 13 images; the area outside the image is filled with black."),
        "\(warnings)")
      #expect(
        folder.message("folder: .\nintensities: {range: [2000, 3000]}")?.contains("found 0.0 to 999.0") == true)
    }
  }
}
