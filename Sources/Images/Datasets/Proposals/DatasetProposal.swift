import DatasetSources
import Documents
import Images

/// A summary of a `DatasetReading` with what is needed to write a study file, but without the list of images.
package struct DatasetProposal: Sendable {
  /// A name that distinguishes this proposal from the others, such as ``Labels from column `grade`: 1 (20), 2 (22)``.
  package let name: String

  package let settings: DatasetSettings

  /// The names of the classes; empty if there are several labels, or if the labels cannot be classes.
  package let classes: [String]

  /// The labels of a multi-label dataset; empty for others.
  package let labels: [String]

  package let imageCount: Int

  /// The number of folds that the dataset itself defines, or `nil` if it defines none.
  package let foldCount: Int?

  /// Whether the files define the splits.
  package let definesSplits: Bool

  /// - Parameter all: the readings of the folder, including this one.
  init(_ reading: DatasetReading, among all: [DatasetReading]) {
    let manifest = reading.manifest
    let rivals = all.filter { $0.name == reading.name || $0.joinsOtherRows(than: reading) }
    let choices = reading.choices.filter { choice in !rivals.allSatisfy { $0.choices.contains(choice) } }
    name = "Labels from \(reading.name)" + (choices.isEmpty ? "" : ", with \(choices.list("and"))")
    settings = reading.settings
    classes = (try? settings.classNames(in: manifest)) ?? []
    labels = manifest.findings
    imageCount = manifest.entries.count
    foldCount = reading.folds.map { Set($0).count }
    definesSplits = manifest.entries.contains { $0.split != nil }
  }
}
