import Attribution
import DatasetSources
import Datasets
import Demos
import Images
import Mitigations
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialTestKit

extension Augmentation {
  /// Returns some augmented images in 8 bits, with their masks.
  fileprivate func apply(to images: ImageDataset, _ indices: [Int], seeds: [UInt64]) -> ImageDataset {
    let masked = applyToMasks(of: images.subset(indices), seeds: seeds)
    let values = zip(indices, seeds).flatMap { pixels(of: $0, in: images, channels: 1, seed: $1) }
    var format = images.format
    format.bits = 8
    return ImageDataset(
      format: format, intensities: .uint8(values.map { UInt8(($0 + 1) * 127.5 + 0.5) }), masks: Array(masked.masks),
      classIndices: masked.classIndices, hasMask: masked.hasMask, groupIndices: masked.groupIndices)
  }
}

/// Augmentation is a function of the seed.
@Suite struct AugmentationTests {
  private static let images = ImageDataset(synthetic: .tag, count: 8, seed: 4)

  private func changed(_ augmentation: Augmentation, _ indices: [Int] = [0, 1, 2, 3], seeds: [UInt64] = [1, 2, 3, 4])
    -> ImageDataset
  {
    augmentation.apply(to: Self.images, indices, seeds: seeds)
  }

  @Test func `augmentation without settings changes nothing`() {
    let same = changed(Augmentation())
    for image in 0..<4 {
      #expect(same.bytes(of: image) == Self.images.bytes(of: image))
      #expect(same.mask(of: image) == Self.images.mask(of: image))
    }
    #expect(same.classIndices == Array(Self.images.classIndices.prefix(4)))
  }

  @Test(arguments: [Augmentation.Flip.horizontal, .vertical])
  func `about half of the images are flipped`(flip: Augmentation.Flip) {
    let seeds = (0..<64).map { UInt64($0) }
    let result = changed(Augmentation(flips: [flip]), [Int](repeating: 1, count: 64), seeds: seeds)
    let own = Self.images.bytes(of: 1)
    let height = Self.images.format.height
    let width = Self.images.format.width
    let flipped = (0..<height * width).map { position in
      let (row, column) = (position / width, position % width)
      return flip == .horizontal ? own[row * width + width - 1 - column] : own[(height - 1 - row) * width + column]
    }
    let flippedCount = (0..<64).count { result.bytes(of: $0) == flipped }
    let unchanged = (0..<64).count { result.bytes(of: $0) == own }
    #expect(flippedCount + unchanged == 64)
    #expect((16...48).contains(flippedCount))
  }

  /// The mask covers the same tissue before and after the transform.
  @Test func `masks are transformed with their images`() {
    let augmentation = Augmentation(flips: [.horizontal, .vertical], shift: 0.1, rotation: 20)
    let result = changed(augmentation)
    for image in 0..<4 {
      #expect(result.bytes(of: image) != Self.images.bytes(of: image))

      func median(_ images: ImageDataset, _ code: UInt8) -> Double {
        let bytes = images.bytes(of: image)
        let labels = images.mask(of: image)
        let own = zip(bytes, labels).filter { $1 == code }.map { Double($0.0) }.sorted()
        return own.isEmpty ? -1 : own[own.count / 2]
      }

      for tissue in [Tissue.leftCavity, .rightCavity] {
        // The median ignores interpolated edges.
        #expect(abs(median(result, tissue.rawValue) - median(Self.images, tissue.rawValue)) < 4)
      }
      let areas = [result, Self.images].map { $0.mask(of: .inside, image: image).count { $0 } }
      #expect(abs(Double(areas[0]) / Double(areas[1]) - 1) < 0.05)
    }
  }

  @Test func `noise has the given standard deviation and does not change masks`() {
    let noisy = changed(Augmentation(noise: 0.02))
    // Inside the cavity, where noise is not clipped.
    var squares: [Double] = []
    for image in 0..<4 {
      #expect(noisy.mask(of: image) == Self.images.mask(of: image))
      let before = Self.images.bytes(of: image)
      let after = noisy.bytes(of: image)
      for (position, code) in Self.images.mask(of: image).enumerated() where code == Tissue.leftCavity.rawValue {
        let difference = Double(after[position]) - Double(before[position])
        squares.append(difference * difference)
      }
    }
    let deviation = (squares.reduce(0, +) / Double(squares.count)).squareRoot()
    #expect(abs(deviation / (0.02 * 255) - 1) < 0.1)
  }

  @Test func `seed determines the result`() {
    let augmentation = Augmentation(shift: 0.1, rotation: 10, noise: 0.01)
    #expect(changed(augmentation).intensities == changed(augmentation).intensities)
    #expect(changed(augmentation).intensities != changed(augmentation, seeds: [5, 6, 7, 8]).intensities)
    // An image does not depend on the rest of the batch.
    let alone = changed(augmentation, [2], seeds: [3])
    #expect(alone.bytes(of: 0) == changed(augmentation).bytes(of: 2))
  }

  @Test func `each channel of a color image is transformed like a gray image`() {
    var format = Self.images.format
    format.channels = 3
    let planes = (0..<3).map(Self.images.bytes(of:))
    let color = ImageDataset(
      format: format, intensities: .uint8((0..<format.valuesPerImage).map { planes[$0 % 3][$0 / 3] }),
      masks: Self.images.mask(of: 0), classIndices: [0])
    let augmentation = Augmentation(flips: [.vertical], shift: 0.2, rotation: 40)
    let expected = (0..<3).map { augmentation.pixels(of: $0, in: Self.images, channels: 1, seed: 5) }
    let found = augmentation.pixels(of: 0, in: color, channels: 3, seed: 5)
    #expect(found.indices.allSatisfy { found[$0] == expected[$0 % 3][$0 / 3] })
  }

  /// An image whose red and green values are its columns and rows, with a mask on the right half.
  private static let ramp = ImageDataset(
    format: ImageFormat(height: 32, width: 32, channels: 3, classes: ["a", "b"], segments: []),
    intensities: .uint8(
      (0..<1024).flatMap { (pixel: Int) -> [Int] in [100 + pixel % 32, 100 + pixel / 32, 60] }.map { UInt8($0) }),
    masks: (0..<1024).map { $0 % 32 < 16 ? 0 : 1 }, classIndices: [0])

  private func levels(_ augmentation: Augmentation, seed: UInt64) -> [Double] {
    augmentation.pixels(of: 0, in: Self.ramp, channels: 3, seed: seed).map { Double($0 + 1) * 127.5 }
  }

  /// The mean area of `RandomResizedCrop.get_params` with `scale=(0.3, 1)` is 0.59.
  @Test func `crops have the areas of torchvision, lie in the image, and move the mask`() {
    var augmentation = Augmentation()
    augmentation.crop = 0.7
    let areas = (0..<200).map { (seed: UInt64) -> Double in
      let values = levels(augmentation, seed: seed)
      let width = (values[3 * 1023] - values[0]) / 31
      let height = (values[3 * 1023 + 1] - values[1]) / 31
      #expect((0.749...1.334).contains(width / height) && min(values[2], values[3 * 1023 + 2]) > 59.99)
      let mask = augmentation.applyToMasks(of: Self.ramp, seeds: [seed]).mask(of: 0)
      #expect((0..<32).allSatisfy { (mask[$0] == 1) == (values[3 * $0] > 115.5) })
      return width * height
    }
    #expect(areas.allSatisfy { $0 > 0.299 } && abs(areas.reduce(0, +) / 200 - 0.59) < 0.03)
  }

  /// `adjust_brightness` keeps black, and `adjust_contrast` the mean of `rgb_to_grayscale`.
  @Test(arguments: [(0.4, 0.0, 0.0), (0, 0.4, 109.16)])
  func `brightness and contrast are those of torchvision`(brightness: Double, contrast: Double, kept: Double) {
    var augmentation = Augmentation()
    let original = levels(augmentation, seed: 0)
    augmentation.brightness = brightness
    augmentation.contrast = contrast
    let factors = (0..<40).map { (seed: UInt64) -> Double in
      let values = levels(augmentation, seed: seed)
      let factor = (values[2] - kept) / (original[2] - kept)
      #expect(zip(values, original).allSatisfy { abs($0 - kept - factor * ($1 - kept)) < 0.05 })
      return factor
    }.sorted()
    #expect((0.6...0.7).contains(factors[0]) && (1.3...1.4).contains(factors[39]))
  }

  @Test func `augmented images keep their groups`() {
    let format = ImageFormat(height: 28, width: 28, classes: ["a", "b"], segments: [], groups: ["land", "water"])
    let images = ImageDataset(
      format: format, intensities: .uint8([UInt8](repeating: 9, count: 3 * 28 * 28)),
      masks: [UInt8](repeating: 0, count: 3 * 28 * 28), classIndices: [0, 1, 0], groupIndices: [0, 1, 1])
    let changed = Augmentation(shift: 0.1).apply(to: images, [2, 0], seeds: [1, 2])
    #expect(changed.groupNames == ["water", "land"])
  }

  @Test func `shifted image is filled with black`() {
    let white = ImageDataset(
      format: ImageFormat(height: 32, width: 40, bits: 16, classes: ["a", "b"], segments: Self.images.format.segments),
      intensities: .uint16([UInt16](repeating: .max, count: 32 * 40)), masks: [UInt8](repeating: 11, count: 32 * 40),
      classIndices: [0])
    let moved = Augmentation(shift: 0.5).apply(to: white, [0], seeds: [9])
    let bytes = moved.bytes(of: 0)
    #expect(bytes.contains(0) && bytes.contains(255))
    // White pixels are inside the mask, except for the interpolated edge.
    let inside = moved.mask(of: .inside, image: 0)
    #expect(zip(bytes, inside).allSatisfy { $0 == 255 ? $1 : true })
    #expect(zip(bytes, inside).allSatisfy { $0 == 0 ? !$1 : true })
  }

  /// Images of two classes with a small masked square in a corner.
  private static func cornered(_ count: Int) -> ImageDataset {
    let mask = (0..<32 * 32).map { UInt8($0 / 32 < 3 && $0 % 32 < 3 ? 1 : 0) }
    return ImageDataset(
      format: ImageFormat(
        height: 32, width: 32, classes: ["a", "b"], segments: [Segment(value: 1, name: "lesion", region: .inside)]),
      intensities: .uint8((0..<count * 32 * 32).map { UInt8(truncatingIfNeeded: $0 &* 37 / 11) }),
      masks: (0..<count).flatMap { _ in mask }, classIndices: (0..<count).map { $0 % 2 })
  }

  @Test func `image whose masked region was shifted out has no mask`() {
    let count = 40
    let moved = Augmentation(shift: 0.3).apply(
      to: Self.cornered(count), Array(0..<count), seeds: (0..<count).map { UInt64($0) })
    #expect(moved.hasMask == (0..<count).map { moved.hasRegion(.inside, image: $0) })
    #expect(moved.hasMask.contains(true) && moved.hasMask.contains(false))
  }

  /// The heatmap term of such a step is 0.
  @Test func `image without a mask has no mitigation`() throws {
    let training = Self.cornered(2)
    let others = Self.cornered(2)
    let counts = ImageCounts(training: 2, validation: 2, test: 2)
    var arm = TrainingSamples.arm(hasHeatmap: true, epochs: 1, batch: 2)
    arm.settings.mitigation?.type = .energy
    arm.settings.augmentation = Augmentation(shift: 0.3)
    let experiment = Experiment(
      name: "corners",
      source: .custom(
        CustomDataset(
          settings: DatasetSettings(source: .files(.table(""))), seed: 1, format: training.format,
          counts: counts,
          digest: "")),
      images: counts, trialsPerArm: 12,
      minValidationAccuracy: 0, arms: [arm])
    let sets = ImageSets(training: training, validation: others, test: others)
    let norms = try Study(name: "s", seed: 1, experiments: [experiment]).trials().map { trial in
      let directory = try TrialDirectory()
      let result = try TrialTrainer(
        trial: trial, images: TrialImages(sets), directory: directory.url
      ).run()
      return try #require(result.epochs.first?.gradientNorms)
    }
    #expect(norms.allSatisfy { $0.classification > 0 })
    #expect(norms.contains { $0.heatmap == 0 } && norms.contains { $0.heatmap > 0 })
  }
}

/// The penalized region of each kind of mask.
@Suite struct MitigationMasksTests {
  private static let images = TrialImages(
    ImageSets(
      generating: .size, shortcutStrength: nil, counts: ImageCounts(training: 12, validation: 4, test: 4), seed: 5))

  private func masks(_ kind: MaskKind, rows: Int = 6, columns: Int = 8, seed: UInt64 = 1) -> [[Float]] {
    let masks = MitigationMasks(kind, of: Self.images, seed: seed)
    return (0..<12).map { masks.masks(of: [$0]).penalties(geometry(rows, columns)).array }
  }

  private func hearts(rows: Int = 6, columns: Int = 8) -> [[Float]] {
    let images = Self.images.training
    let downsampling = AreaDownsampling(geometry(rows, columns))
    return (0..<12).map { downsampling.downsample(images.mask(of: .inside, image: $0).map { $0 ? 0 : 1 }) }
  }

  private func geometry(_ rows: Int, _ columns: Int) -> MapGeometry {
    MapGeometry(height: 105, width: 135).resized(rows: rows, columns: columns)
  }

  @Test(arguments: [(6, 8), (13, 16), (105, 135)])
  func `inside is the complement of the image's own mask`(rows: Int, columns: Int) {
    #expect(masks(.inside, rows: rows, columns: columns) == hearts(rows: rows, columns: columns))
  }

  @Test func `soft masks are weights for losses and metrics, and are cut at half for exchanges`() throws {
    var format = ImageFormat(
      height: 1, width: 4, classes: ["a", "b"], segments: [Segment(value: 255, name: "gaze", region: .inside)])
    format.hasSoftMasks = true
    let images = ImageDataset(
      format: format, intensities: .uint8([0, 0, 0, 0]), masks: [255, 153, 51, 0], classIndices: [0])
    let sets = TrialImages(ImageSets(training: images, validation: images, test: images))
    let geometry = MapGeometry(height: 1, width: 4)
    let masks = MitigationMasks(.inside, of: sets, seed: 1).masks(of: [0])
    #expect(relativeError(masks.penalties(geometry).array, [0, 0.4, 0.8, 1]) < 1e-6)
    #expect(relativeError(masks.penalties(geometry.resized(rows: 1, columns: 2)).array, [0.2, 0.9]) < 1e-6)
    #expect(images.irrelevantPixels(of: 0) == [false, false, true, true])
    let map = UpsampledMap([0, 1, 1, 0], upsampling: BilinearUpsampling(geometry))
    let metrics = MaskedHeatmap(map, ImageMasks(images, image: 0)).metrics()
    #expect(relativeError([.inside, .lift].map { Float(metrics[$0] ?? .nan) }, [0.4, 0.4 / 0.45]) < 1e-6)
    #expect(ImageDataset(encoded: images.encoded, format, hasVariants: false, count: 1)?.digest == images.digest)
  }

  @Test func `whole has no irrelevant region`() {
    #expect(masks(.whole).allSatisfy { $0.allSatisfy { $0 == 0 } })
  }

  @Test func `shuffled uses the mask of each other image once`() {
    let own = hearts()
    let shuffled = masks(.otherImage)
    #expect(shuffled != own)
    #expect(zip(shuffled, own).allSatisfy { $0 != $1 })
    #expect(Set(shuffled) == Set(own))
  }

  @Test func `random has the cells of the image's own mask in another order`() {
    for (random, own) in zip(masks(.permuted), hearts()) {
      #expect(random != own)
      #expect(random.sorted() == own.sorted())
    }
    #expect(Set(masks(.permuted)).count == 12)
  }

  @Test func `shifted moves the mask cyclically`() {
    let rows = ImageFormat.cardiac.height
    let columns = ImageFormat.cardiac.width
    for (shifted, own) in zip(masks(.shifted, rows: rows, columns: columns), hearts(rows: rows, columns: columns)) {
      for y in stride(from: 0, to: rows, by: 7) {
        for x in stride(from: 0, to: columns, by: 7) {
          let position = (y + rows / 2) % rows * columns + (x + columns / 2) % columns
          #expect(shifted[position] == own[y * columns + x])
        }
      }
    }
  }

  @Test func `grids with the same number of cells have their own masks`() {
    let masks = MitigationMasks(.inside, of: Self.images, seed: 1).masks(of: [0])
    for (rows, columns) in [(20, 24), (24, 20)] {
      #expect(
        masks.penalties(geometry(rows, columns)).array == hearts(rows: rows, columns: columns)[0],
        "\(rows) x \(columns)")
    }
  }

  @Test func `seed determines the result`() {
    for kind in [MaskKind.permuted, .otherImage] {
      #expect(masks(kind) == masks(kind))
      #expect(masks(kind) != masks(kind, seed: 2))
    }
  }
}

/// Trials of one experiment share their images.
@Suite struct ImageCacheTests {
  /// The address of the pixels, which identifies shared images.
  private func address(_ images: TrialImages) -> UInt {
    images.training.masks.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) }
  }

  @Test func `images of an experiment are created once`() throws {
    let arms = [TrainingSamples.arm("a"), TrainingSamples.arm("b", hasHeatmap: true)]
    let trials = TrainingSamples.trials(arms, trials: 2)
    let cache = ImageCache()
    let own = try trials.filter { $0.experiment.name == "one" }.map { try cache.images(for: $0) }
    #expect(own.count == 4)
    #expect(Set(own.map(address)).count == 1)
    let other = try cache.images(for: trials[4])
    #expect(trials[4].experiment.name == "two")
    #expect(other.digest != own[0].digest && other.training.intensities != own[0].training.intensities)
    // The result does not depend on the cache.
    #expect(try cache.images(for: trials[0]).digest == own[0].digest)
    #expect(try ImageCache().images(for: trials[0]).digest == own[0].digest)
  }

  @Test func `images depend on dataset, counts and seed`() throws {
    let trial = TrainingSamples.trial()
    var setting = trial
    var counts = trial
    var seed = trial
    setting.experiment.source = .synthetic(.tag, shortcutStrength: nil)
    counts.experiment.images.test = 12
    seed.imageSeed += 1
    let cache = ImageCache()
    let digests = try [trial, setting, counts, seed].map { try cache.images(for: $0).digest }
    #expect(Set(digests).count == 4)
  }

  @Test func `splits have no images in common`() {
    let images = TrainingSamples.images
    let all = [images.training, images.validation, images.test].flatMap { set in
      (0..<set.count).map { set.bytes(of: $0) }
    }
    #expect(all.count == 56)
    #expect(Set(all).count == 56)
  }
}
