import DatasetSources
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import Studies

/// Writes masks for all images of a study: as PNG files, and as a COCO file for other tools. Images that are not files
/// of their own, such as the images in an array, are written too, with a table that lists them.
package struct MaskFiles {
  /// The value of marked pixels, with which masks look white.
  private static let value: UInt8 = 255

  private let directory: URL
  private let sets: ImageSets
  private let files: [String: URL]?
  private let planes: SlicePlanes
  private let marksObjects: Bool

  /// The values of the study's own masks, if they mark irrelevant regions; these remain in the new masks.
  private let oldValues: [UInt8]

  /// - Parameters:
  ///   - files: see `DatasetSettings.imageFiles`.
  ///   - planes: the planes to whose orientations the files were turned.
  ///   - marksObjects: whether the masks mark what models should use, instead of what they should ignore.
  package init(
    directory: URL, sets: ImageSets, files: [String: URL]?, planes: SlicePlanes = SlicePlanes(), marksObjects: Bool
  ) {
    self.directory = directory
    self.sets = sets
    self.planes = planes
    self.marksObjects = marksObjects
    // The slices of a volume are not files of their own.
    let names = DatasetSplit.allCases.flatMap { sets[$0].names }
    self.files = names.allSatisfy { files?[$0] != nil } ? files : nil
    let format = sets.training.format
    if format.masksMarkIrrelevantRegion, !marksObjects {
      oldValues = format.segments.filter { $0.region != .inside }.map(\.value)
    } else {
      oldValues = []
    }
  }

  /// - Parameter region: returns whether each pixel of an image is marked.
  /// - Returns: the files that a study reads, and the number of images with marked pixels.
  /// - Throws: `HeatsweepError` or `ImageFileError` that names the file.
  package func write(
    region: (DatasetSplit, Int) throws -> [Bool], report: (String) -> Void = { _ in }
  ) throws -> (files: MadeMasks.Files, markedCount: Int) {
    var markedCount = 0
    var annotations = COCOAnnotations(category: marksObjects ? "object" : "irrelevant")
    var header = ["image", "mask", "label", "split"]
    if sets.training.format.groups != nil { header.append("group") }
    var table = [CSVWriter.line(header)]
    for split in DatasetSplit.allCases {
      let images = sets[split]
      // Masks are written in parts, since those of all images may need too much memory.
      for start in stride(from: 0, to: images.count, by: 64) {
        report("Writing masks: \(table.count - 1) of \(sets.imageCount)")
        // All cores write masks, since large photographs take long to compress.
        let written = Threads.map(min(64, images.count - start)) { position in
          Result {
            let item = item(split, start + position, try region(split, start + position))
            return (item, try write(item, of: images))
          }
        }
        for result in written {
          let (item, (size, marked)) = try result.get()
          if marked != nil { markedCount += 1 }
          annotations.add(item.file == nil ? "images/\(item.name).png" : images.names[item.index], size, region: marked)
          let label = images.className(of: item.index)
          let group = images.format.groups.map { [$0[images.groupIndices[item.index]]] } ?? []
          table.append(
            CSVWriter.line(["images/\(item.name).png", "\(folder)/\(item.name).png", label, split.rawValue] + group))
        }
      }
    }
    let encoder = JSONEncoder.stable
    encoder.keyEncodingStrategy = .convertToSnakeCase
    try DurableFile.write(try encoder.encode(annotations), to: directory.appending(path: "annotations.json").path)
    guard files == nil else {
      return (.folder(directory.appending(path: folder).standardizedFileURL.path), markedCount)
    }
    let path = directory.appending(path: "images.csv").standardizedFileURL.path
    try DurableFile.write(Data(table.joined().utf8), to: path)
    return (.table(path), markedCount)
  }

  /// The mask values of irrelevant regions; empty if the masks mark objects.
  package var irrelevantValues: [UInt8] { marksObjects ? [] : oldValues + [Self.value] }

  /// The name of the folder of masks. A study of objects must not read masks of something else under the same name.
  package var folder: String { marksObjects ? "masks" : "irrelevant-masks" }

  /// An image with its mask, before it is written.
  private struct Item {
    /// The path of the mask relative to `folder`, without extension.
    var name: String

    /// The file of the image; `nil` if the image is written too.
    var file: URL?

    var index: Int

    /// The mask, in the size of the prepared images.
    var mask: [UInt8]
  }

  private func item(_ split: DatasetSplit, _ index: Int, _ region: [Bool]) -> Item {
    let images = sets[split]
    var mask = oldValues.isEmpty ? [UInt8](repeating: 0, count: images.format.pixelsPerImage) : images.mask(of: index)
    for pixel in region.indices where region[pixel] {
      mask[pixel] = Self.value
    }
    let imageName = images.names.isEmpty ? "" : images.names[index]
    let file = files?[imageName]
    let name = file == nil ? "\(split.rawValue)-\(index)" : (imageName as NSString).deletingPathExtension
    return Item(name: name, file: file, index: index, mask: mask)
  }

  /// Returns the size of the mask, and its marked region; `nil` if it has none.
  private func write(_ item: Item, of images: ImageDataset) throws -> (PixelSize, COCOAnnotations.Region?) {
    let preparedSize = PixelSize(rows: images.format.height, columns: images.format.width)
    var size = preparedSize
    var turn = SliceTurn.identity
    if let file = item.file {
      // The image is decoded as small as possible, since only its size is needed.
      let image = try ImageDecoder.read(file, reducingTo: (1, 1))
      size = PixelSize(rows: image.fullHeight, columns: image.fullWidth)
      // A mask file has the orientation of its image's file.
      turn = image.dicom.flatMap { SliceOrientation($0.frames) }.flatMap(planes.turn)?.inverse ?? .identity
    } else {
      let colorType: PNGWriter.ColorType = images.format.channels == 1 ? .gray : .rgb
      try write(images.bytes(of: item.index), size, colorType, to: "images/\(item.name).png")
    }
    let turned = turn.apply(to: item.mask, rows: preparedSize.rows, columns: preparedSize.columns)
    let mask = NearestResize.resize(turned, from: turn.swapsAxes ? preparedSize.transposed : preparedSize, to: size)
    try write(mask, size, .gray, to: "\(folder)/\(item.name).png")
    return (size, COCOAnnotations.Region(Self.value, in: mask, size))
  }

  private func write(_ pixels: [UInt8], _ size: PixelSize, _ colorType: PNGWriter.ColorType, to path: String) throws {
    let url = directory.appending(path: path)
    try url.deletingLastPathComponent().makeDirectory()
    try PNGWriter.encode(pixels, width: size.columns, height: size.rows, as: colorType).write(to: url)
  }
}
