import Foundation

/// A non-empty prefix of each of some texts, which becomes a literal or a placeholder of a path pattern.
struct PathSegment {
  var values: [Substring]

  /// A regular expression, if the text after the segment does not delimit it.
  var constraint: String?
}

/// Decides where the first segment ends in some corresponding texts, such as the names of all files in a dataset.
///
/// A word is the text between separators, such as `cat01`. A token is a run of digits or of letters, such as `cat`, or
/// a single separator.
struct PathSegmenter {
  private static let separators = Set("_-. ()[]+,")

  private let texts: [Substring]
  private let firstTokens: [Substring]

  /// The first word of each text; empty if the text begins with a separator.
  private let firstWords: [Substring]

  /// The texts without their words: `__` and `_` for `pit_bull_7` and `pug_8`.
  private let separatorSequences: [Substring]

  /// - Parameter texts: at least one text, of which none is empty.
  init(_ texts: [Substring]) {
    self.texts = texts
    firstTokens = texts.map(Self.firstToken)
    firstWords = texts.map { $0.prefix { !Self.separators.contains($0) } }
    separatorSequences = texts.map { Substring($0.filter(Self.separators.contains)) }
  }

  /// The segment by the first rule that applies.
  var firstSegment: PathSegment {
    let rules = [
      constantToken, unalignedTexts, labelBeforeNumber, tokenBeforeConstantSuffix, alignedWord, multiWordLabel,
      labelBeforeMultiWordID,
    ]
    return rules.lazy.compactMap { rule in rule() }.first ?? PathSegment(values: leadingWords)
  }

  /// `img01` and `img02` give `img`. But `case07` stays whole, since another dataset may have `patient07`.
  private func constantToken() -> PathSegment? {
    guard Set(firstTokens).count == 1 else { return nil }
    return PathSegment(values: PathKeywords.patients.contains(firstTokens[0].lowercased()) ? firstWords : firstTokens)
  }

  /// `_a_1` and `b_2` stay whole, since their words do not correspond if a text begins with a separator.
  private func unalignedTexts() -> PathSegment? {
    firstWords.contains(where: \.isEmpty) ? PathSegment(values: texts) : nil
  }

  /// `cat01` and `dog01` give `cat` and `dog`.
  private func labelBeforeNumber() -> PathSegment? {
    let areNumbered = restsOfFirstWords.allSatisfy { !$0.isEmpty && $0.allSatisfy(\.isNumber) }
    guard areNumbered, firstTokens.joined().allSatisfy(\.isLetter), looksLikeLabels(firstTokens) else { return nil }
    return PathSegment(values: firstTokens, constraint: "[^0-9/]+")
  }

  /// `01mask` and `02mask` give `01` and `02`.
  private func tokenBeforeConstantSuffix() -> PathSegment? {
    let suffixes = Set(restsOfFirstWords)
    return suffixes.count == 1 && !suffixes.contains("") ? PathSegment(values: firstTokens) : nil
  }

  /// `a1_x` and `b2_y` give `a1` and `b2`, since all texts have the same separators.
  private func alignedWord() -> PathSegment? {
    Set(separatorSequences).count == 1 ? PathSegment(values: firstWords) : nil
  }

  /// `pit_bull_7` and `pug_8` give `pit_bull` and `pug`.
  private func multiWordLabel() -> PathSegment? {
    let labels = leadingWords
    return !labels.joined().contains(where: \.isNumber) && looksLikeLabels(labels) ? PathSegment(values: labels) : nil
  }

  /// `cat_1_7` and `dog_1_2_8` give `cat` and `dog`.
  private func labelBeforeMultiWordID() -> PathSegment? {
    guard let separator = separatorSequences[0].first,
      separatorSequences.allSatisfy({ $0.count > 1 && $0.first == separator }), looksLikeLabels(firstWords)
    else { return nil }
    // Users read the regular expression, so the two most common separators are not escaped needlessly.
    let escape = separator == "_" || separator == " " ? "" : #"\"#
    return PathSegment(values: firstWords, constraint: "[^/\(escape)\(separator)]+")
  }

  private var restsOfFirstWords: [Substring] { zip(firstWords, firstTokens).map { $0.dropFirst($1.count) } }

  /// The texts without as many trailing words as they have trailing separators in common: `pit_bull` and `pug` for
  /// `pit_bull_7` and `pug_8`. They stay whole if nothing would remain of one.
  private var leadingWords: [Substring] {
    let reversed = Set(separatorSequences).map { String($0.reversed()) }
    let commonCount = reversed.reduce(reversed[0]) { $0.commonPrefix(with: $1) }.count
    let prefixes = texts.map { text in
      let end = text.indices.filter { Self.separators.contains(text[$0]) }.suffix(commonCount).first
      return text[..<(end ?? text.endIndex)]
    }
    return prefixes.contains(where: \.isEmpty) ? texts : prefixes
  }

  private func looksLikeLabels(_ values: [Substring]) -> Bool {
    FieldValues(values: values.map(String.init)).canBeClassLabels()
  }

  /// Returns the names of folders whole, except for a suffix such as `_images` or `_masks` that all of them have.
  static func segment(ofFolders names: [Substring]) -> PathSegment {
    guard let index = names[0].lastIndex(where: separators.contains) else { return PathSegment(values: names) }
    let suffix = names[0][index...]
    let isRoleWord = PathWords.isRoleWord(suffix.dropFirst().lowercased())
    let isCommon = names.allSatisfy { $0.hasSuffix(suffix) && $0 != suffix }
    return PathSegment(values: isRoleWord && isCommon ? names.map { $0.dropLast(suffix.count) } : names)
  }

  /// Whether a token ends between two characters.
  static func isBoundary(_ first: Character, _ second: Character) -> Bool {
    separators.contains(first) || separators.contains(second) || first.isNumber != second.isNumber
  }

  private static func firstToken(of text: Substring) -> Substring {
    let innerPairs = zip(text, text.dropFirst()).prefix { !isBoundary($0, $1) }
    return text.prefix(innerPairs.count + 1)
  }
}
