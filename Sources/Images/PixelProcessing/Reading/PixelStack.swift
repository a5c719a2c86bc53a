import DatasetSources
import Documents
import Foundation
import Images

/// Images that are normalized together: the slices of a volume, or a single image.
package struct PixelStack {
  /// The range of intensities by the file's type, until `adapt(to:)` takes it from the values.
  package var bitDepth: BitDepth

  /// Whether the header of a NIfTI or DICOM file limits its values to bytes, from 0 to 255.
  var hasByteValues = false

  /// The frames, one per slice of a DICOM file or series; empty for other files.
  package var dicomFrames: [DICOMHeader.Frame] = []

  package var isCT = false

  package var size: PixelSize

  /// The size of the image in the file, as displayed. Larger than `size` if the image was reduced while it was decoded.
  package var fullSize: PixelSize

  /// The number of channels, 1 or 3.
  package var channels: Int

  /// The slices, each with rows x columns x channels finite values.
  package var slices: [[Float]]

  /// The mask of each slice, rows x columns; `nil` without masks.
  package var masks: [[UInt8]]?

  package var origin = FileOrigin()

  /// See `DecodedImage.backdrop`.
  package var backdrop: Backdrop?

  /// Whether these are the slices of a volume, even if there is only one.
  package var isVolume = false

  /// Whether the slices are files that a dataset lists one by one; see `SlicePosition`.
  package var hasEntryPerSlice = false

  /// The frames that are the slices, and the number of all frames; `nil` unless the file has several volumes.
  package var part: (frames: [Int], fileFrameCount: Int)?

  /// A hash of the image or volume or, if `hasEntryPerSlice`, of each slice. They depend on no name and no setting.
  package var hashes: [UInt64] = []

  /// Writes other values on the voxels of a NIfTI file; `nil` for other files.
  var writer: NIfTIWriter?

  /// Millimeters per pixel; `nil` unless a NIfTI or DICOM file states them.
  package var spacing: (rows: Double, columns: Double)?

  /// The position of a volume's voxels in space; `nil` if its file states none, and once they are rearranged.
  package var grid: VoxelGrid?

  /// The axis of the file along which the slices were acquired; see `Volume.sliceAxis`.
  var sliceAxis = 2

  /// The orientation of the slices in the file, before they are reoriented; `nil` if it states none.
  package var orientation: SliceOrientation?

  /// The reorientation that has given the slices the orientation of the dataset.
  package var reorientation = Reorientation.identity

  /// The ways in which the header of the file contradicts itself.
  var contradictions: [String] = []

  package var remarks: [FileRemark] = []

  /// Whether image and mask both state a position in space, or neither does.
  package var hasConsistentMaskPosition = true

  package var maskRemarks: Set<MaskRemark> = []

  /// The values that the mask of a single image lost when it was scaled to `size`.
  package var lostMaskValues: Set<UInt8> = []

  package static func validate(_ values: [Float], width: Int, channels: Int, location: String) throws {
    // The first loop has no early exit, so that it is vectorized.
    let largest = values.withUnsafeBufferPointer { $0.reduce(0) { max($0, $1.magnitude.bitPattern) } }
    guard largest >= Float.infinity.bitPattern, let index = values.firstIndex(where: { !$0.isFinite }) else { return }
    let pixel = index / channels
    throw DatasetError(
      location, expected: "finite intensities",
      found: "\(values[index]) at row \(pixel / width), column \(pixel % width) (from 0)"
    ).caused(by: .invalidIntensities)
  }

  /// Reading files that store scaled numbers can give 1.0000153 for 1.
  private static let roundingTolerance: Float = 0.02

  package static func maskValues(_ values: [Float], width: Int, location: String) throws -> [UInt8] {
    try values.enumerated().map { index, value in
      guard abs(value - value.rounded()) <= roundingTolerance, let maskValue = UInt8(exactly: value.rounded()) else {
        let mayBeWeight = (value > 0 && value < 1) || (value > 255 && value.isFinite)
        let advice = mayBeWeight ? ". If the values are weights, set `soft_masks: true`" : ""
        throw DatasetError(
          location, expected: "mask values, integers from 0 to 255",
          found: "\(value) at row \(index / width), column \(index % width) (from 0)\(advice)"
        ).caused(by: .invalidMaskValues)
      }
      return maskValue
    }
  }
}

/// Reads the pixels of manifest entries. All functions can be called from several threads.
package enum StackReader {
  /// Reads an image, or all slices of a volume, with masks. See `ImageDecoder.read` for `target`. JPEG files are
  /// scaled unless the settings have `rules`.
  /// - Returns: one stack or, for a file with several volumes, a stack per volume.
  /// - Throws: `DatasetError`, with a `defect` if the entry's files are at fault.
  package static func read(
    _ entry: ManifestEntry, reducingTo target: PixelSize? = nil, settings: DatasetSettings? = nil
  ) throws -> [PixelStack] {
    try pixels(entry, reducingTo: target, scalesJPEG: settings?.rules == nil).map { unmasked in
      var stack = unmasked
      if let remark = FileRemark(contradictions: stack.contradictions, ofMask: false) { stack.remarks.append(remark) }
      try stack.readMask(of: entry, settings)
      // Masks without a position have the voxel order of the file, and so they are read first.
      stack.cutAlongSliceAxis()
      return stack
    }
  }

  private static func pixels(_ entry: ManifestEntry, reducingTo target: PixelSize?, scalesJPEG: Bool) throws
    -> [PixelStack]
  {
    let location = entry.location
    switch entry.pixels {
    case .image(let url):
      let image = try withErrorLocation(location) {
        try ImageDecoder.read(url, reducingTo: target.map { ($0.rows, $0.columns) }, scalesJPEG: scalesJPEG)
      }
      guard image.dicom?.kind != .segmentation else {
        throw DatasetError(
          location, "the file is a DICOM segmentation, not an image. Name it as the mask of its series"
        ).caused(by: .unsupportedFile)
      }
      return try volumes(in: image, location)
    case .series(let urls): return [try series(urls, location)]
    case .array(let url):
      let array = try withErrorLocation(location) { try NumPyArray(contentsOf: url) }
      let shape = array.shape
      let hasChannels = shape.count == 3 && (1...4).contains(shape[2])
      guard !array.isString, shape.count == 2 || hasChannels, !shape.contains(0) else {
        throw DatasetError(
          location, expected: "a numeric array, rows x columns or rows x columns x 1 or 3, in \(quoted(entry.name))",
          found: array.shapeDescription
        ).caused(by: .unsupportedFile)
      }
      let values = try withErrorLocation(location) { try array.imageValues() }
      return [try stack(values, of: array, PixelSize(rows: shape[0], columns: shape[1]), location)]
    case .arrayEntry(let array, let index):
      return [try stack(array.values(at: index), of: array.array, array.size, location)]
    case .volume(let url): return [try volume(url, location)]
    }
  }

  /// Removes alpha, the last of 2 or 4 channels. An array does not say which is opaque, so it must be a usual one.
  private static func stack(
    _ values: [Float], of array: NumPyArray, _ size: PixelSize, _ location: String
  ) throws -> PixelStack {
    let channels = values.count / (size.rows * size.columns)
    let bitDepth: BitDepth = array.isUInt8 ? .uint8 : .unknown
    guard channels.isMultiple(of: 2) else { return try stack(bitDepth, size, channels, [values], location) }
    let alphas = Set(stride(from: channels - 1, to: values.count, by: channels).map { values[$0] })
    guard [[1], [255], [65_535]].contains(alphas) else {
      let last = channels == 2 ? "second" : "fourth"
      throw DatasetError(
        location, "the \(last) channel is no opaque alpha channel; save 1 or 3 channels, or a PNG file"
      )
      .caused(by: .unsupportedFile)
    }
    let colors = values.indices.filter { $0 % channels < channels - 1 }.map { values[$0] }
    return try stack(bitDepth, size, channels - 1, [colors], location)
  }

  package static func series(_ urls: [URL], _ location: String) throws -> PixelStack {
    let slices = try urls.enumerated().map { index, url in
      try stack(withErrorLocation(location) { try ImageDecoder.read(url) }, "\(location): slice \(index)")
    }
    return try PixelStack(joining: slices, location: location)
  }

  private static func volumes(in image: DecodedImage, _ location: String) throws -> [PixelStack] {
    guard let volumes = image.volumes, volumes.count > 1 else { return [try stack(image, location)] }
    let text = "its \(image.frameCount) frames are read as \(volumes.count) volumes, as its header states"
    return try volumes.map { frames in
      var stack = try stack(image.selecting(frames: frames), location)
      stack.isVolume = true
      stack.part = (frames, image.frameCount)
      stack.remarks.append(FileRemark(.volumes, text))
      if image.dicom?.hasIncompleteRepetitions == true {
        stack.remarks.append(FileRemark(.missingFrames, "frames are missing, so a volume may mix time points"))
      }
      return stack
    }
  }

  package static func stack(_ image: DecodedImage, _ location: String) throws -> PixelStack {
    let bitDepth: BitDepth =
      switch image.whiteLevel {
      case 255: .uint8
      case 65_535: .uint16
      default: .unknown
      }
    let size = PixelSize(rows: image.height, columns: image.width)
    let slices = image.frames(of: image.values)
    var stack = try stack(bitDepth, size, image.channels, slices, location, isVolume: slices.count > 1)
    stack.fullSize = PixelSize(rows: image.fullHeight, columns: image.fullWidth)
    stack.origin = image.origin
    stack.backdrop = image.backdrop
    if image.hasIgnoredChannel {
      let text = "only \(image.channels) of its \(image.channels + 1) channels can be used; the last one is left out"
      stack.remarks.append(FileRemark(.ignoredChannel, text))
    }
    guard let header = image.dicom else { return stack }
    stack.isCT = header.isCT
    stack.contradictions = header.contradictions
    stack.remarks += header.unusedStatements.map { FileRemark(.statement($0), $0) }
    stack.setFrames(header.frames)
    if stack.isVolume, stack.grid == nil {
      let text = "its frames state no separate positions, as in a video, and are read as the slices of one volume"
      stack.remarks.append(FileRemark(.frames, text))
    }
    return stack
  }

  private static func stack(
    _ bitDepth: BitDepth, _ size: PixelSize, _ channels: Int, _ slices: [[Float]], _ location: String,
    isVolume: Bool = false
  ) throws -> PixelStack {
    let sides = 1...PixelSize.maxDecodedSide
    guard sides.contains(size.rows), sides.contains(size.columns) else {
      throw DatasetError(location, expected: "1 to \(PixelSize.maxDecodedSide) rows and columns", found: "\(size)")
        .caused(by: .unsupportedFile)
    }
    // Files with a known bit depth contain integers, which are finite.
    for (index, slice) in slices.enumerated() where bitDepth == .unknown {
      let location = isVolume ? "\(location): slice \(index)" : location
      try PixelStack.validate(slice, width: size.columns, channels: channels, location: location)
    }
    return PixelStack(
      bitDepth: bitDepth, size: size, fullSize: size, channels: channels, slices: slices, isVolume: isVolume)
  }

  package static func volume(_ url: URL, _ location: String) throws -> PixelStack {
    let volume = try withErrorLocation(location) { try Volume(contentsOf: url) }
    guard volume.frameCount == 1, volume.sliceCount >= 1 else {
      throw DatasetError(
        location, expected: "a volume with one time frame in \(quoted(url.lastPathComponent))",
        found: "\(volume.frameCount) frames of \(volume.sliceCount) slices"
      ).caused(by: .unsupportedFile)
    }
    let slices = (0..<volume.sliceCount).map { volume.slice($0, frame: 0) }
    let size = PixelSize(rows: volume.height, columns: volume.width)
    var stack = try stack(.unknown, size, 1, slices, location, isVolume: true)
    var distances = [volume.spacing.x, volume.spacing.y, volume.spacing.z]
    distances.remove(at: volume.sliceAxis)
    stack.spacing = (distances[1], distances[0])
    stack.sliceAxis = volume.sliceAxis
    stack.writer = volume.writer
    stack.orientation = volume.orientation
    stack.contradictions = volume.contradictions
    stack.hasByteValues = volume.hasByteValues
    stack.grid = volume.affine.flatMap {
      VoxelGrid($0, sliceCount: slices.count, rows: size.rows, columns: size.columns)
    }
    return stack
  }

  /// Reads an entry of a dataset, at a reduced size if the settings allow it.
  package static func read(_ entry: ManifestEntry, for settings: DatasetSettings) throws -> [PixelStack] {
    // The size of a crop is in pixels of the file, and percentiles would differ in a smaller image.
    var target = settings.crop == nil ? settings.size : nil
    if case .percentiles? = settings.intensities { target = nil }
    return try read(entry, reducingTo: target, settings: settings)
  }
}

extension PixelStack {
  /// Creates the volume of some images, of which there is at least one. A slice without a mask gets an empty one,
  /// unless none has a mask.
  package init(joining stored: [PixelStack], location: String) throws {
    let images = Self.storedAlike(stored)
    self = images[0]
    let formats = images.map { "\($0.size) \($0.fullSize) \($0.bitDepth) \($0.dicomFrames.count)" }
    if let other = formats.firstIndex(where: { $0 != formats[0] }) {
      let difference = images[other].fullSize == fullSize ? "type" : "size, \(fullSize) and \(images[other].fullSize)"
      throw DatasetError(location, "the slices of the volume differ in \(difference); save slice \(other) like slice 0")
        .caused(by: .unsupportedFile)
    }
    isVolume = true
    slices = images.flatMap(\.slices)
    masks = images.contains { $0.masks != nil } ? images.flatMap { $0.masks ?? $0.emptyMasks } : nil
    hashes = images.flatMap(\.hashes)
    contradictions = images.flatMap(\.contradictions).uniqued()
    remarks = images.flatMap(\.remarks).uniqued(by: \.text)
    maskRemarks = Set(images.flatMap(\.maskRemarks))
    hasConsistentMaskPosition = images.allSatisfy(\.hasConsistentMaskPosition)
    lostMaskValues = []
    if !dicomFrames.isEmpty { setFrames(images.flatMap(\.dicomFrames)) }
  }

  /// Gives slices the same channels and, if all of them hold the 256 levels of bytes, the same type.
  private static func storedAlike(_ stored: [PixelStack]) -> [PixelStack] {
    var images = stored
    if Set(images.map(\.channels)).count > 1 {
      let channels = images.allSatisfy { $0.values(picking: min) == $0.values(picking: max) } ? 1 : 3
      for (index, image) in stored.enumerated() where image.channels != channels {
        images[index].slices =
          channels == 1 ? image.values(picking: max) : image.slices.map { $0.flatMap { [$0, $0, $0] } }
        images[index].channels = channels
      }
    }
    guard Set(images.map(\.bitDepth)).count > 1 else { return images }
    // Floats of only 0 and 1 are black and white.
    let isFloat = { (image: PixelStack) in image.bitDepth == .unknown && image.dicomFrames.isEmpty }
    let areBinary = images.filter(isFloat).compactMap { $0.slices.joined().max() }.max() == 1
    let bytes = images.compactMap { image -> PixelStack? in
      var image = image
      // 65,535 is 257 x 255.
      let steps: [Float] = image.bitDepth == .uint16 ? [1, 257] : [1]
      let step = steps.first { step in image.slices.joined().allSatisfy { UInt8(exactly: $0 / step) != nil } }
      guard let step = areBinary && isFloat(image) && step != nil ? 1 / 255 : step else { return nil }
      image.slices = image.slices.map { $0.map { ($0 / step).rounded() } }
      // Gray DICOM frames have windows.
      image.bitDepth = image.channels == 1 && !image.dicomFrames.isEmpty ? .unknown : .uint8
      return image
    }
    return bytes.count == images.count ? bytes : images
  }

  /// Takes the geometry and the range of values from the frame of each slice.
  fileprivate mutating func setFrames(_ frames: [DICOMHeader.Frame]) {
    dicomFrames = frames
    hasByteValues = frames[0].hasByteValues
    orientation = SliceOrientation(frames)
    let planes = frames.allSatisfy { $0.plane != nil } ? frames.compactMap(\.plane) : []
    grid = VoxelGrid(planes: planes, rows: size.rows, columns: size.columns)
    spacing = planes.first?.spacing
  }

  /// Returns the number by which users refer to a slice: its index in the file.
  package func number(ofSlice index: Int) -> Int {
    part?.frames[index] ?? index
  }

  /// Returns the indices of the slices that an entry refers to: all, or the one that it names.
  package func sliceIndices(of entry: ManifestEntry) -> [Int] {
    slices.indices.filter { !isVolume || entry.slice == nil || entry.slice == number(ofSlice: $0) }
  }

  /// Reads the mask of an entry, if it has one.
  package mutating func readMask(of entry: ManifestEntry, _ settings: DatasetSettings?) throws {
    do {
      if let mask = entry.mask { try readMasks(mask, MaskColors(settings), location: entry.location) }
    } catch let error as DatasetError {
      throw error.defect.map { error.caused(by: $0.forMask) } ?? error
    }
  }

  /// Rejects the number of a slice that the file does not have.
  package func checkSlice(of entry: ManifestEntry) throws {
    guard let slice = entry.slice, !hasEntryPerSlice, isVolume || entry.position == nil else { return }
    guard isVolume else {
      let advice = "remove \(slice) from the column `slice`, or state the patient whose volume has this slice"
      throw DatasetError(entry.location, "the image is not a volume: \(advice)").caused(by: .missingSlice)
    }
    let count = part?.fileFrameCount ?? slices.count
    guard slice < count else {
      throw DatasetError(entry.location, expected: "a slice from 0 to \(count - 1)", found: "\(slice)")
        .caused(by: .missingSlice)
    }
  }
}
