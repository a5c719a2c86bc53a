import Datasets
import Foundation
import Images
import Mitigations
import Report
import Studies
import StudyTestKit
import Testing

/// Findings of studies without planned comparisons, for all kinds of datasets.
@Suite struct ShortcutFindingTests {
  /// Median accuracies of an arm.
  struct Models {
    var test = 0.98
    var robust: Double?
    var doubt: Robustness.Doubt?
  }

  /// An experiment whose first arm has no mitigation.
  static func study(
    _ source: ImageSource, _ arms: [(name: String, models: Models)], validation: Double = 0.99, trials: Int = 10
  ) -> SyntheticStudy {
    let losses: [MitigationKind] = [.backgroundExchange, .energy, .mask, .l1, .dice, .paper]
    let experiment = Experiment(
      name: "photos", source: source, images: ImageCounts(training: 200, validation: 100, test: 100), model: .compact,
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
      result.epochs[0].validationAccuracy = validation
      result.robustness = Robustness(
        robustAccuracy: models.doubt == nil ? models.robust.map { $0 + noise * (1 + models.test) } : nil,
        doubt: models.doubt
      )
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
      learning_rate: {sampler: grid, values: [1e-3]}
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

  private func title(_ study: SyntheticStudy) -> String {
    study.report().finding.replacingOccurrences(of: "\u{A0}", with: " ")
  }

  @Test func `decoy benchmark is compared with validation accuracy`() throws {
    let source = ImageSource.decoys(
      try DecoyImages(dataset: "fashion-mnist", hasDecoys: true, folder: nil, images: (200, 100, 100)))
    let study = Self.study(
      source, [("plain", Models(test: 0.41, robust: 0.05)), ("cured", Models(test: 0.81, robust: 0.8))])
    #expect(
      title(study)
        == """
        Models rely on the patch: accuracy drops from 99 % on validation images to 5 % on test images, where the patch \
        indicates a wrong class. Training with background exchange raises accuracy in that case to 80 %. Test accuracy \
        rises from 41 % to 81 %.
        """
    )
  }

  /// Five of 14 models improve, which is significant only without the correction for multiple comparisons.
  @Test func `unchanged median is not called a change`() {
    var study = Self.study(
      .synthetic(.corner, shortcutStrength: nil), [("plain", Models(robust: 0)), ("guided", Models(robust: 0))],
      trials: 14)
    for index in study.records.indices {
      study.records[index].result?.robustness?.robustAccuracy = index < 23 ? 0 : 0.25
    }
    #expect(title(study).hasSuffix("makes no significant difference (0 %)."), "\(title(study))")
  }

  @Test func `synthetic markers are a shortcut`() {
    let study = Self.study(
      .synthetic(.corner, shortcutStrength: nil), [("plain", Models(robust: 0.02)), ("cured", Models(robust: 0.97))])
    #expect(
      title(study)
        == """
        Models rely on the marker: test accuracy drops from 98 % to 2 % if the marker indicates a wrong class. \
        Training with background exchange raises accuracy in that case to 97 %. Test accuracy changes by less than 1 point.
        """
    )
  }

  @Test func `best arm comes first`() throws {
    let study = Self.study(
      try Self.stamps(),
      [
        ("plain", Models(robust: 0.02)), ("twin", Models(robust: 0.02)), ("cured", Models(robust: 0.77)),
        ("half", Models(robust: 0.4)),
      ])
    let title = title(study)
    #expect(title.hasPrefix("Models rely on the marked artifact: test accuracy drops from 98 % to 2 % if"))
    #expect(
      title.contains("Training with the energy loss raises accuracy in that case to 77 %, with the mask loss to 40 %."))
    #expect(title.contains("Training with background exchange makes no significant difference (2 %)."))
    #expect(try study.report().html().contains("Energy loss: +75.0\u{A0}points"))
  }

  @Test func `incomplete masks leave the reliance undetermined`() throws {
    let doubt = Robustness.Doubt.missedShortcut
    let models = Models(robust: 0.95, doubt: doubt)
    let study = Self.study(try Self.stamps(), [("plain", models), ("cured", models)])
    #expect(
      title(study)
        == """
        Whether models rely on the marked artifact cannot be determined: \(doubt.text). Test accuracy (98 %) does not \
        reveal it.
        """
    )
    #expect(try !study.report().html().contains("There are no models trained"))
    // A problem with one arm doesn't affect the other.
    let half = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("cured", models)])
    #expect(title(half).hasPrefix("Models rely on the marked artifact:"))
    #expect(
      title(half).hasSuffix(
        "Whether training with background exchange changes this cannot be determined: \(doubt.text)."))
  }

  @Test func `classes that models neglect come first`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(test: 0.95, robust: 0.99))])
    for index in study.records.indices {
      study.records[index].result?.testByClass = [
        "benign": Evaluation(imageCount: 95, accuracy: 1, loss: 0.1, mapMetrics: [:]),
        "malignant": Evaluation(imageCount: 5, accuracy: 0, loss: 2, mapMetrics: [:]),
      ]
    }
    #expect(title(study).hasPrefix("Models recognize no image of malignant."), "\(title(study))")
  }

  @Test func `missing reliance of models that have learned little means nothing`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(test: 0.6, robust: 0.62))])
    #expect(title(study).contains("cannot be determined: they have learned too little"), "\(title(study))")
  }

  @Test func `a finding about masks does not cover other shortcuts`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.99))])
    let warning = DatasetWarning(
      "Color alone predicts the class.", canOverturnConclusion: true, doubt: "color alone reveals the class")
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, images: [], examples: [],
      datasets: [DatasetRecord(experiment: "photos", warnings: [warning])], versions: SyntheticStudy.versions,
      resamples: 100)
    #expect(
      report.finding.hasPrefix(
        """
        Accuracy on new images cannot be determined: color alone reveals the class. The following covers only the \
        marked artifact. Models trained with cross-entropy show no reliance on
        """))
  }

  @Test func `models that guess leave the reliance undetermined`() throws {
    let study = Self.study(
      try Self.stamps(), [("plain", Models(test: 0.5, robust: 0.5)), ("cured", Models(test: 0.5, robust: 0.5))])
    #expect(
      title(study).hasPrefix("Whether models rely on the marked artifact cannot be determined: test accuracy is 50."))
    #expect(title(study).contains("%, as if they guessed."))
  }

  /// All models are tested on the same masks.
  @Test func `problem with the masks counts only if most models have it`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.97)), ("cured", Models(robust: 0.98))])
    let robustness = Robustness(robustAccuracy: nil, doubt: .fewMasks)
    study.records[3].result?.robustness = robustness
    #expect(!title(study).contains("cannot be determined"), "\(title(study))")
    for index in study.records.indices {
      study.records[index].result?.robustness = robustness
    }
    #expect(
      title(study).hasPrefix("Whether models rely on the marked artifact cannot be determined: too few test images"))
  }

  @Test func `reliance on surroundings is told without an accuracy that may be wrong`() throws {
    let source = try Self.photos("", [Segment(value: 1, name: "1", region: .inside)])
    let doubts: [Robustness.Doubt] = [.decisiveSurroundings, .relatedObjects]
    let study = Self.study(source, zip(["plain", "cured"], doubts).map { ($0, Models(doubt: $1)) })
    #expect(
      title(study)
        == "Models rely on the background: they misclassify many images in which it indicates a wrong class. "
        + "Accuracy on images from elsewhere cannot be determined: \(doubts[0].text).")
  }

  @Test func `ineffective arm makes no significant difference`() throws {
    let source = try Self.photos("", [Segment(value: 1, name: "1", region: .inside)])
    let study = Self.study(source, [("plain", Models(robust: 0.3)), ("guided", Models(robust: 0.3))])
    #expect(
      title(study)
        == "Models rely on the background: test accuracy drops from 98 % to 30 % if the background indicates a wrong "
        + "class. Training with background exchange makes no significant difference (30 %).")
  }

  @Test func `images without masks have no robust accuracy`() throws {
    let source = try Self.photos("", [])
    let study = Self.study(source, [("plain", Models(test: 0.8)), ("other", Models(test: 0.9))])
    #expect(study.study.plannedComparisons.map(\.metric).contains(.robustAccuracy) == false)
    #expect(title(study).contains("test accuracy is 90 %, up from 80 %."))
    // Nothing is wrong with such images.
    #expect(study.report().caveats.isEmpty)
    #expect(try study.report().html().contains("cannot be determined: no image has a mask. To find out, set"))
    #expect(!study.study.plannedComparisons.map(\.metric).contains(.hirescamInside))
  }

  @Test func `undefined metric is distinguished from missing models`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models()), ("other", Models())])
    study.study.comparisons = [PlannedComparison(metric: .robustAccuracy, reference: "plain", arm: "other")]
    #expect(
      title(study)
        == """
        Whether models rely on the marked artifact cannot be determined: these test images allow no test with a \
        misleading shortcut. Test accuracy (98 %) does not reveal it.
        """)
    study.study.comparisons = [PlannedComparison(metric: .gradcamInside, reference: "plain", arm: "other")]
    #expect(
      title(study)
        == "Grad-CAM heatmap outside the marked artifact is undefined for models trained with background exchange.")
  }

  @Test func `underpowered study states the accuracies`() throws {
    let study = Self.study(
      try Self.stamps(), [("plain", Models(robust: 0.02)), ("cured", Models(robust: 0.97))], trials: 3)
    #expect(
      title(study).hasSuffix(
        " Training with background exchange gives 97 % (in all 3 pairs). 3 matched pairs are too few to reach significance."
      ))
  }

  /// Ten trials per arm are the default.
  @Test func `default comparisons have enough power`() throws {
    let arms = (0..<7).map { (name: "arm\($0)", models: Models(robust: 0.5)) }
    #expect(Self.study(try Self.stamps(), arms).study.powerWarning == nil)
  }

  @Test func `finding about heatmaps has a caveat about the shortcut`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("guided", Models(robust: 0.03))])
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "plain", arm: "guided")]
    let caveats = study.report().caveats.map { $0.replacingOccurrences(of: "\u{A0}", with: " ") }
    #expect(
      caveats == [
        "Models trained with background exchange rely on the marked artifact: test accuracy drops from 98 % to 3 % if the "
          + "marked artifact indicates a wrong class."
      ])
  }

  /// A missing measurement doesn't mean that there is no shortcut.
  @Test func `finding about accuracy has a caveat if the shortcut was not tested`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models()), ("cured", Models())])
    #expect(title(study).hasPrefix("Whether models rely on the marked artifact cannot be determined:"))
    #expect(study.report().caveats == [])
    #expect(
      try study.report().html().contains(
        "Accuracy with a misleading shortcut cannot be determined: these test images allow no test"))
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "plain", arm: "cured")]
    let caveat = try #require(study.report().caveats.first)
    #expect(
      caveat.hasPrefix(
        "Whether models trained with background exchange rely on the marked artifact cannot be determined:"))
    // The reference's shortcut is no caveat for the better arm.
    var cured = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("cured", Models(robust: 0.97))])
    cured.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "plain", arm: "cured")]
    for index in cured.records.indices.suffix(10) {
      cured.records[index].result?.test?.accuracy = 0.995
    }
    #expect(cured.report().caveats == [])
  }

  @Test func `long run summary includes all experiments`() throws {
    let lines = SyntheticStudy.evidence(trials: 6).report(resamples: 50).summary
    for name in ["size", "marker", "weak", "strong", "weights"] {
      #expect(lines.contains { $0.hasPrefix("\(name), ") })
    }
    #expect(lines.last?.hasSuffix("more arms in the report") == true)
  }

  @Test func `run summary lists the metrics of the finding`() throws {
    var study = Self.study(
      try Self.stamps(), [("plain", Models(robust: 0.02)), ("cured", Models(robust: 0.97)), ("lost", Models())])
    for index in study.records.indices where study.records[index].trial.arm.name == "lost" {
      study.records[index].state = .diverged
      study.records[index].result = nil
    }
    let lines = study.report().summary
    #expect(
      lines.suffix(3) == [
        "median per arm  Accuracy with a misleading shortcut  Test accuracy  models",
        "plain                                         2.2 %         98.1 %      10",
        "cured                                        97.2 %         98.1 %      10",
      ])
    #expect(!lines.contains { $0.contains("–") })
  }

  @Test func `accuracies are sorted by intervention`() throws {
    var study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("cured", Models(robust: 0.97))])

    func columns() throws -> [String] {
      // Without the markup, a table's header is a list of words.
      let page = try study.report().html().replacing(/<[^>]*>/, with: "|").replacing(/\|+/, with: "|")
      return page.split(separator: "|").map(String.init)
    }

    #expect(try columns().contains(["arm", "misleading", "unchanged"]))
    for index in study.records.indices {
      study.records[index].result?.robustness?.accuracyRegionRemoved = 0.6
      study.records[index].result?.robustness?.accuracyRegionAdded = 0.5
    }
    #expect(try columns().contains(["arm", "misleading", "removed", "on all images", "unchanged"]))
  }

  @Test func `serious dataset warnings are caveats`() throws {
    let study = Self.study(try Self.stamps(), [("plain", Models(robust: 0.02)), ("cured", Models(robust: 0.97))])
    let copies = "30 images have the same pixels as one in another part"
    let patients = "There is no column `patient`"
    let few = "Class b has 3 patients"
    let warnings = [DatasetWarning(copies, canOverturnConclusion: true), DatasetWarning(patients), DatasetWarning(few)]
    let report = StudyReport(
      study: study.study, studyText: "", records: study.records, images: [], examples: [],
      datasets: [DatasetRecord(experiment: "photos", warnings: warnings)],
      versions: SyntheticStudy.versions, resamples: 100)
    #expect(report.caveats == [copies])
    #expect(report.summary[1] == "warning: \(copies)")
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
}
