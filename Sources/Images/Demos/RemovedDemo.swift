import Datasets
import Foundation
import Images

/// The settings of a demo that only heatsweep 3.0 can generate, and what its reports and models need of it.
package struct RemovedDemo: Codable, Sendable, Equatable {
  /// The name of a published dataset, or a folder with its files.
  private let dataset: String

  /// `nil` for the solar cells.
  private let hasDecoys: Bool?

  /// `nil` for the decoys, and for solar cells without timestamps.
  private let timestampPosition: String?

  private static let clothes = [
    "t-shirt", "trouser", "pullover", "dress", "coat", "sandal", "shirt", "sneaker", "bag", "boot",
  ]

  private var isMarked: Bool { hasDecoys ?? (timestampPosition != nil) }

  private var marker: String { hasDecoys == nil ? "timestamp" : "decoy" }

  var format: ImageFormat {
    let relevant = hasDecoys == nil ? ["cell"] : ["background", "object"]
    let segments = (relevant + (isMarked ? [marker] : [])).enumerated().map { value, name in
      Segment(value: UInt8(value), name: name, region: name == marker ? .marker : .inside)
    }
    guard hasDecoys != nil else {
      return ImageFormat(height: 128, width: 128, classes: ["functional", "defective"], segments: segments)
    }
    let classes = dataset == "fashion-mnist" ? Self.clothes : (0..<10).map(String.init)
    return ImageFormat(height: 28, width: 28, classes: classes, segments: segments)
  }

  var variants: [ImageVariant] { !isMarked ? [] : hasDecoys == nil ? [.removed, .added, .swapped] : [.removed] }

  var description: DatasetDescription {
    let title = URL(filePath: dataset).lastPathComponent + (isMarked ? " with \(marker)s" : "")
    return DatasetDescription(
      title: title, explanation: "Images of \(title), a demo of heatsweep 3.0.", shortcut: "the \(marker)",
      shortcutRegion: isMarked ? .marker : nil, isShortcutMarked: isMarked)
  }
}
