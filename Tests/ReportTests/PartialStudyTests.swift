import Attribution
import Report
import Studies
import StudyTestKit
import Testing
import TrialResults

/// Reports of incomplete studies, which state what is missing.
@Suite struct PartialStudyTests {
  private func html(_ study: SyntheticStudy) throws -> String {
    let html = try study.report().html()
    _ = try #require(ReportTests.Reader.read(html))
    return html
  }

  @Test func `study without records`() throws {
    var study = SyntheticStudy(trials: [3, 2])
    study.records = []
    study.images = []
    study.examples = []
    let html = try html(study)
    #expect(html.contains("10 of 10 trials pending"))
    #expect(html.contains("No data yet."))
    #expect(html.contains("“heatmap” has no models to compare: 3 pending."))
  }

  /// Coordinators reject such results, but a report must not depend on that.
  @Test(arguments: [1.7e308, -1.7e308, .leastNonzeroMagnitude, 0])
  func `extreme numbers in a result`(value: Double) throws {
    var study = SyntheticStudy(trials: [3, 2])
    for index in study.records.indices where !index.isMultiple(of: 3) {
      guard var result = study.records[index].result else { continue }
      for epoch in result.epochs.indices {
        result.epochs[epoch].trainingLoss = value
        result.epochs[epoch].validationLoss = value
        result.epochs[epoch].gradientNorms = GradientNorms(
          classification: epoch.isMultiple(of: 2) ? 1 : abs(value), heatmap: abs(value))
      }
      result.trainingSeconds = abs(value)
      result.evaluationSeconds = abs(value)
      result.test?.loss = value
      study.records[index].result = result
    }
    _ = try html(study)
    _ = try study.report().summaryJSON()
  }

  @Test func `pending trials are counted`() throws {
    var study = SyntheticStudy(trials: [6, 6])
    for index in study.records.indices where index % 2 == 1 {
      study.records[index].state = .pending
      study.records[index].result = nil
    }
    #expect(try html(study).contains("12 of 24 trials pending"))
  }

  @Test func `subset of a study`() throws {
    var study = SyntheticStudy(trials: [3, 2])
    #expect(try !html(study).contains("subset of the study"))
    var experiments = study.study.experiments
    for index in experiments.indices {
      experiments[index].trialsPerArm = 20
    }
    study.study.subset = StudySubset(trialsPerArm: 3, imagesPerSplit: nil, fullExperiments: experiments)
    let html = try html(study)
    #expect(
      html.contains(
        "Only a subset of the study was run, \(try #require(study.study.subset).description): 10 of 80 trials."))
    #expect(html.contains("subset of the study, 10 trials in 2 experiments"))
  }

  @Test func `arm without an included model`() throws {
    var study = SyntheticStudy(trials: [6])
    for index in study.records.indices where study.records[index].trial.arm.name == "heatmap" {
      study.records[index].state = .diverged
      study.records[index].result?.test = nil
    }
    let html = try html(study)
    #expect(html.contains("6 of 6 trials of arm heatmap excluded (6 diverged). The arm is not compared."))
    let reason = "“heatmap” has no models to compare: 6 diverged."
    #expect(html.contains(reason))
    let summary = String(decoding: try study.report().summaryJSON(), as: UTF8.self)
    #expect(summary.contains("\"comparisons\" : []") || summary.contains("\"comparisons\" : [\n\n  ]"))
    #expect(summary.contains(reason))
  }

  @Test func `study with one arm`() throws {
    let html = try html(SyntheticStudy(trials: [5], armNames: ["cce"]))
    #expect(
      html.contains(
        "The model partly relies on the body around the heart: accuracy falls from 99\u{A0}%"
      ))
    #expect(!html.contains("No comparisons are planned."))
  }

  @Test func `every trial diverged`() throws {
    var study = SyntheticStudy(trials: [3])
    for index in study.records.indices {
      study.records[index].state = .diverged
      study.records[index].result?.epochs = []
      study.records[index].result?.test = nil
      study.records[index].result?.testByClass = [:]
    }
    let html = try html(study)
    #expect(html.contains("All trials are excluded: 6 diverged."))
  }

  @Test(arguments: [1, 2, 3])
  func `few models per arm are underpowered`(count: Int) throws {
    var study = SyntheticStudy(trials: [count])
    // On more images, the better model would be chosen, however few there are.
    for index in study.records.indices {
      study.records[index].result?.test?.imageCount = 8
    }
    let report = study.report()
    #expect(
      report.findings.sentences.last?.hasPrefix("Undecided: “heatmap” leads “cce” by ") == true, "\(report.title)")
    #expect(try report.mainVerdict().arms.map(\.needs) == ["about 7 models per arm"])
  }

  @Test func `undefined metric is reported`() throws {
    var study = SyntheticStudy(trials: [4, 4])
    study.study.comparisons = [.gradcamInside, .gradcamOnMarker].map {
      PlannedComparison(metric: $0, reference: "cce", arm: "heatmap")
    }
    for index in study.records.indices {
      study.records[index].result?.test?[.gradcam]?.means[.onMarker] = nil
    }
    let html = try html(study)
    #expect(
      html.contains("Experiment marker: gradcam_on_marker is undefined for all included models."))
    #expect(!html.contains("Experiment size: gradcam_on_marker is undefined"))
  }

  @Test func `non-finite and equal values`() throws {
    var study = SyntheticStudy(trials: [4, 4])
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "cce", arm: "heatmap")]
    for index in study.records.indices {
      study.records[index].result?.test?[.hirescam]?.inside = index == 0 ? .nan : 0.5
      study.records[index].trial.arm.learningRate = 1e-3
      study.records[index].result?.robustness = nil
      study.records[index].result?.epochs = [
        EpochResult(trainingLoss: .nan, trainingAccuracy: 1, validationLoss: .infinity, validationAccuracy: 1)
      ]
    }
    let html = try html(study)
    #expect(html.contains("Keep “cce”: “heatmap” is "))
    #expect(!html.contains("\"nan\"") && !html.contains("\"inf\""))
  }

  @Test func `empty heatmaps are labeled`() throws {
    var study = SyntheticStudy(trials: [4, 4])
    study.examples[1].map = study.examples[1].map.map { _ in 0 }
    #expect(try html(study).contains("empty heatmap"))
  }

  @Test func `unreadable result is excluded`() throws {
    var study = SyntheticStudy(trials: [4, 4])
    study.records[1].state = .unreadable
    study.records[1].result = nil
    let html = try html(study)
    let line =
      "1 trial excluded because the stored results cannot be read: size-cce-01."
    #expect(html.contains(line) && study.report().warnings.contains(line))
    #expect(html.contains("16 trials in 2 experiments, 14 included, 1 below the accuracy threshold, 1 unreadable"))
    #expect(!html.contains("The study is unfinished"))

    // It doesn't count as a failure of its arm.
    func exclusionCount(_ html: String) -> Int {
      html.matches(of: /1 of 4 trials of arm cce excluded/).count
    }

    study.records[1].state = .failed
    #expect(try exclusionCount(self.html(study)) > exclusionCount(html))
  }

  /// The threshold includes the models that rely on a shortcut and excludes those that don't.
  @Test func `accuracy threshold that excludes the better models is reported`() throws {
    var study = SyntheticStudy(trials: [4])
    #expect(study.report().warnings == [])
    for index in study.records.indices {
      let isMitigated = study.records[index].trial.arm.name == "heatmap"
      study.records[index].result?.epochs[4].setValidationAccuracy(isMitigated ? 0.93 : 0.96)
      study.records[index].result?.test?.accuracy = isMitigated ? 0.78 : 0.41
    }
    let warning =
      """
      Experiment size: models excluded due to low accuracy: 4 of 4 in arm heatmap (required: validation accuracy of at \
      least 95\u{A0}%).
      """
    let caveat =
      """
      The excluded models have a higher test accuracy than the others, 78.0\u{A0}% against 41.0\u{A0}%. The \
      included models may rely on a shortcut that the validation images share.
      """
    #expect(study.report().caveats.contains(caveat) && study.report().warnings == [warning])
    #expect(try html(study).contains(caveat))
    // The excluded models also have the lower test accuracy.
    for index in study.records.indices {
      study.records[index].result?.test?.accuracy = index < 4 ? 0.9 : 0.5
    }
    #expect(study.report().warnings == [warning])
  }
}

/// Warnings about a study's design.
@Suite struct PlanTests {
  private func study(trials: Int, comparisons: Int) -> Study {
    var study = SyntheticStudy(trials: [trials]).study
    study.comparisons = [Metric.hirescamInside, .testAccuracy, .gradcamInside].prefix(comparisons).map {
      PlannedComparison(metric: $0, reference: "cce", arm: "heatmap")
    }
    return study
  }

  /// The smallest p-value of the signed-rank test for n pairs is 2 / 2^n.
  @Test func `underpowered study gives a warning before training`() {
    #expect(
      study(trials: 4, comparisons: 1).statisticalPowerWarning
        == "4 trials per arm cannot reach significance: a comparison needs at least 6. Set `trials_per_arm: 6`."
    )
    #expect(study(trials: 6, comparisons: 1).statisticalPowerWarning == nil)
    #expect(
      study(trials: 6, comparisons: 3).statisticalPowerWarning?.contains("3 planned comparisons need at least 7.")
        == true)
    #expect(study(trials: 7, comparisons: 3).statisticalPowerWarning == nil)
    var subset = study(trials: 4, comparisons: 1)
    subset.subset = StudySubset(trialsPerArm: 4, imagesPerSplit: nil, fullExperiments: subset.experiments)
    #expect(subset.statisticalPowerWarning == nil)
  }

  @Test func `coarse heatmaps give a warning`() throws {
    var study = SyntheticStudy(trials: [4])
    let warning = "cells, too few to localize attributions"
    #expect(try !study.report().html().contains(warning))
    for index in study.study.experiments.indices {
      study.study.experiments[index].arms[0].targetLayers = ["pool5"]
    }
    #expect(try study.report().html().contains("heatmaps have only 3 x 4 \(warning)"))
  }

  @Test func `several arms have a table of means and standard deviations`() throws {
    let study = SyntheticStudy(trials: [4], armNames: ["cce", "heatmap", "other"])
    let html = try study.report().html()
    #expect(html.contains("mean and standard deviation over the included models"))
    #expect(html.contains("\u{A0}% ± "))
  }
}
