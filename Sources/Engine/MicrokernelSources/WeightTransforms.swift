import CProcessor
import Microkernels

/// Transforms between 3 x 3 weights and the Winograd domain.
extension SIMDMicrokernels {
  package static func transformWeights(_ weights: WeightPanels, into target: WinogradMatrices) {
    switch target.tile {
    case .four: transformWeights(F4x3Transforms.Weights.self, weights, into: target)
    case .six: transformWeights(F6x3Transforms.Weights.self, weights, into: target)
    }
  }

  package static func transformWeightGradient(_ weights: WeightPanels, from source: WinogradMatrices) {
    switch source.tile {
    case .four: transformWeightGradient(F4x3Transforms.WeightsAdjoint.self, weights, from: source)
    case .six: transformWeightGradient(F6x3Transforms.WeightsAdjoint.self, weights, from: source)
    }
  }

  @inline(__always) private static func transformWeights<T: Transform1D>(
    _: T.Type, _ weights: WeightPanels, into target: WinogradMatrices
  ) {
    let size = T.To.length
    // The weights consist of nine matrices, one for each element of the window.
    let matrixStride = weights.inputChannels * weights.outputChannels
    let frequencyStride = target.frequencyStride
    visit(weights) { offset, panel, panelOffset, scratch in
      let to = target.pointer + panel * target.panelStride + panelOffset
      for matrix in 0..<9 {
        heatsweep_prefetch(weights.pointer + offset + prefetchDistance * weights.outputChannels + matrix * matrixStride)
      }
      transform2D(
        T.self, scratch: scratch, load: { Lanes(at: weights.pointer + offset + ($0 * 3 + $1) * matrixStride) }
      ) { row, column, element in
        element.store(to: to + (row * size + column) * frequencyStride)
      }
    }
  }

  @inline(__always) private static func transformWeightGradient<T: Transform1D>(
    _: T.Type, _ weights: WeightPanels, from source: WinogradMatrices
  ) {
    let size = T.From.length
    // The weights consist of nine matrices, one for each element of the window.
    let matrixStride = weights.inputChannels * weights.outputChannels
    let frequencyStride = source.frequencyStride
    visit(weights) { offset, panel, panelOffset, scratch in
      let from = source.pointer + panel * source.panelStride + panelOffset
      let to = weights.pointer + offset
      for matrix in 0..<9 {
        heatsweep_prefetch_for_writing(to + prefetchDistance * weights.outputChannels + matrix * matrixStride)
      }
      transform2D(
        T.self, scratch: scratch, load: { Lanes(at: from + ($0 * size + $1) * frequencyStride) }
      ) { row, column, element in
        element.store(to: to + (row * 3 + column) * matrixStride)
      }
    }
  }

  /// The distance at which weights are prefetched, in rows. The next row of a panel is too far away for the hardware
  /// prefetcher.
  private static let prefetchDistance = 8

  /// Calls `body` for every register of channels with its offset in the weights, its panel (counted from the first of
  /// `weights.panels`), its offset in the panel, and scratch memory.
  @inline(__always) private static func visit(
    _ weights: WeightPanels,
    _ body: (_ offset: Int, _ panel: Int, _ panelOffset: Int, _ scratch: UnsafeMutablePointer<Float>) -> Void
  ) {
    withScratch { scratch in
      for row in weights.rows {
        for panel in weights.panels {
          for lane in stride(from: 0, to: panelWidth, by: Lanes.scalarCount) {
            body(
              row * weights.outputChannels + panel * panelWidth + lane, panel - weights.panels.lowerBound,
              (row - weights.rows.lowerBound) * panelWidth + lane, scratch)
          }
        }
      }
    }
  }
}
