/// The heatmap of a test image and its mask, as a `HeatmapMetric` gets them.
public struct Heatmap: Sendable {
  /// The number of rows of pixels.
  public let height: Int

  /// The number of columns of pixels.
  public let width: Int

  /// The positive part of the attribution map, divided by its maximum and upsampled bilinearly to the image: height x
  /// width, from 0 to 1.
  public let values: [Float]

  /// Whether each pixel is inside the mask: height x width.
  public let isInside: [Bool]
}
