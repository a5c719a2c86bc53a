import Datasets
import Foundation
import Studies
import StudyRuns
import Testing

/// A refused change is named by the user's own fields, values and files.
@Suite struct StudyDiffTests {
  private let sandbox: StudySandbox

  /// A store like that of a new process, which lists the files again.
  private var datasets: DatasetStore {
    DatasetStore(cache: DatasetCache(url: sandbox.root.appending(path: "cache"), build: { "test" }))
  }

  init() throws {
    sandbox = try StudySandbox()
    try sandbox.writePhotos()
  }

  private func version(data: String = "", settings: String = "") throws -> StudyDiff.Revision {
    let text =
      "name: s\nepochs: 1\n\(settings)\narms: [{name: a}]\nexperiments: [{name: e, data: {folder: photos\(data)}}]"
    let file = try StudyFile(text: text, name: "study.yaml", directory: sandbox.root)
    return StudyDiff.Revision(try file.resolved(with: datasets).trials()[0], in: file)
  }

  @Test func `edited fields have their values as they are written`() throws {
    var diff = StudyDiff(datasets: datasets)
    let changes = diff.descriptions(
      from: try version(data: ", split: {folds: 3}"),
      to: try version(data: ", size: [40, 40], split: {folds: 4}", settings: "instruction_set: avx2"))
    #expect(
      changes == [
        "data.split.folds (3, now 4)", "data.size (not set, now [40, 40])", "instruction_set (not set, now avx2)",
      ])
  }

  @Test func `another seed hides no other edit, and its new splits are none`() throws {
    var diff = StudyDiff(datasets: datasets)
    let old = try version()
    #expect(diff.descriptions(from: old, to: try version(settings: "seed: 7")) == ["seed (not set, now 7)"])
    let changes = diff.descriptions(from: old, to: try version(data: ", size: [40, 40]", settings: "seed: 7"))
    #expect(changes == ["seed (not set, now 7)", "data.size (not set, now [40, 40])"])
  }

  @Test func `corrected labels and removed images are counted and named`() throws {
    let old = try version()
    let photos = sandbox.root.appending(path: "photos")
    try FileManager.default.moveItem(at: photos.appending(path: "day/1.png"), to: photos.appending(path: "night/x.png"))
    try FileManager.default.removeItem(at: photos.appending(path: "day/3.png"))
    let new = try version()
    var diff = StudyDiff(datasets: datasets)
    #expect(
      diff.descriptions(from: old, to: new) == [
        """
        data (1 image with a changed label, such as night/x.png: day, now night; 1 image removed, such as day/3.png; \
        13 images in another split, such as day/11.png)
        """
      ])
    diff = StudyDiff(datasets: DatasetStore())
    #expect(
      diff.descriptions(from: old, to: new) == ["data (the images, labels, masks or splits in photos have changed)"])
  }
}

extension StudyDiff {
  fileprivate mutating func descriptions(from old: Revision, to new: Revision) -> [String] {
    changes(from: old, to: new).map(\.description)
  }
}
