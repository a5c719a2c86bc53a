import Files
import Foundation
import Images
import Patches

/// The data of the page on which a person decides about cues, as JSON for `EditorPage.cues`.
package struct CuePageData: Encodable {
  private static let maxPictures = 18

  private struct Picture: Encodable {
    /// The class and, if there is one, the file of the image.
    let label: String

    /// A data URI. Everything except the cue is darker.
    let source: String
  }

  private struct Item: Encodable {
    let number: Int
    let isIrrelevant: Bool
    let facts: [String]
    let pictures: [Picture]
  }

  private let study: String
  private let command: String

  /// Whether the page can send decisions to the program. Otherwise, it shows the command.
  private let isServed: Bool

  private let remark: String?
  private let cues: [Item]

  package init(_ file: CueFile, _ sets: ImageSets, command: String, isServed: Bool) throws {
    study = file.study
    self.command = command
    self.isServed = isServed
    remark = file.remark
    let images = sets.test
    let listedCues = file.remark == nil ? file.cues : []
    cues = try listedCues.map { cue in
      let regions = (0..<min(images.count, 300)).map { image in
        (image: image, pixels: file.groups.pixels(of: cue.group, image: sets.position(.test, image), images.format))
      }
      let shown = regions.filter { $0.pixels.contains(true) }.prefix(Self.maxPictures)
      let pictures = try shown.map { image, pixels -> Picture in
        var bytes = images.bytes(of: image)
        for value in bytes.indices where !pixels[value / images.format.channels] {
          bytes[value] /= 4
        }
        let name = images.names.isEmpty ? "" : ": \(images.names[image])"
        return Picture(
          label: images.className(of: image) + name, source: try ImageRenderer.imageDataURI(bytes, images.format))
      }
      return Item(
        number: cue.number, isIrrelevant: cue.isIrrelevant, facts: cue.effect.sentences(classes: file.classes),
        pictures: pictures)
    }
  }
}

/// JSON without `<`, which could end the script element of a page.
package func embeddableJSON(_ value: some Encodable) throws -> String {
  String(decoding: try JSONEncoder.stable.encode(value), as: UTF8.self).replacing("<", with: "\\u003c")
}
