import Statistics

/// Reads the output of `heatsweep compare` for a table.
extension Statistics.Comparison: Decodable {
  private struct Labels: Decodable {
    let experiment: String?
    let metric: String
    let a: String
    let b: String
  }

  package init(from decoder: any Decoder) throws {
    let labels = try Labels(from: decoder)
    self.init(
      experiment: labels.experiment, metric: labels.metric, a: labels.a, b: labels.b,
      statistics: try GroupComparison(from: decoder))
  }
}
