import DatasetSources

extension DatasetChecks {
  /// Warns about patient names that occur at several sites. Such a name counts as one patient, since a patient can be
  /// referred from one site to another.
  func checkPatientsOfSites() {
    let named = samples.filter(\.patient.isStated)
    let sites = Dictionary(grouping: named, by: \.patient).mapValues {
      Set($0.compactMap { $0.site.flatMap(TextNormalization.normalizedValue) })
    }
    guard let first = named.first(where: { sites[$0.patient, default: []].count > 1 }) else { return }
    warn(
      isSerious: true, sites.values.count { $0.count > 1 }, "name of a patient occurs", "names of patients occur",
      DatasetMessage("at several sites", suchAs: quoted(first.patient.name ?? "")),
      details: """
        Images with the same patient name are treated as one person. If the sites number their own patients, put the \
        site before each name, in the table or in the paths.
        """)
  }

  /// Warns if the site is associated with the class, or if a site that is used as a fold lacks a class. Unlike other
  /// columns, the site can never be a true sign of the disease.
  func checkSites() {
    guard let sites = summary.screening.columns.first(where: { $0.kind == .site }) else { return }
    if sites.isAssociated {
      let advice =
        summary.areFoldsSites
        ? "" : " To test on each site with models that were trained on the other sites, set `split: {folds: site}`."
      var warning = DatasetWarning(
        "The site is associated with the class.", details: "Models can learn the site instead.\(advice)",
        canOverturnConclusion: true, testSetBias: summary.areFoldsSites ? nil : "the site is associated with the class")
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
