import Demos
import Documents

/// A demo dataset: the value of the field `scenario`.
private enum Scenario: String, CaseIterable {
  /// Synthetic cardiac MRI images, whose class is the size of the heart. `tag` adds a small white square that
  /// correlates with the patient's sex or, if `shortcut_strength` is set, with the class.
  case size, tag

  /// Synthetic cardiac MRI images, whose class is the position of a white box in a corner, at an edge or by the heart.
  case corner, edge, near

  var dataset: SyntheticDataset {
    switch self {
    case .size: .size
    case .tag: .tag
    case .corner: .corner
    case .edge: .edge
    case .near: .near
    }
  }
}

extension ImageSource {
  /// Reads the fields `scenario` and `shortcut_strength`.
  init(scenarioIn fields: DocumentFields) throws {
    guard let field = fields["scenario"] else {
      throw fields.mapping.error("missing field `scenario`, or `data` for your own images")
    }
    let scenario = try field.choice(Scenario.self)
    let strength = try fields["shortcut_strength"]?.number(in: StudyLimits.fraction)
    if let field = fields["shortcut_strength"], scenario != .tag {
      throw field.error("does not apply to the scenario `\(scenario.rawValue)`; remove it")
    }
    self = .generated(.cardiac(CardiacImages(scenario.dataset, shortcutStrength: strength)))
  }
}
