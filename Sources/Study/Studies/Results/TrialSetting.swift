import Mitigations

/// A setting of trials as a column of tables. It is named after its field in study files, with `_` for `.`.
package struct TrialSetting: Sendable {
  package enum Value: Sendable, Hashable, CustomStringConvertible {
    case number(Double)
    case text(String)

    package var description: String {
      switch self {
      case .number(let number): Int(exactly: number).map(String.init) ?? "\(number)"
      case .text(let text): text
      }
    }
  }

  package let name: String
  package let isNumeric: Bool

  /// Returns the value that a trial has; `nil` if the setting does not apply to the trial.
  package let value: @Sendable (Trial) -> Value?

  /// The settings that have several values among the trials to which they apply.
  package static func varying(among trials: [Trial]) -> [TrialSetting] {
    all.filter { Set(trials.compactMap($0.value)).count > 1 }
  }

  /// - Parameter field: the name in a study file, such as `mitigation.weight`.
  package init?(field: String) {
    guard let setting = Self.all.first(where: { $0.name == field.replacing(".", with: "_") }) else { return nil }
    self = setting
  }

  private init(_ name: String, number: @escaping @Sendable (Trial) -> Double?) {
    self.name = name
    isNumeric = true
    value = { number($0).map(Value.number) }
  }

  private init(_ name: String, text: @escaping @Sendable (Trial) -> String?) {
    self.name = name
    isNumeric = false
    value = { text($0).map(Value.text) }
  }

  /// The texts of all mitigations of a trial to which the setting applies.
  private init(_ name: String, ofMitigation text: @escaping @Sendable (MitigationSettings) -> String?) {
    self.init(name, text: { Self.list($0.arm.mitigations.compactMap(text)) })
  }

  private static func list(_ texts: [String]) -> String? {
    texts.isEmpty ? nil : texts.joined(separator: "+")
  }

  private static let all: [TrialSetting] = model + loss + mitigation + optimization

  private static let model: [TrialSetting] = [
    Self("model", text: { $0.experiment.model.name }),
    Self("attention_window", text: { $0.experiment.model.attentionWindow.map { "\($0)" } ?? "none" }),
    Self("head", text: { ($0.arm.head ?? .linear).rawValue }),
    Self("weights", text: { $0.weights?.title ?? "random" }),
    Self("target_layers", text: { $0.experiment.targetLayers.flatMap(list) ?? "default" }),
    Self("preprocessing_mean", text: { list(($0.experiment.inputNormalization ?? .inception).mean.map { "\($0)" }) }),
    Self(
      "preprocessing_std",
      text: { list(($0.experiment.inputNormalization ?? .inception).standardDeviation.map { "\($0)" }) }),
    Self("augmentation_flip", text: { list($0.experiment.augmentation?.flips.map(\.rawValue) ?? []) ?? "none" }),
    Self("augmentation_shift", number: { $0.experiment.augmentation?.shift ?? 0 }),
    Self("augmentation_rotation", number: { $0.experiment.augmentation?.rotation ?? 0 }),
    Self("augmentation_noise", number: { $0.experiment.augmentation?.noise ?? 0 }),
    Self("trainable_layers", text: { $0.arm.trainableLayers.rawValue }),
    Self("last_layer_init", text: { ($0.arm.lastLayerInit ?? .nearZero).rawValue }),
    Self("batch_norm", text: { ($0.arm.batchNorm ?? .batch).rawValue }),
  ]

  private static let loss: [TrialSetting] = [
    Self("classification_loss", text: { $0.arm.classificationLoss.rawValue }),
    Self(
      "class_weights",
      text: { trial in
        switch trial.arm.classWeights {
        case .balanced: "balanced"
        case .values(let values): list(values.map { "\($0)" })
        case nil: "none"
        }
      }),
    Self("label_smoothing", number: { $0.arm.labelSmoothing ?? 0 }),
  ]

  private static let mitigation: [TrialSetting] = [
    Self("mitigation", text: { list($0.arm.mitigations.map(\.type.name)) ?? "none" }),
    Self("mitigation_weight", number: { $0.arm.mitigationWeight }),
    // The column above has the weight of one mitigation.
    Self(
      "mitigation_weights",
      text: { $0.arm.mitigations.count > 1 ? list($0.arm.mitigations.map { "\($0.weight)" }) : nil }),
    Self("mitigation_method", ofMitigation: { $0.type.usesActivationMaps ? $0.method.rawValue : nil }),
    Self("mitigation_target_layers", ofMitigation: { list($0.targetLayers) ?? "default" }),
    Self("mitigation_target_class", ofMitigation: { $0.targetClass.rawValue }),
    Self("mitigation_mask", ofMitigation: { $0.mask.rawValue }),
    Self("mitigation_scale", ofMitigation: { $0.scalesWeight.map { $0 ? "automatic" : "none" } }),
    Self("mitigation_fill", ofMitigation: { $0.fill?.rawValue }),
    Self("mitigation_mask_fraction", number: { $0.arm.mitigations.map { $0.maskFraction ?? 1 }.min() }),
    Self("mitigation_start_epoch", number: { $0.arm.mitigations.map { Double($0.startEpoch ?? 0) }.max() }),
  ]

  private static let optimization: [TrialSetting] = [
    Self("optimizer", text: { $0.arm.optimizer.rawValue }),
    Self("weight_decay", number: { $0.arm.weightDecay ?? 0 }),
    Self("learning_rate", number: { $0.arm.isSolved ? nil : $0.learningRate }),
    Self(
      "lr_multipliers",
      text: { list(($0.arm.learningRateMultipliers ?? []).map { "\($0.layers.rawValue):\($0.factor)" }) ?? "none" }),
    Self("lr_schedule_warmup_ratio", number: { $0.arm.learningRateSchedule.warmupRatio }),
    Self("lr_schedule_decay", text: { $0.arm.learningRateSchedule.decay.rawValue }),
    Self("max_grad_norm", number: { $0.arm.maxGradientNorm ?? 0 }),
    Self("ema", number: { $0.arm.averageDecay ?? 0 }),
    Self("epochs", number: { $0.arm.isSolved ? nil : Double($0.arm.epochs) }),
    Self("patience", number: { Double($0.arm.patience ?? 0) }),
    Self("keep", text: { $0.arm.keep.rawValue }),
    Self("batch_size", number: { $0.arm.isSolved ? nil : Double($0.arm.batchSize) }),
    Self("refit", text: { "\($0.arm.refit)" }),
  ]
}

extension [ResultsColumn] {
  /// Returns these columns with one more, after `seed`, for each other setting that varies among the trials. A setting
  /// whose name is taken, such as `epochs`, gets the prefix `setting_`.
  func addingSettings(of trials: [Trial]) -> [ResultsColumn] {
    let position = firstIndex { $0.name == "seed" }.map { $0 + 1 } ?? 0
    let listed = Set(self[..<position].map(\.name))
    let taken = Set(map { $0.name.lowercased() })
    let added = TrialSetting.varying(among: trials).filter { !listed.contains($0.name) }.map { setting in
      ResultsColumn(taken.contains(setting.name) ? "setting_\(setting.name)" : setting.name) {
        setting.value($0.trial)?.description
      }
    }
    return self[..<position] + added + self[position...]
  }
}
