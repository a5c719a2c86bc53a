import DatasetSources
import Datasets
import Demos
import Foundation
import Images
import Mitigations
import Report
import Search
import Studies
import StudyTestKit
import Testing
import TrialResults

/// ExecutiveSummary of studies without planned comparisons, for all kinds of datasets.
@Suite struct ShortcutFindingTests {
  /// The accuracies of an arm.
  struct Models {
    var test = 0.98
    var robust: Double?
    var unreliability: Robustness.Unreliability?
  }

  /// An experiment whose first arm has no mitigation.
  static func study(
    _ source: ImageSource, _ arms: [(name: String, models: Models)], validation: Double = 0.99, trials: Int = 10
  ) -> SyntheticStudy {
    let losses: [MitigationKind] = [.backgroundExchange, .energy, .mask, .l1, .dice, .paper]
    let experiment = Experiment(
      name: "photos", source: source, images: ImageCounts(training: 200, validation: 100, test: 100),
      trialsPerArm: trials, minValidationAccuracy: 0,
      arms: arms.enumerated().map { index, arm in
        var result = SyntheticStudy.arm(arm.name, guided: index > 0)
        if index > 0 { result.mitigation?.type = losses[(index - 1) % losses.count] }
        return result
      })
    var study = SyntheticStudy(experiments: [])
    study.study = Study(name: "photos", seed: 1, experiments: [experiment])
    for trial in study.study.trials() {
      let models = arms.first { $0.name == trial.arm.name }?.models ?? Models()
      var result = SyntheticStudy.result(inside: 0.5 + 0.001 * Double(trial.replicate % 3))
      let noise = 0.0002 * Double(trial.replicate)
      result.test?.accuracy = models.test + noise
      result.epochs[0].setValidationAccuracy(validation)
      let measured = models.robust.map { Robustness.MisledAccuracy.measured($0 + noise * (1 + models.test)) }
      result.robustness = Robustness(models.unreliability.map { .unreliable($0) } ?? measured ?? .undefined)
      study.records.append(
        TrialRecord(trial: trial, state: .done, result: result, failure: nil, worker: "local-1", attempts: 1))
    }
    return study
  }

  /// A custom dataset with two classes and masks.
  static func photos(_ codes: String, _ segments: [Segment]) throws -> ImageSource {
    let text = """
      name: photos
      seed: 1
      epochs: 1
      batch_size: 4
      trials_per_arm: 1
      learning_rate: 1e-3
      arms: [{name: plain}]
      experiments: [{name: photos, data: {table: images.csv\(codes)}}]
      """
    var source = try StudyFile.parse(text: text, name: "study.yaml").experiments[0].source
    guard case .custom(var files) = source else { return source }
    files.format = ImageFormat(height: 96, width: 96, classes: ["benign", "malignant"], segments: segments)
    source = .custom(files)
    return source
  }

  static func stamps() throws -> ImageSource {
    try photos(
      ", irrelevant: [1]",
      [Segment(value: 0, name: "background", region: .inside), Segment(value: 1, name: "1", region: .marker)])
  }

  /// Returns the sentence of the verdict.
  private func title(_ study: SyntheticStudy) -> String {
    (study.report().findings.sentences.last ?? "").replacing("\u{A0}", with: " ")
  }

  @Test func `decoy benchmark is compared with validation accuracy`() throws {
    let source = ImageSource.decoys(
      try DecoyImages(dataset: "fashion-mnist", hasDecoys: true, folder: nil, images: (200, 100, 100)))
    let study = Self.study(
      source, [("plain", Models(test: 0.41, robust: 0.05)), ("mitigated", Models(test: 0.81, robust: 0.8))])
    #expect(title(study) == "Use “mitigated”: it raises accuracy with a misleading shortcut from 5 % to 80 %.")
    #expect(try cells(study).contains(["99.0 %", "5.1 %", "relies on it"]))
  }

  /// The texts between the tags of the page.
  private func cells(_ study: SyntheticStudy) throws -> [String] {
    let page = try study.report().html().replacing("\u{A0}", with: " ")
    return page.components(separatedBy: "<").map { String($0.drop { $0 != ">" }.dropFirst()) }.filter { !$0.isEmpty }
  }

  private func caveats(_ study: SyntheticStudy) -> [String] {
    study.report().caveats.map { $0.replacing("\u{A0}", with: " ") }.filter { !$0.hasPrefix("The intervals leave out") }
  }

  @Test func `best arm is recommended`() throws {
    let study = Self.study(
      try Self.stamps(),
      [
        ("plain", Models(robust: 0.3)), ("twin", Models(robust: 0.3)), ("mitigated", Models(robust: 0.77)),
        ("half", Models(robust: 0.4)), ("harmful", Models(robust: 0.1)),
      ])
    #expect(
      title(study)
        == "Use “mitigated”: it raises accuracy with a misleading shortcut from 30 % to 77 %; "
        + "“harmful” is 20 points worse."
    )
    #expect(try study.report().mainVerdict().arms.map(\.outcome) == ["equivalent", "better", "better", "worse"])
    #expect(caveats(study).first?.hasPrefix("The arm “mitigated” partly relies on the marked artifact") == true)
    // These results have no value for each image.
    #expect(study.report().caveats.contains { $0.hasPrefix("The intervals leave out the uncertainty from the test") })
  }

  @Test func `incomplete masks leave the reliance undetermined`() throws {
    let unreliability = Robustness.Unreliability.missedShortcut
    let models = Models(robust: 0.95, unreliability: unreliability)
    let study = Self.study(try Self.stamps(), [("plain", models), ("mitigated", models)])
    #expect(title(study) == "Keep “plain”: “mitigated” is equivalent in test accuracy.")
    #expect(
      caveats(study) == ["Whether the arm “plain” relies on the marked artifact is unknown: \(unreliability.text)."])
  }

  @Test func `class that models never find is the headline`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(test: 0.95, robust: 0.99))])
    for index in study.records.indices {
      study.records[index].result?.trueClasses = (0..<100).map { $0 < 95 ? 0 : 1 }
      study.records[index].result?.predictions = Array(repeating: 0, count: 100)
    }
    let headline = study.report().findings.sentences.first?.replacing("\u{A0}", with: " ")
    #expect(headline == "The arm “plain” finds none of the 5 cases of “malignant” in the internal test set.")
  }

  @Test func `models that have learned little get no conclusion about reliance`() throws {
    for robust in [0.62, 0.3] {
      var study = Self.study(try Self.stamps(), [("plain", Models(test: 0.6, robust: robust))])
      // With a range of learning rates, a single arm would be a search.
      study.study.experiments[0].arms[0].searchSpace = SearchSpace()
      #expect(title(study) == "Test accuracy is 60.1 %.")
      #expect(caveats(study).first?.hasSuffix("is unknown: its accuracy is only 60 % (chance: 50 %).") == true)
    }
  }

  @Test func `a finding about masks does not cover other shortcuts`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.99))])
    let warning = DatasetWarning(
      "Color alone predicts the class.", canOverturnConclusion: true, testSetBias: "color alone reveals the class")
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, images: [], examples: [],
      datasets: [DatasetRecord(experiment: "photos", warnings: [warning])], versions: SyntheticStudy.versions)
    #expect(report.title.hasPrefix("The model shows no clear reliance on the marked artifact: accuracy is 98 %"))
    #expect(report.caveats == ["Accuracy on images from elsewhere may be far lower: color alone reveals the class."])
  }

  /// All models are tested on the same masks.
  @Test func `problem with the masks counts only if most models have it`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.97)), ("mitigated", Models(robust: 0.98))])
    let robustness = Robustness(.unreliable(.fewMasks))
    study.records[3].result?.robustness = robustness
    #expect(caveats(study).isEmpty)
    for index in study.records.indices {
      study.records[index].result?.robustness = robustness
    }
    #expect(
      caveats(study).first?.hasSuffix("is unknown: too few test images of a class have a mask that marks a region.")
        == true)
  }

  @Test func `reliance on background is told with its arm and an upper bound`() throws {
    let source = try Self.photos("", [Segment(value: 1, name: "1", region: .inside)])
    var study = Self.study(source, ["plain", "mitigated"].map { ($0, Models(unreliability: .uncheckedObjects)) })
    for index in study.records.indices {
      study.records[index].result?.robustness = Robustness(
        .atMost(index < 10 ? 0.25 : 0.96, because: .uncheckedObjects))
    }
    let cells = try cells(study)
    #expect(cells.contains(["98.1 %", "at most 25.0 %", "relies on it"]))
    #expect(cells.contains(["at most 96.0 %", "unknown"]))
    #expect(try study.report().html().contains("Unknown: fewer than 100 images of a class have a mask"))
  }

  @Test func `images without masks have no robust accuracy`() throws {
    let source = try Self.photos("", [])
    let study = Self.study(source, [("plain", Models(test: 0.8)), ("other", Models(test: 0.9))])
    #expect(study.study.plannedComparisons.map(\.metric).contains(.robustAccuracy) == false)
    #expect(title(study) == "Use “other”: it raises test accuracy from 80 % to 90 %.")
    // Nothing is wrong with such images.
    #expect(caveats(study).isEmpty)
    #expect(try study.report().html().contains("cannot be determined: no image has a mask. To find out, set"))
    #expect(!study.study.plannedComparisons.map(\.metric).contains(.hirescamInside))
  }

  @Test func `undefined metric is distinguished from missing models`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models()), ("other", Models())])
    study.study.comparisons = [PlannedComparison(metric: .robustAccuracy, reference: "plain", arm: "other")]
    #expect(title(study).hasSuffix("cannot be determined: these test images allow no test with a misleading shortcut."))
    study.study.comparisons = [PlannedComparison(metric: .gradcamInside, reference: "plain", arm: "other")]
    #expect(title(study) == "No verdict: Grad-CAM heatmap outside the marked artifact is undefined for “other”.")
  }

  /// Ten trials per arm are the default.
  @Test func `default comparisons have enough power`() throws {
    let arms = (0..<7).map { (name: "arm\($0)", models: Models(robust: 0.5)) }
    #expect(Self.study(.synthetic(.corner, shortcutStrength: nil), arms).study.statisticalPowerWarning == nil)
    // Patients are evidence too, and further trials would repeat folds.
    #expect(PatientStudy(.init(foldCount: 5, patientCount: 10)).study.statisticalPowerWarning == nil)
  }

  @Test func `finding about heatmaps follows that about the shortcut, which is then no caveat`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("guided", Models(robust: 0.03))])
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "plain", arm: "guided")]
    let shortcut =
      "The arm “plain” relies on the marked artifact: accuracy falls from 98 % to 2 % if it indicates a wrong class."
    #expect(study.report().title.hasPrefix(shortcut + " ") && caveats(study) == [])
  }

  /// A missing measurement doesn't mean that there is no shortcut.
  @Test func `finding about accuracy has a caveat if the shortcut was not tested`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models()), ("mitigated", Models())])
    #expect(
      caveats(study).first?.hasPrefix("Whether the arm “plain” relies on the marked artifact is unknown:") == true)
    // The reference's shortcut is no caveat for the better arm.
    let mitigated = Self.study(
      try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])
    #expect(caveats(mitigated) == [])
  }

  @Test func `terminal has the further experiments that fit, and counts the others`() throws {
    var study = SyntheticStudy.evidence(trials: 6)
    // The table of more arms would take the room of all further experiments.
    study.study.experiments[0].arms = Array(study.study.experiments[0].arms.prefix(3))
    let report = study.report()
    let lines = report.unwrappedSummary()
    let shown = ["marker", "weak", "strong", "weights"].count { name in
      lines.contains { $0.hasPrefix("Experiment “\(name)”: ") }
    }
    let counted = lines.joined().firstMatch(of: /The report has (\d) more experiment/).flatMap { Int($0.1) } ?? 0
    #expect(shown > 0 && shown + counted == 4 && report.summary().count <= 22, "\(lines)")
  }

  @Test func `terminal shows the table of the verdict`() throws {
    var study = Self.study(
      try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97)), ("lost", Models())])
    for index in study.records.indices where study.records[index].trial.arm.name == "lost" {
      study.records[index].state = .diverged
      study.records[index].result = nil
    }
    let rows = study.report().unwrappedSummary()[6...10].map { $0.split(separator: #/ {2,}/#).map(String.init) }
    #expect(rows[0] == ["Accuracy with a misleading shortcut on the internal test set (10 seeds):"])
    #expect(rows[1] == ["arm", "mean", "difference (95 % CI)", "verdict"])
    #expect(rows[2] == ["plain", "2.2 %", "reference"])
    #expect(rows[3] == ["mitigated", "97.2 %", "+95.0 points (same for all seeds)", "better"])
    #expect(rows[4] == ["lost", "–", "–", "undecided"])
    #expect(try study.report().html().contains("“lost” has no models to compare: 10 diverged."))
  }

  @Test func `accuracies are sorted by intervention`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])

    func columns() throws -> [String] {
      // Without the markup, a table's header is a list of words.
      let page = try study.report().html().replacing(/<[^>]*>/, with: "|").replacing(/\|+/, with: "|")
      return page.split(separator: "|").map(String.init)
    }

    #expect(try columns().contains(["arm", "unchanged", "misleading", "conclusion"]))
    for index in study.records.indices {
      study.records[index].result?.robustness?.accuracyRegionRemoved = 0.6
      study.records[index].result?.robustness?.accuracyRegionAdded = 0.5
    }
    #expect(try columns().contains(["arm", "unchanged", "misleading", "removed", "on all images"]))
  }

  @Test func `serious dataset warnings are caveats`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])
    let copies = "30 images have the same pixels as one in another part"
    let patients = "There is no column `patient`"
    let few = "Class b has 3 patients"
    let warnings = [copies, patients, few].map { DatasetWarning("\($0)", canOverturnConclusion: $0 == copies) }
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, images: [], examples: [],
      datasets: [DatasetRecord(experiment: "photos", warnings: warnings)],
      versions: SyntheticStudy.versions)
    #expect(report.caveats.suffix(1) == [copies])
    #expect(report.unwrappedSummary().contains("caveat: \(copies)"))
    let sections = try report.html().components(separatedBy: "<h2>")
    #expect(sections[1].hasPrefix("Caveats") && sections[1].contains(copies))
    let notes = try #require(sections.first { $0.hasPrefix("Dataset notes") })
    #expect(notes.contains("Class b has 3 patients") && !notes.contains(copies))
    #expect(
      study.study.lines(for: [DatasetRecord(experiment: "photos", warnings: warnings)].warnings, in: "my photos.yaml")
        == ["warning: \(copies)", "2 notes on the dataset; to list them, run: heatsweep check 'my photos.yaml'"])
    #expect(
      study.study.lines(for: [DataWarning(experiments: ["photos"], warning: warnings[2])], in: "photos.yaml") == [few])
  }

  @Test func `files that were left out are counted before a run, and all listed in the report`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("mitigated", Models(robust: 0.97))])
    let files = try (0..<5).map { number in
      try UnusableFile("\(number).png", DatasetError("a/\(number).png", "the file is empty").caused(by: .damagedFile))
    }
    var record = DatasetRecord(experiment: "photos", warnings: [DatasetWarning("One"), DatasetWarning("Two")])
    record.unusableFiles = UnusableFiles(files, usableCount: 95)
    let summary = "Left out 5 of 100 images that cannot be used: 5 with a damaged or unreadable file"
    #expect(study.study.lines(for: [record].warnings, in: nil).first?.hasPrefix(summary) == true)
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, images: [], examples: [], datasets: [record],
      versions: SyntheticStudy.versions)
    let page = try report.html()
    #expect(page.contains(summary) && !page.contains("4.png"))
    #expect(report.names.resolvingReferences(in: page).contains("a/4.png: the file is empty"))
  }
}
