import Mitigations
import Studies
import TensorBoard
import TrialResults

// The names and values under which results and settings appear in TensorBoard.

extension EpochResult {
  var tensorBoardScalars: [(tag: String, value: Double)] {
    var scalars: [(tag: String, value: Double)] = [
      ("loss/training", trainingLoss), ("loss/validation", validationLoss), ("accuracy/training", trainingAccuracy),
      ("accuracy/validation", validationAccuracy),
    ]
    if let gradientNorms {
      scalars.append(("gradient_norm/classification", gradientNorms.classification))
      scalars.append(("gradient_norm/heatmap", gradientNorms.heatmap))
    }
    return scalars
  }
}

extension TrialRecord {
  /// Returns the values of the metrics with their tags, such as `test/hirescam_inside`; empty for an untested model.
  func tensorBoardMetrics(in table: OutcomeTable, withPooled: Bool) -> [(tag: String, value: Double)] {
    let source = trial.experiment.source
    let metrics = [Metric(.testLoss)] + Metric.all(regions: source.format.regionNames) + Metric.scoped
    return metrics.filter { withPooled || !$0.isPooled(in: source) }.compactMap { metric in
      table.value(of: metric, for: self).map { ("test/" + metric.columnName(in: source).trimmingPrefix("test_"), $0) }
    }
  }
}

extension Trial {
  /// Returns the hyperparameters that are always logged, followed by those of `settings` that are not among them.
  func tensorBoardHyperparameters(
    adding settings: [SettingColumn]
  ) -> [(name: String, value: HyperparameterValue)] {
    let common = commonHyperparameters
    let otherSettings = settings.filter { setting in !common.contains { $0.name == setting.name } }
    return common
      + otherSettings.map { setting in
        // All values of a hyperparameter must have one type, so a setting that does not apply is logged as 0 or "none".
        switch setting.value(in: self) {
        case .number(let number): (setting.name, .number(number))
        case .text(let text): (setting.name, .text(text))
        case nil: (setting.name, setting.isNumeric ? .number(0) : .text("none"))
        }
      }
  }

  private var commonHyperparameters: [(name: String, value: HyperparameterValue)] {
    // A linear probe is fitted without epochs or minibatches, so these settings do not apply.
    let epochs = settings.isLinearProbe ? 0 : settings.epochs
    let batchSize = settings.isLinearProbe ? 0 : settings.batchSize
    return [
      ("experiment", .text(experiment.name)), ("arm", .text(armName)), ("replicate", .number(Double(replicate))),
      // The seed is a string, since TensorBoard stores numbers as Float64, which cannot represent all 64-bit seeds.
      ("seed", .text("\(seed)")), ("model", .text(settings.model.name)),
      ("trainable_layers", .text(settings.trainableLayers.rawValue)), ("optimizer", .text(settings.optimizer.rawValue)),
      ("learning_rate", .number(settings.learningRate)), ("epochs", .number(Double(epochs))),
      ("batch_size", .number(Double(batchSize))), ("classification_loss", .text(settings.classificationLoss.rawValue)),
      ("mitigation", .text(settings.mitigationText(\.type.name))),
      ("mitigation_method", .text(settings.mitigationText(\.method.rawValue))),
      ("mitigation_mask", .text(settings.mitigationText(\.mask.rawValue))),
      ("mitigation_weight", .number(settings.mitigationWeight ?? 0)),
    ]
  }
}

extension TrainingSettings {
  /// Returns one setting of each mitigation, joined by `+`; the text `none` for an arm without mitigations.
  fileprivate func mitigationText(_ setting: (MitigationSettings) -> String) -> String {
    mitigations.isEmpty ? "none" : mitigations.map(setting).joined(separator: "+")
  }
}
