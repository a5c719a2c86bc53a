import Documents
import Foundation

/// A path with placeholders, such as `{label}/{patient}_*.png`, as in Snakemake. Each captures the field of its name.
///
/// - `{name}` matches one or more characters within a path component, and `{name,REGEX}` a regular expression.
/// - A placeholder that occurs twice has the same value both times.
/// - Before a `*` in the same component, a placeholder is as short as possible: `{label}_*` ends it at the first `_`.
/// - `*` matches any characters within a component. It crosses `/` only if the path does not match otherwise.
/// - A final `.*` ignores the extension of an image file.
/// - `{{` and `}}` stand for braces.
package struct WildcardPattern: Codable, Sendable, Equatable {
  package enum Part: Equatable, Sendable {
    case literal(String)
    case field(String, constraint: String? = nil)
    /// The wildcard `*`, whose match is not captured.
    case anything

    package var name: String? { if case .field(let name, _) = self { name } else { nil } }
    var literalText: String? { if case .literal(let text) = self { text } else { nil } }

    /// Whether the constraint, if any, compiles both alone and in a group, so that it cannot escape as `a)|(b` would.
    fileprivate var hasValidConstraint: Bool {
      guard case .field(_, let constraint?) = self else { return true }
      return [constraint, "(\(constraint))"].allSatisfy { (try? NSRegularExpression(pattern: $0)) != nil }
    }
  }

  package struct SyntaxError: Error, CustomStringConvertible {
    package let description: String
  }

  let parts: [Part]

  /// Joins adjacent literals, and adjacent `*`.
  package init(parts: [Part]) {
    var joined: [Part] = []
    for part in parts {
      switch (joined.last, part) {
      case (_, .literal("")), (.anything?, .anything): break
      case (.literal(let first)?, .literal(let second)): joined[joined.count - 1] = .literal(first + second)
      default: joined.append(part)
      }
    }
    self.parts = joined
  }

  /// Creates a pattern that matches all files under the given directory components.
  init(folders: [Part]) {
    self.init(parts: folders.flatMap { [$0, .literal("/")] } + [.anything])
  }

  package init(_ text: String) throws(SyntaxError) {
    // This matches `{name}` and `{name,REGEX}`. The only braces in REGEX are quantifiers, such as `{2,3}`.
    let placeholder = /\{([A-Za-z_][A-Za-z0-9_]*)(?:,\s*((?:[^{}]|\{[0-9,]+\})+))?\}/
    var parts: [Part] = []
    var rest = text[...]
    while let character = rest.first {
      if rest.hasPrefix("{{") || rest.hasPrefix("}}") {
        parts.append(.literal(String(character)))
        rest = rest.dropFirst(2)
      } else if character == "{", let match = rest.prefixMatch(of: placeholder) {
        parts.append(.field(String(match.1), constraint: match.2.map(String.init)))
        rest = rest[match.range.upperBound...]
      } else if "{}".contains(character) {
        throw SyntaxError(description: "expected a field such as `{label}` at \(quoted(String(rest)))")
      } else {
        parts.append(character == "*" ? .anything : .literal(String(character)))
        rest = rest.dropFirst()
      }
    }
    self.init(parts: parts)
    guard parts.allSatisfy(\.hasValidConstraint), expression(wildcard: ".*") != nil else {
      throw SyntaxError(description: "a field has an invalid regular expression after its comma")
    }
  }

  package var text: String {
    parts.map { part in
      switch part {
      case .literal(let text): text.replacing("{", with: "{{").replacing("}", with: "}}")
      case .field(let name, let constraint): "{\(name)\(constraint.map { ",\($0)" } ?? "")}"
      case .anything: "*"
      }
    }.joined()
  }

  /// The names of the fields, in the order of their first occurrence.
  package var fields: [String] { parts.compactMap(\.name).uniqued() }

  /// The parts split at slashes: an array per folder, then one for the file name.
  package var components: [[Part]] {
    let characters = parts.flatMap { part in part.literalText?.map { Part.literal(String($0)) } ?? [part] }
    let components = characters.split(separator: .literal("/"), omittingEmptySubsequences: false)
    return components.map { WildcardPattern(parts: Array($0)).parts }
  }

  /// The pattern with `.*` in place of the extension of an image file.
  package var withAnyExtension: WildcardPattern {
    guard let text = parts.last?.literalText, ImageFileName(text).fileExtension != nil else { return self }
    return WildcardPattern(parts: parts.dropLast() + [.literal(ImageFileName(text).stem + "."), .anything])
  }

  /// The folders before the first wildcard, each with its slash.
  var leadingFolders: String {
    guard let text = parts.first?.literalText, let slash = text.lastIndex(of: "/") else { return "" }
    return String(text[...slash])
  }

  package var withoutLeadingFolders: WildcardPattern { replacingPrefix(leadingFolders, with: "") }

  /// Whether the name of some folder ends with a field that has no constraint.
  func hasFolder(endingWith field: String) -> Bool {
    components.dropLast().contains { $0.last == .field(field) }
  }

  /// Returns the pattern with another beginning. `prefix` must be a prefix of `leadingFolders`.
  func replacingPrefix(_ prefix: String, with newPrefix: String) -> WildcardPattern {
    guard let text = parts.first?.literalText else { return WildcardPattern(parts: [.literal(newPrefix)] + parts) }
    return WildcardPattern(parts: [.literal(newPrefix + text.dropFirst(prefix.count))] + parts.dropFirst())
  }

  package func renaming(_ field: String, to newName: String) -> WildcardPattern {
    WildcardPattern(
      parts: parts.map { part in
        guard case .field(field, let constraint) = part else { return part }
        return .field(newName, constraint: constraint)
      })
  }

  /// Returns the values of the fields in each path; `nil` for paths that do not match.
  package func values(in paths: [String]) -> [[String: String]?] {
    // `*` is first confined to one component. The parser has checked that the expressions compile.
    let wildcards = parts.contains(.anything) ? ["[^/]*", ".*"] : [".*"]
    let expressions = wildcards.compactMap(expression)
    let fields = fields
    let ignoresExtension = partsWithoutExtension != nil
    return paths.map { original in
      let path = Self.normalized(ignoresExtension ? Self.withoutExtension(original) : original)
      let text = NSString(string: path)
      let range = NSRange(location: 0, length: text.length)
      guard let match = expressions.lazy.compactMap({ $0.firstMatch(in: path, range: range) }).first else { return nil }
      let ranges = fields.indices.map { match.range(withName: "f\($0)") }
      return Dictionary(uniqueKeysWithValues: zip(fields, ranges.map(text.substring(with:))))
    }
  }

  /// Like `values(in:)`, but matches only the last components of each path, as many as the pattern has.
  package func values(atEndOf paths: [String]) -> [[String: String]?] {
    let count = components.count
    return values(in: paths.map { $0.split(separator: "/").suffix(count).joined(separator: "/") })
  }

  /// The parts before a final `.*`; `nil` if the pattern ends differently.
  private var partsWithoutExtension: [Part]? {
    guard let text = parts.dropLast().last?.literalText, text.last == ".", parts.last == .anything else { return nil }
    return parts.dropLast(2) + [.literal(String(text.dropLast()))]
  }

  /// Compiles the pattern, with `wildcard` as the expression for `*`. The group `f0` captures `fields[0]`, and so on.
  private func expression(wildcard: String) -> NSRegularExpression? {
    let parts = partsWithoutExtension ?? parts
    var captured: [String] = []
    let pieces = parts.indices.map { index -> String in
      switch parts[index] {
      case .literal(let text): return NSRegularExpression.escapedPattern(for: Self.normalized(text))
      case .anything: return wildcard
      case .field(let name, let constraint):
        if let earlier = captured.firstIndex(of: name) { return "\\k<f\(earlier)>" }
        captured.append(name)
        let restOfComponent = parts[index...].prefix { $0.literalText?.contains("/") != true }
        let unconstrained = restOfComponent.contains(.anything) ? "[^/]+?" : "[^/]+"
        return "(?<f\(captured.count - 1)>\(constraint ?? unconstrained))"
      }
    }
    return try? NSRegularExpression(pattern: "\\A\(pieces.joined())\\z")
  }

  /// Removes an image extension, even that of an unsupported format, so that such a file matches and is reported.
  private static func withoutExtension(_ path: String) -> String {
    let stem = String(ImageFileName(path).stem)
    guard stem == path, ImageFileName.unsupportedFormatMessage(path) != nil else { return stem }
    return NSString(string: path).deletingPathExtension
  }

  /// Returns the text in Unicode NFC, since macOS stores accents as separate characters.
  private static func normalized(_ text: String) -> String {
    text.utf8.allSatisfy { $0 < 128 } ? text : text.precomposedStringWithCanonicalMapping
  }

  package init(from decoder: any Decoder) throws {
    try self.init(String(from: decoder))
  }

  package func encode(to encoder: any Encoder) throws {
    try text.encode(to: encoder)
  }
}

extension [WildcardPattern] {
  /// A single pattern, or a list of several.
  package var yamlValue: YAMLValue { count == 1 ? .text(self[0].text) : .list(map { .text($0.text) }) }

  /// Returns the values of the first pattern that matches each path; `nil` for paths that match none.
  /// - Parameter atEnd: whether to match only the last components of each path.
  package func firstMatches(in paths: [String], atEnd: Bool = false) -> [[String: String]?] {
    var all = [[String: String]?](repeating: nil, count: paths.count)
    for pattern in self {
      let indices = all.indices.filter { all[$0] == nil }
      let rest = indices.map { paths[$0] }
      for (index, values) in zip(indices, atEnd ? pattern.values(atEndOf: rest) : pattern.values(in: rest)) {
        all[index] = values
      }
    }
    return all
  }
}
