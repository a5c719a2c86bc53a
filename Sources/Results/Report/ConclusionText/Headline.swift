import Documents

/// The room for the first sentence of a display, which is two lines.
struct Headline {
  /// The number of characters in a line.
  private let width: Int

  /// The headline of a terminal. `status` writes a word before it.
  static let terminal = Headline(width: TerminalTable.width - 5)

  /// The title of a page on a laptop's screen.
  static let page = Headline(width: 68)

  /// Returns the sentences, of which the first is divided at its last colon if it does not fit.
  func fitting(_ sentences: [String]) -> [String] {
    guard let first = sentences.first, first.wrapped(toWidth: width).count > 2 else { return sentences }
    // The name of an experiment is no sentence.
    guard let colon = first.ranges(of: ": ").last, !first[..<colon.lowerBound].contains(/^Experiment “[^”]*”$/) else {
      return sentences
    }
    let parts = ["\(first[..<colon.lowerBound]).", String(first[colon.upperBound...]).capitalizedStart]
    return parts + sentences.dropFirst()
  }
}
