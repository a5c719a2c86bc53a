import Documents
import Mitigations
import Search
import Studies

/// A row in the report's table of arms: a setting, or a part of `mitigation`, in which arms can differ.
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
    setting.property == \TrainingSettings.mitigations ? mitigationRows : [SettingRow(setting)]
  }

  private init(_ setting: ArmSetting) {
    title = setting.title
    describesModel = Arm.modelFields.contains(setting.name)
    text = { $0.text(of: setting) }
    areEqual = { $0.hasSame(setting, as: $1) }
  }

  /// Creates a row for a part of `mitigation`, with a text for each mitigation to which it applies.
  /// - Parameter fields: the fields of a mitigation that make up this part.
  private init(_ title: String, fields: [String], text: @escaping @Sendable (MitigationSettings) -> String?) {
    self.init(title: title) { arm in
      let sampled = fields.compactMap { field in
        arm.distributionText(within: "mitigation.\(field)").map { "\(field) \($0)" }
      }
      return sampled.isEmpty ? arm.mitigationText(text) : sampled.joined(separator: ", ")
    }
    requiresMitigation = true
  }

  private init(title: String, text: @escaping @Sendable (Arm) -> String?) {
    self.title = title
    self.text = text
    areEqual = { text($0) == text($1) }
  }

  private static let mitigationRows: [SettingRow] = [
    SettingRow(title: "mitigation") { $0.mitigationText(ifNone: "none") { $0.type.formula?.text ?? $0.type.title } },
    SettingRow("attribution method", fields: ["method"]) { $0.optimizedMethod?.title },
    SettingRow("target layers", fields: ["target_layers"]) { $0.targetLayersTitle },
    SettingRow("target class", fields: ["target_class"]) { $0.targetClassTitle },
    SettingRow("replacement", fields: ["fill"]) { $0.fill?.title },
    SettingRow("ignores", fields: ["ignore"]) { $0.ignored?.names.joined(separator: ", ") },
    SettingRow("masks", fields: ["mask", "mask_fraction"]) { $0.maskTitle },
    // `delayEpochs` is the number of epochs before the loss is added; the report counts epochs from 1.
    SettingRow("mitigation starts in epoch", fields: ["delay_epochs"]) { "\($0.delayEpochs + 1)" },
    SettingRow("step size", fields: ["step_size"]) { $0.type.fields.contains(.stepSize) ? "\($0.stepSize)" : nil },
    SettingRow("mitigation weight", fields: ["weight"]) { $0.weightTitle },
  ]
}

extension Arm {
  /// The settings that `modelDescriptions` states in words.
  fileprivate static let modelFields = ["model", "weights", "preprocessing", "augmentation"]

  /// Whether the arm samples its network, initial weights, preprocessing or augmentation.
  var samplesModel: Bool { Self.modelFields.contains { distributionText(within: $0) != nil } }

  var samplesMitigation: Bool { alternatives.contains { $0.mitigations != alternatives[0].mitigations } }

  var mayHaveMitigation: Bool { alternatives.contains { !$0.mitigations.isEmpty } }

  /// Returns the `text` of each mitigation. Mitigations that are used together are joined by `+`, and the arm's
  /// alternative configurations by `or`. Returns `nil` if there is no text.
  /// - Parameter placeholder: the text for a configuration in which no mitigation has a text.
  fileprivate func mitigationText(ifNone placeholder: String? = nil, _ text: (MitigationSettings) -> String?) -> String?
  {
    let texts = alternatives.compactMap { settings -> String? in
      let texts = settings.mitigations.compactMap(text)
      return texts.isEmpty ? placeholder : texts.joined(separator: " + ")
    }
    return texts.isEmpty ? nil : texts.uniqued().joined(separator: " or ")
  }

  /// Returns the rows in which two arms differ, except for differences that follow from another one: the parts of a
  /// mitigation that only one arm has, and the preprocessing that belongs to other weights.
  func differences(from other: Arm) -> [SettingRow] {
    let ours = alternatives[0]
    var other = other
    if ours.weights != other.alternatives[0].weights {
      other.alternatives[0].inputNormalization = ours.inputNormalization
    }
    let hasOtherCount = ours.mitigations.count != other.alternatives[0].mitigations.count
    return SettingRow.all.filter { !$0.areEqual(self, other) && !(hasOtherCount && $0.requiresMitigation) }
  }

  /// Returns the value of the setting with this property as text; `nil` if it is switched off or does not apply.
  private func text(of property: PartialKeyPath<TrainingSettings>) -> String? {
    ArmSetting.all.first { $0.property as PartialKeyPath<TrainingSettings>? == property }.flatMap(text(of:))
  }

  /// Returns a setting's value or distribution as text. A setting that is not sampled can still have several values, if
  /// its default depends on a sampled setting.
  fileprivate func text(of setting: ArmSetting) -> String? {
    if let text = distributionText(within: setting.name) {
      return ([text] + fixedParts(of: setting)).joined(separator: ", ")
    }
    let texts = alternatives.filter { $0.uses(setting) }.map { $0.fixedText(of: setting, in: search) }.uniqued()
    return texts.count > 1 ? texts.map { $0 ?? "none" }.joined(separator: " or ") : texts.first ?? nil
  }

  /// Returns texts for the nested fields of a setting that have fixed values while others are sampled, such as "decay
  /// cosine".
  private func fixedParts(of setting: ArmSetting) -> [String] {
    let sampled = search.dimensions(within: setting.name).map(\.name)
    guard !sampled.contains(setting.name) else { return [] }
    return setting.columns.filter { !sampled.contains($0.field) }.compactMap { column in
      guard let value = column.value(alternatives[0], search), !value.isOff else { return nil }
      return "\(column.field.dropFirst(setting.name.count + 1)) \(value)"
    }
  }

  /// The attribution methods whose maps the losses change; `nil` if there are none.
  var optimizedMethodTitle: String? {
    mitigationText { $0.optimizedMethod?.title }
  }

  /// The network, its initial weights and its input as phrases.
  var modelDescriptions: [String] {
    let networks = alternatives.map { settings in
      settings.model.title + (settings.weights.map { " with weights \($0.title)" } ?? " with random initial weights")
    }
    let label = distributionText(within: "augmentation") == nil ? "" : "augmentation "
    let augmentation = text(of: \.augmentation).map { label + $0 }
    return [networks.uniqued().joined(separator: " or "), text(of: \.inputNormalization), augmentation]
      .compactMap(\.self)
  }
}

extension TrainingSettings {
  /// Returns the text for a setting that is not sampled. Settings without a special wording are shown as in study
  /// files.
  fileprivate func fixedText(of setting: ArmSetting, in search: ArmSearch) -> String? {
    switch setting.property as PartialKeyPath<Self>? {
    case \Self.targetLayers: return targetLayers.isEmpty ? nil : targetLayers.joined(separator: ", ")
    case \Self.inputNormalization: return preprocessingDescription
    case \Self.augmentation: return augmentation.changesImages ? augmentation.title : nil
    case \Self.classificationLoss: return classificationLoss.title
    case \Self.classWeights: return classWeights.title
    case \Self.trainableLayers: return trainableLayers.title
    case \Self.lastLayerInit: return lastLayerInit == .uniform ? "uniform" : "near zero"
    case \Self.globalPool:
      let parts = [
        globalPool == .average ? nil : "the class token", globalPool == .token ? nil : "the mean of the patches",
      ]
      return parts.compactMap(\.self).list("and")
    case \Self.batchNorm: return batchNorm == .frozen ? "frozen" : nil
    case \Self.optimizer: return optimizer.title
    case \Self.learningRate: return NumberText.setting(learningRate, isScientific: true)
    case \Self.learningRateMultipliers: return learningRateMultipliers.isEmpty ? nil : learningRateMultipliers.title
    case \Self.learningRateSchedule: return learningRateSchedule.title
    case \Self.patience: return patience?.counted("epoch")
    case \Self.patientInput: return patientInput == .logits ? nil : patientInput.rawValue
    case \Self.refit: return refit ? "yes" : "no"
    // The sampler is already named in the texts of the distributions.
    case nil where setting.name == "sampler": return nil
    default:
      let values = setting.columns.compactMap { $0.value(self, search) }.filter { !$0.isOff }
      return values.isEmpty ? nil : values.map(\.description).joined(separator: ", ")
    }
  }
}

extension SettingValue {
  fileprivate var isOff: Bool { self == .number(0) || self == .text("none") }
}

extension ClassWeights {
  var title: String? {
    switch self {
    case .equal: nil
    case .balanced: "balanced"
    case .values(let values): values.map { NumberText.setting($0) }.joined(separator: ", ")
    }
  }
}

extension MitigationSettings {
  fileprivate var targetLayersTitle: String? {
    guard type.usesActivationMaps else { return nil }
    return targetLayers.isEmpty ? "the arm’s heatmap layers" : targetLayers.joined(separator: ", ")
  }

  fileprivate var targetClassTitle: String? {
    guard type.usesActivationMaps else { return nil }
    if type.explainsContrast { return "contrast of all classes" }
    return targetClass == .trueClass ? "true class" : "predicted class"
  }

  fileprivate var maskTitle: String? {
    guard requirement != .groups, ignored == nil || mask != .inside else { return nil }
    return mask.title + (maskFraction < 1 ? ", for \(NumberText.shortPercent(maskFraction)) of the images" : "")
  }

  fileprivate var weightTitle: String {
    SettingValue.number(weight).description + (scalesWeight ? ", scaled" : "")
  }
}
