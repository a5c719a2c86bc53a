import Conclusions

/// The report of a study that is still running. It has figures, but no verdict: testing after each round and stopping
/// at a significant result would find differences that do not exist.
extension StudyReport {
  /// - Parameter figures: the sections with the figures of each experiment.
  func interimDocument(overline: String, figures: [Section]) -> Document {
    let expanded = figures.map { Section(id: $0.id, title: $0.title, blocks: $0.blocks) }
    let methods = [designSection, analysis.exclusionSection]
    return Document(
      title: finding, overline: overline, subtitle: "The arms are compared when all trials are finished.",
      sections: [modelSection, settingsSection].compactMap(\.self) + expanded + methods)
  }
}
