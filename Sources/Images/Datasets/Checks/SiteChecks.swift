import DatasetSources
import Documents

extension DatasetChecks {
  /// Warns of names that occur at several sites. Each counts as one patient, since a patient can be referred.
  func checkPatientsOfSites() {
    let named = samples.filter { if case .named = $0.patient { true } else { false } }
    let sites = Dictionary(grouping: named, by: \.patient).mapValues {
      Set($0.compactMap { $0.site.flatMap(TextNormalization.normalizedValue) })
    }
    guard let first = named.first(where: { sites[$0.patient, default: []].count > 1 }) else { return }
    warn(
      isSerious: true, sites.values.count { $0.count > 1 }, "name of a patient occurs", "names of patients occur",
      "at several sites, such as \(names: quoted(first.patient.name ?? "")).",
      details: """
        Each name is taken for one person. If the sites number their own patients, put the site before each name, \
        in the table or in the paths.
        """)
  }

  /// Warns of what the screening has found about the site. Unlike other columns, a site is never a sign of the disease.
  func checkSites() {
    guard let sites = summary.screening.columns.first(where: { $0.kind == .site }) else { return }
    if sites.isAssociated {
      let advice =
        summary.areFoldsSites ? "" : " To test each site by models that have not seen it, set `split: {folds: site}`."
      var warning = DatasetWarning(
        "The site is associated with the class.", details: "Models can learn the site instead.\(advice)",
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
