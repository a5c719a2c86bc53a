import Conclusions
import Statistics
import Studies

/// Each arm's mean ROC curve on each test set.
struct ROCCurves {
  let experiment: ExperimentAnalysis

  private static let falsePositiveRates = (0...100).map { Double($0) / 100 }

  private struct Curve {
    let arm: ArmAnalysis
    let truePositiveRates: [Double]

    /// The mean `[false positive rate, true positive rate]` at the models' thresholds, or `nil` unless there are two
    /// classes.
    let operatingPoint: [Double]?
  }

  /// The figure; `nil` for demo datasets without an external test set.
  var figure: Figure? {
    let prefersPatients = experiment.testSets.contains { $0.metric.scope.contains(.patients) }
    let external = experiment.mainReference.table.externalTests(of: experiment.name).map(experiment.arms(on:))
    var panels: [Panel] = []
    var all: [Curve] = []
    for tested in external + [experiment.arms] {
      // Only some test sets may have results per patient.
      let testSet = tested[0].testSet
      let perPatient = Metric(.testAccuracy, scope: testSet == nil ? .patients : [.external, .patients])
      let isPerPatient = prefersPatients && tested.contains { !$0.values(of: perPatient).isEmpty }
      let curves = tested.compactMap { curve(of: $0, scope: isPerPatient ? .patients : []) }
      guard !curves.isEmpty else { continue }
      let title = testSet.map { "External test set \($0)" } ?? "Internal test set"
      panels.append(panel(title + (isPerPatient ? ", per patient" : ""), curves))
      all += curves
    }
    let classes = experiment.source.format.classes
    let target =
      classes.count == 2
      ? "for \(experiment.source.positiveClassName)" : "averaged over the classes, each against the others"
    let points = all.contains { $0.operatingPoint != nil } ? " Markers: their operating points." : ""
    return Figure(
      of: experiment, "roc", title: "ROC curves",
      caption: "ROC curves \(target); means of each arm’s models.\(points) Dashed: chance.",
      legend: experiment.arms.filter { arm in all.contains { $0.arm.name == arm.name } }, panels: panels,
      data: DataTable(
        columns: ["test_set", "arm", "false_positive_rate", "true_positive_rate"],
        rows: all.flatMap { curve in
          zip(Self.falsePositiveRates, curve.truePositiveRates).map {
            [curve.arm.testSet ?? "internal", curve.arm.name, "\($0)", NumberText.fixed($1, 4)]
          }
        }))
  }

  private func curve(of arm: ArmAnalysis, scope: Metric.Scope) -> Curve? {
    // Folds count equally, as in the tables, however often they were repeated.
    let byFold = Dictionary(grouping: arm.included) { $0.trial.fold ?? 0 }.valuesInKeyOrder
    let folds = byFold.map { models in models.compactMap { arm.tested($0, scope: scope)?.outcomes } }

    func mean(_ values: (Outcomes) -> [Double]?) -> [Double]? {
      folds.compactMap { $0.compactMap(values).meanCurve }.meanCurve
    }

    return mean { $0.truePositiveRates(at: Self.falsePositiveRates) }.map {
      Curve(arm: arm, truePositiveRates: $0, operatingPoint: mean(Self.operatingPoint))
    }
  }

  private static func operatingPoint(of outcomes: Outcomes) -> [Double]? {
    guard let sensitivity = outcomes.sensitivity, let specificity = outcomes.specificity else { return nil }
    return [1 - specificity.value, sensitivity.value]
  }

  private func panel(_ title: String, _ curves: [Curve]) -> Panel {
    let plot = Plot(height: 350)
    let x = Scale.linear([0, 1], unit: .fraction, on: plot.xRange)
    let y = Scale.linear([0, 1], unit: .fraction, on: plot.yRange)
    let source = curves[0].arm.source
    let names = [Metric(.sensitivity), Metric(.specificity)].map { $0.phrase(in: source) }
    let descriptions = curves.map { "\($0.arm.name): \(NumberText.percent($0.truePositiveRates[10]))" }
    return plot.panel(
      title: title,
      description:
        "\(names[0].capitalizedStart) at a \(names[1]) of 90\u{A0}%: \(descriptions.joined(separator: "; "))."
    ) {
      plot.yAxis(y, title: names[0])
      plot.xAxis(x, title: "1 − \(names[1])")
      Plot.line(from: (x.position(0), y.position(0)), to: (x.position(1), y.position(1)), style: "threshold")
      for curve in curves {
        let points = zip([0] + Self.falsePositiveRates, [0] + curve.truePositiveRates).map {
          (x.position($0), y.position($1))
        }
        curve.arm.style.path(points, style: "curve main", title: curve.arm.name)
        if let point = curve.operatingPoint {
          let rates = "\(names[0]) \(NumberText.percent(point[1])), \(names[1]) \(NumberText.percent(1 - point[0]))"
          curve.arm.style.mark(
            x: x.position(point[0]), y: y.position(point[1]), radius: 4.5, title: "\(curve.arm.name): \(rates)")
        }
      }
    }
  }
}
