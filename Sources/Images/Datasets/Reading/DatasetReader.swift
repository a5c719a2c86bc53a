import DatasetSources
import Documents
import Files
import Foundation
import Images
import Parallelism
import PixelProcessing
import Processes

/// Reads and prepares images on all processor cores, and adds their pixels to a `DatasetDraft`. It reads both the
/// dataset of a study and new images for a trained model.
struct DatasetReader {
  let settings: DatasetSettings
  let classes: [String]
  let entries: [ManifestEntry]

  /// The images that are known to be unusable without reading them, which are reported with the others.
  private let unusable: [UnusableFile]

  let draft: DatasetDraft
  /// The format of a trained model, for which the images are read; `nil` if the images determine the format.
  private let target: TargetFormat?

  /// The planes to whose orientations all files are reoriented.
  private let planes: SlicePlanes

  private var assumptions: StorageAssumptions

  init(
    settings: DatasetSettings, classes: [String], entries: [ManifestEntry], unusable: [UnusableFile],
    draft: DatasetDraft, target: TargetFormat? = nil
  ) {
    self.target = target
    self.settings = settings
    self.classes = classes
    self.entries = entries
    self.unusable = unusable
    self.draft = draft
    planes = target?.planes ?? SlicePlanes(entries.map(\.pixels).uniqued())
    assumptions = StorageAssumptions(settings.maskValues)
  }

  /// Reads all entries, continuing past unusable files.
  /// - Parameter progress: periodically receives a progress message. If it throws, reading stops.
  /// - Throws: `UnusableFiles` if a study's dataset has unusable files and the settings do not skip them. For new
  ///   images, which may be read in chunks, the caller must check for unusable files.
  func read(progress: (String) throws -> Void) throws -> StoredImages {
    var reader = self
    while true {
      do {
        return try ImageDecoder.withReusedMemory { try reader.readAll(progress) }
      } catch let revised as StorageAssumptions {
        // An image contradicts the assumptions. All images are read again with the revised assumptions.
        reader.assumptions = revised
        try draft.removeAll()
      }
    }
  }

  private func readAll(_ progress: (String) throws -> Void) throws -> StoredImages {
    let files = filesByVolume
    let start = ContinuousClock.now
    var images = StoredImages(planes: planes, maskEncoding: assumptions.maskEncoding, unusable: unusable)
    var fileCount = 0
    var entryCount = 0

    func reportProgress() throws {
      let seconds = (ContinuousClock.now - start) / .seconds(1)
      let secondsLeft = seconds / Double(max(entryCount, 1)) * Double(entries.count - entryCount)
      // An estimate from the first few images would be wrong.
      let estimate = seconds > 5 && entryCount < entries.count ? ", \(secondsLeft.formattedDuration) left" : ""
      try progress("Reading images: \(entryCount) of \(entries.count)\(estimate)")
    }

    while fileCount < files.count {
      try reportProgress()
      // The first image determines the format, and whether there is enough space for all.
      let format = images.samples.isEmpty ? target?.stored : images.format
      let batchSize = images.samples.isEmpty ? 1 : Self.batchSize(after: images.files, ContinuousClock.now - start)
      let batch = Array(files[fileCount...].prefix(batchSize))
      let results = concurrentMap(batch.count, threads: AvailableCores.count) { file in
        Result { try self.images(of: batch[file], format) }
      }
      for (volume, result) in zip(batch, results) {
        images.append(try result.get())
        if target == nil, images.files.count == StorageAssumptions.maskSampleSize {
          try assumptions.check(images.masks, isComplete: false, settings)
        }
        entryCount += volume.joined().count
      }
      fileCount += batch.count
    }
    guard target == nil else { return images }
    try images.unusableFiles.check(skipping: settings.skipsDamagedFiles)
    try assumptions.check(images.masks, isComplete: true, settings)
    guard images.samples.count <= DatasetManifest.maxImages else {
      throw DatasetError(settings.source.path, "more than \(DatasetManifest.maxImages) images")
    }
    try reportProgress()
    return images
  }

  /// Whether files with a `position` become volumes. A model that has learned from single images gets single images.
  private var joinsSlices: Bool { target?.format.hasVolumes != false || settings.slices == .middle }

  /// The entries of each file, which is read only once. The files that are the slices of a volume are together.
  private var filesByVolume: [[[ManifestEntry]]] {
    let files = entries.chunked { $0.pixels == $1.pixels && $0.mask == $1.mask }.map(Array.init)
    let volumes = files.map { joinsSlices ? $0[0].position?.volume : nil }
    let firstIndices = volumes.firstIndices
    let groups = Dictionary(grouping: files.indices) { volumes[$0] == nil ? $0 : firstIndices[$0] }
    return groups.sorted { $0.key < $1.key }.map { $0.value.map { files[$0] } }
  }

  private static let totalMemory = AvailableMemory().total

  /// Returns the number of files to read in the next batch. A batch is about two seconds of work, so that progress is
  /// reported regularly. Early batches are smaller, since the first files may not be typical.
  private static func batchSize(after files: [SourceFile], _ duration: Duration) -> Int {
    // A quarter of the memory may be used. Each thread needs about four copies of a file's pixels.
    let pixelBytes = files.map(\.pixelBytes).max() ?? 1
    let maxThreads = totalMemory / 4 / (4 * pixelBytes)
    guard maxThreads >= AvailableCores.count else { return max(maxThreads, 1) }
    return max(AvailableCores.count, Int(Double(files.count) * min(1, Duration.seconds(2) / duration)))
  }
}

/// Reads a single image or volume.
extension DatasetReader {
  private var isOfAllLabels: Bool { settings.labelPolicy != nil && settings.label == nil }

  /// - Parameters:
  ///   - files: an element of `filesByVolume`.
  ///   - format: the format of all images; `nil` for the first one, which determines it.
  private func images(of files: [[ManifestEntry]], _ format: StoredFormat?) throws -> StoredImages {
    var all = StoredImages()

    func add(_ entries: [ManifestEntry], read: () throws -> [PixelStack]) throws {
      do {
        var file = StoredImages()
        for stack in try read() {
          let known = [file, all].first { !$0.samples.isEmpty }?.format ?? format
          // All volumes of a file have the same entries.
          (file.entries, file.unusable) = ([], [])
          file.append(try imagesWithMasksOfLabels(of: entries, in: stack, known))
        }
        all.append(file)
      } catch {
        all.unusable += try entries.map { try UnusableFile($0.name, error) }
      }
    }

    var slices: [(entry: ManifestEntry, position: SlicePosition, stack: PixelStack)] = []
    for entries in files {
      try add(entries) {
        let stacks = try stacks(of: entries[0])
        guard joinsSlices, entries[0].position != nil, !stacks[0].isVolume else { return stacks }
        slices += entries.compactMap { entry in entry.position.map { (entry, $0, stacks[0]) } }
        return []
      }
    }
    guard !slices.isEmpty else { return all }
    slices.sort { $0.position < $1.position }
    for (first, second) in zip(slices, slices.dropFirst()) where first.position == second.position {
      throw DatasetError(
        second.entry.location,
        """
        \(quoted(first.entry.name)) is already slice \(quoted(first.position.number)) of this volume. Tell the volumes \
        apart by `patient`, by `view`, or by another field in their paths
        """)
    }
    try add(slices.map(\.entry)) {
      var volume = try PixelStack(joining: slices.map(\.stack), location: slices[0].entry.location)
      volume.hasEntryPerSlice = true
      return [volume]
    }
    return all
  }

  private func stacks(of listed: ManifestEntry) throws -> [PixelStack] {
    var entry = listed
    if isOfAllLabels { entry.mask = listed.mask?.selecting(nil) }
    var stacks = try target?.readStacks(entry) ?? StackReader.read(entry, for: settings)
    for index in stacks.indices {
      stacks[index].hashes = [try stacks[index].hash(of: entry)]
    }
    return stacks
  }

  private func imagesWithMasksOfLabels(
    of entries: [ManifestEntry], in stack: PixelStack, _ format: StoredFormat?
  ) throws -> StoredImages {
    var images = try images(of: entries, in: stack, format)
    guard isOfAllLabels, target == nil, let sample = images.samples.first else { return images }
    var first = entries[0]
    for label in entries.flatMap({ $0.mask?.labels ?? [] }).uniqued() {
      guard !stack.isVolume else {
        throw DatasetError(first.location, "a volume cannot have a mask per label; use one for all")
      }
      first.mask = entries[0].mask?.selecting(label)
      var masked = stack
      try masked.readMask(of: first, settings)
      masked.reorient(to: planes)
      var histogram = convertMasks(of: &masked)
      let image = try ImagePreparation(settings, masked, location: first.location).image(of: 0)
      histogram.add(prepared: image.maskValues ?? [])
      images.samples[0].masksByLabel[label] = try store(image, images.format, first, slice: 0, sample.file).mask
      images.masksByLabel[label] = histogram
    }
    return images
  }

  /// Converts the masks of a stack to the values that are stored, and returns a histogram of their original values.
  private func convertMasks(of stack: inout PixelStack) -> MaskHistogram {
    var histogram = MaskHistogram()
    histogram.add(stack)
    stack.masks = masks(of: stack)
    stack.lostMaskValues = Set(converted([Array(stack.lostMaskValues)])[0])
    return histogram
  }

  private func images(
    of entries: [ManifestEntry], in original: PixelStack, _ format: StoredFormat?
  ) throws -> StoredImages {
    let first = entries[0]
    var stack = original
    stack.reorient(to: planes)
    stack.adapt(to: settings)
    // A wrong slice number does not affect the other slices of the volume.
    var usable: [ManifestEntry] = []
    var unusable: [UnusableFile] = []
    for entry in entries {
      do {
        try stack.checkSlice(of: entry)
        usable.append(entry)
      } catch {
        unusable.append(try UnusableFile(entry.name, error))
      }
    }
    guard !usable.isEmpty else { return StoredImages(unusable: unusable) }
    var masks = convertMasks(of: &stack)
    let file = SourceFile(first.pixels, stack, settings)
    let conversion = try target?.conversion(of: file, location: first.location)
    var resolved = conversion?.settings ?? settings
    resolved.maskValues = resolved.maskValues.resolving(assumptions.maskEncoding)
    let preparation = try ImagePreparation(resolved, stack, location: first.location)
    let (selected, others) = slices(of: usable, in: stack, preparation)
    let geometry = target == nil ? nil : preparation.geometry(name: first.name)
    var format = format
    var samples: [Sample] = []
    var loss = preparation.intensityLoss
    for (entry, slice) in selected {
      let image = preparation.image(of: slice)
      let commonFormat = try commonFormat(image, entry, format)
      format = commonFormat
      loss = loss ?? image.contentLoss
      masks.add(prepared: image.maskValues ?? [])
      samples.append(try store(image, commonFormat, entry, slice: slice, file))
      samples[samples.count - 1].slice = geometry.map { ($0, slice) }
    }
    // The entries may refer only to slices of the file's other volumes.
    guard let format, !samples.isEmpty else { return StoredImages(entries: usable, unusable: unusable) }
    let unselectedSlices = try others.map { try store(preparation.image(of: $1), format, $0, slice: $1, file) }
    let bars: FileRemark? = preparation.hasBars && target == nil ? .bars : nil
    let remarks: [FileRemark] = stack.remarks + (conversion?.remarks ?? []) + [loss, bars].compactMap(\.self)
    return StoredImages(
      format: format, samples: samples, unselectedSlices: unselectedSlices, files: [file],
      remarks: remarks.map { $0.about(first.name) }, masks: masks, entries: usable,
      unusable: unusable)
  }

  /// Returns the slices that models learn from, and those on which they are only tested.
  private func slices(
    of entries: [ManifestEntry], in stack: PixelStack, _ preparation: ImagePreparation
  ) -> (selected: [(ManifestEntry, Int)], others: [(ManifestEntry, Int)]) {
    let hasEntryPerSlice = stack.hasEntryPerSlice
    let all = entries.enumerated().flatMap { index, entry in
      (hasEntryPerSlice ? [index] : stack.sliceIndices(of: entry)).map { (entry, $0) }
    }
    // Each class keeps slices, even if masks mark only those of another class.
    let byClass = Dictionary(grouping: all, by: \.0.classes).values
    let selected = Set(byClass.flatMap { preparation.selectedSlices(among: $0.map(\.1)) })

    // A row that picks a slice out of a file overrules `slices`.
    func isSelected(_ entry: ManifestEntry, _ slice: Int) -> Bool {
      selected.contains(slice) || (entry.slice != nil && !hasEntryPerSlice)
    }

    return (all.filter(isSelected), preparation.testsAllSlices ? all.filter { !isSelected($0, $1) } : [])
  }

  /// Returns the converted masks of a stack, with the `irrelevant_boxes` drawn in. If masks mark the irrelevant region,
  /// an image without a mask gets an empty mask, so that all of it is relevant.
  private func masks(of stack: PixelStack) -> [[UInt8]]? {
    let emptyMasks = settings.maskValues.marksIrrelevantRegion ? stack.emptyMasks : nil
    guard let masks = stack.masks ?? emptyMasks else { return nil }
    return markingIgnoredBoxes(of: settings, in: converted(masks), stack.size, imageSize: stack.fullSize)
  }

  /// Converts the values in the masks of a file to those that are stored.
  private func converted(_ masks: [[UInt8]]) -> [[UInt8]] {
    target?.converted(masks) ?? assumptions.maskEncoding.normalized(masks)
  }

  /// - Throws: `StorageAssumptions` if the image does not fit into the format.
  private func commonFormat(
    _ image: PreparedImage, _ entry: ManifestEntry, _ format: StoredFormat?
  ) throws -> StoredFormat {
    let channels = settings.color == .rgb ? 3 : image.channels
    if let format {
      try format.checkSize(image.size, location: entry.location)
      if target == nil { try assumptions.check(channels: channels, bits: image.requiredBits, format) }
      return format
    }
    let newFormat = StoredFormat(
      size: image.size, channels: max(channels, assumptions.minChannels),
      bits: max(image.requiredBits, assumptions.minBits), location: entry.location)
    try newFormat.checkSize()
    try draft.checkSpace(entries.count * newFormat.bytesPerImage)
    return newFormat
  }

  private func store(
    _ image: PreparedImage, _ format: StoredFormat, _ entry: ManifestEntry, slice: Int, _ file: SourceFile
  ) throws -> Sample {
    let intensities = image.intensities.converted(bits: format.bits, copies: format.channels / image.channels)
    let (pixelPosition, digests) = try intensities.withUnsafeBytes { bytes in
      (try draft.add(bytes), StoredPixels.duplicateDigests(bytes, size: format.size))
    }
    // The slices in a file get no hash of their own pixels, since different volumes can have equal ones, if empty.
    let stack = file.stack
    let isWholeFile = !stack.isVolume || stack.hasEntryPerSlice
    let hashes =
      isWholeFile ? [stack.hashes[slice], intensities.withUnsafeBytes { BLAKE2b($0).shortDigest }] : stack.hashes
    var mask = image.mask
    mask.position = try image.maskValues?.withUnsafeBytes { try draft.add($0) }
    return Sample(
      of: entry, pixelPosition: pixelPosition, mask: mask,
      // Index 0 is a placeholder for unlabeled new images, and for multi-label images, which later get a class per
      // label.
      classIndex: classes.firstIndex(of: entry.label) ?? 0,
      name: isWholeFile ? entry.name : "\(entry.name) slice \(stack.number(ofSlice: slice))", digests: digests,
      hashes: hashes,
      file: file)
  }
}

extension BLAKE2b {
  var shortDigest: UInt64 { digest.prefix(8).reduce(0) { $0 << 8 | UInt64($1) } }
}

extension PixelStack {
  /// Returns a hash of the image or volume that depends on no name and no setting.
  /// - Precondition: the stack is as it was read for the entry.
  fileprivate func hash(of entry: ManifestEntry) throws -> UInt64 {
    // The pixels of an image file depend on `size`, since it may be reduced while it is decoded.
    if case .image(let url) = entry.pixels, dicomFrames.isEmpty, part == nil {
      guard let data = try? Data(contentsOf: url) else {
        throw DatasetError(entry.location, "cannot read the file").caused(by: .missingFile)
      }
      return data.withUnsafeBytes { BLAKE2b($0).shortDigest }
    }
    let hash = BLAKE2b()
    for slice in slices {
      slice.withUnsafeBytes { hash.update($0) }
    }
    return hash.shortDigest
  }
}
