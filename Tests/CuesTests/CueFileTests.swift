import Cues
import Files
import Foundation
import Images
import Patches
import Statistics
import Testing

@Suite struct CueFileTests {
  private static func rate(_ value: Double) -> CueEffect.Rate {
    let estimate = Estimate(
      value: value, interval: ConfidenceInterval(lower: value / 2, upper: value, confidence: 0.95))
    return CueEffect.Rate(overall: estimate, byClass: [estimate, nil])
  }

  private static let cue = Cue(
    number: 1, isIrrelevant: true, group: 3,
    effect: CueEffect(
      imageCount: 50, modelCount: 3, frequencies: [0.9, 0], exchanged: rate(0.8), elsewhere: rate(0.1),
      removed: rate(0.5), added: nil))

  private static func file(_ cues: [Cue], learnedFraction: Double = 0.9) -> CueFile {
    CueFile(
      study: "photos", models: ["photos-baseline-00"], classes: ["ill", "healthy"], learnedFraction: learnedFraction,
      cues: cues, groups: PatchGroups(rows: 2, columns: 2, numbers: [3, 0, 0, 1]))
  }

  @Test func `file is read as it was written`() throws {
    let url = FileManager.default.temporaryDirectory.appending(path: "cues-\(UUID().uuidString).json")
    defer { try? FileManager.default.removeItem(at: url) }
    try Self.file([Self.cue]).write(to: url)
    #expect(try CueFile(contentsOf: url) == Self.file([Self.cue]))
    try Data("{}".utf8).write(to: url)
    #expect(throws: HeatsweepError.self) { try CueFile(contentsOf: url) }
  }

  @Test func `effect is stated per class`() {
    #expect(
      Self.cue.effect.sentences(classes: ["ill", "healthy"]) == [
        "In 90 % of the images of ill, 0 % of healthy.",
        "Replaced by the same part of an image of another class, it changes 80 % of ill; another part of the same size "
          + "changes 10 % of ill.",
        "Removed, it changes 50 % of ill.",
      ])
    #expect(Self.cue.effect.excess > 0.69)
  }

  @Test func `file says if nothing stands out or models are too weak`() {
    #expect(Self.file([Self.cue]).remark == nil)
    #expect(Self.file([]).remark?.hasPrefix("Nothing stands out: ") == true)
    // 68 % of two classes is 36 % of the way from guessing to perfect.
    let weak = Self.file([Self.cue], learnedFraction: 0.36).remark ?? ""
    #expect(weak.contains("Cannot tell what") && weak.contains("only 68 %"), "\(weak)")
  }
}
