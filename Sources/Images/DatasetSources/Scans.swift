import Documents
import Foundation
import Images
import Parallelism
import Processes

/// The images and volumes that some files form. DICOM files of one series become a volume, ordered by position, and a
/// DICOM segmentation goes to the images to which it refers. Each other file stands for itself.
package struct Scans {
  package struct Scan {
    package var pixels: PixelSource

    /// The paths of the scan's files, in the order of the slices.
    var paths: [String]

    /// The path of the file or, for the only series in a folder, of that folder.
    package var name: String

    var segmentations: [ImageFile] = []

    var path: String { paths[0] }

    var file: ImageFile { ImageFile(path: name, pixels: pixels) }
  }

  /// A file of a series, by its index in `files`.
  private struct Slice {
    var index: Int
    var instanceNumber: Int
    var plane: VoxelAffine
  }

  private struct SeriesKey: Hashable {
    var key: [String]?
    var folder: String
    var series: String
    var size: [Int]
  }

  /// The scans that are images, in the order of their first files.
  package private(set) var images: [Scan] = []

  /// The segmentations that refer to none of the images.
  private(set) var unpairedSegmentations: [Scan] = []

  /// The DICOM files that are not images.
  private(set) var otherObjects: [(path: String, problem: String)] = []

  package private(set) var notes: [ManifestNote] = []

  /// The files that are left out since another one of their series has their position, by their indices.
  private var repeatedFiles: [Int] = []

  /// The first file of each series whose positions form no volumes, by its index.
  private var irregularSeries: [Int] = []

  private let files: [ImageFile]
  private let headers: [DICOMHeader?]

  /// - Parameter keys: a key for each path. Files with different keys are never in one volume.
  init(_ allFiles: [ImageFile], keys: [String: [String]] = [:]) {
    // This file lists the contents of a disc.
    files = allFiles.filter { NSString(string: $0.path).lastPathComponent != "DICOMDIR" }
    headers = Self.headers(of: files.map { $0.pixels.isDICOM ? $0.pixels.files.first : nil })
    var groups: [[Int]] = []
    var series: [SeriesKey: [Int]] = [:]
    for (index, header) in headers.enumerated() where header?.kind != .segmentation {
      if let problem = header?.kind.problem {
        otherObjects.append((files[index].path, problem))
      } else if let header, header.frames.count == 1, header.frames[0].plane != nil, !header.series.isEmpty {
        let key = SeriesKey(
          key: keys[files[index].path], folder: folder(index), series: header.series,
          size: [header.rows, header.columns])
        series[key, default: []].append(index)
      } else {
        // Damaged files are reported when they are read.
        groups.append([index])
      }
    }
    for indices in series.values {
      groups += stacks(ofSeries: indices).flatMap { volumes(ofStack: $0) }
    }
    noteRepetitions()
    groups = removingLocalizers(from: groups).sorted { $0[0] < $1[0] }
    let folderCounts = Dictionary(grouping: groups.filter { $0.count > 1 }) { folder($0[0]) }.mapValues(\.count)
    images = groups.map { scan($0, hasOwnFolder: folderCounts[folder($0[0])] == 1) }
    addSegmentations(to: groups)
    let byProblem = Dictionary(grouping: otherObjects, by: \.problem).values.sorted { $0[0].path < $1[0].path }
    for objects in byProblem {
      let example = "\(quoted(objects[0].path)): \(objects[0].problem)"
      notes.append(.omission("Left out \(objects.count.counted("file")) such as \(example)."))
    }
  }

  /// Reads the headers of DICOM files on all cores; `nil` for files that cannot be parsed.
  package static func headers(of files: [URL?]) -> [DICOMHeader?] {
    concurrentMap(files.count, threads: AvailableCores.count) { files[$0].flatMap { DICOMHeader(contentsOf: $0) } }
  }

  private func folder(_ index: Int) -> String {
    let path = files[index].path
    return path.lastIndex(of: "/").map { String(path[..<$0]) } ?? ""
  }

  private func scan(_ group: [Int], hasOwnFolder: Bool) -> Scan {
    let first = files[group[0]]
    guard group.count > 1 else { return Scan(pixels: first.pixels, paths: [first.path], name: first.path) }
    let folder = folder(group[0])
    return Scan(
      pixels: .series(group.flatMap { files[$0].pixels.files }), paths: group.map { files[$0].path },
      name: hasOwnFolder && !folder.isEmpty ? folder : first.path)
  }

  /// Divides the files of a series by their orientation.
  private func stacks(ofSeries indices: [Int]) -> [[Slice]] {
    var stacks: [[Slice]] = []
    for index in indices {
      guard let header = headers[index], let plane = header.frames[0].plane else { continue }
      let stack = stacks.firstIndex { $0[0].plane.hasSteps(of: plane) } ?? stacks.count
      if stack == stacks.count { stacks.append([]) }
      stacks[stack].append(Slice(index: index, instanceNumber: header.instanceNumber, plane: plane))
    }
    return stacks
  }

  /// Returns a volume for each time that all positions occur. Further files at some positions are left out.
  private mutating func volumes(ofStack stack: [Slice]) -> [[Int]] {
    let plane = stack[0].plane
    var slicesByPosition: [[Slice]] = []
    for slice in stack.sorted(by: { plane.height(of: $0.plane) < plane.height(of: $1.plane) }) {
      let last = slicesByPosition.last?.last?.plane
      if last.map({ plane.height(of: slice.plane) - plane.height(of: $0) > plane.tolerance }) ?? true {
        slicesByPosition.append([])
      }
      slicesByPosition[slicesByPosition.count - 1].append(slice)
    }
    // Files at a single position form no volume, and are treated like other single images.
    guard slicesByPosition.count > 1 else { return stack.map { [$0.index] } }
    let positions = slicesByPosition.map(distinctFiles)
    let repetitionCount = positions.map(\.count).min() ?? 0
    // Volumes that lack half of the images would not represent the series.
    guard 2 * repetitionCount * positions.count > positions.joined().count else {
      irregularSeries.append(stack[0].index)
      return stack.map { [$0.index] }
    }
    let volumes = (0..<repetitionCount).map { repetition in positions.map { $0[repetition] } }
    repeatedFiles += Set(stack.map(\.index)).subtracting(volumes.joined())
    return volumes
  }

  /// Returns the files at one position in the order of their instance numbers, without copies.
  private func distinctFiles(_ slices: [Slice]) -> [Int] {
    func isCopy(_ slice: Slice, of other: Slice) -> Bool {
      guard slice.instanceNumber == other.instanceNumber,
        headers[slice.index]?.frames[0].id == headers[other.index]?.frames[0].id
      else { return false }
      // Some programs give all files the same identifiers.
      let paths = [slice, other].map { files[$0.index].pixels.files[0].resolvingSymlinksInPath().path }
      return FileManager.default.contentsEqual(atPath: paths[0], andPath: paths[1])
    }

    var distinct: [Slice] = []
    for slice in slices.sorted(by: { ($0.instanceNumber, $0.index) < ($1.instanceNumber, $1.index) })
    where !distinct.contains(where: { isCopy(slice, of: $0) }) {
      distinct.append(slice)
    }
    return distinct.map(\.index)
  }

  private mutating func noteRepetitions() {
    // `quoted` would cut off the names of the files, which are at the ends of the paths.
    func list(_ indices: [Int]) -> String {
      let paths = indices.sorted().prefix(10).map { "`\(DocumentField.sanitized(files[$0].path.unicodeScalars))`" }
      return (paths + (indices.count > paths.count ? ["\(indices.count - paths.count) more"] : [])).list("and")
    }

    if !repeatedFiles.isEmpty {
      notes.append(.omission("Left out DICOM files that repeat a position of their series: \(list(repeatedFiles))."))
    }
    guard !irregularSeries.isEmpty else { return }
    notes.append(
      .omission(
        """
        Some DICOM series are read as single images, not as volumes, since their positions occur very unequally \
        often: those of \(list(irregularSeries)).
        """))
  }

  private mutating func removingLocalizers(from groups: [[Int]]) -> [[Int]] {
    let others = groups.filter { headers[$0[0]]?.isLocalizer != true }
    guard !others.isEmpty else { return groups }
    let localizers = groups.joined().filter { headers[$0]?.isLocalizer == true }
    notes.add("Left out localizers, which serve to plan scans", localizers.sorted().map { files[$0].path })
    return others
  }

  private mutating func addSegmentations(to groups: [[Int]]) {
    var imagesByID: [String: Set<Int>] = [:]
    for (image, group) in groups.enumerated() {
      for header in group.compactMap({ headers[$0] }) {
        for identifier in [header.series, header.frames[0].id.instance] where !identifier.isEmpty {
          imagesByID[identifier, default: []].insert(image)
        }
      }
    }
    for (index, header) in headers.enumerated() {
      guard let header, header.kind == .segmentation else { continue }
      let references = [header.frames.compactMap { $0.source?.instance }, header.referencedSeries]
      let targets = references.map { Set($0.flatMap { imagesByID[$0] ?? [] }) }.first { !$0.isEmpty } ?? []
      for image in targets {
        images[image].segmentations.append(files[index])
      }
      if targets.isEmpty { unpairedSegmentations.append(scan([index], hasOwnFolder: false)) }
    }
    notes.add("DICOM segmentations that refer to none of the images", unpairedSegmentations.map(\.path), kind: .remark)
  }
}

extension Scans {
  /// - Parameter paths: the paths of any files in the folder, of which only image files are used.
  package init(_ paths: [String], in folder: URL) {
    self.init(ImageFile.all(among: paths, in: folder))
  }
}
