import DatasetSources
import Files
import Foundation

/// A digest of everything that determines the prepared images. Files are represented by their size and `ctime`, which
/// programs cannot set, so that a replaced file is noticed.
func datasetKey(_ settings: DatasetSettings, _ manifest: DatasetManifest, seed: UInt64, build: String) -> String {
  var hash = DatasetKeyHash()
  // Settings can always be encoded: they are sent to workers as JSON.
  let json = (try? JSONEncoder.stable.encode(settings.forPreparation)) ?? Data()
  hash.add(build, "\(seed)", String(decoding: json, as: UTF8.self))
  var manifestWithoutEntries = manifest
  manifestWithoutEntries.entries = []
  // Missing files need not be hashed, since one of the manifest's notes counts them.
  manifestWithoutEntries.missingFiles = []
  // The order of a set differs between processes.
  manifestWithoutEntries.maskExamples = []
  hash.add("\(manifestWithoutEntries)", "\(manifest.maskExamples.sorted())")
  // The arrays in an archive are not files of their own, so the archive itself is added.
  if case .archive(let path, _) = settings.source { hash.add(file: path) }
  for entry in manifest.entries {
    hash.add(entry)
  }
  return hash.digest
}

private struct DatasetKeyHash {
  private var hash = BLAKE2b()

  /// The text that represents each file, to which many entries may refer.
  private var files: [String: String] = [:]

  var digest: String { hash.hexDigest }

  /// Adds texts with their lengths, so that `ab`, `c` differs from `a`, `bc`.
  mutating func add(_ texts: String...) {
    for text in texts {
      hash.update("\(text.utf8.count) \(text)")
    }
  }

  mutating func add(file path: String) {
    if let known = files[path] {
      add(known)
      return
    }
    var status = stat()
    // Fails for an array in an archive.
    let exists = stat(path, &status) == 0
    let properties = exists ? "\(status.st_size) \(status.st_ctim.tv_sec) \(status.st_ctim.tv_nsec)" : "-"
    files[path] = "\(path) \(properties)"
    add("\(path) \(properties)")
  }

  mutating func add(_ entry: ManifestEntry) {
    add(entry.pixels)
    if let site = entry.site { add("site \(site)") }
    if let position = entry.position { add(position.volume, position.number) }
    add(entry.cells.joined(separator: "\0"), entry.patientAliases.joined(separator: "\0"))
    add(entry.labels.key, "\(entry.fold ?? -1)")
    switch entry.mask {
    case nil: add("no mask")
    case .unusable(let error): add("unusable mask \(error)")
    case .pixels(let pixels): add(pixels)
    case .files(let files):
      for file in files {
        add(file)
      }
    case .byLabel(let masks):
      for (label, files) in masks.sorted(by: { $0.key < $1.key }) {
        add(label)
        for file in files { add(file) }
      }
    case .shapes(let shapes):
      for shape in shapes {
        add(shape)
      }
    }
    add(
      entry.slice.map { "slice \($0)" } ?? "", entry.label, entry.patient.name ?? "", entry.split?.rawValue ?? "",
      entry.group.map { "group \($0)" } ?? "", entry.view.map { "view \($0)" } ?? "", entry.name)
  }

  private mutating func add(_ pixels: PixelSource) {
    for url in pixels.files {
      add(file: url.path)
    }
    guard case .arrayEntry(let array, let index) = pixels else { return }
    add(file: array.location)
    add("\(index)")
  }

  private mutating func add(_ shape: MaskShape) {
    add("shape \(shape.value) in \(shape.imageSize.map { "\($0)" } ?? "pixels")")
    add(shape.labels.map { "of \($0)" } ?? "")
    switch shape.outline {
    case .box(let left, let top, let right, let bottom): add("box \(left) \(top) \(right) \(bottom)")
    case .polygons(let polygons):
      for polygon in polygons {
        add(polygon)
      }
    case .runs(let runs):
      add("\(runs.size)")
      add(runs.ends)
    }
  }

  /// - Parameter elements: numbers, or structures of numbers without padding.
  private mutating func add<Element>(_ elements: [Element]) {
    add("\(elements.count)")
    elements.withUnsafeBytes { hash.update($0) }
  }
}
