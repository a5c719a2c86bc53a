import Documents

/// The published result of a comparison that a study replicates. The report shows it beside the study's own result.
package struct PublishedComparison: Codable, Sendable, Equatable {
  /// The published values of a group of models, and the arm that replicates the group.
  package struct Group: Codable, Sendable, Equatable {
    package var arm: String
    package var modelCount: Int

    /// The published mean, in the unit of the metric's column in `results.csv`.
    package var mean: Double

    /// The published median; `nil` if it was not published.
    package var median: Double?

    fileprivate init(_ field: DocumentField, among arms: [String], metric: Metric) throws {
      let fields = try field.fields(known: ["arm", "models", "mean", "median"])
      arm = try fields.required("arm").choice(among: arms)
      modelCount = try fields.required("models").integer(in: 1...Study.maxTrials)
      mean = try fields.required("mean").number(in: metric.quantity.range)
      median = try fields["median"]?.number(in: metric.quantity.range)
    }
  }

  package var experiment: String
  package var metric: Metric
  package var reference: Group
  package var treatment: Group

  /// The Mann-Whitney U: the number of pairs of models in which the `reference` model has a higher value than the
  /// `treatment` model; `nil` if it was not published.
  package var u: Double?

  /// The two-sided p-value.
  package var p: Double

  /// Reads an item of the list `published`.
  init(_ field: DocumentField, in experiments: [Experiment]) throws {
    let fields = try field.fields(known: ["experiment", "metric", "reference", "treatment", "u", "p"])
    let name = try fields.required("experiment").choice(among: experiments.map(\.name))
    guard let chosen = experiments.first(where: { $0.name == name }) else { preconditionFailure("unknown \(name)") }
    experiment = name
    let arms = chosen.arms.map(\.name)
    let metricField = try fields.required("metric")
    metric = try Metric(metricField)
    guard chosen.evaluates(metric) else {
      throw metricField.error("experiment `\(name)` does not evaluate `\(metric.name)`; choose another metric")
    }
    reference = try Group(fields.required("reference"), among: arms, metric: metric)
    treatment = try Group(fields.required("treatment"), among: arms, metric: metric)
    let maxPairCount = 1e10
    u = try fields["u"]?.number(in: 0...maxPairCount)
    p = try fields.required("p").number(in: StudyLimits.fraction)
  }
}
