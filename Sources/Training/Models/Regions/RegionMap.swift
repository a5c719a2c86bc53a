import Attribution
import Autodiff
import Foundation
import Networks

/// A localizer's prediction for one image: the probability that each position shows any of the regions.
package struct RegionMap: Sendable {
  /// The probability in each cell, rows x columns.
  private let cells: [Float]

  private let upsampling: BilinearUpsampling

  private static let threshold: Float = 0.5

  /// Returns the map of each image.
  /// - Parameter output: the output of `Network.regionLayer`, batch x rows x columns x (1 + regions).
  package static func all(in output: Tensor, geometry: MapGeometry) -> [RegionMap] {
    let upsampling = BilinearUpsampling(geometry)
    let values = output.array
    let channels = output.shape.count / output.shape[0] / geometry.cellCount
    return (0..<output.shape[0]).map { image in
      let cells = (image * geometry.cellCount..<(image + 1) * geometry.cellCount).map { cell -> Float in
        // Summing the regions keeps small probabilities precise, which 1 minus the background's probability would not.
        let probability = values[cell * channels + 1..<(cell + 1) * channels].reduce(0, +)
        return probability.isFinite ? min(max(probability, 0), 1) : 0
      }
      return RegionMap(cells: cells, upsampling: upsampling)
    }
  }

  /// The sum of the squared probabilities, as a fraction of the image: the area of the region, to which the many cells
  /// that are probably background add little.
  package var softArea: Float { cells.reduce(0) { $0 + $1 * $1 } / Float(cells.count) }

  package var geometry: MapGeometry { upsampling.geometry }

  /// The log-odds of each cell, rows x columns, which may be infinite.
  package var logOdds: [Float] { cells.map { log($0) - log(1 - $0) } }

  package var width: Int { upsampling.geometry.columns.pixelCount }

  /// The probability at each pixel, height x width, from 0 to 1.
  package var probabilities: [Float] { upsampling.upsample(cells) }

  /// Whether each pixel more probably shows a region than the background: height x width.
  package var region: [Bool] { probabilities.map { $0 >= Self.threshold } }

  /// The indices of the cells that are outside the most probable region.
  package var backgroundCells: [Int] {
    let isInRegion = Self.likeliestRegion(in: cells)
    return cells.indices.filter { !isInRegion[$0] }
  }

  /// Returns whether each pixel is in the most probable region, even if that is improbable: height x width.
  /// - Parameter probabilities: see `probabilities`.
  package static func likeliestRegion(in probabilities: [Float]) -> [Bool] {
    let minProbability = (probabilities.max() ?? 0) / 2
    return probabilities.map { $0 >= minProbability }
  }

  /// Whether the likeliest region looks like an object: it is connected, and away from the border. Both ratios are 1
  /// for random cells. In photographs of objects, their medians were at most 0.5, and in textures and aerial
  /// photographs at least 0.69.
  package var showsObject: Bool {
    let isInside = Self.likeliestRegion(in: cells)
    let columns = geometry.columns.cellCount

    func fraction(of indices: some Collection<Int>, where holds: (Int) -> Bool) -> Double {
      Double(indices.count(where: holds)) / Double(max(indices.count, 1))
    }

    let area = fraction(of: cells.indices) { isInside[$0] }
    let inner = cells.indices.dropFirst(columns).filter { $0 % columns > 0 }
    let changes = [1, columns].map { step in fraction(of: inner) { isInside[$0] != isInside[$0 - step] } }
    let border = cells.indices.filter { $0 < columns || $0 >= cells.count - columns || ($0 + 1) % columns < 2 }
    let scatter = (changes[0] + changes[1]) / (4 * area * (1 - area))
    return scatter < 0.65 && fraction(of: border) { isInside[$0] } / area < 1
  }

  /// The fraction of the image that `region` covers; 0 if no region was found.
  package var area: Double {
    let region = region
    return Double(region.count { $0 }) / Double(region.count)
  }

  /// Returns the Dice coefficient of `region` and a mask of height x width; `nil` if the mask is empty.
  package func dice(with mask: [Bool]) -> Double? {
    let maskCount = mask.count { $0 }
    guard maskCount > 0 else { return nil }
    let region = region
    let commonCount = zip(region, mask).count { $0 && $1 }
    return Double(2 * commonCount) / Double(maskCount + region.count { $0 })
  }
}

extension RegionMap {
  /// Creates the mean of some maps. If their cells differ, as those of different networks may, it has a cell per pixel.
  /// - Parameter maps: at least one map, all of the same image.
  package init(meanOf maps: [RegionMap]) {
    let geometry = maps[0].upsampling.geometry
    if maps.allSatisfy({ $0.upsampling.geometry == geometry }) {
      self.init(cells: Self.mean(of: maps.map(\.cells)), upsampling: maps[0].upsampling)
    } else {
      let pixels = MapGeometry(height: geometry.rows.pixelCount, width: geometry.columns.pixelCount)
      self.init(cells: Self.mean(of: maps.map(\.probabilities)), upsampling: BilinearUpsampling(pixels))
    }
  }

  private static func mean(of maps: [[Float]]) -> [Float] {
    maps[0].indices.map { index -> Float in
      let sum: Float = maps.reduce(0) { $0 + $1[index] }
      return sum / Float(maps.count)
    }
  }
}
