import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import PixelProcessing
import Studies

/// Writes masks for all images of a study: as PNG files, and as a COCO file for other tools. Images that are not files
/// of their own, such as the images in an array, are written too, with a table that lists them.
package struct MaskFiles {
  /// An image whose mask was written.
  private struct Entry {
    let split: DatasetSplit
    let index: Int

    /// The path of the mask relative to the folder of masks, which is also that of a copy of the image.
    let fileName: String

    let size: PixelSize

    /// The marked region; `nil` if the mask is empty.
    let region: COCOAnnotations.Region?
  }

  /// The value of marked pixels, with which masks look white.
  private static let markedValue: UInt8 = 255

  /// The number of masks that are in memory at a time.
  private static let batchSize = 64

  private let directory: URL
  private let sets: ImageSets
  private let planes: SlicePlanes
  private let subject: MaskSubject

  /// The file of each image by its name; `nil` unless all images are files of their own.
  private let imageFiles: [String: URL]?

  /// The values of the study's own masks that remain in the new ones, since both mark irrelevant regions.
  private let keptValues: [UInt8]

  /// - Parameters:
  ///   - files: see `MaskableFiles.byName`.
  ///   - planes: the planes to which the files were reoriented.
  package init(
    of subject: MaskSubject, directory: URL, sets: ImageSets, files: [String: URL]?, planes: SlicePlanes = SlicePlanes()
  ) {
    self.subject = subject
    self.directory = directory
    self.sets = sets
    self.planes = planes
    // The slices of a volume are not files of their own.
    let names = DatasetSplit.allCases.flatMap { sets[$0].names }
    imageFiles = names.allSatisfy { files?[$0] != nil } ? files : nil
    let format = sets.training.format
    let keepsOldMasks = subject == .irrelevant && format.masksMarkIrrelevantRegion
    keptValues = keepsOldMasks ? format.segments.filter { $0.region != .inside }.map(\.value) : []
  }

  private let pictures = DurableFiles()

  private var written: WrittenMasks { WrittenMasks(of: subject, in: directory) }

  /// The mask values of irrelevant regions; empty if the masks mark objects.
  package var irrelevantValues: [UInt8] { subject == .irrelevant ? keptValues + [Self.markedValue] : [] }

  /// Writes all files.
  /// - Parameters:
  ///   - examples: the `ObjectMasks.examplePositions`.
  ///   - regions: returns whether each pixel is marked, for the images at some positions.
  /// - Returns: the files that a study reads, and the number of images with marked pixels.
  /// - Throws: `HeatsweepError` or `ImageFileError` that names the file.
  package func write(
    examples: Set<Int> = [], regions: ([Int]) throws -> [[Bool]], report: (String) -> Void = { _ in }
  ) throws -> (files: PseudoMaskManifest.Location, markedCount: Int) {
    let images = DatasetSplit.allCases.flatMap { split in (0..<sets[split].count).map { (split, $0) } }
    try ConfinedDirectory(directory).check(subject.folderName)
    try written.requireUnchanged()
    var entries: [Entry] = []
    while entries.count < images.count {
      report("Writing masks: \(entries.count) of \(images.count)")
      let batch = Array(images[entries.count...].prefix(sets.training.format.limited(Self.batchSize)))
      let marked = try regions(batch.map(sets.position))
      // All cores write masks, since large photographs take long to compress.
      let results = Threads.map(batch.count) { position in
        let (split, index) = batch[position]
        return Result { try writeMask(of: index, in: split, region: marked[position]) }
      }
      entries += try results.map { try $0.get() }
    }
    try writeAnnotations(of: entries)
    let folder = directory.appending(path: subject.folderName).standardizedFileURL
    let names = examples.sorted().map { entries[$0].fileName }
    try DurableFile.write(try JSONEncoder.stable.encode(names), to: folder.appending(path: MaskExamples.fileName).path)
    // The table states the splits, and so omits the test images that no model may be tested on.
    let rows = entries.enumerated().filter { $1.split != .test || !examples.contains($0) }.map(\.element)
    let files: PseudoMaskManifest.Location =
      imageFiles == nil ? .table(try writeTable(of: rows).path) : .folder(folder.path)
    return (files, entries.count { $0.region != nil })
  }

  private func writeMask(of index: Int, in split: DatasetSplit, region: [Bool]) throws -> Entry {
    let images = sets[split]
    var size = PixelSize(rows: images.format.height, columns: images.format.width)
    var mask = keptValues.isEmpty ? [UInt8](repeating: 0, count: region.count) : images.mask(of: index)
    for pixel in region.indices where region[pixel] {
      mask[pixel] = Self.markedValue
    }
    var fileName = "\(split.rawValue)-\(index).png"
    if let name = images.names.dropFirst(index).first, let file = imageFiles?[name] {
      fileName = "\((name as NSString).deletingPathExtension).png"
      (mask, size) = try fitting(mask, size, to: file)
    } else {
      let colorType: PNGWriter.ColorType = images.format.channels == 1 ? .gray : .rgb
      try writePNG(images.bytes(of: index), size, colorType, to: "images/\(fileName)")
    }
    try writePNG(mask, size, .gray, to: "\(subject.folderName)/\(fileName)") { try written.record($0, named: fileName) }
    let marked = COCOAnnotations.Region(Self.markedValue, in: mask, size)
    return Entry(split: split, index: index, fileName: fileName, size: size, region: marked)
  }

  /// Returns the mask of a prepared image in the size and orientation of the image's file.
  private func fitting(_ mask: [UInt8], _ size: PixelSize, to file: URL) throws -> ([UInt8], PixelSize) {
    // The image is decoded as small as possible, since only its size is needed.
    let image = try ImageDecoder.read(file, reducingTo: (1, 1))
    let fileSize = PixelSize(rows: image.fullHeight, columns: image.fullWidth)
    let reorientation =
      image.dicom.flatMap { SliceOrientation($0.frames) }.flatMap(planes.reorientation)?.inverse ?? .identity
    let reoriented = reorientation.apply(to: mask, rows: size.rows, columns: size.columns)
    return (
      NearestResize.resize(reoriented, from: reorientation.swapsAxes ? size.transposed : size, to: fileSize), fileSize
    )
  }

  private func writeAnnotations(of entries: [Entry]) throws {
    var annotations = COCOAnnotations(category: subject.rawValue)
    for entry in entries {
      let isCopy = imageFiles == nil || sets[entry.split].names.isEmpty
      let name = isCopy ? "images/\(entry.fileName)" : sets[entry.split].names[entry.index]
      annotations.add(name, entry.size, region: entry.region)
    }
    let encoder = JSONEncoder.stable
    encoder.keyEncodingStrategy = .convertToSnakeCase
    try DurableFile.write(try encoder.encode(annotations), to: directory.appending(path: "annotations.json").path)
  }

  /// Writes the table of the copies of the images, and returns its file.
  private func writeTable(of entries: [Entry]) throws -> URL {
    let groups = sets.training.format.groups
    // Without its patient, each slice of a volume would count as an independent case.
    let hasPatients = !sets.training.patientNames.isEmpty || !sets.training.patientIndices.isEmpty
    let header =
      ["image", "mask", "label", "split"] + (groups == nil ? [] : ["group"]) + (hasPatients ? ["patient"] : [])
    let rows = entries.map { entry in
      let images = sets[entry.split]
      let paths = ["images/\(entry.fileName)", "\(subject.folderName)/\(entry.fileName)"]
      let group = groups.map { names in [images.group(of: entry.index).map { names[$0] } ?? ""] } ?? []
      let patient = hasPatients ? [Self.patient(of: entry.index, in: images)] : []
      return paths + [images.className(of: entry.index), entry.split.rawValue] + group + patient
    }
    let file = directory.appending(path: "images.csv").standardizedFileURL
    try DurableFile.write(Data(([header] + rows).map(CSVWriter.line).joined().utf8), to: file.path)
    return file
  }

  /// Returns the name of an image's patient, or else a number, since the identifiers in DICOM files stay private.
  private static func patient(of index: Int, in images: ImageDataset) -> String {
    let name = images.patientNames.dropFirst(index).first ?? ""
    return name.isEmpty && !images.patientIndices.isEmpty ? "unnamed \(images.patientIndices[index])" : name
  }

  private func writePNG(
    _ pixels: [UInt8], _ size: PixelSize, _ colorType: PNGWriter.ColorType, to path: String,
    willWrite: (Data) throws -> Void = { _ in }
  ) throws {
    try ConfinedDirectory(directory).check(path)
    let url = directory.appending(path: path)
    try url.deletingLastPathComponent().makeDirectory(depth: path.count { $0 == "/" })
    let file = try PNGWriter.encode(pixels, width: size.columns, height: size.rows, as: colorType)
    try willWrite(file)
    try pictures.write(file, to: url.path)
  }
}
