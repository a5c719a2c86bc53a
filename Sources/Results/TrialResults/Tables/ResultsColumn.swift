import Attribution
import Documents
import Statistics
import Studies

/// A column of `results.csv`. Only `attempts` and columns whose names begin with `worker` or end with `_seconds` may
/// differ between runs of the same study. Names are unique even if case is ignored.
package struct ResultsColumn: Sendable {
  package let name: String

  /// Returns the text of this column for a record, without CSV quoting; `nil` if the value is undefined.
  package let text: @Sendable (TrialRecord) -> String?

  init(_ name: String, _ text: @escaping @Sendable (TrialRecord) -> String?) {
    self.name = name
    self.text = text
  }

  init(_ name: String, number: @escaping @Sendable (TrialRecord) -> Double?) {
    self.init(name) { record in number(record).map { "\($0)" } }
  }

  /// The attribution methods and the quantities of their heatmaps that a table can have columns for.
  typealias MapMetricKinds = (methods: [AttributionMethodKind], quantities: [Metric.Quantity])

  /// Returns the columns that `results.csv` can have for some trials.
  ///
  /// If the names of subgroups differ only in case, the subgroups are numbered: `group1_water_accuracy`.
  static func all(for records: [TrialRecord], groups: [String], scoped: [ResultsColumn]) -> [ResultsColumn] {
    let ofMaps = mapColumns(mapMetrics(of: records)) { $0.result?.test }

    func columns(areGroupsNumbered: Bool) -> [ResultsColumn] {
      let byGroup = groups.enumerated().flatMap { index, group in
        let prefix = "group\(areGroupsNumbered ? "\(index + 1)" : "")_\(group.lowercased())_"
        return estimateColumns(Metric.Quantity.predictionQuantities, prefix: prefix) {
          $0.result?.predictionMetrics?.byGroup[group]
        }
      }
      return [identity, settings, outcome, test, ofMaps, scoped, byGroup, run].flatMap(\.self)
    }

    let unnumbered = columns(areGroupsNumbered: false)
    // Names are compared in upper case, where `ß` equals `ss`, because some CSV readers treat these as equal too.
    let areUnique = Set(unnumbered.map { $0.name.uppercased() }).count == unnumbered.count
    return areUnique ? unnumbered : columns(areGroupsNumbered: true)
  }

  /// Returns the methods that the trials are evaluated with, and the quantities that their datasets allow.
  static func mapMetrics(of records: [TrialRecord]) -> MapMetricKinds {
    let methods = Set(records.flatMap(\.trial.experiment.evaluation.methods))
    let regions = records.flatMap(\.trial.experiment.source.format.regionNames).uniqued().sorted()
    return (
      AttributionMethodKind.allCases.filter(methods.contains), Metric.Quantity.heatmapQuantities(regions: regions)
    )
  }

  /// Returns a column for each per-patient metric and each external metric for which at least one model has a value.
  static func scoped(of records: [TrialRecord]) -> [ResultsColumn] {
    let known = Set(records.flatMap { $0.scopedMetrics.keys })
    return Metric.scoped.filter(known.contains).map { metric in
      ResultsColumn(metric.name, number: { metric.value(of: $0) })
    }
  }

  /// Returns the columns for the Dice overlap of predicted regions and masks. The external column is the mean over all
  /// external test sets.
  static func regions(_ tests: [ExternalTest]) -> [ResultsColumn] {
    let own = ResultsColumn("region_dice", number: { $0.result?.regionOverlap?.dice })
    let external = ResultsColumn(
      "external_region_dice",
      number: { record in try? mean(tests.compactMap { $0.regionOverlaps[record.trial.id]?.dice }) })
    return tests.isEmpty ? [own] : [own, external]
  }

  /// Returns the columns of several external test sets, such as `external1_montgomery_auroc`. The numbers keep the
  /// names unique.
  static func columns(of tests: [ExternalTest]) -> [ResultsColumn] {
    tests.enumerated().flatMap { index, test in
      estimateColumns(Metric.Quantity.predictionQuantities, prefix: "external\(index + 1)_\(test.name.lowercased())_") {
        test.metrics[$0.trial.id]?.overall
      }
    }
  }

  /// The columns that say which trial a row belongs to.
  static let identity = [
    ResultsColumn("trial") { "\($0.trial.number)" },
    ResultsColumn("trial_id") { $0.trial.id },
    ResultsColumn("experiment") { $0.trial.experiment.name },
    ResultsColumn("arm") { $0.trial.arm.name },
    ResultsColumn("replicate") { "\($0.trial.replicate)" },
    ResultsColumn("final") { $0.trial.experiment.finalTrials == nil ? nil : "\($0.trial.isFinal)" },
  ]

  private static let settings = [
    ResultsColumn("fold") { $0.trial.fold.map { "\($0)" } },
    ResultsColumn(
      "learning_rate",
      number: { $0.trial.arm.isLinearProbe || $0.trial.hasUnsampledValues ? nil : $0.trial.arm.learningRate }),
    ResultsColumn("mitigation_weight", number: { $0.trial.hasUnsampledValues ? nil : $0.trial.arm.mitigationWeight }),
    ResultsColumn("epochs") {
      $0.trial.arm.isLinearProbe || $0.trial.hasUnsampledValues ? nil : "\($0.trial.arm.epochs)"
    },
    ResultsColumn("seed") { "\($0.trial.seed)" },
  ]

  private static let outcome = [
    ResultsColumn("state") { $0.state.rawValue },
    ResultsColumn("included") { "\($0.isIncluded)" },
    // The error message is left out, since it names workers and processes, which differ between runs.
    ResultsColumn("exclusion_reason") { $0.state == .failed ? "failed repeatedly" : $0.exclusionReason },
    ResultsColumn("finished_epochs") { $0.result.map { "\($0.epochs.count)" } },
    ResultsColumn("tested_epoch") { $0.result?.testedEpoch.map { "\($0)" } },
    ResultsColumn("validation_accuracy", number: { $0.result?.selectedEpoch?.validationAccuracy }),
    ResultsColumn("validation_robust_accuracy", number: { $0.result?.selectedEpoch?.robustAccuracy }),
    ResultsColumn("validation_swap_accuracy", number: { $0.result?.selectedEpoch?.swapAccuracy }),
    ResultsColumn("validation_loss", number: { $0.result?.selectedEpoch?.validationLoss }),
    ResultsColumn(
      "threshold",
      number: { $0.result?.operatingPoint?.threshold(ofClass: $0.trial.experiment.source.format.positiveClass) }),
  ]

  private static let test =
    [
      ResultsColumn("test_accuracy", number: { $0.result?.test?.accuracy }),
      ResultsColumn("test_loss", number: { $0.result?.test?.loss }),
    ]
    + Metric.all.filter { !$0.quantity.needsHeatmap && $0.quantity != .testAccuracy }.map { metric in
      ResultsColumn(metric.name, number: { metric.value(of: $0) })
    }
    + [
      ResultsColumn("robust_accuracy_upper_bound", number: { $0.result?.robustness?.maxRobustAccuracy }),
      ResultsColumn("robust_control_accuracy", number: { $0.result?.robustControlAccuracy }),
      ResultsColumn("robustness_unreliability") { $0.result?.robustness?.unreliability?.text },
    ]
    + intervals

  private static let intervals = Metric.Quantity.predictionQuantities.flatMap { quantity in
    intervalColumns(quantity.rawValue) { $0.result?.predictionMetrics?.overall[quantity] }
  }

  /// Returns the metrics of the test images of one class, which are the columns of `classes.csv`.
  static func ofClass(_ className: String, maps: MapMetricKinds) -> [ResultsColumn] {
    let evaluation: @Sendable (TrialRecord) -> Evaluation? = { $0.result?.testByClass[className] }
    let basics = [
      ResultsColumn("images") { evaluation($0).map { "\($0.imageCount)" } },
      ResultsColumn("accuracy", number: { evaluation($0)?.accuracy }),
      ResultsColumn("loss", number: { evaluation($0)?.loss }),
    ]
    let estimates = estimateColumns([.auroc, .averagePrecision, .sensitivity, .specificity], prefix: "") {
      $0.result?.predictionMetrics?.byClass[className]
    }
    return basics + estimates + mapColumns(maps, evaluation)
  }

  private static func estimateColumns(
    _ quantities: [Metric.Quantity], prefix: String,
    _ estimates: @escaping @Sendable (TrialRecord) -> PredictionMetrics.Estimates?
  ) -> [ResultsColumn] {
    quantities.flatMap { quantity in
      let name = prefix + quantity.unprefixedName
      return [ResultsColumn(name, number: { estimates($0)?[quantity]?.value })]
        + intervalColumns(name) { estimates($0)?[quantity] }
    }
  }

  private static func intervalColumns(
    _ name: String, _ estimate: @escaping @Sendable (TrialRecord) -> Estimate?
  ) -> [ResultsColumn] {
    [
      ResultsColumn(name + "_lower", number: { estimate($0)?.interval?.lower }),
      ResultsColumn(name + "_upper", number: { estimate($0)?.interval?.upper }),
    ]
  }

  private static func mapColumns(
    _ maps: MapMetricKinds, _ evaluation: @escaping @Sendable (TrialRecord) -> Evaluation?
  ) -> [ResultsColumn] {
    maps.methods.flatMap { method -> [ResultsColumn] in
      let means = maps.quantities.map { quantity in
        ResultsColumn(Metric(method, quantity).name, number: { evaluation($0)?[method]?.value(of: quantity) })
      }
      let emptyCount = ResultsColumn("\(method.rawValue)_empty_count") {
        evaluation($0)?[method].map { "\($0.emptyCount)" }
      }
      return means + [emptyCount]
    }
  }

  private static let run = [
    ResultsColumn("image_digest") { $0.result?.imageDigest },
    ResultsColumn("training_version") { $0.result.map { "\($0.trainingVersion)" } },
    ResultsColumn("worker") { $0.worker },
    ResultsColumn("attempts") { "\($0.attempts)" },
    ResultsColumn("training_seconds", number: { $0.result?.trainingSeconds }),
    ResultsColumn("evaluation_seconds", number: { $0.result?.evaluationSeconds }),
    ResultsColumn("slow_method_seconds", number: { $0.result?.slowMethodSeconds }),
    ResultsColumn("feature_seconds", number: { $0.result?.featureSeconds }),
    ResultsColumn("loading_seconds", number: { $0.result?.loadingSeconds }),
    ResultsColumn("worker_device") { $0.result?.machine.map { $0.gpu ?? "CPU" } },
    ResultsColumn("worker_cpu") { $0.result?.machine?.cpu },
    ResultsColumn("worker_instruction_set") { $0.result?.machine?.instructionSet },
    ResultsColumn("worker_build") { $0.result?.machine?.build },
    ResultsColumn("worker_threads") { $0.result?.machine.map { "\($0.threads)" } },
  ]
}

extension [ResultsColumn] {
  /// Returns the columns with `recall_CLASS` in place of `sensitivity` and `specificity` for the datasets that lack a
  /// positive class.
  func namingRecalls(in sources: [ImageSource]) -> [ResultsColumn] {
    let classes = sources.filter(\.lacksPositiveClass).flatMap(\.format.classes).uniqued()
    guard !classes.isEmpty else { return self }
    let byName = Dictionary(map { ($0.name, $0) }) { first, _ in first }
    return flatMap { column -> [ResultsColumn] in
      guard
        let (_, prefix, rate, suffix) = column.name.wholeMatch(of: /(.*)(sensitivity|specificity)(_lower|_upper|)/)?
          .output
      else { return [column] }
      let known = ResultsColumn(column.name) { $0.trial.experiment.source.lacksPositiveClass ? nil : column.text($0) }
      let recalls = (rate == "specificity" ? classes : []).map { name in
        ResultsColumn("\(prefix)recall_\(name)\(suffix)") { record -> String? in
          let source = record.trial.experiment.source
          let quantity = [Metric.Quantity.sensitivity, .specificity].first {
            $0.recalledClass(in: source.format) == name
          }
          guard source.lacksPositiveClass, let quantity else { return nil }
          return byName["\(prefix)\(quantity.rawValue)\(suffix)"]?.text(record)
        }
      }
      return [known] + recalls
    }
  }

  /// Returns these columns plus one column for each further setting that varies among the trials, inserted after
  /// `seed`. If a setting has the name of another column, its column gets the prefix `setting_`.
  func addingSettings(of trials: [Trial]) -> [ResultsColumn] {
    let position = firstIndex { $0.name == "seed" }.map { $0 + 1 } ?? 0
    let listed = Set(self[..<position].map(\.name))
    let taken = Set(map { $0.name.lowercased() })
    let added = SettingColumn.varying(among: trials).filter { !listed.contains($0.name) }.map { setting in
      ResultsColumn(taken.contains(setting.name) ? "setting_\(setting.name)" : setting.name) {
        $0.trial.hasUnsampledValues ? nil : setting.valueInArm($0.trial.arm)?.description
      }
    }
    return self[..<position] + added + self[position...]
  }
}
