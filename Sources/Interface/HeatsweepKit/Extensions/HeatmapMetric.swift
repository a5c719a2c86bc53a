import Attribution

/// A metric that compares the heatmap of a test image with its mask.
///
/// It is computed for each attribution method that a study evaluates, and named after both in study files and results:
/// `hirescam_NAME`. A model's value is the mean of the means of the classes.
public struct HeatmapMetric: Sendable {
  let quantity: Quantity

  /// Creates a metric.
  /// - Parameters:
  ///   - name: see `Extensions`.
  ///   - title: the name in reports, such as `peak outside the mask`.
  ///   - definition: the metric in words, for the command `reference`.
  ///   - reference: the publication, if there is one; see `Extensions`.
  ///   - higherIsBetter: whether 1 is the best value. Heatmaps without a positive value get the worst one, since
  ///     leaving them out would favor models that have many.
  ///   - value: computes a number from 0 to 1, or `nil` to leave the image out; other numbers stop the worker. It is
  ///     called on several threads, and not for images without a mask or without irrelevant pixels.
  public init(
    name: String, title: String, definition: String, reference: String? = nil, higherIsBetter: Bool = true,
    value: @escaping @Sendable (Heatmap) -> Double?
  ) {
    quantity = Quantity(
      name, title: title, axisTitle: title, definition: definition, reference: reference,
      higherIsBetter: higherIsBetter
    ) { masked in
      guard let inside = masked.masks.inside else { return nil }
      guard let map = masked.map else { return higherIsBetter ? 0 : 1 }
      let heatmap = Heatmap(
        height: map.pixels.count / map.width, width: map.width, values: map.pixels, isInside: inside)
      guard let result = value(heatmap) else { return nil }
      precondition((0...1).contains(result), "the metric `\(name)`: expected a number from 0 to 1, found \(result)")
      return result
    }
  }
}
