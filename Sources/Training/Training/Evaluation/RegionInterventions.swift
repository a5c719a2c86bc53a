import Images

/// Changes regions of test images and classifies the results, to find out whether predictions depend on these regions.
package struct RegionInterventions {
  /// A change of one image. A region says for each pixel whether it belongs to it.
  package enum Change {
    /// Another image takes its place, without its own irrelevant region.
    case substitute(Int)

    /// The region is inpainted from its surroundings.
    case remove([Bool])

    /// The region gets the pixels of the same region in another image.
    case paste([Bool], from: Int)

    /// The irrelevant region is replaced by that of another image; see `RegionEditor.exchange`.
    case exchange([Bool], with: Int, region: [Bool])
  }

  private let ensemble: ModelEnsemble
  private let images: ImageDataset
  private let editor: RegionEditor
  private let isCancelled: () -> Bool

  package init(_ ensemble: ModelEnsemble, images: ImageDataset, isCancelled: @escaping () -> Bool = { false }) {
    self.ensemble = ensemble
    self.images = images
    self.isCancelled = isCancelled
    editor = RegionEditor(images.format, channels: ensemble.network.imageChannels)
  }

  /// Returns for each model the logits of each image after its changes.
  /// - Parameter changes: called once per image, in their order.
  /// - Throws: `TrialTrainer.Cancelled`.
  package func logits(of indices: [Int], after changes: (_ image: Int) -> [Change]) throws -> [[[Float]]] {
    try ensemble.logits(count: indices.count) { position in
      let image = indices[position]
      return changes(image).reduce(into: pixels(of: image)) { apply($1, to: &$0) }
    } betweenBatches: {
      if isCancelled() { throw TrialTrainer.Cancelled() }
    }
  }

  private func apply(_ change: Change, to changed: inout [Float]) {
    switch change {
    case .substitute(let other):
      changed = pixels(of: other)
      editor.remove(&changed, region: images.irrelevantPixels(of: other))
    case .remove(let region): editor.remove(&changed, region: region)
    case .paste(let region, let source): editor.copy(pixels(of: source), to: &changed, where: region)
    case .exchange(let region, let source, let sourceRegion):
      editor.exchange(&changed, region: region, with: (pixels(of: source), sourceRegion))
    }
  }

  private func pixels(of image: Int) -> [Float] {
    images.pixels(of: image, for: ensemble.network)
  }
}
