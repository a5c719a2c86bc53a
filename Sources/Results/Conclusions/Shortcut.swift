import Studies

/// A shortcut that is found in the models of an experiment. It is a study's most important finding.
package enum Shortcut: Codable, Sendable, Equatable {
  /// A column, and the arms that follow it, the strongest first. The gap is that of the first arm.
  case column(name: String, arms: [String], gap: Gap?)

  /// The background of the objects in photographs, on which the reference relies.
  case background(arm: String, gap: BackgroundGap)

  /// The region that the masks mark as irrelevant, on which the reference relies.
  case region(reliance: ShortcutReliance)

  /// Two groups of one class on which the accuracy differs.
  package struct Gap: Codable, Sendable, Equatable {
    package struct Group: Codable, Sendable, Equatable {
      package let value: String
      package let accuracy: Double
      package let imageCount: Int
    }

    package let className: String
    package let high: Group
    package let low: Group

    /// Whether `low` is the worst group of all classes.
    package let isWorst: Bool
  }

  /// Returns the shortcuts, beginning with the one that the chosen arm mitigates.
  static func all(in evidence: Evidence) -> [Shortcut] {
    let experiment = evidence.experiment
    var all = evidence.columns.filter(\.isFollowed).map { analysis in
      Shortcut.column(name: analysis.column.name, arms: analysis.followers.map(\.name), gap: Gap(in: analysis))
    }
    if let (arm, gap) = evidence.swapTests.first {
      if gap.finding == .relies { all.append(.background(arm: arm.name, gap: gap)) }
    } else if let reliance = ShortcutReliance(experiment.mainReference, in: experiment.source), reliance.isDetected {
      all.append(.region(reliance: reliance))
    }
    guard let deciding = evidence.decidingTest else { return all }
    return all.filter { $0.test == deciding } + all.filter { $0.test != deciding }
  }

  /// The test in which the shortcut misleads; `nil` for a region, which has several.
  package var test: ShortcutTest? {
    switch self {
    case .column(let name, _, _): .worstGroups(column: name)
    case .background: .swap
    case .region: nil
    }
  }
}

extension Shortcut.Gap {
  /// Takes the worst group of the first follower, unless that is mostly due to its class. Fails if no class has two
  /// large groups.
  fileprivate init?(in analysis: ColumnAnalysis) {
    let ranked = analysis.rankedCells(of: analysis.followers[0])
    let pairs = ranked.enumerated().compactMap { rank, low in
      ranked.last { $0.cell.classIndex == low.cell.classIndex && $0.accuracy > low.accuracy }
        .map { (isWorst: rank == 0, low: low, high: $0) }
    }
    let largest = pairs.map { $0.high.accuracy - $0.low.accuracy }.max() ?? 0
    guard let pair = pairs.first(where: { $0.high.accuracy - $0.low.accuracy >= largest / 2 }) else { return nil }
    let groups = [pair.high, pair.low].map { cell, accuracy in
      Group(value: analysis.column.values[cell.value], accuracy: accuracy, imageCount: cell.imageCount)
    }
    self.init(
      className: analysis.experiment.source.format.classes[pair.low.cell.classIndex], high: groups[0], low: groups[1],
      isWorst: pair.isWorst)
  }
}
