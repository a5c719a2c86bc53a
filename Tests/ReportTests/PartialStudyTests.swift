import Attribution
import Conclusions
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

  /// Returns the report, whose page must be well-formed.
  private func report(_ study: SyntheticStudy) throws -> StudyReport {
    let report = study.report()
    _ = try report.pageText()
    return report
  }

  @Test func `study without records`() throws {
    var study = SyntheticStudy(trials: [3, 2])
    study.records = []
    study.images = []
    study.examples = []
    let report = try report(study)
    #expect(report.findingKinds == [.incomplete] && report.analysis.counts.pending == 10 && report.choices.isEmpty)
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
      result.test?[total: Metric(.testLoss)] = value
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
    let report = try report(study)
    #expect(report.analysis.counts.pending == 12 && report.nextStep == .resume)
    #expect(report.comparisons.allSatisfy { $0.verdict == .undecided(.pending) })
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
    for index in study.records.indices where study.records[index].trial.armName == "heatmap" {
      study.records[index].state = .diverged
      study.records[index].result?.test = nil
    }
    let report = try report(study)
    #expect(report.verdicts == [.undecided(.noValues)] && report.warningKinds == [.incomplete])
  }

  @Test func `study with one arm`() throws {
    #expect(try report(SyntheticStudy(trials: [5], armNames: ["cce"])).findingKinds == [.shortcut, .result])
  }

  @Test func `every trial diverged`() throws {
    var study = SyntheticStudy(trials: [3])
    for index in study.records.indices {
      study.records[index].state = .diverged
      study.records[index].result?.epochs = []
      study.records[index].result?.test = nil
    }
    let report = try report(study)
    #expect(report.conclusions[0].findings == [.noModels(trials: report.analysis.counts)] && report.choice == nil)
  }

  @Test(arguments: [1, 2, 3])
  func `few models per arm are underpowered`(count: Int) throws {
    #expect(SyntheticStudy(trials: [count]).report().verdicts == [.undecided(.fewModels)])
  }

  @Test func `undefined metric is reported`() throws {
    var study = SyntheticStudy(trials: [4, 4])
    study.study.comparisons = [.gradcamInside, .gradcamOnMarker].map {
      PlannedComparison(metric: $0, reference: "cce", arm: "heatmap")
    }
    for index in study.records.indices {
      study.records[index].result?.test?[total: Metric(.gradcam, .onMarker)] = nil
    }
    let undefined = try report(study).comparisons.filter { $0.verdict == .undecided(.noValues) }
    #expect(undefined.map(\.experiment) == ["marker"] && undefined.map(\.metric) == [.gradcamOnMarker])
  }

  @Test func `non-finite and equal values`() throws {
    var study = SyntheticStudy(trials: [4, 4])
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "cce", arm: "heatmap")]
    for index in study.records.indices {
      study.records[index].result?.test?[total: Metric(.hirescam, .inside)] = index == 0 ? .nan : 0.5
      study.records[index].trial.settings.learningRate = 1e-3
      study.records[index].result?.test?.setRobustAccuracy(nil)
      study.records[index].result?.epochs = [
        EpochResult(trainingLoss: .nan, trainingAccuracy: 1, validationLoss: .infinity, validationAccuracy: 1)
      ]
    }
    let html = try html(study)
    #expect(study.report().differences[0].difference == 0)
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
    let report = try report(study)
    #expect(report.analysis.counts.unreadable == 1 && report.analysis.counts.pending == 0)
    #expect(report.missingTrials.contains { $0.contains("size-cce-01") })

    // It doesn't count as a failure of its arm.
    study.records[1].state = .failed
    #expect([report, study.report()].map { $0.experiment.arms[0].counts.excluded } == [0, 1])
  }

  @Test func `arm whose models are all below the accuracy threshold has a warning and no verdict`() throws {
    var study = SyntheticStudy(trials: [4])
    #expect(study.report().warnings == [])
    for index in study.records.indices {
      let isMitigated = study.records[index].trial.armName == "heatmap"
      study.records[index].result?.epochs[4].setValidationAccuracy(isMitigated ? 0.93 : 0.96)
    }
    let report = try report(study)
    #expect(report.warningKinds.contains(.incomplete) && report.missingTrials.count == 1)
    #expect(report.verdicts == [.undecided(.noValues)])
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

  @Test func `default comparisons count once per pair of arms`() {
    var study = study(trials: 6, comparisons: 0)
    study.experiments[0].arms.removeAll { !["cce", "heatmap"].contains($0.name) }
    #expect(study.plannedComparisons.count > 1 && study.statisticalPowerWarning == nil)
    study.experiments[0].trialsPerArm = 5
    #expect(study.statisticalPowerWarning != nil)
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
      study.study.experiments[index].arms[0].settings.targetLayers = ["pool5"]
    }
    #expect(try study.report().html().contains("heatmaps have only 3 x 4 \(warning)"))
  }
}
