import Files
import Foundation
import Images

/// The file in which workers get a chunk of an external test set: pixels, masks, a line break, and one line of JSON.
/// Class labels and the names of files and patients are omitted, since inference does not need them.
enum ChunkFile {
  private struct Footer: Codable {
    let format: ImageFormat
    let metadata: SplitMetadata
  }

  /// The footer begins after the last line break, since `JSONEncoder.stable` writes none.
  private static let separator = UInt8(ascii: "\n")

  static func encode(_ images: ImageDataset) throws -> Data {
    let indices = 0..<images.count
    let format = images.format
    let bytesPerValue = format.bits / 8
    var file = Data()
    images.intensities.withUnsafeBytes { bytes in
      for range in indices.map(images.valueRange(of:)) {
        file.append(contentsOf: bytes[range.lowerBound * bytesPerValue..<range.upperBound * bytesPerValue])
      }
    }
    let masksStart = file.count
    for index in indices {
      file.append(contentsOf: images.mask(of: index))
    }
    let noNames = indices.map { _ in "" }
    let metadata = SplitMetadata(
      intensityPositions: indices.map { $0 * format.valuesPerImage * bytesPerValue },
      maskPositions: indices.map { masksStart + $0 * format.pixelsPerImage }, classIndices: indices.map { _ in 0 },
      hasMask: images.hasMask, names: noNames, groupIndices: images.groupIndices, patientIndices: images.patientIndices,
      patientNames: images.patientNames.isEmpty ? nil : noNames,
      viewNames: images.viewNames.isEmpty ? nil : images.viewNames)
    file.append(separator)
    file.append(try JSONEncoder.stable.encode(Footer(format: format, metadata: metadata)))
    return file
  }

  static func decode(_ file: Data) throws -> ImageDataset {
    guard let end = file.lastIndex(of: separator),
      let footer = try? JSONDecoder().decode(Footer.self, from: file[end...]),
      footer.metadata.isValid(footer.format, pixelsEnd: end)
    else { throw HeatsweepError("the images of the external test are damaged") }
    return ImageDataset(format: footer.format, file: file, metadata: footer.metadata)
  }
}
