import Documents
import Foundation
import Images

/// Stacks the DICOM files of each series into volumes, ordered by their position along the normal of the slices.
struct VolumeAssembler {
  private typealias Slice = (file: IndexedFile, header: DICOMHeader)

  private struct SeriesKey: Hashable {
    var volumeKey: AnyHashable?
    var folder: String
    var series: String
    var size: PixelSize
  }

  /// The slices of each volume, and a group of one file for each image that is not in a volume. They are unordered.
  private(set) var groups: [[IndexedFile]] = []

  /// The files that are left out because another file of their series has the same position.
  private var duplicatePositionFiles: [IndexedFile] = []

  /// The first file of each series whose slice positions differ too much in their numbers of files to form volumes.
  private var irregularSeries: [IndexedFile] = []

  /// - Parameter volumeKeys: the values that the path pattern captured, by path. They are equal within a volume.
  init(_ files: [IndexedFile], volumeKeys: [String: AnyHashable]) {
    var series: [SeriesKey: [Slice]] = [:]
    for file in files {
      guard let header = file.header, header.frames.count == 1, header.frames[0].plane != nil, !header.series.isEmpty
      else {
        groups.append([file])
        continue
      }
      let size = PixelSize(rows: header.rows, columns: header.columns)
      let volumeKey = volumeKeys[file.image.path]
      let key = SeriesKey(volumeKey: volumeKey, folder: file.folder, series: header.series, size: size)
      series[key, default: []].append((file, header))
    }
    for slices in series.values {
      for stack in FrameStack.all(of: slices.map { $0.header.frames[0] }) {
        addVolumes(of: stack.positions.map { $0.map { slices[$0] } })
      }
    }
  }

  var notes: [ManifestNote] {
    let repeated = "Left out DICOM files that repeat a position of their series:"
    let irregular = "DICOM series are read as single images if their slice positions have different numbers of files."
    return [
      Self.note(repeated, duplicatePositionFiles, withoutNames: "\(repeated) \(duplicatePositionFiles.count)."),
      Self.note(
        "\(irregular) Their first files are", irregularSeries,
        withoutNames: "\(irregular) This affects \(irregularSeries.count) series."),
    ].compactMap(\.self)
  }

  private static func note(_ text: String, _ files: [IndexedFile], withoutNames: String) -> ManifestNote? {
    guard !files.isEmpty else { return nil }
    // `quoted` would cut off the file names, which are at the ends of the paths.
    let paths = files.sorted { $0.index < $1.index }.map {
      "`\(DocumentField.sanitized($0.image.path.unicodeScalars))`"
    }
    let message = DatasetMessage("\(text) \(paths.shortList(maxCount: 10)).", withoutNames: withoutNames)
    return ManifestNote(message, kind: .omission)
  }

  /// Adds one volume per time point that has all slice positions, as in a cine series, and leaves out surplus files.
  private mutating func addVolumes(of slicesByPosition: [[Slice]]) {
    let stack = slicesByPosition.joined().sorted { $0.file.index < $1.file.index }
    guard slicesByPosition.count > 1 else {
      groups += stack.map { [$0.file] }
      return
    }
    let positions = slicesByPosition.map(Self.distinctFiles)
    let volumeCount = positions.map(\.count).min() ?? 0
    let volumes = (0..<volumeCount).map { volume in positions.map { $0[volume] } }
    let used = Set(volumes.joined().map(\.index))
    // The volumes are used only if they contain more than half of the files.
    if 2 * used.count > positions.joined().count {
      groups += volumes
      duplicatePositionFiles += stack.map(\.file).filter { !used.contains($0.index) }
    } else {
      groups += stack.map { [$0.file] }
      irregularSeries.append(stack[0].file)
    }
  }

  /// Returns the files at one slice position without duplicate files.
  private static func distinctFiles(_ slices: [Slice]) -> [IndexedFile] {
    var distinct: [Slice] = []
    for slice in slices where !distinct.contains(where: { isCopy(slice, of: $0) }) {
      distinct.append(slice)
    }
    return distinct.map(\.file)
  }

  private static func isCopy(_ slice: Slice, of other: Slice) -> Bool {
    guard slice.header.instanceNumber == other.header.instanceNumber,
      slice.header.frames[0].id == other.header.frames[0].id
    else { return false }
    // Some programs give all files the same identifiers, so the contents are compared too.
    let paths = [slice, other].map { $0.file.image.pixels.files[0].resolvingSymlinksInPath().path }
    return FileManager.default.contentsEqual(atPath: paths[0], andPath: paths[1])
  }
}
