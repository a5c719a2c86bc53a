import Attribution
import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// The table of a `FirstScreen`, with a row per arm or per label. An asterisk marks the model that `predict` uses.
package struct ResultTable: Codable, Sendable, Equatable {
  /// The titles of the columns, and then the rows.
  package let rows: [[String]]

  /// The sentences below the table.
  package let caption: String

  /// The verdicts among the cells, by row and column. Only the report needs them, so they are not stored.
  private var verdicts: [[Int]: Verdict] = [:]

  private enum CodingKeys: CodingKey {
    case rows, caption
  }

  init(of task: TaskAnalysis, _ conclusion: Conclusion, in study: Study) {
    let finding = conclusion.findings[0]
    let isFinished = if case .incomplete = finding { false } else { true }
    rows =
      task.hasLabels
      ? task.labelRows(isFinished: isFinished) : isFinished ? task.armRows(for: finding) : task.progressRows
    let experiment = study.experimentsByBaseName.count > 1 ? "Experiment \(task.name)." : nil
    let notes =
      [task.choiceNote(isFinished: isFinished), experiment]
      + (isFinished ? [task.sampleNote] + task.verdictNotes + [task.coverageNote(for: conclusion)] : [])
    caption = notes.compactMap(\.self).joined(separator: " ")
    if isFinished { verdicts = task.verdictCells(rowCount: rows.count) }
  }

  package var lines: [String] {
    // The names line up, whether they are marked or not.
    let indented = rows.map { row in row.prefix(1).map { $0.hasPrefix("* ") ? $0 : "  \($0)" } + row.dropFirst() }
    return TerminalText.lines(ofTable: indented) + TerminalText.lines([caption])
  }

  var table: Table {
    Table(
      caption: RichText(markingCodeIn: caption), columns: rows[0].map { .text($0) },
      rows: rows.indices.dropFirst().map { row in
        rows[row].enumerated().map { column, text in verdicts[[row, column]].map(RichText.verdict) ?? RichText(text) }
      })
  }
}

extension TaskAnalysis {
  private func marked(_ arm: String) -> String { isChosen(arm) ? "* \(arm)" : arm }

  /// The models whose ensemble `predict` uses, for the first label that has several.
  private var ensemble: [TrialRecord]? { experiments.map { $0.members(of: $0.chosenArm) }.first { $0.count > 1 } }

  /// Returns the row of the `ensemble`; `nil` unless it was tested, as it is on an external test set.
  private func ensembleRow(_ metric: Metric, others: [Metric]) -> [String]? {
    guard testSet.name != nil, !hasLabels, let ensemble,
      let estimate = testSet.arms[0].table.estimate(ofMeanOf: ensemble, by: metric)
    else { return nil }
    let unit = metric.quantity.unit
    return ["* ensemble of \(experiments[0].chosenArm.name)", unit.text(estimate.value)]
      + (verdicts.isEmpty ? [unit.text(estimate.interval) ?? "–"] : ["", ""])
      + others.map { $0.quantity.unit.text(testSet.arms[0].table.estimate(ofMeanOf: ensemble, by: $0)?.value) }
  }

  /// The rows shown while trials are pending. They count finished trials and omit test results, which could influence
  /// when the user stops the study.
  fileprivate var progressRows: [[String]] {
    [["arm", "finished trials"]]
      + experiments[0].arms.map { [marked($0.name), "\($0.counts.finished) of \($0.counts.planned)"] }
  }

  /// Returns the metrics that the table shows besides the verdict's metric: the metric that the finding is about,
  /// the metrics of ordered classes, and the metrics on which the choice of the model is based.
  private func otherMetrics(for finding: Finding) -> [Metric] {
    var metrics: [Metric] = []
    if case .chance = finding { metrics.append(testSet.overall) }
    if case .shortcut(let shortcut) = finding { metrics.append(shortcut.metric) }
    if verdicts.isEmpty, source.format.classes.count == 2 {
      metrics += [Quantity.sensitivity, .specificity].map { Metric($0, scope: testSet.accuracy.scope) }
    } else {
      metrics.append(testSet.accuracy)
    }
    metrics += Quantity.ordinalQuantities.map { Metric($0, scope: testSet.accuracy.scope) }
    if testSet.name == nil {
      metrics += verdicts.isEmpty ? experiments[0].worstCaseMetrics : [experiments[0].selectionMetric]
    }
    return metrics.uniqued().filter { metric in
      metric != testSet.metric && testSet.arms.contains { $0.mean(of: metric) != nil }
    }
  }

  fileprivate func armRows(for finding: Finding) -> [[String]] {
    let metric = testSet.metric
    let others = otherMetrics(for: finding)
    let titles =
      ["arm", metric.onAnyTestSet.phrase(in: source)]
      + (verdicts.isEmpty ? ["95\u{A0}% CI"] : ["difference (95\u{A0}% CI)", "verdict"])
    let ensembleRow = ensembleRow(metric, others: others)
    let rows = armNames.compactMap { testSet.arms[named: $0] }.map { arm -> [String] in
      let interval = metric.quantity.unit.text(arm.estimate(of: metric)?.interval) ?? "–"
      let comparison = verdicts.first { $0.arm.name == arm.name }.map {
        [$0.differenceText.withoutUnit, $0.verdictText]
      }
      return [ensembleRow == nil ? marked(arm.name) : arm.name, arm.text(of: metric)]
        + (verdicts.isEmpty ? [interval] : comparison ?? ["", "reference"]) + others.map(arm.text)
    }
    return [titles + others.map { $0.onAnyTestSet.phrase(in: source) }] + rows + [ensembleRow].compactMap(\.self)
  }

  /// Returns one row per label and a row with the mean over labels, with one column per arm. If there is only one arm,
  /// a column with its average precision is added.
  fileprivate func labelRows(isFinished: Bool) -> [[String]] {
    let hasOneArm = armNames.count == 1
    let metrics = [testSet.metric] + (hasOneArm ? [Metric(.averagePrecision, scope: testSet.overall.scope)] : [])
    let columns = armNames.flatMap { arm in metrics.uniqued().map { (arm: arm, metric: $0) } }
    var rows = [
      ["label", "positive images"]
        + columns.map { "\($1.onAnyTestSet.phrase(in: source)) " + (hasOneArm ? "(95\u{A0}% CI)" : "of \($0)") }
    ]
    for experiment in experiments {
      let set = testSet(of: experiment)
      let positives = set?.arms.compactMap {
        $0.confusion()?.observationCount(of: experiment.source.format.positiveClass)
      }.max()
      let cells = columns.map { arm, metric -> String in
        let estimate = set?.arms[named: arm]?.estimate(of: metric)
        guard !hasOneArm else { return metric.quantity.unit.text(withInterval: estimate) }
        let verdict = set.map(experiment.verdicts)?.first { $0.arm.name == arm && $0.metric == metric && isFinished }?
          .verdictText
        return [experiment.choice?.arm == arm ? "*" : nil, metric.quantity.unit.text(estimate?.value), verdict]
          .compactMap(\.self).joined(separator: " ")
      }
      rows.append([experiment.source.label ?? experiment.name, positives.map(String.init) ?? "–"] + cells)
    }
    rows.append(["mean", ""] + columns.map { $1.quantity.unit.text(withInterval: estimate(of: $0, by: $1)) })
    if isFinished, !hasOneArm {
      let means = armNames.map { arm in verdicts.first { $0.arm.name == arm } }
      rows.append(["difference", ""] + means.map { $0?.differenceText.withoutUnit ?? "" })
      rows.append(["verdict", ""] + means.map { $0?.verdictText ?? "" })
    }
    guard testSet.name != nil, ensemble != nil else { return rows }
    let ensembles = experiments.map { label in
      let members = label.members(of: label.chosenArm)
      let estimate = members.isEmpty ? nil : testSet.arms[0].table.estimate(ofMeanOf: members, by: testSet.metric)
      return testSet.metric.quantity.unit.text(estimate?.value)
    }
    let cells = ["predict’s ensemble"] + ensembles
    return rows.enumerated().map { $1 + [cells.dropFirst($0).first ?? ""] }
  }

  /// Returns the verdicts in `labelRows` or `armRows`, by row and column.
  fileprivate func verdictCells(rowCount: Int) -> [[Int]: Verdict] {
    let arms = hasLabels ? armNames : armNames.filter { testSet.arms[named: $0] != nil }
    var cells: [[Int]: Verdict] = [:]
    for (index, arm) in arms.enumerated() {
      cells[hasLabels ? [rowCount - 1, index + 2] : [index + 1, 3]] =
        verdicts.first { $0.arm.name == arm && !$0.isBetterByConstruction }?.verdict
    }
    return cells
  }

  /// Returns the meaning of the asterisk; `nil` if the table has none.
  fileprivate func choiceNote(isFinished: Bool) -> String? {
    guard let experiment = experiments.first(where: { $0.choice != nil }), let choice = experiment.choice,
      !hasLabels || armNames.count > 1
    else { return nil }
    let start = "* \(isFinished ? "Used" : "Currently used") by predict and export"
    if let objection = Objection.all(of: self).first {
      return "* The default. predict and export ask for `--arm`, since \(objection.text)."
    }
    if !hasLabels, choice.reason == .default, let usual = experiment.defaultArm, usual.name != choice.arm,
      usual.settings.ignored == nil, let cost = experiment.cost(of: usual)
    {
      return """
        \(start): on unedited images, \(usual.quotedName) is worse, with \(cost.loss), and it is not shown to be \
        better where a shortcut misleads.
        """
    }
    if !hasLabels, choice.reason == .default, experiment.chosenArm.settings.ignored != nil, armNames.count > 1 {
      return "\(start): it ignores what you have named."
    }
    if !hasLabels, choice.reason == .default, let retired = experiment.settings.retiredArms {
      return "\(start): it is the default without \(retired.map(\.inQuotes).shortList(maxCount: 3)) (retired)."
    }
    guard let favorite = experiment.challenges.first?.reference else { return "\(start)." }
    let metric = (testSet.name == nil ? "" : "internal ") + experiment.selectionMetric.phrase(in: source)
    let hasBound = experiment.arms.contains { $0.isUpperBound(experiment.selectionMetric) }
    let correction = experiment.challenges.count > 1 ? ", corrected for the number of arms" : ""
    let reason =
      if hasLabels {
        "each label has the default arm, unless another is shown to be better"
      } else if choice.arm != favorite.name {
        "its trained model has a significantly better \(metric) than that of \(favorite.quotedName)"
      } else if choice.reason == .better,
        experiment.verdicts(on: experiment.testSets[0]).contains(where: {
          $0.arm.name == choice.arm && $0.isBetterByConstruction
        })
      {
        "it is right more often if the border misleads, and no arm has a significantly better \(metric)"
      } else if choice.reason == .better {
        """
        its \(testSet.name == nil ? "" : "internal ")verdict is “better”, and no arm has a significantly better \
        \(metric)
        """
      } else if experiment.challenges.allSatisfy({ $0.verdict.reason == .unreliableMasks }) {
        "it is the default"
      } else if experiment.challenges.allSatisfy({ $0.test == nil }) {
        "it is the default, and the arms cannot be compared by their \(metric)"
      } else {
        "it is the default, unless another arm has a significantly better \(metric)\(correction)"
      }
    let showsScore = experiment.selectionMetric.quantity == .selectionScore && testSet.name == nil
    return "\(start): \(reason)\(hasBound ? ", if upper bounds are treated as measured values" : "")."
      + (showsScore ? " Score = \(scoreFormula(of: experiment))." : "")
      + (hasLabels ? " To use another arm, add `--arm`." : "")
  }

  /// Returns the formula of the score on the study's own test images.
  private func scoreFormula(of experiment: ExperimentAnalysis) -> String {
    let names = experiment.worstCaseMetrics.map { $0.phrase(in: experiment.source) }
    let list = names.joined(separator: ", ")
    let accuracy = experiment.testSets[0].accuracy.phrase(in: experiment.source)
    return "(2 × \(accuracy) + \(names.count > 1 ? "min(\(list))" : list)) / 3"
  }

  /// A sentence with the size of the test set and the number of models, or `nil` if there are no models.
  fileprivate var sampleNote: String? {
    guard let arm = testSet.arms.max(by: { $0.modelCount < $1.modelCount }), arm.modelCount > 0 else { return nil }
    let sizes = testSet.arms.map(\.modelCount).sorted()
    let models =
      (sizes[0] < arm.modelCount ? "\(sizes[0]) to " : "") + arm.modelCount.counted("model")
      + (sizes.count > 1 ? " per arm" : "")
    let folds = source.foldCount.map { $0.counted(source.customDataset?.settings.folds == .sites ? "site" : "fold") }
    return
      """
      Tested on \(arm.sampleSize)\(testSet.name.map { " of \($0.inQuotes)" } ?? ""), with \
      \(testSet.name == nil ? folds ?? models : models).
      """
        + (ensemble == nil ? "" : " An arm’s figures are means of single models, while predict uses their ensemble.")
        + (verdicts.isEmpty ? source.positiveClassNote : "")
  }

  /// The sentences that explain what would look like a contradiction in the table.
  fileprivate var verdictNotes: [String] {
    let reference = experiments[0].mainReference
    let hasOneReference = verdicts.allSatisfy { $0.reference.name == reference.name }
    let matching =
      hasOneReference
      ? [] : ["Unless selected, a value is compared with the same value of \(reference.settings.baseName.inQuotes)."]
    let doubts = verdicts.compactMap(\.doubt).uniqued().map { doubt in
      "For \(verdicts.filter { $0.doubt == doubt }.map(\.arm.quotedName).shortList(maxCount: 3)), \(doubt)."
    }
    let partial = verdicts.filter { $0.labelCount < experiments.count }.map {
      "\($0.arm.quotedName) is compared on \($0.labelCount) of the labels."
    }
    return matching + partial + doubts
      + (verdicts.contains(where: \.omitsModels)
        ? ["Differences use only the seeds and folds that both arms have."] : [])
  }
}
