import Attribution
import Images
import Kernels
import Statistics

/// The heatmaps of an ensemble, which has at least one model.
extension [TrainedModel] {
  /// Whether the cells of a target layer see the whole image. Their class activation map can then miss a small mark
  /// that decides the prediction, since all cells have learned of it.
  package var hasGlobalReceptiveField: Bool {
    flatMap(\.branches).map(\.network.network).contains { network in
      network.attributionLayers.contains { network.mapGeometry(ofLayer: $0)?.receptiveFieldCoversImage == true }
    }
  }

  /// Returns a heatmap for each class in each request; `nil` for a map without a positive value.
  ///
  /// A `ModelAgnosticMethod` explains the ensemble as a whole. Other maps are averaged over the branches of each model,
  /// and then over the models.
  /// - Parameter willExplain: receives the index of each image that a `ModelAgnosticMethod` begins.
  package func heatmaps(_ requests: [HeatmapRequest], for batch: ImageBatch, willExplain: (Int) -> Void = { _ in })
    throws
    -> [[UpsampledMap?]]
  {
    let ofNetworks = requests.filter { !($0.method.method is any ModelAgnosticMethod) }
    let byModel = try map { [[UpsampledMap?]](meanOf: try $0.branches.map { try $0.heatmaps(ofNetworks, for: batch) }) }
    var means = [[UpsampledMap?]](meanOf: byModel)[...]
    return try requests.map { request in
      guard let method = request.method.method as? any ModelAgnosticMethod else { return means.removeFirst() }
      let images = try batch.images()
      let upsampling = BilinearUpsampling(method.mapGeometry(in: self[0].firstNetwork.network))
      // A cell of the map may reach beyond the center, to which the models may be limited.
      let seen = allSatisfy { $0.centerBox == self[0].centerBox } ? self[0].centerBox?.mask(in: images[0].format) : nil
      return try request.classes.enumerated().map { index, classIndex in
        willExplain(index)
        return UpsampledMap(try map(by: method, of: images[index], class: classIndex), upsampling: upsampling)?
          .changing { pixels in seen.map { zip(pixels, $0).map { $1 ? $0 : 0 } } ?? pixels }
      }
    }
  }

  /// - Parameter image: a dataset of one image.
  private func map(by method: any ModelAgnosticMethod, of image: ImageDataset, class classIndex: Int) throws -> [Float]
  {
    let format = image.format
    let shape: Shape = [format.height, format.width, format.channels]
    return try method.map(of: image.pixels(of: 0, channels: format.channels), shape: shape) { edited in
      try format.batches(of: edited.count).flatMap { range in
        let batch = ImageBatch(edited[range].map { image.replacingImage(pixels: $0, mask: image.mask(of: 0)) })
        let decisions = Decision.means(of: try map { try $0.decisions(for: batch) })
        return decisions.map { Float(logOdds(logits: $0.logits)[classIndex]) }
      }
    }
  }
}

extension [[UpsampledMap?]] {
  /// Creates for each request and image the mean of the maps of several branches or models.
  fileprivate init(meanOf all: [[[UpsampledMap?]]]) {
    self = all[0].indices.map { request in
      all[0][request].indices.map { image in UpsampledMap(meanOf: all.map { $0[request][image] }) }
    }
  }
}
