import DatasetSources
import Foundation
import Images

/// Prepares single files for a model exactly as its training images were prepared, for predictions and exported models.
package struct Preprocessing: Codable, Sendable {
  private var settings: DatasetSettings
  private let format: ImageFormat

  package var height: Int { format.height }

  package var width: Int { format.width }

  /// How the patients of the training images were found in their paths; `nil` if the study sets no rule.
  package var patientRule: PatientRule? { settings.patients }

  /// The name of a column in the table of the training images, or its default name.
  package func name(of column: TableFormat.Column) -> String {
    guard case .table(_, let table) = settings.source else { return column.rawValue }
    return table.columns[column] ?? column.rawValue
  }

  /// The same preprocessing without the location of the training images, for files that leave this machine.
  package var withoutPaths: Preprocessing {
    var preprocessing = self
    preprocessing.settings.source = .folder(path: "")
    preprocessing.settings.filePattern = nil
    preprocessing.settings.maskFolder = nil
    preprocessing.settings.annotations = nil
    preprocessing.settings.counterexampleFolder = nil
    return preprocessing
  }

  /// - Parameter settings: of the training images; `nil` if these were from a built-in dataset.
  package init(_ settings: DatasetSettings?, format: ImageFormat) {
    var fileSettings = settings ?? DatasetSettings(source: .folder(path: ""))
    // As in built-in datasets, the file type determines which values are shown as black and as white.
    if settings == nil { fileSettings.intensities = .full }
    fileSettings.size = PixelSize(rows: format.height, columns: format.width)
    if format.channels == 1 { fileSettings.color = .gray }
    self.settings = fileSettings
    self.format = format
  }

  /// The image files at some paths, including those in folders and the folders below them.
  package static func imageFiles(at paths: [String]) throws -> [URL] {
    try paths.flatMap { path -> [URL] in
      var isFolder: ObjCBool = false
      guard FileManager.default.fileExists(atPath: path, isDirectory: &isFolder), isFolder.boolValue else {
        return [URL(filePath: path)]
      }
      let folder = path.hasSuffix("/") ? String(path.dropLast()) : path
      return try FileTree(below: URL(filePath: path)).files.filter(ImageFileName.isVisibleImage)
        .map { URL(filePath: "\(folder)/\($0)") }
    }
  }

  /// A NumPy expression that normalizes `pixels`, the values of a file or volume. It may use `is_8_bit`, `is_16_bit`
  /// and `window`, which is `None` or the intensities of black and white that a DICOM file states.
  package var intensityExpression: String {
    guard format.bits == 16 else { return "pixels / 127.5 - 1" }
    let bitDepths = settings.source.possibleBitDepths
    var bounds = bitDepths.map { IntensityScaling.resolved(settings.intensities, for: $0).numPyBounds }
    // Only image files have 16 bits.
    if settings.intensities == nil, bitDepths.contains(.uint16) {
      // Only files whose type does not define white, such as DICOM files, can have a `window`. Other types with equal
      // bounds get the same text, so that the loop below can merge them.
      let last = bounds[bounds.count - 1]
      bounds = bounds.map { $0 == last ? "window or \($0)" : $0 }
    }
    // Builds an expression such as `[0, 255] if is_8_bit else [pixels.min(), pixels.max()]` from its end.
    var choice = bounds[bounds.count - 1]
    for (bitDepth, bound) in zip(bitDepths, bounds).dropLast().reversed() where bound != choice {
      choice = "\(bound) if \(bitDepth == .uint8 ? "is_8_bit" : "is_16_bit") else \(choice)"
    }
    return "numpy.interp(pixels, \(choice), [-1, 1])"
  }

  package var sizeDescription: String {
    let reduction = settings.resolution.map { "reduced to a longer side of at most \($0) pixels, then " } ?? ""
    let size = "\(format.height) x \(format.width) pixels"
    let steps = [
      settings.spacing.map { "volumes resampled to \($0) mm per pixel" },
      settings.crop.map { "cropped to \($0.size) pixels around the center of the \($0.center.rawValue)" },
      "\(reduction)resized to \(size) as by Pillow's Image.resize with BILINEAR in mode F",
      format.channels == 1 ? "RGB to gray by 0.299 red + 0.587 green + 0.114 blue" : nil,
    ]
    return steps.compactMap { $0 }.joined(separator: ", ")
  }

  /// Prepares files of any format that a dataset can have, also arrays of images. Their names are the paths as given.
  /// - Parameters:
  ///   - masks: one file per file, or none. Without masks, all slices of a volume are used.
  ///   - warn: receives a line for each file of an unusual size, or whose mask may be misaligned.
  package func images(files: [URL], masks: [URL], warn: (String) -> Void = { _ in }) throws -> ImageDataset {
    let preprocessing = !masks.isEmpty && format.segments.isEmpty ? withBinaryMasks : self
    return try preprocessing.images(entries(files, masks), selectsSlices: !masks.isEmpty, isExternal: false, warn: warn)
  }

  /// Prepares all images of another dataset: a folder with a folder per class or a table, or a table.
  package func labeledImages(at path: String, warn: (String) -> Void = { _ in }) throws -> ImageDataset {
    try labeledImages(of: ExternalDataset(path: path), warn: warn)
  }

  /// Prepares all images of an external test set, with their masks in the values of the training masks. A mask that
  /// cannot be used causes a warning, since predictions do not need it.
  package func labeledImages(of dataset: ExternalDataset, warn: (String) -> Void = { _ in }) throws -> ImageDataset {
    let entries = try ExternalLayout(dataset: dataset, classes: format.classes, training: settings).entries(warn: warn)
    let hasMasks = entries.contains { $0.mask != nil }
    let preprocessing = hasMasks && format.segments.isEmpty ? withBinaryMasks : self
    let files = entries.map { (file: URL(fileURLWithPath: $0.location), mask: URL?.none, entry: $0) }
    var warnings: [String] = []
    let images = try preprocessing.images(files, selectsSlices: false, isExternal: true) { warnings.append($0) }
    if let first = warnings.first { warn(first) }
    if warnings.count > 1 { warn("\(dataset.path): \(warnings.count - 1) more images have such problems") }
    return images
  }

  /// Reads an image of an external test set, without its mask if only that cannot be read.
  private static func readExternalStack(
    _ entry: ManifestEntry, _ settings: DatasetSettings, warn: (String) -> Void
  ) throws -> PixelStack {
    do {
      return try settings.readStack(entry)
    } catch let error where entry.mask != nil {
      var image = entry
      image.mask = nil
      let stack = try settings.readStack(image)
      warn("\(error); the image is tested without its mask")
      return stack
    }
  }

  /// The same preprocessing with masks whose nonzero pixels are relevant, for a model that was trained without any.
  private var withBinaryMasks: Preprocessing {
    var format = format
    format.segments = [Segment(value: 255, name: "mask", region: .inside)]
    var settings = settings
    settings.maskValues = MaskValues()
    return Preprocessing(settings, format: format)
  }

  /// - Parameters:
  ///   - selectsSlices: whether to select the slices of volumes as for the training, instead of using all.
  ///   - isExternal: whether the images are an external test set, and not single files.
  private func images(
    _ entries: [(file: URL, mask: URL?, entry: ManifestEntry)], selectsSlices: Bool, isExternal: Bool,
    warn: (String) -> Void
  ) throws -> ImageDataset {
    var settings = settings
    if !selectsSlices { settings.slices = .all }
    let drawnMaskValues = settings.drawnMaskValues(format)
    if let drawnMaskValues { settings.maskValues = drawnMaskValues.maskValues }
    let isRelevant = format.membership(of: .inside)
    let relevantValues = isRelevant.indices.filter { isRelevant[$0] }
    // If the training masks contained only 0 and 255, or were binarized, the masks of the files are binarized, too.
    let hasBinaryMasks =
      settings.maskValues.areBinary && (relevantValues == [255] || !settings.maskValues.assignedValues.isEmpty)
    let encoding: MaskEncoding =
      if format.hasSoftMasks == true {
        .weights
      } else if hasBinaryMasks {
        .noisyBinary
      } else {
        .labels
      }
    settings = settings.resolving(encoding)
    let externalValues = isExternal && encoding != .weights ? ExternalMaskValues(format, settings.maskValues) : nil
    var names: [String] = []
    var intensities = Intensities.uint16([])
    var maskValues: [UInt8] = []
    var hasMask: [Bool] = []
    var classIndices: [Int] = []
    var patients: [Patient] = []
    var views: [String?] = []
    for (file, mask, entry) in entries {
      var stack = try isExternal ? Self.readExternalStack(entry, settings, warn: warn) : settings.readStack(entry)
      stack.masks = stack.masks.map { masks in
        if let externalValues { return masks.map(externalValues.convert) }
        // A binary mask may have 1 instead of 255.
        let isZeroOrOne = encoding == .noisyBinary && masks.allSatisfy { ($0.max() ?? 0) <= 1 }
        return isZeroOrOne ? masks.map { $0.map { $0 * 255 } } : encoding.normalized(masks)
      }
      if let value = drawnMaskValues?.markedValue { stack.masks = stack.masks?.map { $0.map { $0 == 0 ? 0 : value } } }
      // In a dataset, small images were enlarged for the training as well.
      if let warning = sizeWarning(for: stack, includesSmallImages: !isExternal) {
        warn("\(file.path): \(warning)")
      }
      if !stack.hasConsistentMaskPosition {
        warn(
          """
          \(file.path): only the image or only the mask has a position in space; their voxels are matched in file order
          """
        )
      }
      if stack.maskRemarks.contains(.resized) { warn("\(file.path): the mask has another size; scaled to the image") }
      let preparation = try ImagePreparation(settings, stack, location: file.path)
      for slice in preparation.sliceIndices {
        let prepared = preparation.image(of: slice)
        guard prepared.channels == format.channels || prepared.channels == 1 else {
          throw DatasetError(file.path, expected: "a gray image", found: "\(prepared.channels) channels")
        }
        if let mask, !(prepared.mask ?? []).contains(where: { isRelevant[Int($0)] }) {
          let values = relevantValues.map(String.init).joined(separator: ", ")
          let reason = encoding == .weights ? "it is empty" : "no pixel has one of the values \(values)"
          throw DatasetError(mask.path, "the mask marks no relevant region: \(reason)")
        }
        intensities.append(prepared.intensities.converted(bits: 16, copies: format.channels / prepared.channels))
        maskValues += prepared.mask ?? [UInt8](repeating: 0, count: format.pixelsPerImage)
        hasMask.append(prepared.mask != nil)
        // Files that are not part of a dataset have no label.
        classIndices.append(format.classes.firstIndex(of: entry.label) ?? 0)
        names.append(stack.name(of: entry, slice: slice))
        patients.append(entry.patient)
        views.append(entry.view)
      }
    }
    var fileFormat = format
    fileFormat.bits = 16
    // Unlike training images, the files are not assigned to subgroups of their class.
    fileFormat.groups = nil
    var images = ImageDataset(
      format: fileFormat, intensities: intensities, masks: maskValues, classIndices: classIndices, hasMask: hasMask,
      names: names)
    let namesPatients = patients.contains { patient in patient.name.map(Patient.named) == patient }
    images.setPatients(patients, names: namesPatients ? patients.map { $0.name ?? "" } : nil)
    images.setViews(views)
    return images
  }

  /// Warns if resizing to the training images' size stretches the image or enlarges it to more than double.
  private func sizeWarning(for stack: PixelStack, includesSmallImages: Bool) -> String? {
    guard settings.crop == nil else { return nil }
    let size = stack.fullSize
    // The sides relative to the sides of the training images.
    let height = Double(size.rows) / Double(format.height)
    let width = Double(size.columns) / Double(format.width)
    let isStretched = max(height / width, width / height) > 1.25
    let isSmall = min(height, width) < 0.5
    guard isStretched || (includesSmallImages && isSmall) else { return nil }
    return "\(isStretched ? "stretched" : "enlarged") from \(size) pixels to the training images' "
      + "\(format.height) x \(format.width); predictions may be unreliable"
  }

  private func entries(_ files: [URL], _ masks: [URL]) throws -> [(file: URL, mask: URL?, entry: ManifestEntry)] {
    let names = settings.source.arrayNames
    var entries: [(file: URL, mask: URL?, entry: ManifestEntry)] = []
    for (index, file) in files.enumerated() {
      let images = try Self.sources(in: file, arrayName: names.images ?? "images", allowsColor: true)
      let mask = masks.isEmpty ? nil : masks[index]
      let maskSources = try mask.map { try Self.sources(in: $0, arrayName: names.masks ?? "masks", allowsColor: false) }
      if let mask, let maskSources, maskSources.count != images.count {
        throw DatasetError(mask.path, expected: "\(images.count) masks, one per image", found: "\(maskSources.count)")
      }
      for (imageIndex, pixels) in images.enumerated() {
        let entry = ManifestEntry(
          pixels: pixels, mask: maskSources.map { .pixels($0[imageIndex]) }, label: "",
          patient: .unknown(file: file.path), split: nil, location: file.path,
          name: images.count == 1 ? file.relativePath : "\(file.relativePath)[\(imageIndex)]")
        entries.append((file, mask, entry))
      }
    }
    return entries
  }

  /// The image in a file, or all images of an array, which has a name in archives.
  private static func sources(in file: URL, arrayName: String, allowsColor: Bool) throws -> [PixelSource] {
    guard FileManager.default.fileExists(atPath: file.path) else { throw DatasetError(file.path, "file not found") }
    let array: NumPyArray
    if file.pathExtension.lowercased() == "npz" {
      array = try withErrorLocation(file.path) { try NumPyArchive(contentsOf: file).array(arrayName) }
    } else {
      guard let source = PixelSource(file: file) else {
        throw DatasetError(file.path, "unsupported file type; supported are \(ImageFileName.formats)")
      }
      guard case .array = source else { return [source] }
      array = try withErrorLocation(file.path) { try NumPyArray(contentsOf: file) }
      let shape = array.shape
      let isImageWithChannels = shape.count == 3 && allowsColor && (shape[2] == 1 || shape[2] == 3)
      if shape.count < 3 || isImageWithChannels { return [source] }
    }
    let images = try ImageArray(array, location: file.path, allowsColor: allowsColor)
    return (0..<images.count).map { .arrayEntry(images, index: $0) }
  }
}

extension DatasetSource {
  /// The names of arrays in an archive; empty for other sources.
  fileprivate var arrayNames: ArrayNames {
    if case .archive(_, let names) = self {
      names
    } else {
      ArrayNames()
    }
  }

  fileprivate var possibleBitDepths: [PixelStack.BitDepth] {
    switch self {
    case .folder, .table: [.uint8, .uint16, .unknown]
    case .archive, .arrays: [.uint8, .unknown]
    case .acdc: [.unknown]
    }
  }
}

extension IntensityScaling {
  fileprivate var numPyBounds: String {
    func list(_ low: Double, _ high: Double) -> String {
      "[" + [low, high].map { "\($0)".replacing(/\.0$/, with: "") }.joined(separator: ", ") + "]"
    }

    return switch self {
    // Only for files whose type does not define white: for all other files, `resolved` has replaced `full` by a range.
    case .full: "[pixels.min(), pixels.max()]"
    case .percentiles(let low, let high): "numpy.percentile(pixels, \(list(low, high)))"
    case .range(let low, let high): list(low, high)
    }
  }
}

extension DatasetSettings {
  /// How to read mask files for a model whose training masks were drawn or had names for their colors; `nil` for other
  /// files. Since users do not know the values of such masks, `markedValue` replaces all nonzero values.
  func drawnMaskValues(_ format: ImageFormat) -> (maskValues: MaskValues, markedValue: UInt8)? {
    let marksIrrelevantRegion = format.masksMarkIrrelevantRegion
    // If masks consist only of ignored boxes, `applyAnnotations` makes them mark the irrelevant region.
    let hasOnlyBoxes = ignoredBoxes != nil && marksIrrelevantRegion && maskValues.marksIrrelevantRegion != true
    let region = marksIrrelevantRegion ? Region.marker : .inside
    let unnamed = /background|ignored box|value \d+|#[0-9a-f]{6}/
    let hasNames = maskFolder != nil && format.segments.contains { $0.name.wholeMatch(of: unnamed) == nil }
    guard annotations != nil || hasNames || hasOnlyBoxes,
      let marked = format.segments.first(where: { $0.region == region && $0.value != 0 })?.value
    else { return nil }
    var values = MaskValues()
    values.marksIrrelevantRegion = marksIrrelevantRegion
    if marksIrrelevantRegion {
      values.marker = [marked]
    } else {
      values.relevant = [marked]
    }
    return (values, marked)
  }
}
