/// The path of a setting or of a field within it, such as `mitigation.weight`. In a list of several mitigations, these
/// are numbered from 1: `mitigation2.weight`. The names of settings themselves contain no digits.
struct SettingPath {
  /// The name of the arm's setting, such as `mitigation`.
  let root: String

  /// The position in a list, from 0; also 0 if the path has no number. It is not checked against the list.
  let index: Int

  /// The path without the position, such as `mitigation.weight`.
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
