import Documents

/// The field `max_time`: the time limits in seconds per trial and for the whole study, after which unfinished trials
/// are cancelled. A limit of `nil` means no limit.
package struct MaxTime: Codable, Sendable, Equatable {
  package var trial: Int?
  package var study: Int?

  private static let secondsPerUnit: [Substring: Double] = ["s": 1, "min": 60, "h": 3600, "d": 86_400]

  init(_ field: DocumentField) throws {
    if let text = field.node.text {
      let value = DocumentField.truncated(text)
      throw field.error("specify whether the limit is per trial or study: `{trial: \(value)}` or `{study: \(value)}`")
    }
    let fields = try field.fields(known: ["trial", "study"])
    trial = try fields["trial"].map(Self.seconds)
    study = try fields["study"].map(Self.seconds)
  }

  private static func seconds(_ field: DocumentField) throws -> Int {
    guard let match = field.node.text?.wholeMatch(of: /(\d{1,6}(?:\.\d+)?) ?([a-z]+)/), let value = Double(match.1),
      let unit = secondsPerUnit[match.2], value * unit >= 1
    else {
      throw field.error(
        expected: "a time of at least a second with its unit, such as `90 s`, `30 min`, `1.5 h` or `2 d`")
    }
    return Int((value * unit).rounded())
  }
}
