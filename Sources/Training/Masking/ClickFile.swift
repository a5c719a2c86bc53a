import Files
import Foundation

/// The file with the clicks by which a user has corrected masks.
///
/// It identifies images by name, since their positions change when images are added or removed.
package struct ClickFile: Sendable {
  private struct Entry: Codable {
    let image: String
    let row: Double
    let column: Double
    let isObject: Bool
  }

  /// The stored clicks on images of the dataset, oldest first.
  package private(set) var clicks: [ObjectMasks.Click] = []

  private let url: URL

  /// The name of each image, by its position among the images of all splits.
  private let names: [String]

  /// The clicks on images that the dataset lacks, which are kept for another experiment.
  private var otherEntries: [Entry] = []

  /// - Throws: `HeatsweepError` if the file is damaged, since the next click would overwrite it.
  package init(at url: URL, imageNames names: [String]) throws {
    self.url = url
    self.names = names
    try ConfinedDirectory(url.deletingLastPathComponent()).check(url.lastPathComponent)
    let fix = "restore it, or delete it to start without corrections"
    for entry in try JSONDecoder().decodeIfPresent([Entry].self, at: url, fix: fix) ?? [] {
      if let position = names.firstIndex(of: entry.image) {
        clicks.append(.init(image: position, row: entry.row, column: entry.column, isObject: entry.isObject))
      } else {
        otherEntries.append(entry)
      }
    }
  }

  /// Replaces the clicks on images of the dataset.
  package mutating func write(_ clicks: [ObjectMasks.Click]) throws {
    let entries = clicks.map { Entry(image: names[$0.image], row: $0.row, column: $0.column, isObject: $0.isObject) }
    try url.deletingLastPathComponent().makeDirectory()
    try DurableFile.write(JSONEncoder.stable.encode(otherEntries + entries), to: url.path)
    self.clicks = clicks
  }
}
