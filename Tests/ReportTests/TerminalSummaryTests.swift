import DatasetSources
import Datasets
import Foundation
import Report
import Studies
import Testing
import TrialResults

/// The screen with which a study ends, and the first screen of its page.
@Suite struct TerminalSummaryTests {
  /// The first arm follows the marks, the second does so less, and the third is adjusted for them.
  private static let shape = PatientStudy.Shape(
    skills: [2, 2, 2], foldCount: 5, patientCount: 320, hasMasks: false, markEffects: [4, 2, 0], hasAdjustedArm: true)

  /// Returns that study as one of birds: its classes and values are numbers, and its images have no patients.
  private static func birds() throws -> PatientStudy {
    var study = PatientStudy(shape)
    study.datasets[0].screening = ColumnScreening()
    study.addColumn("place", values: ["0", "1"], isGroup: true, value: PatientStudy.mark)
    for fold in study.datasets[0].folds.indices {
      study.datasets[0].folds[fold].patientNames = []
    }
    var dataset = try #require(study.study.experiments[0].source.customDataset)
    let text = "experiments: [{name: e, data: {table: birds.csv, columns: {label: y}}}]"
    let source = try StudyFile(text: "name: s\narms: [{name: a}]\n" + text, name: "s.yaml").unresolved.experiments[0]
      .source
    dataset.settings.source = try #require(source.customDataset).settings.source
    dataset.format.classes = ["0", "1"]
    study.study.experiments[0].source = .custom(dataset)
    for (index, trial) in study.study.trials().enumerated() {
      study.records[index].trial = trial
    }
    return study
  }

  private func text(ofPage report: StudyReport) throws -> String {
    try #require(ReportTests.Reader.read(report.html())).text.replacing("\u{A0}", with: " ")
  }

  @Test func `shortcut comes first, and one table has each arm's worst group`() throws {
    let report = PatientStudy(Self.shape).report()
    let paragraphs = report.summary(directory: "out").split(separator: "").map(Array.init)
    try #require(paragraphs.count == 3, "\(paragraphs)")
    #expect(paragraphs[0].joined(separator: " ").replacing(/\s+/, with: " ").hasPrefix(report.title))

    // The figures of the sentence and the table are those of the cells in summary.json.
    let json = try #require(try JSONSerialization.jsonObject(with: report.summaryJSON()) as? [String: Any])
    let cells = try #require((json["columns"] as? [[String: Any]])?.first?["cells"] as? [[String: Any]])
    let accuracies = cells.compactMap { $0["accuracy"] as? [String: Double] }
    let worst = ["arm0", "arm1", "arm2"].map { arm in accuracies.compactMap { $0[arm] }.min() ?? .nan }
    let sentence = /“Marks”, a possible shortcut: accuracy on (\w+) is \d+ % with Marks = \w+, but (\d+) % with/
    let match = try #require(report.title.firstMatch(of: sentence), "\(report.title)")
    #expect(
      report.title.hasPrefix("The arm “arm0” relies on ") && report.title.contains(" (the worst group, 40 images). "))
    #expect(Double(match.2) == (100 * worst[0]).rounded())
    #expect(paragraphs[1][1].hasSuffix("worst-group accuracy"))
    let shown = paragraphs[1].dropFirst(2).map { $0.split(separator: /\s{2,}/).map(String.init) }
    #expect(shown.map(\.first) == ["arm0", "arm1", "arm2"])
    #expect(shown.map(\.last) == worst.map { NumberText.percent($0).replacing("\u{A0}", with: " ") })
    #expect(paragraphs[2].last?.hasSuffix("heatsweep predict out IMAGES --arm arm0") == true)
  }

  @Test func `region that the reference relies on comes before the verdict`() throws {
    let findings = SyntheticStudy.evidence(trials: 6).report().findings.sentences
    try #require(findings.count == 2, "\(findings)")
    #expect(findings[0].contains(/^The arm “\w+” (partly )?relies on .*: accuracy falls/), "\(findings)")
    #expect(PatientStudy(.init(skills: [2], markEffects: [0])).report().findings.sentences.count == 1)
  }

  @Test func `generated images with a misleading marker show the shortcut without exchanged regions`() throws {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: corner, arms: [{name: a}, {name: b, optimizer: sgd}]}]
      """
    let study = try StudyFile(text: text, name: "s.yaml").unresolved
    let records = study.trials().map { trial in
      var result = SyntheticStudy.result(inside: 0.5)
      result.robustness = nil
      result.test?.accuracy = 1
      result.variantResults = VariantResults(outcomes: [.swapped: .init(accuracy: 0.25, flipRate: 0.75)])
      return TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "w", attempts: 1)
    }
    let report = StudyReport(
      study: study, studyText: "", records: records, images: [], examples: [], versions: SyntheticStudy.versions)
    #expect(report.title.hasPrefix("The arm “a” relies on the marker: accuracy falls from 100 % to 25 % "))
  }

  @Test func `shortcut of a further experiment comes first`() {
    var study = PatientStudy(.init(skills: [2], markEffects: [4]))
    var clean = study.study.experiments[0]
    clean.name = "clean"
    study.study.experiments.insert(clean, at: 0)
    study.records = zip(study.study.trials(), study.records + study.records).map { trial, record in
      TrialRecord(trial: trial, state: .done, result: record.result, failure: nil, worker: "w", attempts: 1)
    }
    study.datasets.append(DatasetRecord(experiment: "clean", folds: study.datasets[0].folds))
    let report = study.report()
    #expect(report.title.hasPrefix("Experiment “scans”: The arm “arm0” relies on “Marks”"), "\(report.title)")
    #expect(report.findings.sentences.last?.hasPrefix("Experiment “clean”: AUROC is ") == true, "\(report.title)")
  }

  @Test func `adjusted arm that makes the groups worse is not recommended`() {
    let report = PatientStudy(.init(skills: [3, 0], markEffects: [1.5, 0], hasAdjustedArm: true)).report()
    #expect(report.title.contains("relies on “Marks”") && report.conclusions[0].choice?.arm == "arm0")
  }

  @Test func `long names keep their ends`() {
    var study = PatientStudy(.init(skills: [2], markEffects: [4]))
    let values = ["front", "back"].map { String(repeating: "Camera with a long name, ", count: 4) + $0 }
    study.datasets[0].screening = ColumnScreening()
    study.addColumn("camera", values: values, value: PatientStudy.mark)
    let rows = study.report().summary().filter { $0.hasPrefix("benign") }
    #expect(rows.count == 2 && rows.allSatisfy { $0.count <= 100 && $0.hasSuffix("%") }, "\(rows)")
    #expect(rows.first?.contains(", front") == true && rows.last?.contains(", back") == true, "\(rows)")
  }

  @Test(arguments: [
    shape, .init(skills: [2]), .init(skills: [2], markEffects: [4]),
    .init(skills: [2], externalSkills: [[1], [1], [1], [1], [1]], foldCount: 5),
    .init(skills: [2, 2, 2], externalSkills: Array(repeating: [3, 0.3, 0.3], count: 8), foldCount: 5),
    .init(skills: (0..<14).map { 0.5 + 0.2 * Double($0) }, trials: 3),
    .init(skills: [1.5, 1.5, 3], externalSkills: [[1, 1, 0.4], [1, 0.2, 1]], foldCount: 5, failed: [1, 7]),
  ])
  func `ending fits 24 lines of 100 columns with the path of the report`(shape: PatientStudy.Shape) {
    let lines = PatientStudy(shape).report().summary(directory: "heatsweep-output-photographs")
    #expect(lines.count + 2 <= 24 && lines.allSatisfy { $0.count <= 100 }, "\(lines.joined(separator: "\n"))")
    #expect(!lines.contains { $0.contains(/Intervals cover|probability of|cannot know/) })
  }

  @Test func `first screen of the page has the colored groups, and names the worst`() throws {
    let html = try PatientStudy(Self.shape).report().html()
    let start = try #require(html.firstRange(of: #"<section id="groups""#)).upperBound
    let section = html[start..<(try #require(html[start...].firstRange(of: "</section>")).lowerBound)]
    // The rows are benign without and with marks, malignant without and with marks, and the worst groups.
    let shades = section.split(separator: "<tr>").compactMap { $0.firstMatch(of: /shade-(\d)/)?.1 }
    #expect(shades == ["0", "3", "3", "0", "3"])
    #expect(section.contains("worst-group accuracy") && section.contains("The worst group of “arm0” is "))
  }

  @Test func `birds have no patients, and numbers are written with their columns`() throws {
    let report = try Self.birds().report()
    let terminal = report.summary().joined(separator: "\n")
    let page = try text(ofPage: report)
    #expect(report.title.contains(/accuracy on y = [01] is \d+ % with place = [01], but \d+ % with place = [01]/))
    #expect(page.contains("Sensitivity (y = 1)") && page.contains("place = 1 changes how often models predict y = 1"))
    let medical = (terminal + page).matches(of: /(?i).{0,40}(patient|diagnos).{0,20}/).map(\.0)
    #expect(medical == [])
  }

  @Test func `marker of a ROC curve is the operating point of its models`() throws {
    let study = PatientStudy(.init(skills: [2], trials: 1))
    let result = try #require(study.records[0].result)
    let pairs = Array(zip(result.trueClasses, result.predictions))
    let rates = [1, 0].map { name in NumberText.percent(Double(pairs.count { $0 == (name, name) }) / 150) }
    let html = try study.report().html()
    let figure = try #require(html.firstMatch(of: /(?s)<figure id="scans-roc">.*?<\/figure>/)).0
    let titles = figure.matches(of: /<title>(arm0: [^<]*)/).map { String($0.1) }
    #expect(titles == ["arm0: sensitivity \(rates[0]), specificity \(rates[1])"])
  }
}
