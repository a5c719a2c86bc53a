import Attribution
import Evaluation
import Statistics
import Studies

/// A row of `results.csv` or `classes.csv`. Only `attempts` and columns whose names begin with `worker` or end with
/// `_seconds` may differ between runs of the same study. Names are unique even if case is ignored.
struct ResultsRow {
  /// The text of each column, without CSV quoting; `nil` if the value is undefined.
  private(set) var cells: [(name: String, text: String?)] = []

  private let record: TrialRecord
  private var source: ImageSource { record.trial.experiment.source }

  /// Creates the columns that say which trial a row belongs to.
  init(identifying record: TrialRecord) {
    self.record = record
    let trial = record.trial
    add("trial", trial.number)
    add("trial_id", trial.id)
    add("experiment", trial.experiment.name)
    add("arm", trial.armName)
    add("replicate", trial.replicate)
    add("final", trial.experiment.finalTrials == nil ? nil : trial.isFinal)
  }

  /// Creates a row of `results.csv`.
  /// - Parameter groups: the name of each group of any trial, and the prefix of its columns.
  init(_ record: TrialRecord, in table: OutcomeTable, maps: HeatmapColumns, groups: [(name: String, prefix: String)]) {
    self.init(identifying: record)
    addTraining()
    let test = table.test(of: record)
    let estimates = Quantity.predictionQuantities.map { (metric: Metric($0), estimate: test?.estimate(of: $0)) }
    let others = Metric.all.filter { $0.method == nil && !Quantity.predictionQuantities.contains($0.quantity) }
    for (metric, estimate) in estimates {
      add(metric.columnName(in: source), estimate?.value)
      if metric == .testAccuracy { add("test_loss", table.value(of: Metric(.testLoss), for: record)) }
    }
    for metric in others { add(metric.name, table.value(of: metric, for: record)) }
    let obstacle = test?.obstacle(to: .robustAccuracy)
    let isSkipped = test != nil && source.hasIrrelevantRegions && record.trial.experiment.evaluation.skipsRobustness
    add("robust_accuracy_upper_bound", obstacle == nil ? nil : test?.score(of: .robustAccuracy)?.value)
    add("robustness_unreliability", isSkipped ? "the study sets `robustness: false`" : obstacle?.text)
    for (metric, estimate) in estimates { addInterval(of: estimate, metric.columnName(in: source)) }
    add(maps, of: test)
    addOtherTestSets(in: table)
    let byGroup = test?.byGroup ?? [:]
    for (name, prefix) in groups { addEstimates(of: byGroup[name], prefix: prefix) }
    addRun()
  }

  /// Creates a row of `classes.csv`.
  init(_ record: TrialRecord, className: String, tests: (own: ModelTest, againstRest: ModelTest), maps: HeatmapColumns)
  {
    self.init(identifying: record)
    add("class", className)
    add("images", tests.own.outcomes.count)
    add("accuracy", tests.own.outcomes.accuracy?.value)
    add("loss", tests.own.score(of: Metric(.testLoss))?.value)
    for quantity in [Quantity.auroc, .averagePrecision, .sensitivity, .specificity] {
      add(tests.againstRest.estimate(of: quantity), as: quantity.rawValue)
    }
    add(maps, of: tests.own)
  }

  mutating func add(_ name: String, _ value: (some CustomStringConvertible)?) {
    cells.append((name, value?.description))
  }

  /// Inserts a column after `seed` for each setting that has none yet. If another column has its name, it gets the
  /// prefix `setting_`.
  mutating func add(_ settings: [SettingColumn]) {
    let position = cells.firstIndex { $0.name == "seed" }.map { $0 + 1 } ?? 0
    let trial = record.trial
    let added = settings.filter { setting in !cells[..<position].contains { $0.name == setting.name } }.map { setting in
      let isTaken = cells.contains { $0.name.lowercased() == setting.name }
      let text = trial.hasUnsampledValues ? nil : setting.value(in: trial)?.description
      return (name: (isTaken ? "setting_" : "") + setting.name, text: text)
    }
    cells.insert(contentsOf: added, at: position)
  }

  private mutating func add(_ estimate: Estimate?, as name: String) {
    add(name, estimate?.value)
    addInterval(of: estimate, name)
  }

  private mutating func addInterval(of estimate: Estimate?, _ name: String) {
    add(name + "_lower", estimate?.interval?.lower)
    add(name + "_upper", estimate?.interval?.upper)
  }

  private mutating func addEstimates(of test: ModelTest?, prefix: String) {
    for quantity in Quantity.predictionQuantities {
      let name = prefix + (quantity == .testAccuracy ? "accuracy" : Metric(quantity).columnName(in: source))
      add(test?.estimate(of: quantity), as: name)
    }
  }

  private mutating func add(_ maps: HeatmapColumns, of test: ModelTest?) {
    for (method, metrics) in maps.byMethod {
      for metric in metrics { add(metric.name, test?.score(of: metric)?.value) }
      add("\(method.rawValue)_empty_count", test?.heatmapCounts(of: method)?.empty)
    }
  }

  private mutating func addTraining() {
    let trial = record.trial
    let descends = !trial.settings.isLinearProbe && !trial.hasUnsampledValues
    let epoch = record.result?.selectedEpoch
    add("fold", trial.fold)
    add("learning_rate", descends ? trial.settings.learningRate : nil)
    add("mitigation_weight", trial.hasUnsampledValues ? nil : trial.settings.mitigationWeight)
    add("epochs", descends ? trial.settings.epochs : nil)
    add("seed", trial.seed)
    add("state", record.state.rawValue)
    add("included", record.isIncluded)
    // The error message is left out, since it names workers and processes, which differ between runs.
    add("exclusion_reason", record.state == .failed ? "failed repeatedly" : record.exclusionReason)
    add("finished_epochs", record.result?.epochs.count)
    add("tested_epoch", record.result?.testedEpoch)
    add("validation_accuracy", epoch?.validationAccuracy)
    add("validation_robust_accuracy", epoch?.robustAccuracy)
    add("validation_swap_accuracy", epoch?.swapAccuracy)
    add("validation_loss", epoch?.validationLoss)
    add("threshold", record.result?.test?.operatingPoint?.threshold(ofClass: source.format.positiveClass))
  }

  /// Adds the metrics per patient and on external test sets. If there are several of these, each also gets numbered
  /// columns, such as `external1_montgomery_auroc`.
  private mutating func addOtherTestSets(in table: OutcomeTable) {
    let ofPatients = [.patients, [.external, .patients]].flatMap { table.tests(of: record, scope: $0) }
    let thresholds = ofPatients.filter { $0.result.patientDecisions != nil }.flatMap(\.outcomes.thresholds).uniqued()
    add("patient_threshold", thresholds.count == 1 ? thresholds[0] : nil)
    for metric in Metric.scoped { add(metric.columnName(in: source), table.value(of: metric, for: record)) }
    let external = table.external.filter { !$0.imageCounts.isEmpty }
    for (index, test) in external.enumerated() where external.count > 1 {
      addEstimates(of: table.test(of: record, on: test.name), prefix: "external\(index + 1)_\(test.name.lowercased())_")
    }
    add("region_dice", record.result?.regionOverlap?.dice)
    add("external_region_dice", external.compactMap { $0.regionOverlaps[record.trial.id]?.dice }.mean)
  }

  private mutating func addRun() {
    let result = record.result
    add("image_digest", result?.imageDigest)
    add("training_version", result?.trainingVersion)
    add("training_precision", result.map { ($0.precision ?? .float32).rawValue })
    add("worker", record.worker)
    add("attempts", record.attempts)
    add("training_seconds", result?.trainingSeconds)
    add("evaluation_seconds", result?.evaluationSeconds)
    add("slow_method_seconds", result?.slowMethodSeconds)
    add("feature_seconds", result?.featureSeconds)
    add("loading_seconds", result?.loadingSeconds)
    add("worker_device", result?.machine.map { $0.gpu ?? "CPU" })
    add("worker_cpu", result?.machine?.cpu)
    add("worker_instruction_set", result?.machine?.instructionSet)
    add("worker_build", result?.machine?.build)
    add("worker_threads", result?.machine?.threads)
  }
}

/// The metrics of heatmaps that a table can have columns for.
struct HeatmapColumns {
  let byMethod: [(method: AttributionMethodKind, metrics: [Metric])]

  /// Takes the methods that the trials are evaluated with, and the quantities that their datasets allow.
  init(_ records: [TrialRecord]) {
    let methods = Set(records.flatMap(\.trial.experiment.evaluation.methods))
    let regions = records.flatMap(\.trial.experiment.source.format.regionNames).uniqued().sorted()
    byMethod = AttributionMethodKind.allCases.filter(methods.contains).map { method in
      (method, Quantity.heatmapQuantities(regions: regions).map { Metric(method, $0) })
    }
  }
}
