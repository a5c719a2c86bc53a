import Kernels
import Networks

/// Occlusion on a coarse grid, which is refined where the prediction changes most. It takes 25 passes per image.
package struct HierarchicalOcclusion: ModelAgnosticMethod {
  package static let name = "hierarchical_occlusion"
  package static let title = "hierarchical occlusion"

  package static let definition = """
    the decrease of the class’s log-odds if a window is hidden, summed over the windows that contain the pixel: those \
    of a 4 x 4 grid and, twice, the quarters of the undivided window with the largest decrease; a window gets the \
    median color of the 3 x 3 cells of that grid around it
    """

  package static let reference = """
    Cooper, J., Arandjelović, O., Harrison, D. J. (2022). Believe the HiPe: Hierarchical perturbation for fast, \
    robust, and model-agnostic saliency mapping. Pattern Recognition 129, 108743.
    """

  package static let isSlow = true

  package static let origin: String? = """
    Hierarchical occlusion is a variant of hierarchical perturbation (Cooper et al., 2022), whose windows overlap, are \
    replaced by their mean, and are divided if they exceed a threshold.
    """

  /// The number of rows and of columns of the map, and the side of the first windows in these cells.
  private static let cellCount = 16
  private static let firstSide = 4

  /// The number of windows that are divided. These settings were chosen by the pointing game in `evidence.md`.
  private static let divisionCount = 2

  /// A square of cells, which may extend beyond the image.
  private struct Square {
    let row: Int
    let column: Int
    let side: Int

    /// The square of the first grid that contains this one, together with its eight neighbors.
    var neighborhood: Square {
      Square(
        row: row - row % firstSide - firstSide, column: column - column % firstSide - firstSide, side: 3 * firstSide)
    }

    /// Returns the smaller squares that cover this one.
    func divided(side smaller: Int) -> [Square] {
      let offsets = stride(from: 0, to: side, by: smaller)
      return offsets.flatMap { down in offsets.map { Square(row: row + down, column: column + $0, side: smaller) } }
    }

    /// Returns the indices of the square's pixels in an image, or of its cells in the map.
    func indices(height: Int, width: Int) -> [Int] {
      func range(from cell: Int, of length: Int) -> Range<Int> {
        max(cell, 0) * length / cellCount..<min(cell + side, cellCount) * length / cellCount
      }

      return range(from: row, of: height).flatMap { row in range(from: column, of: width).map { row * width + $0 } }
    }
  }

  package init() {}

  package func mapGeometry(in network: Network) -> MapGeometry {
    network.imageGeometry.resized(rows: Self.cellCount, columns: Self.cellCount)
  }

  package func map(of pixels: [Float], shape: Shape, scores: ([[Float]]) throws -> [Float]) rethrows -> [Float] {
    let score = try scores([pixels])[0]
    var map = [Float](repeating: 0, count: Self.cellCount * Self.cellCount)
    var undivided: [(square: Square, decrease: Float)] = []
    var squares = Square(row: 0, column: 0, side: Self.cellCount).divided(side: Self.firstSide)
    for _ in 0...Self.divisionCount {
      let decreases = try scores(squares.map { hiding($0, in: pixels, shape: shape) }).map { score - $0 }
      for (square, decrease) in zip(squares, decreases) {
        for cell in square.indices(height: Self.cellCount, width: Self.cellCount) {
          map[cell] += decrease
        }
        if square.side > 1 { undivided.append((square, decrease)) }
      }
      undivided.sort { $0.decrease < $1.decrease }
      let largest = undivided.removeLast().square
      squares = largest.divided(side: largest.side / 2)
    }
    return map
  }

  /// Returns the image in which a square has the median color of its neighborhood. Unlike black, this adds no mark of
  /// its own to a bright image. Unlike the square's own mean, it keeps no trace of a mark or of an object that fills
  /// less than half of the neighborhood.
  private func hiding(_ square: Square, in pixels: [Float], shape: Shape) -> [Float] {
    let channels = shape[2]
    let indices = square.indices(height: shape[0], width: shape[1])
    let around = square.neighborhood.indices(height: shape[0], width: shape[1])
    var hidden = pixels
    for channel in 0..<channels where !indices.isEmpty {
      let median = around.map { pixels[$0 * channels + channel] }.sorted()[around.count / 2]
      for index in indices {
        hidden[index * channels + channel] = median
      }
    }
    return hidden
  }
}
