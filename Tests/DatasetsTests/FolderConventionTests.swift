import DatasetSources
import Datasets
import Foundation
import Images
import Testing

/// The two layouts that need no description, and the folders that have neither.
@Suite struct FolderConventionTests {
  @Test(arguments: ["C/N.png", "C/scans/N.png"], ["masks/N.png", "masks/C/N.png", "masks/N_mask.png"])
  func `folder per class has its masks in the folder masks`(images: String, masks: String) throws {
    try LesionFolder.with { set in
      try set.write(images: images, masks: masks)
      let prepared = try set.folder.prepareByConvention()
      expectLesions(prepared, images: images)
      #expect(prepared.account.omissions == [])
      for yaml in ["folder: .", "folder: .\nmasks: masks"] {
        #expect(try set.folder.prepare(yaml).byName == prepared.byName)
      }
      let unmasked = try set.folder.prepare("folder: .\nmasks: none").byName
      #expect(unmasked.count == 12 && unmasked.values.allSatisfy { $0.mask == nil })
    }
  }

  @Test(arguments: ["SPLIT/C/N.png", "C/SPLIT/N.png"])
  func `class folders may be inside or around the splits`(template: String) throws {
    try LesionFolder.with { set in
      let paths = LesionFolder.numbers.map {
        LesionFolder.path(template, $0).replacing("SPLIT", with: ["train", "val", "test"][$0 / 4])
      }
      for (number, path) in paths.enumerated() {
        try set.writeImage(number, to: path)
        try set.writeMask(number, to: "masks/\(path)")
      }
      let images = try set.folder.prepareByConvention().byName
      #expect(paths.map { images[$0]?.split } == LesionFolder.numbers.map { DatasetSplit.allCases[$0 / 4] })
      #expect(paths.map { images[$0]?.label } == LesionFolder.numbers.map(LesionFolder.label))
      #expect(paths.map { images[$0]?.mask } == LesionFolder.numbers.map { LesionFolder.mask($0) })
    }
  }

  @Test(arguments: ["image", "file_name"], [("images/N.png", "images/N.png"), ("N.png", "N.png"), ("all/N.png", "N")])
  func `metadata table has its masks in the folder masks`(column: String, paths: (file: String, cell: String)) throws {
    try LesionFolder.with { set in
      try set.write(images: paths.file, masks: "masks/N.png")
      try set.writeTable(header: "\(column),label,patient", row: "\(paths.cell),C,pN", to: "metadata.csv")
      let prepared = try set.folder.prepareByConvention()
      expectLesions(prepared, images: paths.file)
      #expect(prepared.account.size == "12 images of 12 patients" && prepared.account.omissions == [])
    }
  }

  @Test func `column of a metadata table states the masks, also if they are in the folder masks`() throws {
    try LesionFolder.with { set in
      try set.write(images: "images/N.png", masks: "masks/outline of N.png")
      try set.writeTable(header: "image,mask,label", row: "images/N.png,masks/outline of N.png,C", to: "metadata.csv")
      expectLesions(try set.folder.prepareByConvention(), images: "images/N.png")
    }
  }

  @Test(arguments: [
    ("image,male,female", "C/N.png,D,E", "metadata.csv"), ("image,label", "N.png,C", "benign/metadata.csv"),
  ])
  func `metadata table without a label, or in a subfolder, has to be described`(
    header: String, row: String, path: String
  ) throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png")
      let rows = LesionFolder.numbers.map { LesionFolder.path(row.replacing("E", with: "\(1 - $0 % 2)"), $0) }
      try set.folder.write(([header] + rows).joined(separator: "\n"), to: path)
      let files = LesionFolder.numbers.map { LesionFolder.path("C/N.png", $0) } + [path]
      #expect(DatasetSettings(conventionalFolder: set.folder.url.path, files: files) == nil)
    }
  }

  @Test func `metadata table comes before the folders, and needs no masks`() throws {
    try LesionFolder.with { set in
      try set.write(images: "C/N.png")
      try set.writeTable(header: "file_name,label", row: "C/N.png,gradeD", to: "metadata.csv")
      let prepared = try set.folder.prepareByConvention()
      #expect(prepared.summary.classes == ["grade0", "grade1"])
      #expect(prepared.byName.values.allSatisfy { $0.mask == nil })
    }
  }

  @Test(
    arguments: [
      [], ["N.png"], ["C_N.png"], ["images/N.png"], ["images/N.png", "masks/N.png"], ["data/C/N.png"],
      ["images/C/N.png", "masks/C/N.png"], ["train/N.png", "test/N.png"], ["train/images/N.png", "test/images/N.png"],
    ] as [[String]])
  func `folder with neither layout has to be described`(templates: [String]) throws {
    try LesionFolder.with { set in
      try set.folder.write("No image.", to: "notes/readme.txt")
      for template in templates {
        try set.write(images: template)
      }
      #expect(try set.folder.conventionalSettings() == nil)
    }
  }

  @Test(arguments: [
    ("metadata.csv", "path,label"), ("metadata.csv", "image,diagnosis"), ("metadata.csv", "image,label,label"),
    ("labels.csv", "image,label"),
  ])
  func `table with another name or other columns has to be described`(name: String, header: String) throws {
    try LesionFolder.with { set in
      // A metadata table may have the patients, so that the class folders beside it do not suffice.
      let images = name == "metadata.csv" ? "C/N.png" : "images/N.png"
      try set.write(images: images)
      try set.writeTable(header: header, row: "\(images),C", to: name)
      #expect(try set.folder.conventionalSettings() == nil)
    }
  }
}
