import Documents

/// The fields of a study file as they are written, for messages about edits.
package struct WrittenStudy {
  private let root: YAMLNode?

  package init(text: String) {
    root = try? DocumentField(document: text, file: "", expected: "a study").nestingSettingPaths().node
  }

  /// Returns the edits of a field since an earlier version of the file, down to its nested fields, such as
  /// `evaluation.metric (not set, now auroc)`.
  package func edits(of violation: StudyGrowth.Violation, since old: WrittenStudy) -> [String] {
    let field = violation.field
    return Self.edits(
      of: field, from: old.value(field, of: violation.owner.old), to: value(field, of: violation.owner.new))
  }

  /// Returns the value of a field such as `data.size` that an arm sets or inherits; `nil` if it is not set.
  private func value(_ field: String, of owner: ArmID) -> YAMLNode? {
    let experiment = root?[entry: "experiments"]?.item(named: owner.experiment)
    let arm = (experiment?[entry: "arms"] ?? root?[entry: "arms"])?.item(named: owner.arm)
    let path = field.split(separator: ".").map(String.init)
    return [arm, experiment, root].compactMap { scope in path.reduce(scope) { $0?[entry: $1] } }.first
  }

  private static func edits(of field: String, from old: YAMLNode?, to new: YAMLNode?) -> [String] {
    guard old?.flowText != new?.flowText else { return [] }
    let values = [old, new].compactMap(\.self)
    guard values.allSatisfy({ $0.fields != nil }) else {
      return ["\(field) (\(old?.flowText ?? "not set"), now \(new?.flowText ?? "not set"))"]
    }
    return values.flatMap { $0.fields ?? [] }.map(\.name.valueText).uniqued().flatMap { name in
      edits(of: "\(field).\(name)", from: old?[entry: name], to: new?[entry: name])
    }
  }
}

extension YAMLNode {
  /// Returns the list item whose field `name` is the longest prefix of the argument. Prefixes are matched because a
  /// grid search appends its values to the names of arms, and a label is appended to the name of its experiment.
  fileprivate func item(named name: String) -> YAMLNode? {
    let items = (list ?? []).map { (name: $0[entry: "name"]?.text ?? "", node: $0) }
    return items.filter { name.hasPrefix($0.name) }.max { $0.name.count < $1.name.count }?.node
  }
}
