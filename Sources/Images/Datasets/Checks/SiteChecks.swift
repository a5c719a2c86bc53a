import DatasetSources

extension DatasetChecks {
  /// Warns of what the screening has found about the site. Unlike other columns, a site is never a sign of the disease.
  func checkSites() {
    guard let sites = summary.screening.columns.first(where: { $0.kind == .site }) else { return }
    if sites.isAssociated {
      let advice =
        summary.areFoldsSites ? "" : " To test each site by models that have not seen it, set `split: {folds: site}`."
      var warning = DatasetWarning(
        "The site is associated with the class. Models can learn the site instead.\(advice)",
        canOverturnConclusion: true, testSetBias: summary.areFoldsSites ? nil : "the site alone reveals the class")
      warning.column = sites.name
      warn(warning)
    }
    guard summary.areFoldsSites, let site = sites.imageCounts.firstIndex(where: { $0.contains(0) }),
      let missing = sites.imageCounts[site].firstIndex(of: 0)
    else { return }
    warn(
      isSerious: true,
      """
      The site \(sites.values[site]) has no images of \(summary.classes[missing]): its results say nothing about that \
      class.
      """
    )
  }
}
