import Datasets
import Studies

/// The shortcut that is found in the models of an experiment. It is a study's most important finding.
enum Shortcut {
  /// The columns that models follow, the strongest first; at least one.
  case columns([ColumnAnalysis])

  /// The irrelevant region, on which the reference relies.
  case region(ShortcutReliance, name: String)

  /// Returns `nil` if no shortcut is found, or if the verdict is itself about it.
  /// - Parameter columns: those of the verdict's experiment.
  init?(_ verdict: Verdict, columns: [ColumnAnalysis]) {
    let source = verdict.experiment.source
    if columns.contains(where: \.isFollowed) {
      self = .columns(columns.filter(\.isFollowed))
      return
    }
    switch verdict.answer {
    case .unfinished, .reliance: return nil
    default:
      guard let reliance = ShortcutReliance(verdict.reference, in: source), reliance.isDetected else { return nil }
      self = .region(reliance, name: source.shortcut)
    }
  }

  /// The strongest column; `nil` for a region.
  var column: ColumnAnalysis? { if case .columns(let columns) = self { columns[0] } else { nil } }

  /// The finding without its figures.
  var shortSentence: String {
    switch self {
    case .region(let reliance, let name): "Models of \(reliance.arm.quotedName) rely on \(name)."
    case .columns(let columns): "\(Self.claim(about: columns))."
    }
  }

  var sentence: String {
    switch self {
    case .region(let reliance, let name):
      reliance.sentence(about: "Models of \(reliance.arm.quotedName)", shortcut: name)
    case .columns(let columns): "\(Self.claim(about: columns))\(columns[0].gap)."
    }
  }

  /// Returns the clause that names an arm and the columns that it follows.
  private static func claim(about columns: [ColumnAnalysis]) -> String {
    let arm = columns[0].follower
    let own = columns.filter { $0.effects.contains { $0.isFollowed && $0.arm.name == arm.name } }
    let others = own.count > 2 ? [(own.count - 2).counted("more column")] : []
    let names = (own.prefix(2).map(\.quotedName) + others).enumeration ?? ""
    return
      "Models of \(arm.quotedName) follow \(names), \(own.count == 1 ? "a possible shortcut" : "possible shortcuts")"
  }
}

extension ColumnAnalysis {
  /// The arm that follows the column most.
  fileprivate var follower: ArmAnalysis {
    effects.filter(\.isFollowed).max { abs($0.difference.estimate.value) < abs($1.difference.estimate.value) }?.arm
      ?? arms[0]
  }

  /// A clause after a colon about two groups of one class on which the follower's accuracy differs; empty if no class
  /// has two large groups. It is about the worst group, unless that is mostly due to its class.
  fileprivate var gap: String {
    let ranked = rankedCells(of: follower)
    let pairs = ranked.enumerated().compactMap { rank, low in
      ranked.last { $0.cell.classIndex == low.cell.classIndex && $0.accuracy > low.accuracy }
        .map { (isWorst: rank == 0, low: low, high: $0) }
    }
    let largest = pairs.map { $0.high.accuracy - $0.low.accuracy }.max() ?? 0
    guard let (isWorst, low, high) = pairs.first(where: { $0.high.accuracy - $0.low.accuracy >= largest / 2 }) else {
      return ""
    }
    let (best, worst) = MetricUnit.fraction.texts(high.accuracy, low.accuracy)
    return """
      : accuracy on \(experiment.source.className(at: low.cell.classIndex)) is \(best) with \
      \(valueName(at: high.cell.value)), but \(worst) with \(valueName(at: low.cell.value)) \
      (\(isWorst ? "the worst group, " : "")\(low.cell.imageCount.counted("image")))
      """
  }
}
