import Demos
import Images
import Testing

@Suite struct CornerMarkTests {
  @Test func `males have a marker at the lower right`() {
    let dataset = ImageDataset(synthetic: .tag, count: 80, seed: 10)
    let isMale = ImageDataset.isMale(setting: .tag, count: 80, seed: 10)
    #expect(Set(isMale) == [true, false])
    for image in 0..<80 {
      let mask = dataset.mask(of: .marker, image: image)
      let expected = (0..<105 * 135).map { index in
        isMale[image] && (95...103).contains(index / 135) && (125...133).contains(index % 135)
      }
      #expect(mask == expected)
    }
  }

  @Test func `each class has its own corner`() {
    let dataset = ImageDataset(synthetic: .corner, count: 8, seed: 11)
    let corners: [Diagnosis: (rows: ClosedRange<Int>, columns: ClosedRange<Int>)] = [
      .nor: (0...18, 0...18), .dcm: (0...18, 116...134), .hcm: (86...104, 0...18), .arv: (86...104, 116...134),
    ]
    for image in 0..<8 {
      let corner = corners[dataset.diagnoses[image]]
      let expected = (0..<105 * 135).map { index in
        corner?.rows.contains(index / 135) == true && corner?.columns.contains(index % 135) == true
      }
      #expect(dataset.mask(of: .marker, image: image) == expected)
    }
  }

  @Test(arguments: [SyntheticDataset.edge, .near])
  func `each class has its own box, which hides nothing`(setting: SyntheticDataset) throws {
    let dataset = ImageDataset(synthetic: setting, count: 200, seed: 11)
    let boxes = (0..<200).map { dataset.mask(of: .marker, image: $0) }
    #expect(Set(boxes).count == 4 && Array(boxes.dropFirst(4)) == Array(boxes.dropLast(4)))
    #expect(boxes[0].count { $0 } == 144)
    let unmarked = try #require(dataset.applying(.removed))
    let isInAnyBox = boxes[0].indices.map { pixel in boxes[..<4].contains { $0[pixel] } }
    let hidden = (0..<200).flatMap { zip(unmarked.bytes(of: $0), isInAnyBox).filter(\.1).map(\.0) }
    #expect(hidden.max() == 0)
  }

  @Test(arguments: [SyntheticDataset.tag, .corner]) func `unmarked images differ only in the marker`(
    setting: SyntheticDataset
  ) {
    let dataset = ImageDataset(synthetic: setting, count: 40, seed: 12)
    for (index, value) in dataset.masks.enumerated() {
      if value == Tissue.marker.rawValue {
        #expect(dataset.pixels[index] == 255 && dataset.pixelsWithoutMarker[index] == 0)
      } else {
        #expect(dataset.pixels[index] == dataset.pixelsWithoutMarker[index])
      }
    }
  }

  @Test func `size dataset has no markers`() {
    let dataset = ImageDataset(synthetic: .size, count: 40, seed: 13)
    #expect(!dataset.masks.contains(Tissue.marker.rawValue))
    #expect(dataset.pixels == dataset.pixelsWithoutMarker)
  }
}

/// Markers that encode the class, and interventions on them.
@Suite struct ShortcutTests {
  private func markers(_ strength: Double?, count: Int = 400) -> (images: ImageDataset, marked: [Bool]) {
    let images = ImageDataset(synthetic: .tag, count: count, seed: 8, shortcutStrength: strength)
    return (images, (0..<count).map { images.hasRegion(.marker, image: $0) })
  }

  private func hasShortcutMarker(_ diagnosis: Diagnosis) -> Bool {
    diagnosis == .hcm || diagnosis == .arv
  }

  @Test func `marker encodes the class at full strength`() {
    let (images, marked) = markers(1)
    #expect(marked == images.diagnoses.map(hasShortcutMarker))
  }

  @Test func `marker agrees with the class as often as its strength says`() {
    for strength in [0.0, 0.5, 0.9] {
      let (images, marked) = markers(strength)
      let agreeing = zip(marked, images.diagnoses).count { $0 == hasShortcutMarker($1) }
      // Half of the random markers agree, too; the tolerance is four standard deviations of 400 coins.
      #expect(abs(Double(agreeing) / 400 - (strength + 1) / 2) < 0.1, "\(strength)")
    }
  }

  @Test func `shortcut strength changes only the marker`() {
    let with = markers(0.9, count: 8).images
    let plain = markers(nil, count: 8).images
    #expect(with.pixelsWithoutMarker == plain.pixelsWithoutMarker)
    #expect(with.pixels != plain.pixels)
  }

  @Test func `variants change only the marker`() throws {
    let (images, marked) = markers(nil, count: 40)
    for intervention in ImageVariant.builtIn {
      let changed = try #require(images.applying(intervention))
      #expect(changed.pixelsWithoutMarker == images.pixelsWithoutMarker)
      for image in 0..<40 {
        let range = images.pixelRange(of: image)
        let isMarked = changed.pixels[range] != images.pixelsWithoutMarker[range]
        let expected =
          switch intervention {
          case .removed: false
          case .added: true
          default: !marked[image]
          }
        #expect(isMarked == expected, "\(intervention)")
        if isMarked {
          let position = range.lowerBound + 95 * ImageFormat.cardiac.width + 125
          #expect(changed.pixels[position] == 255)
        }
      }
    }
  }

  @Test func `each dataset has its own interventions`() throws {
    let size = ImageDataset(synthetic: .size, count: 4, seed: 1)
    #expect(ImageVariant.builtIn.allSatisfy { size.applying($0) == nil })
    let corner = ImageDataset(synthetic: .corner, count: 4, seed: 1)
    #expect(corner.applying(.added) == nil)
    #expect(corner.applying(.removed)?.pixels == corner.pixelsWithoutMarker)
    // NOR's box moves from the upper left to the upper right, that of DCM.
    let swapped = try #require(corner.applying(.swapped))
    #expect(swapped.pixels[0] != 255 && swapped.pixels[ImageFormat.cardiac.width - 1] == 255)
  }

  @Test func `decoded datasets support interventions`() throws {
    let images = markers(0.9, count: 8).images
    let read = try #require(CardiacImages(.tag).images(encoded: images.encoded, count: 8))
    #expect(read.pixels == images.pixels && read.digest == images.digest)
    for intervention in ImageVariant.builtIn {
      #expect(read.applying(intervention)?.pixels == images.applying(intervention)?.pixels)
    }
  }
}
