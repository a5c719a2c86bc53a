import DatasetSources
import Documents
import Images

/// A fact about a file that users should know, since it can change what a model sees.
package struct FileRemark: Sendable, Equatable {
  package enum Topic: Hashable, Sendable {
    case header, maskHeader, slicing, orientation, plane, channels, color, transparency, spacing, size
    case intensities, window, singleImage, padding, bars
    case ignoredChannel, lostContrast, lostContent, volumes, frames, missingFrames

    /// One of `DICOMHeader.unusedStatements`.
    case statement(String)
  }

  let topic: Topic

  /// The remark, without the name of the file and without a period.
  package let text: String

  /// The name of the file; empty while it is being read.
  package private(set) var file = ""

  package init(_ topic: Topic, _ text: String) {
    self.topic = topic
    self.text = text
  }

  /// Whether the file differs from the training files of a model in a way that cannot be undone.
  package var isMismatch: Bool { [.plane, .channels, .intensities].contains(topic) }

  /// Whether the preparation leaves next to nothing of what the file shows.
  package var isLoss: Bool { [.lostContrast, .lostContent].contains(topic) }

  /// The remark about a file whose black bars are cut off.
  package static let bars = FileRemark(.bars, "has black bars, which are cut off; `region: none` would keep them")

  package func about(_ file: String) -> FileRemark {
    var remark = self
    remark.file = file
    return remark
  }

  /// Fails if there are no contradictions.
  package init?(contradictions: [String], ofMask: Bool) {
    guard !contradictions.isEmpty else { return nil }
    let header = ofMask ? "the header of its mask" : "the header"
    self.init(ofMask ? .maskHeader : .header, "\(header) contradicts itself: \(contradictions.joined(separator: "; "))")
  }
}

extension [FileRemark] {
  /// A line per topic, with the remark about the first file, and the names or the number of the files.
  package var messages: [DatasetMessage] {
    map(\.topic).uniqued().map { topic in
      let remarks = filter { $0.topic == topic }
      let files = remarks.map(\.file).uniqued().map { DocumentField.sanitized($0.unicodeScalars) }
      let named = files.dropFirst().prefix(3)
      let unnamedCount = files.count - 1 - named.count
      let others = [String](named) + (unnamedCount > 0 ? [unnamedCount.counted("more file")] : [])
      let similar = others.isEmpty ? "" : " (similarly \(others.list("and")))"
      let count = others.isEmpty ? "" : " (similarly \((files.count - 1).counted("more file")))"
      return DatasetMessage(
        "\(files[0]): \(remarks[0].text)\(similar)", withoutNames: "One file: \(remarks[0].text)\(count)")
    }
  }

  package var lines: [String] { messages.map(\.text) }
}
