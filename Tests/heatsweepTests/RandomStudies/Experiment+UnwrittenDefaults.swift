import Images
import Networks
import Studies

extension Experiment {
  /// Returns the fields that an arm of the study file leaves out, with the defaults that it has got for them. A default
  /// that differs between the arm's grid points or choices cannot be written.
  func unwrittenDefaults(of fields: YAMLFields, inheriting study: YAMLFields) throws -> YAMLFields {
    let configurations = namedAlternatives.filter { $0.arm.baseName == fields["name"] }
    var defaults: YAMLFields = [:]
    for setting in ArmSetting.all where fields[setting.name] == nil && study[setting.name] == nil {
      let used = configurations.filter { $0.settings.uses(setting) }
      let texts = Set(try used.map { try $0.settings.defaultText(of: setting, in: $0.arm.search, for: source.format) })
      if texts.count == 1 { defaults[setting.name] = texts.first ?? nil }
    }
    return defaults
  }
}

extension TrainingSettings {
  /// Returns the value of a setting that has its default, as YAML; `nil` if there is no way to write it.
  fileprivate func defaultText(of setting: ArmSetting, in search: ArmSearch, for format: ImageFormat) throws -> String?
  {
    let values = setting.columns.map { $0.value(self, search)?.description.replacing("+", with: ", ") ?? "" }
    return switch setting.name {
    case "weights": "auto"
    case "target_layers": yamlList(try model.network(for: format).attributionLayers)
    case "preprocessing": "{mean: [\(values[0])], std: [\(values[1])]}"
    case "augmentation": "{rotation: 0}"
    case "lr_schedule": "{warmup_ratio: \(values[0]), decay: \(values[1])}"
    case "lr_multipliers", "start_from": nil
    case "patience": "none"
    default: values[0]
    }
  }
}
