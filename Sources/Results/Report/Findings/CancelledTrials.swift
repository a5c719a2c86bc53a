import Documents

extension StudyReport {
  /// Names the cancelled trials by their reasons; empty if there are none.
  var cancellationWarnings: [String] {
    // The table of exclusions has all.
    let maxListed = 20
    let cancelled = analysis.records.filter { $0.state == .cancelled }
    return cancelled.compactMap(\.exclusionReason).uniqued().map { reason in
      let ids = cancelled.filter { $0.exclusionReason == reason }.map(\.trial.id)
      let names = ids.prefix(maxListed) + (ids.count > maxListed ? ["…"] : [])
      return "\(ids.count.counted("trial")) without a result (\(reason)): \(names.joined(separator: ", ")). "
        + "Comparisons leave out the pairs that lack a model."
    }
  }
}
