/// A loss that only heatsweep 3.0 can train. Its stored trials keep its name, and their models need none of its code.
struct RemovedLoss: Mitigation {
  static let kinds = [
    kind("hint", title: "HINT loss"), kind("mask", title: "mask loss"),
    kind("right_reasons_map", title: "right-reasons heatmap loss"), kind("cdep", title: "CDEP loss", usesMaps: false),
  ]

  private static func kind(_ name: String, title: String, usesMaps: Bool = true) -> MitigationKind {
    MitigationKind(
      name: name, title: title, definition: "a loss of heatsweep 3.0",
      fields: MitigationField.forLoss(usingMaps: usesMaps, ofContrast: false), requirement: .masks,
      input: usesMaps ? .targetLayers : .allLayers
    ) { _ in RemovedLoss() }
  }

  func conflict(with arm: ArmContext) -> String? {
    "its loss can only be trained by heatsweep 3.0; write it as a formula"
  }
}
