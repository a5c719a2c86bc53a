import Images

extension Edit {
  /// Changes a property of whole images, such as their color, by as much as the classes differ in it.
  package static let properties = Edit(
    name: "properties",
    cues: { found in
      guard let record = found.properties else { return [] }
      return record.edits.map { edit in
        var step = Step("properties", cue: edit.property.rawValue)
        step.classes = edit.classes
        step.property = edit
        let measure = Cue.Measure(
          classes: edit.classes, difference: edit.difference, midpoint: edit.midpoint,
          values: record.folds.map { record.values(of: edit, at: $0.positions) })
        return Cue(
          name: edit.property.rawValue, kind: .property, measures: [measure],
          change: Cue.Change(steps: [step], action: "making images \(edit.comparatives.more), as in another class,"),
          canBeIgnored: true)
      }
    },
    versions: { step, pixels, format, random in
      step.property?.versions(of: pixels, format: format, using: &random) ?? (pixels, pixels)
    })
}
