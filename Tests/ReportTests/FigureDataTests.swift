import DatasetSources
import Datasets
import Foundation
import Images
import Mitigations
import Report
import Search
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// Figures, tables and their captions say what the results hold.
@Suite struct FigureDataTests {
  @Test func `figures of an earlier report are removed, and other files are kept`() throws {
    let (_, directory) = try PatientStudy(.init(skills: [1, 3], trials: 2, patientCount: 40)).write()
    defer { try? FileManager.default.removeItem(at: directory) }
    let folder = directory.appending(path: "figures")
    try #require(FileManager.default.fileExists(atPath: folder.appending(path: "scans-maps.svg").path))
    for name in ["mine.svg", "mine.csv"] {
      try Data("<svg/>".utf8).write(to: folder.appending(path: name))
    }
    try PatientStudy(.init(skills: [1], trials: 1, patientCount: 40)).report().write(to: directory)
    let names = Set(try FileManager.default.contentsOfDirectory(atPath: folder.path))
    #expect(names.isDisjoint(with: ["scans-maps.svg", "scans-maps.csv"]))
    #expect(names.isSuperset(of: ["mine.svg", "mine.csv", "scans-roc.svg", "scans-roc.csv"]))
  }

  @Test func `ROC curve is per image if a patient of one fold has two classes`() throws {
    var study = PatientStudy(
      .init(skills: [2], externalSkills: [[2]], foldCount: 3, trials: 3, patientCount: 36, slicesPerPatient: 2))
    study.records[0].result?.test?.trueClasses[0] = 1
    let titles = try study.report().html().matches(of: /<title>(\w+ternal test set[^<]*)/).map { String($0.1) }
    #expect(titles == ["External test set hospital0, per patient", "Internal test set"])
  }

  /// Returns the report of some arms of a study file, whose models all have the same results.
  private func report(arms: [String]) throws -> StudyReport {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: size}]
      trials_per_arm: 4
      arms: [\(arms.joined(separator: ", "))]
      """
    let study = try StudyFile.parse(text: text, name: "s.yaml")
    let result = SyntheticStudy.result(inside: 0.5)
    let records = study.trials().map {
      TrialRecord(trial: $0, state: .done, result: result, failure: nil, worker: "w", attempts: 1)
    }
    return StudyReport(
      study: study, studyText: "", records: records, versions: SyntheticStudy.versions)
  }

  private static let fixedAndSearchedWeight = [
    "{name: fixed, mitigation: {type: energy, weight: 3}}",
    "{name: search, mitigation: {type: energy, weight: {low: 0.01, high: 10}}}",
  ]

  @Test func `arm that samples its weight is not labeled with one weight`() throws {
    let html = try report(arms: Self.fixedAndSearchedWeight).html()
    #expect(Set(html.matches(of: /<title>energy loss \(weight ([\d.]+)\)/).map { String($0.1) }) == ["3"])
  }

  @Test func `winner of a search is not said to be unpaired because of its learning rate`() throws {
    let page = try report(arms: ["{name: fixed}", "{name: search, weight_decay: {low: 0.001, high: 0.1}}"]).pageText()
    #expect(page.contains("independent groups, because only the winner of a search is compared."))
  }

  @Test func `weight of 0 is not drawn on a logarithmic axis`() throws {
    let arm = "{name: search, sampler: sobol, mitigation: {type: energy, weight: {choice: [0, 1]}}}"
    let html = try report(arms: [arm]).html()
    #expect(html.contains(">mitigation weight</text>") && !html.contains("mitigation weight (log)"))
  }

  @Test func `linear probe is shown without a learning rate`() throws {
    let html = try PatientStudy(.init(skills: [2], trials: 3, patientCount: 20, isLinearProbe: true, failed: [0]))
      .report().html()
    #expect(!html.contains("scans-learning-rates"))
    #expect(html.contains(#"-00</th><td class="number">–</td><td>failed"#))
  }

  @Test func `threshold is not rounded to 1`() throws {
    var study = PatientStudy(.init(skills: [2], trials: 1, patientCount: 20))
    study.records[0].result?.test?.operatingPoint = OperatingPoint(threshold: 0.9962)
    #expect(try study.report().html().contains(">0.9962<"))
  }

  @Test func `worst group of pooled folds has no scatter`() throws {
    var study = PatientStudy(.init(skills: [1, 1, 1], foldCount: 3, trials: 3, patientCount: 60, hasMasks: false))
    for (fold, images) in study.datasets[0].folds.enumerated() {
      study.datasets[0].folds[fold].groups = images.files.map { _ in "all" }
    }
    let arm = study.report().experiment.arms[0]
    let metric = Metric(.worstGroupAccuracy)
    #expect(arm.mean(of: metric) != nil && !arm.hasSeveralValues(in: metric) && arm.hasSeveralValues(in: .testAccuracy))
  }

  @Test func `heatmap of an image without an irrelevant region has no fraction`() {
    let segments = [Segment(value: 0, name: "rest", region: .inside)]
    var example = ExampleMap(
      experiment: "e", arm: "a", trialID: "t", className: "a",
      format: ImageFormat(height: 1, width: 2, classes: ["a"], segments: segments), pixels: [], mask: [0, 1],
      map: [1, 3])
    #expect(example.fractionInside == 0.25)
    example.mask = [0, 0]
    #expect(example.fractionInside == nil)
  }

  @Test func `example without a mask is not said to lack a shortcut`() throws {
    let study = PatientStudy(.init(skills: [2], trials: 1, patientCount: 20, hasMasks: false))
    let format = study.study.experiments[0].source.format
    let zeros = [UInt8](repeating: 0, count: format.pixelsPerImage)
    let image = ExampleMap(
      experiment: "scans", arm: "", trialID: "", className: "benign", format: format, pixels: zeros, mask: zeros,
      map: [])
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, examples: ModelExamples(images: [image]),
      datasets: study.datasets, versions: SyntheticStudy.versions)
    #expect(try report.html().contains("mask_fraction,has_shortcut%0Abenign,,%0A"))
  }

  @Test func `marker of a ROC curve is the operating point of its models`() throws {
    let study = PatientStudy(.init(skills: [2], trials: 1))
    let result = try #require(study.records[0].result)
    let pairs = Array(zip(result.test?.trueClasses ?? [], result.test?.predictedClasses ?? []))
    let rates = [1, 0].map { name in NumberText.percent(Double(pairs.count { $0 == (name, name) }) / 150) }
    let html = try study.report().html()
    let figure = try #require(html.firstMatch(of: /(?s)<figure id="scans-roc">.*?<\/figure>/)).0
    let titles = figure.matches(of: /<title>(arm0: [^<]*)/).map { String($0.1) }
    #expect(titles == ["arm0: sensitivity \(rates[0]), specificity \(rates[1])"])
  }
}
