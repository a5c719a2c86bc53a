import Attribution
import Images

extension ImageMasks {
  package init(_ images: ImageDataset, image index: Int) {
    guard images.hasMask[index] else {
      self.init(inside: nil)
      return
    }
    let namedRegions = images.format.regionNames.map { ($0, images.mask(of: .named($0), image: index)) }
    let hasIrrelevantPixels = images.hasIrrelevantPixels(index)
    self.init(
      inside: hasIrrelevantPixels ? images.mask(of: .inside, image: index) : nil,
      weights: hasIrrelevantPixels && images.format.hasSoftMasks ? images.maskWeights(of: index) : nil,
      namedRegions: Dictionary(uniqueKeysWithValues: namedRegions).filter { $0.value.contains(true) })
  }
}
