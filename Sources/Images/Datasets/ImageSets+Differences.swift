import DatasetSources
import Documents
import Images

extension ImageSets {
  private struct Entry {
    let name: String
    let label: String
    let split: Int
    let pixelDigest: UInt64
    let maskDigest: Int
  }

  /// Each image once, in the order of the names.
  private var entries: [Entry] {
    let all = [training, validation, test, omitted].enumerated().flatMap { split, images in
      zip(images.names, images.classIndices).enumerated().map { index, image in
        Entry(
          name: image.0, label: images.format.classes[image.1],
          split: images.foldIndices.dropFirst(index).first ?? split % DatasetSplit.allCases.count,
          pixelDigest: images.fingerprint(of: index),
          maskDigest: images.mask(of: index).hashValue)
      }
    }
    return all.uniqued(by: \.name).sorted { $0.name < $1.name }
  }

  /// Returns a phrase with a count and an example for each way in which images differ from an earlier version of the
  /// dataset. A file that was moved is recognized by its pixels.
  package func differences(from old: ImageSets) -> [String] {
    let before = old.entries
    let after = entries
    let byName = Dictionary(uniqueKeysWithValues: before.map { ($0.name, $0) })
    let names = Set(after.map(\.name))
    var absent = Dictionary(grouping: before.filter { !names.contains($0.name) }, by: \.pixelDigest)
    var pairs: [(old: Entry, new: Entry)] = []
    var added: [String] = []
    for entry in after {
      if let earlier = byName[entry.name] ?? absent[entry.pixelDigest]?.popLast() {
        pairs.append((earlier, entry))
      } else {
        added.append(entry.name)
      }
    }
    let relabeled = pairs.filter { $0.label != $1.label }.map { "\($1.name): \($0.label), now \($1.label)" }
    let kinds: [(text: String, examples: [String])] = [
      ("with a changed label", relabeled), ("added", added), ("removed", absent.values.joined().map(\.name).sorted()),
      ("in another split", pairs.filter { $0.split != $1.split }.map(\.new.name)),
      ("with changed pixels", pairs.filter { $0.pixelDigest != $1.pixelDigest }.map(\.new.name)),
      ("with a changed mask", pairs.filter { $0.maskDigest != $1.maskDigest }.map(\.new.name)),
    ]
    return kinds.compactMap { text, examples in
      guard let first = examples.first else { return nil }
      return "\(examples.count.counted("image")) \(text), such as \(DocumentField.sanitized(first.unicodeScalars))"
    }
  }
}
