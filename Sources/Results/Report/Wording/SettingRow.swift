import Documents
import Mitigations
import Studies

/// A respect in which arms can differ, as a row of the report's table of arms: a setting, or a part of `mitigation`.
struct SettingRow: Sendable {
  let title: String

  /// Whether the row is about a part of `mitigation`, and is undefined for arms without one.
  private(set) var requiresMitigation = false

  /// Whether the row is about the network or its input, which `Arm.modelDescriptions` states in words.
  private(set) var describesModel = false

  /// Returns the value of an arm as text; `nil` if the setting is switched off or does not apply.
  let text: @Sendable (Arm) -> String?

  let areEqual: @Sendable (Arm, Arm) -> Bool

  static let all = ArmSetting.all.flatMap { setting in
    setting.property == \Arm.mitigations ? mitigationRows : [SettingRow(setting)]
  }

  private init(_ setting: ArmSetting) {
    title = setting.title
    describesModel = ["model", "weights", "preprocessing", "augmentation"].contains(setting.name)
    text = { $0.text(of: setting) }
    areEqual = { $0.hasSame(setting, as: $1) }
  }

  /// Creates a row for a part of `mitigation`, with a text for each mitigation to which it applies.
  /// - Parameter number: the field of this part that may be sampled from a range.
  private init(_ title: String, number: String? = nil, text: @escaping @Sendable (MitigationSettings) -> String?) {
    let rowText: @Sendable (Arm) -> String? = { arm in
      let texts = arm.mitigations.compactMap(text)
      return texts.isEmpty ? nil : texts.joined(separator: " + ")
    }
    let ranges: @Sendable (Arm) -> [SettingRange] = { arm in number.map { arm.ranges(within: "mitigation.\($0)") } ?? []
    }
    self.title = title
    requiresMitigation = true
    self.text = { arm in rowText(arm).map { text in ranges(arm).first.map { "\(text); sampled: \($0.title)" } ?? text }
    }
    areEqual = { rowText($0) == rowText($1) && ranges($0) == ranges($1) }
  }

  private init(title: String, text: @escaping @Sendable (Arm) -> String?) {
    self.title = title
    self.text = text
    areEqual = { text($0) == text($1) }
  }

  private static let mitigationRows: [SettingRow] = [
    SettingRow(title: "mitigation") { arm in
      let titles = arm.mitigations.map { $0.type.formula?.text ?? $0.type.title }
      return titles.isEmpty ? "none" : titles.joined(separator: " + ")
    },
    SettingRow("attribution method") { $0.optimizedMethod?.title },
    SettingRow("target layers") { $0.targetLayersTitle },
    SettingRow("target class") { $0.targetClassTitle },
    SettingRow("replacement") { $0.fill?.title },
    SettingRow("masks", number: "mask_fraction") { $0.maskTitle },
    // `startEpoch` is the number of epochs before the loss is added; the report counts epochs from 1.
    SettingRow("first epoch with mitigation", number: "start_epoch") { "\($0.startEpoch + 1)" },
    SettingRow("mitigation weight", number: "weight") { $0.weightTitle },
  ]
}

extension Arm {
  /// Returns the rows in which two arms differ, except for differences that follow from another one: the parts of a
  /// mitigation that only one arm has, and the preprocessing that belongs to other weights.
  func differences(from other: Arm) -> [SettingRow] {
    var other = other
    if weights != other.weights { other.inputNormalization = inputNormalization }
    let hasOtherCount = mitigations.count != other.mitigations.count
    return SettingRow.all.filter { !$0.areEqual(self, other) && !(hasOtherCount && $0.requiresMitigation) }
  }

  /// Returns the value of the setting with this property as text; `nil` if it is switched off or does not apply.
  func text(of property: PartialKeyPath<Arm>) -> String? {
    ArmSetting.all.first { $0.property == property }.flatMap(text(of:))
  }

  /// Settings without a wording of their own are shown as in study files.
  fileprivate func text(of setting: ArmSetting) -> String? {
    guard uses(setting) else { return nil }
    if let text = rangeText(within: setting.name) { return text }
    switch setting.property as PartialKeyPath<Arm> {
    case \Arm.targetLayers: return targetLayers.isEmpty ? nil : targetLayers.joined(separator: ", ")
    case \Arm.inputNormalization: return preprocessingTitle
    case \Arm.augmentation: return augmentation.changesImages ? augmentation.title : nil
    case \Arm.classificationLoss: return classificationLoss.title
    case \Arm.classWeights: return classWeights.title
    case \Arm.trainableLayers: return trainableLayers.title
    case \Arm.lastLayerInit: return lastLayerInit == .uniform ? "uniform" : "near zero"
    case \Arm.batchNorm: return batchNorm == .frozen ? "frozen" : nil
    case \Arm.optimizer: return optimizer.title
    case \Arm.learningRate: return learningRate.title
    case \Arm.learningRateMultipliers: return learningRateMultipliers.isEmpty ? nil : learningRateMultipliers.title
    case \Arm.learningRateSchedule: return learningRateSchedule.title
    case \Arm.patience: return patience?.counted("epoch")
    case \Arm.refit: return refit ? "yes" : "no"
    default:
      let values = setting.columns.compactMap { $0.valueInArm(self) }.filter { $0 != .number(0) && $0 != .text("none") }
      return values.isEmpty ? nil : values.map(\.description).joined(separator: ", ")
    }
  }

  /// The attribution methods whose maps the losses change; `nil` if there are none.
  var optimizedMethodTitle: String? {
    let titles = mitigations.compactMap(\.optimizedMethod?.title)
    return titles.isEmpty ? nil : titles.joined(separator: " + ")
  }

  /// The network, its initial weights and its input as phrases.
  var modelDescriptions: [String] {
    let weights = weights.map { " with weights \($0.title)" } ?? ""
    return [model.title + weights, preprocessingTitle, augmentation.changesImages ? augmentation.title : nil]
      .compactMap(\.self)
  }
}

extension ClassWeights {
  fileprivate var title: String? {
    switch self {
    case .equal: nil
    case .balanced: "balanced"
    case .values(let values): values.map(NumberText.significant).joined(separator: ", ")
    }
  }
}

extension MitigationSettings {
  fileprivate var targetLayersTitle: String? {
    guard type.usesActivationMaps else { return nil }
    return targetLayers.isEmpty ? "last convolution" : targetLayers.joined(separator: ", ")
  }

  fileprivate var targetClassTitle: String? {
    guard type.usesActivationMaps else { return nil }
    if type.explainsContrast { return "contrast of all classes" }
    return targetClass == .trueClass ? "true class" : "predicted class"
  }

  fileprivate var maskTitle: String? {
    guard implementation.requirement != .groups else { return nil }
    return mask.title + (maskFraction < 1 ? ", for \(NumberText.shortPercent(maskFraction)) of the images" : "")
  }

  fileprivate var weightTitle: String {
    (weightRange?.title ?? SettingColumn.Value.number(weight).description) + (scalesWeight ? ", scaled" : "")
  }
}
