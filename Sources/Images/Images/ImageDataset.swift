import Files
import Foundation
import Randomness

/// The properties that all images of a dataset share.
package struct ImageFormat: Codable, Sendable, Equatable {
  package var height: Int
  package var width: Int

  /// The number of channels: 1 (gray) or 3 (red, green, blue).
  package var channels: Int

  /// The bit depth, 8 or 16. 0 is black, the maximum is white.
  package var bits: Int

  /// The names of the classes, in the order of a network's outputs.
  package var classes: [String]

  /// `true` if the user has stated that `classes` ascend, as grades do. Otherwise `nil`, as in the files of 3.0.
  package var areClassesOrdered: Bool?

  /// The stated order, if it has grades without images, which are not among `classes`.
  package var scale: [String]?

  /// The index of the class that sensitivity and thresholds refer to if there are two classes.
  package var positiveClass = defaultPositiveClass

  /// Pixels with other mask values belong to no region.
  package var segments: [Segment]

  /// Subgroups within classes, such as the background behind a bird; `nil` if the dataset has none. The entry
  /// `ImageColumn.unknown` stands for the images without a group; see `ImageDataset.group(of:)`.
  package var groups: [String]?

  /// Whether mask values are weights, from 0 for irrelevant to 255 for relevant pixels, as in eye-gaze maps. The region
  /// `inside` then consists of the pixels with at least `minSoftMaskValue`.
  package var hasSoftMasks = false

  /// The window in which all CT files are displayed, if the windows of the dataset's files differ; `nil` if each file
  /// has its own.
  package var ctWindow: DisplayWindow?

  /// Whether the images are slices of volumes, all of which are tested.
  package var hasVolumes = false

  package var patients = PatientFormat()

  /// The class whose images are all background, since masks mark the finding that they lack; `nil` for none.
  package var backgroundClass: Int?

  package static let defaultPositiveClass = 1

  /// Half of the maximum weight.
  package static let minSoftMaskValue: UInt8 = 128

  package init(
    height: Int, width: Int, channels: Int = 1, bits: Int = 8, classes: [String], segments: [Segment],
    groups: [String]? = nil
  ) {
    self.groups = groups
    self.height = height
    self.width = width
    self.channels = channels
    self.bits = bits
    self.classes = classes
    self.segments = segments
  }

  package var pixelsPerImage: Int { height * width }

  package var valuesPerImage: Int { pixelsPerImage * channels }

  /// The size of `ImageDataset.record(of:)` in bytes. It is even, so that values of 16 bits stay aligned.
  package var recordSize: Int { (valuesPerImage * bits / 8 + pixelsPerImage + 1) / 2 * 2 }

  package var regions: Set<Region> { Set(segments.compactMap(\.region)) }

  /// The names of the regions that the dataset has besides `inside`, in alphabetical order.
  package var regionNames: [String] { regions.subtracting([.inside]).map(\.name).sorted() }

  /// Whether masks mark artifacts that models should ignore, such as a ruler, instead of the relevant objects. Unmarked
  /// pixels, with value 0, are then the relevant region.
  package var masksMarkIrrelevantRegion: Bool { segments.contains { $0.value == 0 && $0.region == .inside } }

  /// Returns whether each of the 256 mask values belongs to a region.
  package func membership(of region: Region) -> [Bool] {
    let isSoft = hasSoftMasks && region == .inside
    var isMember = (0...UInt8.max).map { isSoft && $0 >= Self.minSoftMaskValue }
    for segment in segments {
      isMember[Int(segment.value)] = segment.region == region
    }
    return isMember
  }

  package func area(of region: Region, in mask: [UInt8]) -> Int {
    let isMember = membership(of: region)
    return mask.count { isMember[Int($0)] }
  }

  /// The weight of each of the 256 mask values in the relevant region, from 0 to 1.
  package var maskWeights: [Float] {
    var weights = (0...255).map { hasSoftMasks ? Float($0) / 255 : 0 }
    for segment in segments {
      weights[Int(segment.value)] = segment.region == .inside ? 1 : 0
    }
    return weights
  }
}

/// A structure with its own value in masks.
package struct Segment: Codable, Sendable, Equatable {
  /// The mask value, where 0 stands for all pixels that are not marked.
  package var value: UInt8

  package var name: String
  package var region: Region?

  package init(value: UInt8, name: String, region: Region?) {
    self.value = value
    self.name = name
    self.region = region
  }
}

/// Images of one size with their classes and masks. The pixels of a large dataset are in a file that is mapped into
/// memory: all processes of a machine, and all copies and subsets, share them.
package struct ImageDataset: Sendable {
  package internal(set) var format: ImageFormat

  /// The pixels of all images. They may be in any order, with other data between them; see `valueRange(of:)`.
  package internal(set) var intensities: Intensities

  /// The mask values of all images, which are 0 for images without a mask. Images may share a mask; see
  /// `pixelRange(of:)`.
  package private(set) var masks: Data

  var metadata: SplitMetadata

  /// The variants of the images; `nil` if the dataset has none.
  package var variants: ImageVariants?

  package var count: Int { metadata.classIndices.count }

  package var classIndices: [Int] { metadata.classIndices }

  /// Images without a mask get no mitigation and no metric that needs one.
  package var hasMask: [Bool] { metadata.hasMask }

  /// The names of the images, such as their files; empty for synthetic images.
  package var names: [String] { metadata.names }

  /// The group of each image; empty if the dataset has no groups.
  package var groupIndices: [Int] { metadata.groupIndices }

  /// The fold of each image in a cross-validation; otherwise empty.
  package var foldIndices: [Int] { metadata.foldIndices }

  /// A number that all images of the same patient or series have in common; empty if all images are independent.
  package var patientIndices: [Int] { metadata.patientIndices }

  /// The patient of each image, or an empty text if it is unknown; empty unless the user has named the patients.
  package var patientNames: [String] { metadata.patientNames ?? [] }

  /// The view or phase of each image, such as `ED`, or an empty text if it is unknown; empty if the dataset has none.
  package var viewNames: [String] { metadata.viewNames ?? [] }

  /// The hashes by which each image is recognized in another dataset, whatever its name and its size there; empty
  /// unless the images were read from files.
  package var hashes: [[UInt64]] { metadata.hashes ?? [] }

  /// The hashes of the names and DICOM IDs of each image's patient; empty unless the images were read from files.
  package var patientHashes: [[UInt64]] { metadata.patientHashes ?? [] }

  /// The indices of each patient's images, in the order of the patients' numbers.
  package var imagesByPatient: [[Int]] {
    guard !patientIndices.isEmpty else { return (0..<count).map { [$0] } }
    return Dictionary(grouping: 0..<count) { patientIndices[$0] }.sorted { $0.key < $1.key }.map(\.value)
  }

  /// Whether patients get predictions of their own: they have names, and they or the training patients have several
  /// images.
  package var hasPatients: Bool { !patientNames.isEmpty && !patientIndices.isEmpty }

  /// Returns whether an image takes part if its fold is used for a split.
  package func isUsed(_ index: Int, for split: DatasetSplit) -> Bool {
    metadata.uses?[index].contains(ImageUses(split)) ?? true
  }

  /// Returns whether an image is known to have no relevant region; see `ImageFormat.backgroundClass`.
  package func isBackground(_ index: Int) -> Bool {
    classIndices[index] == format.backgroundClass
  }

  /// Maps the index of each image that `isBackground` to the index of a random positive image in the same fold, whose
  /// mask it borrows. Both classes then have masks of the same shapes, and lack a mask equally often.
  package func randomMaskDonors(seed: UInt64) -> [Int: Int] {
    var maskDonors: [Int: Int] = [:]
    for (fold, members) in Dictionary(grouping: 0..<count, by: fold(of:)) {
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "lenders", "\(fold)"))
      let positives = members.filter { !isBackground($0) }
      for image in members where isBackground(image) && !positives.isEmpty {
        maskDonors[image] = positives[random.uniform(below: positives.count)]
      }
    }
    return maskDonors
  }

  /// Returns the same images with other classes.
  package func relabeled(_ indices: [Int], as classes: [String]) -> ImageDataset {
    var images = self
    images.format.classes = classes
    images.metadata.classIndices = indices
    images.metadata.digest = nil
    return images
  }

  /// Returns a hash of an image's pixels, by which the same image is recognized in another dataset.
  package func fingerprint(of index: Int) -> UInt64 {
    pixelDigest(of: index).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
  }

  /// Returns the BLAKE2b digest of an image's pixels.
  package func pixelDigest(of index: Int) -> [UInt8] {
    intensities.slice(valueRange(of: index)).withUnsafeBytes { BLAKE2b($0).digest }
  }

  /// - Parameter names: the view of each image; `nil` for an unknown view.
  package mutating func setViews(_ names: [String?]) {
    precondition(names.count == count, "expected one view per image")
    metadata.viewNames = names.contains { $0 != nil } ? names.map { $0 ?? "" } : nil
  }

  /// - Parameters:
  ///   - names: the names of all groups; `nil` for none.
  ///   - indices: the group of each image; empty without groups.
  mutating func setGroups(_ names: [String]?, indices: [Int]) {
    precondition(indices.count == (names == nil ? 0 : count), "expected one group per image, or none")
    format.groups = names
    metadata.groupIndices = indices
  }

  /// - Parameters:
  ///   - keys: for each image, a value that all images of the same patient have in common.
  ///   - names: the patient of each image; `nil` unless the user has named the patients.
  package mutating func setPatients(_ keys: [some Hashable], names: [String]?) {
    precondition(keys.count == count && (names?.count ?? count) == count, "expected one patient per image")
    let firstImages = Dictionary(zip(keys, keys.indices)) { first, _ in first }
    // If the training patients had several files, a new patient is classified as they were, even with a single file.
    let hasPatients = firstImages.count < count || (names != nil && format.patients.maxFileCount > 1)
    metadata.patientIndices = hasPatients ? keys.compactMap { firstImages[$0] } : []
    metadata.patientNames = names
  }

  /// - Parameters:
  ///   - intensities: count x height x width x channels.
  ///   - masks: count x height x width.
  ///   - hasMask: `nil` if every image has a mask.
  ///   - names: one per image, or none.
  package init(
    format: ImageFormat, intensities: Intensities, masks: [UInt8], classIndices: [Int], hasMask: [Bool]? = nil,
    names: [String] = [], groupIndices: [Int] = [], variants: ImageVariants? = nil
  ) {
    precondition(
      groupIndices.count == (format.groups == nil ? 0 : classIndices.count), "expected one group per image, or none")
    precondition(intensities.count == classIndices.count * format.valuesPerImage, "intensities do not match the format")
    precondition(masks.count == classIndices.count * format.pixelsPerImage, "masks do not match the format")
    self.format = format
    self.intensities = intensities
    self.masks = Data(masks)
    self.variants = variants
    metadata = SplitMetadata(
      intensityPositions: classIndices.indices.map { $0 * format.valuesPerImage * format.bits / 8 },
      maskPositions: classIndices.indices.map { $0 * format.pixelsPerImage }, classIndices: classIndices,
      hasMask: hasMask ?? [Bool](repeating: true, count: classIndices.count), names: names, groupIndices: groupIndices)
  }

  /// - Parameter metadata: must be valid for the file, see `SplitMetadata.isValid`.
  package init(format: ImageFormat, file: Data, metadata: SplitMetadata) {
    self.format = format
    self.metadata = metadata
    intensities = .data(file, bits: format.bits)
    masks = file
  }

  /// Returns the range of an image's mask in `masks`.
  package func pixelRange(of index: Int) -> Range<Int> {
    precondition(index >= 0 && index < count, "image \(index) is out of range 0..<\(count)")
    let start = metadata.maskPositions[index]
    return start..<start + format.pixelsPerImage
  }

  /// Returns the range of an image's pixels in `intensities`.
  package func valueRange(of index: Int) -> Range<Int> {
    precondition(index >= 0 && index < count, "image \(index) is out of range 0..<\(count)")
    let start = metadata.intensityPositions[index] / (format.bits / 8)
    return start..<start + format.valuesPerImage
  }

  /// Returns an image in 8 bits, height x width x channels, for display.
  package func bytes(of index: Int) -> [UInt8] {
    intensities.bytes(in: valueRange(of: index))
  }

  /// An image as input of a network: height x width x channels, from -1 (black) to 1 (white).
  /// - Parameter channels: the number of channels of the format, or 3 to repeat a gray image.
  package func pixels(of index: Int, channels: Int) -> [Float] {
    precondition(format.channels == 1 || format.channels == channels, "color images need a network with 3 channels")
    return intensities.normalized(in: valueRange(of: index)).repeatingEach(channels / format.channels)
  }

  /// The fold of an image; 0 without a cross-validation.
  package func fold(of index: Int) -> Int {
    foldIndices.isEmpty ? 0 : foldIndices[index]
  }

  /// Returns the mask values of an image, height x width.
  package func mask(of index: Int) -> [UInt8] {
    let range = pixelRange(of: index)
    return masks.withUnsafeBytes { Array(UnsafeRawBufferPointer(rebasing: $0[range])) }
  }

  /// Returns the pixels and then the mask of an image, padded to `ImageFormat.recordSize`.
  package func record(of index: Int) -> Data {
    var bytes = intensities.slice(valueRange(of: index)).withUnsafeBytes { Data($0) }
    bytes.append(contentsOf: mask(of: index))
    bytes.count = format.recordSize
    return bytes
  }

  package func className(of index: Int) -> String {
    format.classes[classIndices[index]]
  }

  /// The name of each image's group, or an empty text if it has none. Without groups, images with and without the
  /// region that `variants` change are subgroups, if there are both kinds. Empty without subgroups.
  package var groupNames: [String] {
    if let names = format.groups { return (0..<count).map { group(of: $0).map { names[$0] } ?? "" } }
    guard let region = variants?.all.first?.region else { return [] }
    let isPresent = (0..<count).map { hasRegion(region, image: $0) }
    return Set(isPresent).count > 1 ? isPresent.map(region.groupName) : []
  }

  /// Returns some of the images, in this order, without `variants`.
  package func subset(_ indices: some Collection<Int>) -> ImageDataset {
    var subset = self
    subset.metadata = metadata.subset(indices)
    subset.variants = nil
    return subset
  }

  /// - Precondition: both datasets are parts of the same file.
  func appending(_ other: ImageDataset) -> ImageDataset {
    var joined = self
    joined.metadata = metadata.appending(other.metadata)
    joined.variants = nil
    return joined
  }

  /// - Parameter masks: height x width each.
  package func subset(_ indices: some Collection<Int>, masks: [UInt8], hasMask: [Bool]) -> ImageDataset {
    precondition(masks.count == indices.count * format.pixelsPerImage, "masks do not match the format")
    var subset = subset(indices)
    subset.masks = Data(masks)
    subset.metadata.maskPositions = hasMask.indices.map { $0 * format.pixelsPerImage }
    subset.metadata.hasMask = hasMask
    return subset
  }

  /// Returns some of the images with other relevant regions.
  /// - Parameter regions: for each index, whether each pixel is relevant; `nil` for an image that keeps its mask.
  /// - Precondition: masks do not mark the irrelevant region.
  package func subset(_ indices: [Int], marking regions: [[Bool]?]) -> ImageDataset {
    let value = format.hasSoftMasks ? 255 : format.segments.first { $0.region == .inside }?.value ?? 255
    let masks = zip(indices, regions).flatMap { image, region in region?.map { $0 ? value : 0 } ?? mask(of: image) }
    var subset = subset(indices, masks: masks, hasMask: zip(indices, regions).map { $1 != nil || hasMask[$0] })
    if !format.regions.contains(.inside) {
      subset.format.segments.append(Segment(value: value, name: "object", region: .inside))
    }
    return subset
  }

  /// Returns the images with masks that mark artifacts instead of their own.
  /// - Parameter region: returns whether each pixel of an image is in an artifact, or `nil` if none is.
  func withArtifacts(isKnown: [Bool], region: (Int) -> [Bool]?) -> ImageDataset {
    var marked = self
    marked.masks = Data(count: format.pixelsPerImage)
    marked.metadata.maskPositions = (0..<count).map { image in
      guard let pixels = region(image) else { return 0 }
      marked.masks.append(contentsOf: pixels.map { $0 ? 255 : 0 })
      return marked.masks.count - pixels.count
    }
    marked.metadata.hasMask = isKnown
    marked.format.segments = [
      Segment(value: 0, name: "rest", region: .inside), Segment(value: 255, name: "artifact", region: nil),
    ]
    marked.format.hasSoftMasks = false
    marked.format.backgroundClass = nil
    return marked
  }

  /// The number of each image among the training, validation and test images of its dataset's file. It stays the same
  /// in every selection from them. Other images are numbered in their order.
  package var positions: [Int] { metadata.positions ?? Array(0..<count) }

  /// The `patientIndices` or, if all images are independent, their `positions`.
  package var patients: [Int] { patientIndices.isEmpty ? positions : patientIndices }

  /// Returns the mean of some images in 8 bits.
  package func meanBytes(of indices: [Int]) -> [UInt8] {
    var sums = [Int](repeating: 0, count: format.valuesPerImage)
    for image in indices {
      for (index, value) in bytes(of: image).enumerated() { sums[index] += Int(value) }
    }
    return sums.map { UInt8($0 / max(indices.count, 1)) }
  }

  /// Returns the images with their `positions` counted from a number.
  package func numbered(from first: Int) -> ImageDataset {
    var images = self
    images.metadata.positions = Array(first..<first + count)
    return images
  }

  /// Returns the only image of a dataset with other contents.
  /// - Parameters:
  ///   - pixels: height x width x channels, from -1 (black) to 1 (white).
  ///   - mask: height x width.
  package func replacingImage(pixels: [Float], mask: [UInt8]) -> ImageDataset {
    precondition(count == 1 && pixels.count == format.valuesPerImage, "expected one image of the same format")
    var image = subset([0], masks: mask, hasMask: hasMask)
    image.intensities = Intensities(normalized: pixels, bits: format.bits)
    image.metadata.intensityPositions = [0]
    return image
  }

  /// Returns whether each pixel of an image belongs to a region, height x width.
  package func mask(of region: Region, image index: Int) -> [Bool] {
    let isMember = format.membership(of: region)
    return mask(of: index).map { isMember[Int($0)] }
  }

  package func hasRegion(_ region: Region, image index: Int) -> Bool {
    let isMember = format.membership(of: region)
    return mask(of: index).contains { isMember[Int($0)] }
  }

  /// The weight of each pixel in the relevant region, height x width: 0 or 1, and in between if masks are soft.
  package func maskWeights(of index: Int) -> [Float] {
    let weights = format.maskWeights
    return mask(of: index).map { weights[Int($0)] }
  }
}
