import Datasets
import Foundation
import Images
import Testing

/// The views or phases in which images show their patients.
@Suite struct ViewTests {
  private static let names = (0..<12).map { "\($0).png" }

  /// Writes a table with a further column, in which two values alternate.
  private func writeTable(_ folder: ImageFolder, column: String, _ values: [String] = ["ED", "ES"]) throws {
    let rows = Self.names.enumerated().map { number, name in
      "\(name),\(number < 6 ? "a" : "b"),\(number / 2),\(values[number % 2])\n"
    }
    try folder.write("image,label,patient,\(column)\n" + rows.joined(), to: "images.csv")
  }

  private func expectAlternatingViews(_ images: ImageDataset, sourceLocation: SourceLocation = #_sourceLocation) {
    let expected = images.names.map { Self.names.firstIndex(of: $0)?.isMultiple(of: 2) == true ? "ED" : "ES" }
    #expect(images.viewNames == expected, sourceLocation: sourceLocation)
  }

  @Test(arguments: [("view", ""), ("Phase", ""), ("frame", "columns: {view: frame}")])
  func `column of a table names the views`(column: String, yaml: String) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, Self.names)
      try writeTable(folder, column: column)
      let prepared = try folder.prepare("table: images.csv\n\(yaml)")
      for (_, images) in prepared.splits {
        expectAlternatingViews(images)
      }
      expectAlternatingViews(prepared.training.subset([3, 0, 1]))
    }
  }

  @Test func `column phase with the names of splits has no views`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, Self.names)
      try writeTable(folder, column: "phase", ["train", "test"])
      #expect(try folder.prepare("table: images.csv").training.viewNames == [])
    }
  }

  @Test func `views change the digest, and are found by the digest of the file`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url.appending(path: "images"), Self.names)
      let cache = DatasetCache(url: url.appending(path: "cache")) { "1" }
      let data = { try settings("table: images.csv", in: folder.url) }
      try writeTable(folder, column: "view", ["", ""])
      let plain = try data().prepare(seed: 1, in: DatasetStore(cache: cache))
      #expect(plain.training.viewNames == [])

      try writeTable(folder, column: "view")
      let viewed = try data().prepare(seed: 1, in: DatasetStore(cache: cache))
      #expect(viewed.digest != plain.digest && viewed.fileDigest != plain.fileDigest)
      expectAlternatingViews(try #require(DatasetStore(cache: cache).dataset(digest: viewed.fileDigest)).training)
    }
  }

  @Test(arguments: [true, false])
  func `new patients need views only if most patients have several`(hasPairs: Bool) throws {
    try ImageFolder.withNoise((0..<60).map { "\($0).png" }) { folder in
      let cycle = hasPairs ? ["CC", "MLO"] : ["PA", "PA", "AP", "AP", "L", "L"]
      let views = ["rare"] + (1..<60).map { cycle[$0 % cycle.count] }
      let rows = (0..<60).map { "\($0).png,\($0 / 2 % 2),p\($0 / 2),\(views[$0])" }
      try folder.write("image,label,patient,view", rows, to: "t.csv")
      let format = try folder.prepare("table: t.csv").training.format
      #expect(format.patients.views == (hasPairs ? ["CC", "MLO", "rare"] : []))
    }
  }

  @Test(arguments: [(["CC", "MLO", ""], true), (["CC", "MLO", "other"], false), (["CC", "CC", ""], false)])
  func `images without a view are counted if views are told apart`(views: [String], isCounted: Bool) throws {
    try ImageFolder.withNoise((0..<60).map { "\($0).png" }) { folder in
      let rows = (0..<60).map { "\($0).png,\($0 / 3 % 2),p\($0 / 3),\(views[$0 % 3])" }
      try folder.write("image,label,patient,view", rows, to: "t.csv")
      #expect(try folder.prepare("table: t.csv").seriousWarnings.contains("20 images have no view") == isCounted)
    }
  }

  @Test func `external test set has views`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, Self.names)
      try writeTable(folder, column: "phase")
      let format = try folder.prepare("table: images.csv").training.format
      let table = url.appending(path: "images.csv").path
      expectAlternatingViews(try Preprocessing(nil, format: format).labeledImages(at: table))
    }
  }

  @Test func `views of ACDC are the cardiac phases`() throws {
    let images = try settings("acdc: acdc\nsize: [32, 32]").prepare(seed: 1).training
    #expect(images.viewNames == images.names.map { $0.contains("_frame01") ? "ED" : "ES" })
  }
}
