import Conclusions
import Statistics
import Studies

extension ExperimentAnalysis {
  private static let falsePositiveRates = (0...100).map { Double($0) / 100 }

  private struct Curve {
    let testSet: String?
    let arm: ArmAnalysis
    let truePositiveRates: [Double]

    /// The mean false and true positive rates of the models' decisions; `nil` unless there are two classes.
    let operatingPoint: [Double]?
  }

  /// The mean curve of each arm on each test set; `nil` for demo datasets without an external test set.
  var rocCurves: Figure? {
    let perPatient: Metric.Scope = testSets.contains { $0.metric.scope.contains(.patients) } ? .patients : []
    let byScope = [Metric.Scope.external, []].map { scope -> (curves: [Curve], isPerPatient: Bool) in
      let preferred = curves(in: scope.union(perPatient))
      // Only one of the test sets may have several images per patient.
      return preferred.isEmpty ? (curves(in: scope), false) : (preferred, !perPatient.isEmpty)
    }
    let panels = byScope.flatMap { curves, isPerPatient in
      curves.map(\.testSet).uniqued().map { name in
        let title = name.map { "External test set \($0)" } ?? "Internal test set"
        return panel(title + (isPerPatient ? ", per patient" : ""), curves.filter { $0.testSet == name })
      }
    }
    let all = byScope.flatMap { $0.curves }
    let classes = source.format.classes
    let target =
      classes.count == 2 ? "for \(source.positiveClassName)" : "averaged over the classes, each against the others"
    let points = all.contains { $0.operatingPoint != nil } ? " Markers: their operating points." : ""
    return figure(
      "roc", title: "ROC curves",
      caption: "ROC curves \(target); means of each arm’s models.\(points) Dashed: chance.",
      legend: arms.filter { arm in all.contains { $0.arm.name == arm.name } }, panels: panels,
      data: DataTable(
        columns: ["test_set", "arm", "false_positive_rate", "true_positive_rate"],
        rows: all.flatMap { curve in
          zip(Self.falsePositiveRates, curve.truePositiveRates).map {
            [curve.testSet ?? "internal", curve.arm.name, "\($0)", NumberText.fixed($1, 4)]
          }
        }))
  }

  private func curves(in scope: Metric.Scope) -> [Curve] {
    arms.flatMap { arm in
      let tested = arm.included.flatMap { record in
        arm.testSets.tested(record, scope: scope).map { (fold: record.trial.fold ?? 0, set: $0) }
      }
      return tested.map(\.set.name).uniqued().compactMap { name in
        // Folds count equally, as in the tables, however often they were repeated.
        let folds = Dictionary(grouping: tested.filter { $0.set.name == name }, by: \.fold).sorted { $0.key < $1.key }

        func mean(_ values: (ClassifierPredictions) -> [Double]?) -> [Double]? {
          Self.mean(folds.compactMap { _, models in Self.mean(models.compactMap { values($0.set.predictions) }) })
        }

        return mean { $0.truePositiveRates(at: Self.falsePositiveRates) }.map {
          Curve(testSet: name, arm: arm, truePositiveRates: $0, operatingPoint: mean(Self.operatingPoint))
        }
      }
    }
  }

  private static func operatingPoint(of predictions: ClassifierPredictions) -> [Double]? {
    let confusion = predictions.confusion
    guard predictions.classCount == 2, let sensitivity = confusion.sensitivity(of: predictions.positiveClass),
      let specificity = confusion.specificity(of: predictions.positiveClass)
    else { return nil }
    return [1 - specificity.value, sensitivity.value]
  }

  private static func mean(_ curves: [[Double]]) -> [Double]? {
    curves.first?.indices.map { index in curves.reduce(0) { $0 + $1[index] } / Double(curves.count) }
  }

  private func panel(_ title: String, _ curves: [Curve]) -> Panel {
    let plot = Plot(height: 350)
    let x = Scale.linear([0, 1], unit: .fraction, on: plot.xRange)
    let y = Scale.linear([0, 1], unit: .fraction, on: plot.yRange)
    let descriptions = curves.map { "\($0.arm.name): \(NumberText.percent($0.truePositiveRates[10]))" }
    return plot.panel(
      title: title, description: "Sensitivity at a specificity of 90\u{A0}%: \(descriptions.joined(separator: "; "))."
    ) {
      plot.yAxis(y, title: "sensitivity")
      plot.xAxis(x, title: "1 − specificity")
      Plot.line(from: (x.position(0), y.position(0)), to: (x.position(1), y.position(1)), style: "threshold")
      for curve in curves {
        let points = zip([0] + Self.falsePositiveRates, [0] + curve.truePositiveRates).map {
          (x.position($0), y.position($1))
        }
        curve.arm.style.path(points, style: "curve main", title: curve.arm.name)
        if let point = curve.operatingPoint {
          let rates = "sensitivity \(NumberText.percent(point[1])), specificity \(NumberText.percent(1 - point[0]))"
          curve.arm.style.mark(
            x: x.position(point[0]), y: y.position(point[1]), radius: 4.5, title: "\(curve.arm.name): \(rates)")
        }
      }
    }
  }
}
