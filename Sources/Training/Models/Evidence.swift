import Attribution
import Networks
import Statistics

/// The parts of a decision by an additive head. The cells and the bias sum to the calibrated log-odds of a class
/// against its rival.
package struct Evidence: Sendable {
  /// The evidence in each cell, rows x columns. It is positive for the class, and negative against it.
  package let cells: [Float]

  package let bias: Float
  fileprivate let geometry: MapGeometry

  /// A class, and the one that it is weighed against.
  package struct Contrast: Sendable {
    let classIndex: Int
    let rival: Int

    /// The rival is the other class that the decision ranks highest.
    package init(_ classIndex: Int, in decision: Decision) {
      var scores = decision.scores
      scores[classIndex] = -.infinity
      self.classIndex = classIndex
      rival = scores.indexOfMaximum
    }
  }

  /// The log-odds that an image would have if all cells were like one that is drawn at half of the full color.
  private static let halfColorLogOdds: Float = 40

  fileprivate init(cells: [Float], bias: Float, geometry: MapGeometry) {
    self.cells = cells
    self.bias = bias
    self.geometry = geometry
  }

  /// The evidence at each pixel, height x width, from -1 to 1, on a scale that is the same for all images and models.
  package var pixels: [Float] {
    BilinearUpsampling(geometry).upsample(cells.map { $0 * Float(cells.count) }).map {
      $0 / (abs($0) + Self.halfColorLogOdds)
    }
  }

  /// Returns the sum of the cells, each weighted by the fraction of its pixels that are in a region.
  /// - Parameter region: height x width.
  package func sum(in region: [Bool]) -> Float {
    func nearestCells(_ axis: MapGeometry.Axis) -> [Int] {
      (0..<axis.pixelCount).map { pixel in
        let position = (Double(pixel) + 0.5 - axis.firstCenter) / axis.stride
        return Int(min(max(position.rounded(), 0), Double(axis.cellCount - 1)))
      }
    }

    let rows = nearestCells(geometry.rows)
    let columns = nearestCells(geometry.columns)
    var counts = [(inside: Float, all: Float)](repeating: (0, 0), count: cells.count)
    for (pixel, isInside) in region.enumerated() {
      let cell = rows[pixel / columns.count] * geometry.columns.cellCount + columns[pixel % columns.count]
      counts[cell].inside += isInside ? 1 : 0
      counts[cell].all += 1
    }
    return zip(cells, counts).reduce(0) { $0 + $1.0 * $1.1.inside / max($1.1.all, 1) }
  }
}

extension TrainedModel {
  /// Returns the evidence in each image; `nil` unless the model is a network with an additive head.
  package func evidence(for contrasts: [Evidence.Contrast], in batch: ImageBatch) throws -> [Evidence]? {
    guard let fitted = plainNetwork, let index = fitted.network.cellLayerIndex,
      let geometry = fitted.network.layers[index].geometry,
      let biasName = fitted.network.layers.last?.parameterDeclarations.first?.name
    else { return nil }
    let biases = fitted.parameters[biasName].array
    let slope = Float(rule.calibration.slope)
    let intercepts = zip(biases, rule.calibration.intercepts).map { slope * $0 + Float($1) }
    let images = try batch.output(of: index, in: fitted).array.rows(ofLength: geometry.cellCount * biases.count)
    return zip(images, contrasts).map { logits, contrast in
      let differences = logits.rows(ofLength: biases.count).map { $0[contrast.classIndex] - $0[contrast.rival] }
      return Evidence(
        cells: differences.map { slope * $0 / Float(geometry.cellCount) },
        bias: intercepts[contrast.classIndex] - intercepts[contrast.rival], geometry: geometry)
    }
  }
}

extension Pipeline {
  /// Returns the mean of the models' evidence in each image; `nil` unless all have an additive head.
  package func evidence(for contrasts: [Evidence.Contrast], in batch: ImageBatch) throws -> [Evidence]? {
    let byModel = try models.compactMap { try $0.evidence(for: contrasts, in: batch) }
    guard byModel.count == models.count, Set(byModel.map { $0.first?.geometry }).count == 1 else { return nil }
    return contrasts.indices.map { image in
      let all = byModel.map { $0[image] }
      return Evidence(
        cells: [Float](meanOf: all.map(\.cells)), bias: all.reduce(0) { $0 + $1.bias } / Float(all.count),
        geometry: all[0].geometry)
    }
  }
}
