import DatasetSources
import Foundation
import Testing

/// The listing of a folder that the user has to describe. Its images do not exist, since it must not read them.
@Suite struct FolderOverviewTests {
  @Test func `folders are listed with the numbers and a few names of each kind of file`() {
    let files =
      ["readme.txt"] + (10..<16).flatMap { ["data/photos/\($0).jpg", "data/photos/\($0).json"] }
      + ["data/scans/a.nii.gz", "data/scans/b.nii.gz"]
    let expected = [
      "eyes/",
      "  readme.txt",
      "  data/",
      "    photos/",
      "      6 files: 10.jpg, 11.jpg, 12.jpg, …, 15.jpg",
      "      6 files: 10.json, 11.json, 12.json, …, 15.json",
      "    scans/  a.nii.gz, b.nii.gz",
    ]
    #expect(FolderOverview(of: "eyes", files: files).lines == expected)
    #expect(FolderOverview(of: "eyes/", files: []).lines == ["eyes/  no files"])
  }

  @Test func `many folders are shortened, and their files are counted`() {
    let files = (1000..<3000).flatMap { patient in ["ct", "mr"].map { "p\(patient)/\($0)/scan.png" } }
    let lines = FolderOverview(of: "clinic", files: files).lines
    #expect(lines.count <= 60)
    #expect(lines.prefix(4) == ["clinic/", "  p1000/", "    ct/  scan.png", "    mr/  scan.png"])
    #expect(lines.last == "  1997 more folders with 3994 files: p1003/, p1004/, p1005/, …, p2999/")
  }

  /// Returns the lines about a table, without its folder.
  private func lines(ofTable text: String) throws -> [String] {
    var lines: [String] = []
    try inTemporaryDirectory { url in
      try Data(text.utf8).write(to: url.appending(path: "t.csv"))
      lines = FolderOverview(of: url.path, files: ["t.csv"]).lines.map { $0.replacing(url.path + "/", with: "") }
    }
    return Array(lines.dropFirst(2))
  }

  @Test func `columns are listed with their numbers of values and examples`() throws {
    let rows = (0..<20).map { "\($0 / 2),\($0).jpg,\($0 < 15 ? "healthy" : $0 < 19 ? "ill" : "")\n" }
    let expected = [
      "t.csv has 20 rows:",
      "  ID     10 values  0, 1, 2, …",
      "  photo  20 values  0.jpg, 1.jpg, 2.jpg, …",
      "  grade  3 values   healthy (15), ill (4), blank (1)",
    ]
    #expect(try lines(ofTable: "ID,photo,grade\n" + rows.joined()) == expected)
  }

  @Test func `columns of a table without a header are numbered`() throws {
    let expected = [
      "t.csv has 2 rows, and no header:", "  1  2 values  a.png (1), b.png (1)", "  2  1 value   cat (2)",
    ]
    #expect(try lines(ofTable: "a.png,cat\nb.png,cat\n") == expected)
  }

  @Test func `table that cannot be read is listed with its error`() throws {
    #expect(try lines(ofTable: "a,b,c\n1,2\n") == ["t.csv line 2: expected 3 cells, as in line 1, found 2"])
  }

  @Test func `tables beyond the eighth are only counted`() {
    let lines = FolderOverview(of: "absent", files: (10..<21).map { "\($0).csv" }).lines
    #expect(lines.count { $0.contains(/^absent\/\d+\.csv/) } == 8 && lines.last == "and 3 more tables")
  }
}
