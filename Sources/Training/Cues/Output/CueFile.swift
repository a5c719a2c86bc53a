import Documents
import Files
import Foundation
import Images
import Patches

/// The file `cues.json`: the cues of a study, with the decisions of a person about them.
package struct CueFile: Codable, Sendable, Equatable {
  package static let name = "cues.json"
  package var study: String

  /// The IDs of the trials whose models were examined.
  package var models: [String]

  package var classes: [String]

  /// The accuracy of the models relative to chance; see `CueSearch.learnedFraction`.
  package var learnedFraction: Double

  package var cues: [Cue]

  /// The groups of patches, which locate the cues in each image.
  package var groups: PatchGroups

  /// The minimum `learnedFraction`, below which cues would be arbitrary.
  private static let minLearnedFraction = 0.5

  package init(
    study: String, models: [String], classes: [String], learnedFraction: Double, cues: [Cue], groups: PatchGroups
  ) {
    self.study = study
    self.models = models
    self.classes = classes
    self.cues = cues
    self.learnedFraction = learnedFraction
    self.groups = groups
  }

  package init(contentsOf url: URL) throws {
    guard let data = try? Data(contentsOf: url), let file = try? JSONDecoder().decode(Self.self, from: data) else {
      throw HeatsweepError("\(url.relativePath): cannot be read; delete the file to search again")
    }
    self = file
  }

  package func write(to url: URL) throws {
    try DurableFile.write(try JSONEncoder().encode(self), to: url.path)
  }

  /// The message for a search that lists no cue; `nil` if it lists some.
  package var remark: String? {
    let models = models.count.counted("model")
    if learnedFraction < Self.minLearnedFraction {
      let accuracy = learnedFraction + (1 - learnedFraction) / Double(max(classes.count, 2))
      return "Cannot tell what the predictions depend on: the \(models) classify only "
        + "\(Int((accuracy * 100).rounded())) % of the test images correctly. Train better models first."
    }
    guard cues.isEmpty else { return nil }
    return "Nothing stands out: no recurring part of the images changes more predictions of the \(models) than any "
      + "other part of the same size."
  }
}
