/// The path of a setting or of a nested field, such as `mitigation.weight`. If an arm has several mitigations, their
/// paths are numbered from 1, as in `mitigation2.weight`. The names of settings themselves contain no digits.
struct SettingPath {
  /// The name of the arm's setting, such as `mitigation`.
  let root: String

  /// The zero-based list index, such as 1 for `mitigation2.weight`; 0 if the path has no number. The index may be out
  /// of bounds for an arm's list.
  let index: Int

  /// The path without its list index: `mitigation.weight` for `mitigation2.weight`.
  let withoutIndex: String

  /// The last component, such as `weight`.
  let fieldName: String

  init(_ path: String) {
    fieldName = String(path.split(separator: ".").last ?? "")
    let rest = path.drop { $0 != "." && !$0.isNumber }
    root = String(path[..<rest.startIndex])
    index = Int(rest.prefix(while: \.isNumber)).map { $0 - 1 } ?? 0
    withoutIndex = root + rest.drop(while: \.isNumber)
  }
}
