import Conclusions
import Files
import Models
import Statistics

/// The sentences that describe the findings of an `Audit`.
extension AuditReport {
  /// A sentence or two for each finding.
  var sentences: [String] { audit.findings.flatMap(sentences(about:)) }

  /// The recommended next step: a phrase that states its purpose, and the command to run.
  var nextStep: (purpose: String, command: String) {
    switch audit.findings[0] {
    case .inference(let finding):
      ("if the model was trained in that way, say so", "\(command) \(options(of: finding))")
    case .guessing:
      (
        "check the labels, and look at what the model sees",
        "heatsweep predict \(model.shellWord) IMAGES --heatmaps maps"
      )
    case .missedClasses:
      (
        "train with some images from this source, ten or more per class",
        "heatsweep run FOLDER --counterexamples IMAGES"
      )
    case .background: ("train on the model’s training images, with a mitigation", "heatsweep run FOLDER")
    case .accuracy: ("test on images from another source", "heatsweep test \(model.shellWord) FOLDER")
    }
  }

  /// Returns a class name for use in a sentence. A numeric name is written as `class = 1`, since a bare number would be
  /// unclear.
  func className(_ name: String) -> String {
    name.isNumeral ? name.written(withColumn: "class") : name
  }

  func className(at index: Int) -> String {
    className(audit.format.classes[index])
  }

  private func sentences(about finding: Audit.Finding) -> [String] {
    let surroundings = audit.region.surroundings
    switch finding {
    case .inference(let finding):
      let (assumed, better) = MetricUnit.fraction.texts(finding.assumedAccuracy, finding.accuracy)
      let claim = """
        The model probably needs \(options(of: finding)): it then gets \(better) of \(finding.imageCount) images \
        right, instead of \(assumed).
        """
      let doubt =
        finding.changes.contains(.classes) ? "If the assumed order is right, a shortcut misleads the model. " : ""
      return [claim, "\(doubt)All results below are under the assumption."]
    case .guessing(let accuracy, let chance):
      let degree = accuracy.interval?.upper ?? 1 < chance ? "worse" : "not clearly better"
      let (value, limit) = MetricUnit.fraction.texts(accuracy.value, chance)
      return ["The model is \(degree) than guessing: balanced accuracy is \(value), and chance is \(limit)."]
    case .missedClasses(let classes):
      return ["The model \(classes.clause(place: "in \(testSet.inQuotes)", className: className))."]
    case .background(let gap):
      let claim = gap.isLarge ? "relies" : gap.isUndecided ? "may rely" : "is not shown to rely"
      return [
        "The model \(claim) on the \(surroundings).",
        """
        It gets \(NumberText.percent(gap.before)) right if the \(surroundings) agrees with the class, and \
        \(NumberText.percent(gap.after)) if it points to another class (swap accuracy).
        """,
      ] + (audit.region.centerBox == nil ? [] : (gap.isLarge ? [BorderText.meaning] : []) + [BorderText.limit])
    case .accuracy(let estimate, let obstacle):
      let metric = audit.testedClassCount > 1 ? "balanced accuracy" : "which has a single class, accuracy"
      let interval = MetricUnit.fraction.text(estimate.interval).map { " (95\u{A0}% CI \($0))" } ?? ""
      let result = "On \(testSet.inQuotes), \(metric) is \(MetricUnit.fraction.text(estimate.value))\(interval)"
      guard let obstacle else { return ["\(result)."] }
      return ["\(result), but no test for shortcuts could run.", "\(obstacle.text.capitalizedStart)."]
    }
  }

  private func options(of finding: InferenceSettingsCheck.Finding) -> String {
    finding.changes.map { "--\($0.rawValue) \(finding.inference.optionValue(of: $0).shellWord)" }
      .joined(separator: " ")
  }
}
