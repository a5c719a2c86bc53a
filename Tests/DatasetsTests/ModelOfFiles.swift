import DatasetSources
import Datasets
import Foundation
import Images

/// The preprocessing that a model would store if it were trained on some files.
struct ModelOfFiles {
  let prepared: PreparedDataset
  let preprocessing: Preprocessing
  private let folder: ImageFolder

  init(_ yaml: String, in folder: ImageFolder) throws {
    let data = try settings(yaml, in: folder.url)
    prepared = try data.prepare(seed: 1)
    let trained = Preprocessing(data, format: prepared.training.format, fingerprint: prepared.summary.fingerprint)
    preprocessing = try JSONDecoder().decode(Preprocessing.self, from: JSONEncoder().encode(trained.withoutPaths))
    self.folder = folder
  }

  /// Reads a new file as `heatsweep predict` does.
  func read(_ file: Data, _ fileExtension: String, allowsMismatch: Bool = false) throws -> NewImages {
    let name = "new.\(fileExtension)"
    try folder.write(file, to: name)
    let list = try ImageList(paths: [folder.url.appending(path: name).path], for: preprocessing)
    return try preprocessing.read(list, allowsMismatch: allowsMismatch)
  }
}

/// Runs `body` with a model of six files, `0.EXTENSION` and so on, which have these contents in turn.
/// - Parameter yaml: further fields of `data`.
func withModel(
  trainedOn files: [Data], _ fileExtension: String, _ yaml: String = "", count: Int = 6,
  _ body: (ModelOfFiles) throws -> Void
) throws {
  try inTemporaryDirectory { url in
    let folder = try ImageFolder(url, [])
    var table = "image,label\n"
    for number in 0..<count {
      try folder.write(files[number % files.count], to: "\(number).\(fileExtension)")
      table += "\(number).\(fileExtension),\(number % 2 == 0 ? "a" : "b")\n"
    }
    try folder.write(table, to: "images.csv")
    try body(ModelOfFiles("table: images.csv\n\(yaml)", in: folder))
  }
}

extension NewImages {
  /// The pixels of each image in 8 bits.
  var slices: [[UInt8]] { (0..<images.count).map(images.bytes) }

  /// The errors; empty unless they name the option that overrides them, and all files are left out.
  var refusal: String {
    let text = unusableFiles.lines.joined(separator: "\n")
    return images.count == 0 && text.contains("--allow-mismatch") ? text : ""
  }
}
