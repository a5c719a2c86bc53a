import Documents
import Processes

extension PlannedComparison {
  /// The maximum number of comparisons. With more comparisons, the correction for multiple testing would leave hardly
  /// any statistical power.
  private static let maxCount = InputLimit.comparisons.value

  private static let fieldNames = ["experiment", "metrics", "reference", "arms"]

  /// Throws if the list has an unknown field or metric.
  static func check(_ list: DocumentField) throws {
    for item in try list.items(expected: "comparisons") {
      _ = try item.fields(known: fieldNames)["metrics"]?.items(expected: "metrics").map(Metric.init)
    }
  }

  static func parseList(_ field: DocumentField, in experiments: [Experiment]) throws -> [PlannedComparison] {
    var all: [PlannedComparison] = []
    for item in try field.items(expected: "comparisons") {
      all += try comparisons(item, in: experiments)
      if let duplicate = all.firstDuplicate(by: \.self) {
        throw item.error(
          "duplicate comparison of `\(duplicate.arm)` with `\(duplicate.reference)` by `\(duplicate.metric.name)`")
      }
    }
    guard all.count <= maxCount else {
      throw field.error("\(all.count) comparisons are too many; plan at most \(maxCount)")
    }
    return all
  }

  /// Reads an item of the list `comparisons`, and returns one comparison with the reference per listed arm and metric.
  private static func comparisons(_ item: DocumentField, in experiments: [Experiment]) throws -> [PlannedComparison] {
    let fields = try item.fields(known: fieldNames)
    let experiment = try fields["experiment"]?.choice(
      among: experiments.map(\.baseName).uniqued(), expected: "an experiment of the study")
    let candidates = experiments.filter { experiment == nil || $0.baseName == experiment }
    // A comparison can name a single grid point by its full name, or all points of a grid by their base name.
    let omitted = candidates.flatMap(\.omittedArms)
    let armNames = omitted + candidates.flatMap(\.arms).flatMap { [$0.name, $0.baseName] }.filter { !$0.isEmpty }
    let reference = try fields.required("reference").choice(among: armNames, expected: "an arm of the study")
    let arms = try fields.required("arms").items(expected: "arms").map { field in
      let name = try field.choice(among: armNames, expected: "an arm of the study")
      guard name != reference else { throw field.error("`\(name)` is the reference; name other arms") }
      return name
    }
    let compared = candidates.filter { !$0.arms(named: reference).isEmpty }
    for arm in arms where omitted.isEmpty && compared.allSatisfy({ $0.arms(named: arm).isEmpty }) {
      throw item.error(
        "`\(arm)` and `\(reference)` belong to different experiments; only arms of the same experiment can be compared")
    }
    let metrics = try fields.required("metrics").items(expected: "metrics").map { field in
      let metric = try Metric(field)
      let lacksMasks = metric.quantity.needsMask && !compared.contains(where: \.source.hasMasks)
      if lacksMasks, let error = compared.first?.source.missingMasksError(for: metric.name) { throw field.error(error) }
      if metric.quantity.requirement == .orderedClasses,
        !compared.contains(where: { metric.isDefined(for: $0.source) })
      {
        throw field.error("`\(metric.name)` needs ordered classes; set `classes` and `ordered: true` in `data`")
      }
      if metric.quantity.requirement == .twoClasses,
        let error = compared.compactMap({ $0.source.missingPositiveError(for: metric.name) }).first
      {
        throw field.error(error)
      }
      return metric
    }
    return arms.flatMap { arm in
      metrics.map { PlannedComparison(experiment: experiment, metric: $0, reference: reference, arm: arm) }
    }
  }
}

extension Metric {
  init(_ field: DocumentField) throws {
    let name = field.node.text ?? ""
    guard let metric = Metric(name: name) else {
      throw field.error(
        expected: "a metric, such as hirescam_inside or test_accuracy",
        suggestion: SpellingSuggestion.text(for: name, among: (Metric.all + Metric.scoped).map(\.name)))
    }
    self = metric
  }
}
