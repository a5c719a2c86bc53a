import Conclusions
import DatasetSources
import Datasets
import Evaluation
import Foundation
import Images
import Mitigations
import Report
import Search
import Studies
import StudyTestKit
import Testing
import TrialResults

/// Findings of studies without planned comparisons, for all kinds of datasets.
@Suite struct ShortcutFindingTests {
  /// The accuracies of an arm.
  struct Models {
    var test = 0.98
    var robust: Double?
    var unreliability: Edit.Obstacle?
  }

  /// An experiment whose first arm has no mitigation.
  static func study(
    _ source: ImageSource, _ arms: [(name: String, models: Models)], validation: Double = 0.99, trials: Int = 10
  ) -> SyntheticStudy {
    let losses: [MitigationKind] = [.backgroundExchange, .energy, .contrastive, .l1, .dice, .paper]
    let experiment = Experiment(
      name: "photos", source: source, images: ImageCounts(training: 200, validation: 100, test: 100),
      trialsPerArm: trials, minValidationAccuracy: 0,
      arms: arms.enumerated().map { index, arm in
        var result = SyntheticStudy.arm(arm.name, guided: index > 0)
        if index > 0 { result.settings.mitigation?.type = losses[(index - 1) % losses.count] }
        return result
      })
    var study = SyntheticStudy(experiments: [])
    study.study = Study(name: "photos", seed: 1, experiments: [experiment])
    for trial in study.study.trials() {
      let models = arms.first { $0.name == trial.armName }?.models ?? Models()
      var result = SyntheticStudy.result(inside: 0.5 + 0.001 * Double(trial.replicate % 3))
      let noise = 0.0002 * Double(trial.replicate)
      result.test?[total: .testAccuracy] = models.test + noise
      result.epochs[0].setValidationAccuracy(validation)
      let measured = models.unreliability == nil ? models.robust.map { $0 + noise * (1 + models.test) } : nil
      result.test?.setRobustAccuracy(measured, obstacle: models.unreliability)
      study.records.append(
        TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "local-1", attempts: 1))
    }
    return study
  }

  /// A custom dataset with two classes and masks.
  static func photos(_ codes: String, _ segments: [Segment]) throws -> ImageSource {
    let format = ImageFormat(height: 96, width: 96, classes: ["benign", "malignant"], segments: segments)
    return try ImageSource(data: "{table: images.csv\(codes)}", format: format)
  }

  static func stamps() throws -> ImageSource {
    try photos(
      ", irrelevant: [1]",
      [Segment(value: 0, name: "background", region: .inside), Segment(value: 1, name: "1", region: .marker)])
  }

  @Test func `planted letter is compared with validation accuracy`() throws {
    let source = try Self.photos(", stamp: malignant", [Segment(value: 1, name: "1", region: .inside)])
    let study = Self.study(
      source, [("plain", Models(test: 0.41, robust: 0.05)), ("mitigated", Models(test: 0.81, robust: 0.8))])
    let report = study.report()
    let reliance = try #require(RegionTest(of: report.experiment.mainReference))
    #expect(
      abs(reliance.drop.before - 0.99) < 1e-9 && report.shortcuts.map(\.evidence) == [.region(reliance: reliance)])
    #expect(report.verdicts == [.better])
  }

  @Test func `best arm is recommended`() throws {
    let study = Self.study(
      try Self.stamps(),
      [
        ("plain", Models(robust: 0.3)), ("twin", Models(robust: 0.3)), ("mitigated", Models(robust: 0.77)),
        ("half", Models(robust: 0.4)), ("harmful", Models(robust: 0.1)),
      ])
    let report = study.report()
    #expect(report.verdicts == [.equivalent, .better, .better, .worse] && report.advisedArms == ["mitigated"])
    // These results have no value for each image, and the chosen arm still relies on the region.
    #expect(report.warningKinds == [.incomplete] && report.shortcuts.flatMap(\.arms) == ["plain", "mitigated"])
  }

  @Test func `incomplete masks leave the reliance undetermined`() throws {
    let unreliability = Edit.Obstacle.missedShortcut
    let models = Models(robust: 0.95, unreliability: unreliability)
    let study = Self.study(try Self.stamps(), [("plain", models), ("mitigated", models)])
    let report = study.report()
    #expect(report.differences[0].metric == .testAccuracy && report.verdicts == [.undecided(.unreliableMasks)])
    #expect(report.shortcuts.isEmpty && report.warningKinds.contains(.untested))
  }

  @Test func `class that models never find is a warning`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(test: 0.95, robust: 0.99))])
    for index in study.records.indices {
      study.records[index].result?.test?.trueClasses = (0..<100).map { $0 < 95 ? 0 : 1 }
      study.records[index].result?.test?.predictedClasses = Array(repeating: 0, count: 100)
    }
    let report = study.report()
    #expect(
      report.experiment.chosenArm.missedClasses.map(\.name) == ["malignant"] && report.warningKinds.contains(.harm))
  }

  @Test func `models that have learned little are tested for their reliance too`() throws {
    for robust in [0.62, 0.3] {
      var study = Self.study(try Self.stamps(), [("plain", Models(test: 0.6, robust: robust))])
      // With a range of learning rates, a single arm would be a search.
      study.study.experiments[0].arms[0].search.space = SearchSpace()
      #expect(study.report().shortcuts.isEmpty == (robust > 0.6))
    }
  }

  @Test func `a finding about masks does not cover other shortcuts`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.99))])
    let warning = DatasetWarning("Color alone predicts the class.", canOverturnConclusion: true)
    let report = StudyReport(
      of: study.study, records: study.records, datasets: [DatasetRecord(experiment: "photos", warnings: [warning])])
    #expect(report.findingKinds == [.result] && report.warningKinds == [.dataset])
  }

  /// All models are tested on the same masks.
  @Test func `problem with the masks counts if any model has it`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.97)), ("mitigated", Models(robust: 0.98))])
    #expect(study.report().differences[0].metric == .robustAccuracy)
    study.records[3].result?.test?.setRobustAccuracy(nil, obstacle: .fewMasks)
    let report = study.report()
    #expect(report.differences[0].metric == .testAccuracy && report.warningKinds.contains(.untested))
  }

  @Test func `reliance on background is told with its arm and an upper bound`() throws {
    let source = try Self.photos("", [Segment(value: 1, name: "1", region: .inside)])
    var study = Self.study(source, ["plain", "mitigated"].map { ($0, Models(unreliability: .uncheckedObjects)) })
    for index in study.records.indices {
      study.records[index].result?.test?.setRobustAccuracy(index < 10 ? 0.25 : 0.96, obstacle: .uncheckedObjects)
    }
    let report = study.report()
    #expect(report.shortcuts.map(\.arms) == [["plain"]] && report.warningKinds.contains(.untested))
    #expect(report.firstScreen.table.rows.dropFirst().map { $0[1] } == ["≤\u{A0}25.0\u{A0}%", "≤\u{A0}96.0\u{A0}%"])
  }

  @Test(arguments: [
    ("mitigated", 0.96, Verdict.undecided(.upperBound)), ("mitigated", 0.04, .worse), ("plain", 0.04, .better),
    ("plain", 0.96, .undecided(.upperBound)), ("plain", 0.5, .undecided(.upperBound)),
  ])
  func `upper bound gives a verdict only against its arm`(arm: String, bound: Double, verdict: Verdict) throws {
    var study = Self.study(try Self.stamps(), ["plain", "mitigated"].map { ($0, Models()) })
    for (index, record) in study.records.enumerated() {
      let isBound = record.trial.armName == arm
      study.records[index].result?.test?.setRobustAccuracy(
        isBound ? bound : 0.5, obstacle: isBound ? .uncheckedObjects : nil)
    }
    let report = study.report()
    #expect(report.verdicts == [verdict] && report.nextStep == .testExternally)
    #expect(report.experiment.arms.filter { $0.isUpperBound(Metric(.selectionScore)) }.map(\.name) == [arm])
  }

  @Test func `images without masks have no robust accuracy`() throws {
    let source = try Self.photos("", [])
    let study = Self.study(source, [("plain", Models(test: 0.8)), ("other", Models(test: 0.9))])
    #expect(study.study.plannedComparisons.map(\.metric).contains(.robustAccuracy) == false)
    #expect(study.report().advisedArms == ["other"])
    // Nothing is wrong with such images.
    #expect(!study.report().warningKinds.contains(.untested))
    #expect(try study.report().html().contains("No test for shortcuts in the images could run"))
    #expect(!study.study.plannedComparisons.map(\.metric).contains(.hirescamInside))
  }

  @Test func `planned metric that is undefined gives way to the accuracy`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models()), ("other", Models())])
    for metric in [Metric.robustAccuracy, .gradcamInside] {
      study.study.comparisons = [PlannedComparison(metric: metric, reference: "plain", arm: "other")]
      let report = study.report()
      #expect(report.comparisons.first { $0.metric == metric }?.verdict == .undecided(.noValues))
      #expect(report.differences[0].metric == .testAccuracy)
    }
  }

  /// Ten trials per arm are the default.
  @Test func `default comparisons have enough power`() throws {
    let arms = (0..<7).map { (name: "arm\($0)", models: Models(robust: 0.5)) }
    #expect(Self.study(.synthetic(.corner, shortcutStrength: nil), arms).study.statisticalPowerWarning == nil)
    // Patients are evidence too, and further trials would repeat folds.
    #expect(PatientStudy(.init(foldCount: 5, patientCount: 10)).study.statisticalPowerWarning == nil)
  }

  @Test func `finding about heatmaps follows that about the shortcut, which is then no warning`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("guided", Models(robust: 0.03))])
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "plain", arm: "guided")]
    let report = study.report()
    #expect(report.findingKinds == [.shortcut, .comparison] && report.differences[0].metric == .hirescamInside)
    #expect(!report.warningKinds.contains(.finding))
  }

  /// A missing measurement doesn't mean that there is no shortcut.
  @Test func `finding about accuracy has a warning if the shortcut was not tested`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models()), ("mitigated", Models())])
    #expect(
      study.report().warningKinds.contains(.untested))
    // The reference's shortcut is no warning for the better arm.
    let mitigated = Self.study(
      try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])
    #expect(!mitigated.report().warningKinds.contains(.untested))
  }

  @Test func `terminal has the further experiments before the first screen`() throws {
    let report = SyntheticStudy(trials: [6, 6]).report()
    #expect(
      report.conclusions.map(\.experiment) == ["size", "marker"] && report.summary[0].hasPrefix("Experiment marker: ")
    )
    report.checkFirstScreen()
  }

  @Test func `only serious problems of a dataset are warnings`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])
    let copies = "30 images have the same pixels as one in another part"
    let patients = "There is no column `patient`"
    let few = "Class b has 3 patients"
    let warnings = [copies, patients, few].map { DatasetWarning("\($0)", canOverturnConclusion: $0 == copies) }
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records,
      datasets: [DatasetRecord(experiment: "photos", warnings: warnings)],
      versions: SyntheticStudy.versions)
    #expect(report.warnings.filter { $0.kind == .dataset }.map(\.text) == [copies])
    let notes = try #require(report.html().components(separatedBy: "<h2>").first { $0.hasPrefix("Notes") })
    #expect(notes.contains("Class b has 3 patients") && !notes.contains(copies))
    let note = DataWarning(experiments: ["photos"], warning: warnings[2])
    #expect(study.study.lines(forNotes: [note], in: "photos.yaml") == [few])
    #expect(
      study.study.lines(forNotes: Array(repeating: note, count: 4), in: "my photos.yaml")
        == ["4 notes on the dataset are on the page that this writes: heatsweep check 'my photos.yaml'"])
  }

  @Test func `files that were left out are named before a run, and counted in the report`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])
    let files = try (0..<5).map { number in
      try UnusableFile("\(number).png", DatasetError("a/\(number).png", "the file is empty").caused(by: .damagedFile))
    }
    var record = DatasetRecord(experiment: "photos", warnings: [DatasetWarning("One"), DatasetWarning("Two")])
    record.unusableFiles = UnusableFiles(files, usableCount: 95)
    let summary = "Left out 5 of 100 images that cannot be used: 5 with a damaged or unreadable file"
    #expect(study.study.lines(forNotes: [record].warnings, in: nil).first?.hasPrefix("\(summary) (0.png") == true)
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, datasets: [record],
      versions: SyntheticStudy.versions)
    let page = try report.html()
    #expect(page.contains("\(summary).") && !page.contains(/\d\.png/))
  }

  @Test func `generated images with a misleading marker show the shortcut without exchanged regions`() throws {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: corner, arms: [{name: a}, {name: b, optimizer: sgd}]}]
      """
    let study = try StudyFile.parse(text: text, name: "s.yaml")
    let records = study.trials().map { trial in
      var result = SyntheticStudy.result(inside: 0.5)
      result.test?.setRobustAccuracy(nil)
      result.test?[total: .testAccuracy] = 1
      result.test?.setVariant(.swapped, accuracy: 0.25, flipRate: 0.75)
      return TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "w", attempts: 1)
    }
    let report = StudyReport(of: study, records: records)
    #expect(report.shortcuts.map(\.metric) == [Metric(.accuracyMarkerSwapped)] && report.nextStep == .addMitigation)
  }
}
