import DatasetSources
import Datasets
import Foundation
import Images
import PixelProcessing
import TestKit
import Testing

private let python = Python.withModules("nibabel", "numpy")

/// The scans show a linear function of the position in space, and their prepared slices serve as heatmaps. NiBabel
/// must then find the same function in the NIfTI file, at the positions that it computes from the header.
@Suite(.integration(if: python != nil, "needs Python with nibabel and numpy")) struct VolumeGeometryTests {
  private static let script = """
    import sys, nibabel, numpy
    heatmap = nibabel.load("heatmap.nii")
    levels = 255 * heatmap.get_fdata()
    positions = nibabel.affines.apply_affine(heatmap.affine, numpy.moveaxis(numpy.indices(levels.shape), 0, -1))
    errors = abs(levels - (128 + positions @ [1.3, -0.9, 0.5]))[levels > 0]
    print(numpy.mean(levels > 0), numpy.median(errors), numpy.mean(errors < 1.5), *levels.shape)
    if len(sys.argv) > 1:
        scan = nibabel.load(sys.argv[1])
        assert scan.shape == heatmap.shape and (scan.affine == heatmap.affine).all()
    """

  /// Three perpendicular directions, none of which is an axis of the patient.
  private static let axes: [SIMD3<Double>] = [[0.96, 0.28, 0], [-0.2688, 0.9216, 0.28], [0.0784, -0.2688, 0.96]]

  private static let origin: SIMD3<Double> = [-15, -25, -12]

  /// Each preparation, with the fraction of a slice of 40 x 45 mm that it keeps.
  private static let preparations: [(String, Double)] = [
    ("", 1), ("size: [64, 56]", 1), ("crop: {size: [30, 28]}", 840 / 1440),
    ("spacing: 0.5\ncrop: {size: [100, 61]}\nsize: [56, 48]", 61.0 / 90),
  ]

  /// Returns the values of a slice of 40 rows of 1 mm and 36 columns of 1.25 mm, at a height along the third axis.
  private static func slice(at height: Double) -> [Int16] {
    (0..<40 * 36).map { pixel in
      let offset: SIMD3<Double> = axes[0] * (1.25 * Double(pixel % 36)) + axes[1] * Double(pixel / 36)
      let position: SIMD3<Double> = origin + offset + axes[2] * height
      return Int16((10 * (128 + (position * [1.3, -0.9, 0.5]).sum())).rounded())
    }
  }

  private static let volume = SmallVolume(
    extents: [36, 40, 5], values: (0..<5).flatMap { slice(at: 4 * Double($0)) },
    affine: [axes[0] * 1.25, axes[1], axes[2] * 4, origin].map(SIMD3<Float>.init))

  /// Returns the slices at some heights, with their rows and columns exchanged and their rows reversed.
  private static func dicom(heights: [Double]) -> SmallDICOM {
    let signs: SIMD3<Double> = [-1, -1, 1]
    let frames = heights.map { height in
      let values = slice(at: height)
      let first: SIMD3<Double> = origin + axes[0] * (1.25 * 35) + axes[2] * height
      return SmallDICOM.Frame(
        values: (0..<36 * 40).map { values[$0 % 40 * 36 + 35 - $0 / 40] }, position: first * signs,
        right: axes[1] * signs, down: -axes[0] * signs)
    }
    return SmallDICOM(frames: frames, rows: 36, columns: 40, spacing: (1.25, 1))
  }

  /// Returns the fraction of the voxels that are not 0, their median error, the fraction of them that are right, and
  /// the shape.
  private func measure(_ files: [Data], _ fileExtension: String, _ yaml: String) throws -> [Double] {
    var numbers: [Double] = []
    try withModel(trainedOn: [Self.volume.file], "nii", "intensities: {range: [0, 2550]}\n\(yaml)") { model in
      try inTemporaryDirectory { url in
        let paths = files.indices.map { url.appending(path: "\($0).\(fileExtension)") }
        for (file, path) in zip(files, paths) {
          try file.write(to: path)
        }
        let new = try model.preprocessing.read(ImageList(paths: paths.map(\.path), for: model.preprocessing))
        let volumes = new.volumeSlices.compactMap(\.self)
        let maps = volumes.enumerated().map { ($1.index, new.images.bytes(of: $0).map { Float($0) / 255 }) }
        let file = try #require(volumes.first?.volume.nifti(of: Dictionary(uniqueKeysWithValues: maps)))
        try file.write(to: url.appending(path: "heatmap.nii"))
        let outcome = try #require(python).run(
          ["-c", Self.script] + (fileExtension == "nii" ? ["0.nii"] : []), in: url)
        try #require(outcome.status == 0 && outcome.errors.isEmpty, "\(outcome.errors)")
        numbers = String(decoding: outcome.output, as: UTF8.self).split(whereSeparator: \.isWhitespace)
          .compactMap { Double($0) }
      }
    }
    return numbers
  }

  /// Interpolation blends the edge of a crop with what is outside. A shift by a pixel gives errors of 1 and more.
  private func isOnScan(_ numbers: [Double], keeping fraction: Double) -> Bool {
    abs(numbers[0] - fraction) < 0.08 && numbers[1] < 0.45 && numbers[2] > 0.8
  }

  @Test(arguments: preparations, [[0, 1, 2], [1, 0, 2], [2, 1, 0], [1, 2, 0]])
  func `heatmap has the voxels of an oblique, flipped NIfTI volume`(preparation: (String, Double), axes: [Int]) throws {
    let scan = Self.volume.rearranged(axes: axes, isReversed: [true, false, true])
    let numbers = try measure([scan.file], "nii", preparation.0)
    #expect(isOnScan(numbers, keeping: preparation.1), "\(numbers)")
  }

  @Test(arguments: preparations, [true, false])
  func `heatmap lies on an oblique DICOM volume`(preparation: (String, Double), isSeries: Bool) throws {
    let scan = Self.dicom(heights: [8, 0, 16, 4, 12])
    let numbers = try measure(isSeries ? scan.series : [scan.file], "dcm", preparation.0)
    #expect(isOnScan(numbers, keeping: preparation.1) && numbers.suffix(3) == [40, 36, 5], "\(numbers)")
  }

  @Test func `gap in a series is filled with the nearest slices`() throws {
    let numbers = try measure(Self.dicom(heights: [0, 4, 8, 12, 16, 20, 24, 28, 36, 40]).series, "dcm", "")
    #expect(isOnScan(numbers, keeping: 1) && numbers.last == 11, "\(numbers)")
  }
}
