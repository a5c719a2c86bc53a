import Documents
import Foundation
import Images
import Parallelism
import Processes

/// An image file among those that are grouped into images and volumes.
struct IndexedFile {
  /// The position in the list of all files, which determines the order of the images.
  let index: Int

  let image: ImageFile

  /// The header if the file is a readable DICOM file.
  let header: DICOMHeader?

  var folder: String { image.path.parentFolder }
}

/// Groups files into images and volumes. The DICOM files of a series become a volume, and a DICOM segmentation is
/// attached to the images to which it refers. Every other file is one `ImageFile`: an image, a volume or a mask.
package struct GroupedImages {
  /// The images and volumes that are not segmentations, in the order of their first files.
  package private(set) var images: [ImageFile] = []

  /// The segmentations that refer to none of the images.
  private(set) var unpairedSegmentations: [ImageFile] = []

  /// The DICOM files without pixels, such as reports and radiotherapy structure sets.
  private(set) var nonImageFiles: [(path: String, problem: String)] = []

  package private(set) var notes: [ManifestNote] = []

  /// - Parameter paths: the paths of any files in the folder, of which only image files are used.
  package init(_ paths: [String], in folder: URL) {
    self.init(ImageFile.files(among: paths, in: folder))
  }

  /// - Parameter volumeKeys: the values that the path pattern captured, by path. They are equal within a volume.
  init(_ allFiles: [ImageFile], volumeKeys: [String: AnyHashable] = [:]) {
    // `DICOMDIR` is the index of a DICOM file-set, such as a CD.
    let files = Self.indexed(allFiles.filter { NSString(string: $0.path).lastPathComponent != "DICOMDIR" })
    // Files with a damaged header are kept, so that they are reported when they are read.
    let assembler = VolumeAssembler(
      files.filter { $0.header == nil || $0.header?.kind == .image }, volumeKeys: volumeKeys)
    notes = assembler.notes
    var groups = assembler.groups.sorted { $0[0].index < $1[0].index }
    removeScoutImages(from: &groups)
    images = Self.merged(groups)
    attachSegmentations(among: files, to: groups)
    recordNonImages(among: files)
  }

  /// Reads the headers of DICOM files on all cores; `nil` for a `nil` URL, and for files that cannot be parsed.
  package static func headers(of files: [URL?]) -> [DICOMHeader?] {
    concurrentMap(files.count, threads: AvailableCores.count) { files[$0].flatMap { DICOMHeader(contentsOf: $0) } }
  }

  private static func indexed(_ files: [ImageFile]) -> [IndexedFile] {
    let headers = headers(of: files.map { $0.pixels.isDICOM ? $0.pixels.files.first : nil })
    return files.enumerated().map { IndexedFile(index: $0, image: $1, header: headers[$0]) }
  }

  /// Returns an image or a volume per group. The only volume in a folder is named after that folder.
  private static func merged(_ groups: [[IndexedFile]]) -> [ImageFile] {
    let volumesByFolder = Dictionary(grouping: groups.filter { $0.count > 1 }) { slices in slices[0].folder }
    return groups.map { group in
      let first = group[0]
      guard group.count > 1 else { return first.image }
      let isNamedAfterFolder = volumesByFolder[first.folder]?.count == 1 && !first.folder.isEmpty
      let name = isNamedAfterFolder ? first.folder : first.image.path
      return ImageFile(pixels: .series(group.flatMap(\.image.pixels.files)), paths: group.map(\.image.path), name: name)
    }
  }

  /// Removes the scout images (DICOM's `LOCALIZER`), unless there are no others, and adds a note.
  private mutating func removeScoutImages(from groups: inout [[IndexedFile]]) {
    let others = groups.filter { $0[0].header?.isLocalizer != true }
    guard !others.isEmpty else { return }
    let scouts = groups.joined().filter { $0.header?.isLocalizer == true }.sorted { $0.index < $1.index }
    notes.add(.omission, "Left out scout images (DICOM type `LOCALIZER`)", files: scouts.map(\.image.path), classes: [])
    groups = others
  }

  /// - Parameter groups: the files of each of the `images`.
  private mutating func attachSegmentations(among files: [IndexedFile], to groups: [[IndexedFile]]) {
    var imagesByID: [String: Set<Int>] = [:]
    for (imageIndex, group) in groups.enumerated() {
      for header in group.compactMap(\.header) {
        for identifier in [header.series, header.frames[0].id.instance] where !identifier.isEmpty {
          imagesByID[identifier, default: []].insert(imageIndex)
        }
      }
    }
    for file in files {
      guard let header = file.header, header.kind == .segmentation else { continue }
      // References to single files are more specific than references to series.
      var targets = Set(header.frames.compactMap(\.source?.instance).flatMap { imagesByID[$0] ?? [] })
      if targets.isEmpty { targets = Set(header.referencedSeries.flatMap { imagesByID[$0] ?? [] }) }
      if targets.isEmpty { unpairedSegmentations.append(file.image) }
      for imageIndex in targets {
        images[imageIndex].segmentations.append(file.image)
      }
    }
    notes.add(.remark, "DICOM segmentations that refer to none of the images", files: unpairedSegmentations.map(\.path))
  }

  private mutating func recordNonImages(among files: [IndexedFile]) {
    nonImageFiles = files.compactMap { file in file.header?.kind.problem.map { (file.image.path, $0) } }
    for group in Dictionary(grouping: nonImageFiles, by: \.problem).values.sorted(by: { $0[0].path < $1[0].path }) {
      let start = "Left out \(group.count.counted("file"))"
      let message = DatasetMessage(
        "\(start) such as \(quoted(group[0].path)): \(group[0].problem).",
        withoutNames: "\(start): \(group[0].problem).")
      notes.append(ManifestNote(message, kind: .omission))
    }
  }
}
