import Conclusions
import DatasetSources
import Datasets
import Foundation
import Images
import Mitigations
import Report
import Statistics
import Studies
import Testing
import TrialResults

/// What a report says about columns that are associated with the class.
@Suite struct ColumnFindingTests {
  /// The first arm follows the marks, and the second is adjusted for them.
  private static func shape(foldCount: Int? = 5) -> PatientStudy.Shape {
    PatientStudy.Shape(
      skills: [2, 2], foldCount: foldCount, patientCount: 320, slicesPerPatient: 2, hasMasks: false,
      markEffects: [4, 0],
      hasAdjustedArm: true)
  }

  @Test(arguments: [5, nil]) func `models that follow a column are named, with the gain of the mitigation`(
    foldCount: Int?
  )
    throws
  {
    let study = PatientStudy(Self.shape(foldCount: foldCount))
    let report = study.report()
    let column = try #require(report.experiment.columns.first)
    #expect(
      column.cells.map(\.patientCount) == [120, 40, 40, 120] && column.cells.map(\.imageCount) == [240, 80, 80, 240])
    #expect(report.followed == ["arm0: Marks"])

    // Each image counts once, whatever its fold, and both classes have the same weight.
    let accuracies = ["arm0", "arm1"].map { arm in column.cells.map { $0.accuracies[arm] ?? .nan } }
    let (plain, adjusted) = (accuracies[0], accuracies[1])
    let records = study.records.filter { $0.trial.armName == "arm0" }.compactMap(\.result?.test)
    let outcomes = records.flatMap { zip($0.trueClasses, $0.predictedClasses).map { $0 == $1 } }
    let pooled: Double = (3 * (plain[0] + plain[3]) + plain[1] + plain[2]) / 8
    #expect(abs(pooled - Double(outcomes.count { $0 }) / Double(outcomes.count)) < 1e-9)
    let difference: Double = (plain[0] - plain[1] + plain[3] - plain[2]) / 2
    #expect(abs(try #require(report.followings[0].cues[0].test.accuracy).size - difference) < 1e-9)
    let gain = try #require(adjusted.min()) - #require(plain.min())
    #expect(
      report.differences[0].metric == Metric(.worstGroupAccuracy))
    // Each seed has its own worst group, whereas folds are pooled.
    #expect(abs(report.task.verdicts[0].gain - gain) < (foldCount == nil ? 0.01 : 1e-9))
    #expect(report.findingKinds == [.follows, .comparison] && report.verdicts == [.better])
    #expect(report.choice?.arm == "arm1" && report.nextStep == .testExternally)
  }

  @Test func `smallest cue is among the three if the user has named it, or else if it misleads`() throws {
    var study = PatientStudy(Self.shape())
    for name in ["B", "C", "D", "E"] { study.addColumn(name, value: PatientStudy.mark) }
    var reliances = try #require(study.report().experiment.reliances["arm0"])
    let names = reliances.map(\.cue.name)
    for index in [2, 3] { reliances[index].isReversed = true }
    #expect(Following(reliances).cues.map(\.cue) == [0, 2, 3].map { names[$0] })
    let following = Following(reliances, named: Ignored([names[4]]), isIgnoring: true)
    #expect(following.cues.map(\.cue) == [0, 2, 4].map { names[$0] } && following.otherCount == 2)
  }

  @Test func `page and summary have the effect of a column, and the accuracy of each group`() throws {
    let report = PatientStudy(Self.shape()).report()
    let column = try #require(report.experiment.columns.first)
    func percent(_ value: Double?) -> String { String(format: "%.1f", 100 * (value ?? .nan)) }
    let page = try report.pageText().filter { !$0.isWhitespace }
    let fraction = try #require(report.experiment.reliances["arm0"]?.first?.real?.fraction.value)
    #expect(page.contains("arm0thecolumn“Marks”\(Int((100 * fraction).rounded()))%"))
    // The two small groups are those in which the mark misleads.
    for cell in column.cells where cell.imageCount == 80 {
      let accuracies = ["arm0", "arm1"].map { "\(percent(cell.accuracies[$0]))%" }.joined()
      #expect(page.contains("Marks=\(cell.value)\(cell.className)80(40patients)\(accuracies)"))
    }

    let summary = try #require(JSONSerialization.jsonObject(with: report.summaryJSON()) as? [String: Any])
    let stored = try #require((summary["columns"] as? [[String: Any]])?.first)
    #expect((stored["cells"] as? [[String: Any]])?.compactMap { $0["image_count"] as? Int } == [240, 80, 80, 240])
    #expect(stored["name"] as? String == "Marks")
  }

  @Test func `group that no model follows counts in the score, but not in the verdict`() {
    var shape = Self.shape()
    shape.skills = [2, 4]
    shape.markEffects = [0, 0]
    let report = PatientStudy(shape).report()
    #expect(report.followed.isEmpty && report.experiment.worstCaseMetrics == [Metric(.worstGroupAccuracy)])
    #expect(report.differences[0].metric.quantity == .auroc && report.verdicts == [.better])
  }

  /// The first arm is the more accurate one, since it sees the color, which is wrong in a tenth of the images.
  @Test(arguments: [ImageColumn.Kind.property, .category], [false, true])
  func `followed column changes the choice only as the group`(kind: ImageColumn.Kind, isGroup: Bool) {
    func color(ofPatient patient: Int) -> Int { patient < 30 ? 1 - patient % 2 : patient % 2 }

    var study = PatientStudy(.init(skills: [3, 2.2], trials: 3, hasMasks: false))
    for index in 0..<3 {
      let logits = study.records[index].result?.test?.logits?.values ?? []
      let raised = logits.indices.map { logits[$0] + ($0 % 2 == color(ofPatient: $0 / 2) ? 1 : 0) }
      study.records[index].result?.test?.logits = ClassLogits(raised, classCount: 2)
      study.records[index].result?.test?.predictedClasses = (0..<300).map(color)
    }
    study.addColumn("color", kind: kind, isGroup: isGroup, value: color)
    let report = study.report()
    #expect(report.followed == ["arm0: color"])
    #expect(report.choice?.arm == (isGroup ? "arm1" : "arm0") && report.advisedArms == (isGroup ? ["arm1"] : []))
    #expect(report.experiment.selectionMetric == Metric(isGroup ? .selectionScore : .balancedAccuracy))
  }

  /// Of 173 ill patients, the first 6 have the border of the healthy ones.
  @Test(arguments: [(1, true), (6, false)])
  func `166 of 167 against 1 of 6 is a shortcut`(foundCount: Int, isShortcut: Bool) throws {
    var study = PatientStudy(.init(skills: [4], trials: 1, patientCount: 346, hasMasks: false))
    study.addColumn("borders", kind: .property) { $0 < 12 ? 0 : $0 % 2 }
    study.records[0].result?.test?.decide((0..<346).map { (foundCount...6).contains($0 / 2) ? 0 : $0 % 2 })
    let report = study.report()
    #expect(report.findingKinds == (isShortcut ? [.follows, .result] : [.result]))
    guard isShortcut else { return }
    let cells = report.experiment.columns[0].cells.filter { $0.className == "malignant" }
    #expect(cells.map(\.imageCount) == [6, 167] && cells.map { $0.accuracies["arm0"] } == [1.0 / 6, 166.0 / 167])
    #expect(report.followed == ["arm0: borders"] && report.finding.contains("1 of 6"), "\(report.finding)")
  }

  @Test func `without an adjusted arm, the next step says how to add one`() {
    let report = PatientStudy(.init(skills: [2], foldCount: 5, markEffects: [4])).report()
    #expect(report.nextStep == .ignore(["Marks"]))
  }

  @Test func `copy of the label and sites with their own models are not tested`() throws {
    var study = PatientStudy(.init(skills: [2], foldCount: 5, foldsAreSites: true, markEffects: [0]))
    study.addColumn("dx") { $0 % 2 }
    study.addColumn("typo") { $0 == 0 ? 1 : $0 % 2 }
    study.addColumn("site", kind: .site) { $0 / 2 % 5 < 2 ? 1 : 0 }
    let report = study.report()
    let columns = report.experiment.columns
    #expect(report.experiment.labelCopies == ["dx"] && columns.map(\.column.name) == ["Marks", "typo", "site"])
    #expect(report.experiment.reliances["arm0"]?.filter { $0.real != nil }.map(\.cue.name) == ["Marks"])
    #expect(report.followed.isEmpty && report.nextStep == .testExternally)
  }

  @Test func `value that makes models predict the other class has a negative fraction`() throws {
    let report = PatientStudy(.init(skills: [5], markEffects: [-3])).report()
    let test = try #require(report.experiment.reliances["arm0"]?.first?.real)
    #expect(test.p < 0.05 && test.fraction.interval?.upper ?? 0 < 0 && report.followed.isEmpty)
    #expect(report.warnings.contains { $0.text.contains("depend on “Marks”, against its association") })
  }

  @Test func `images without a group are not the worst group`() throws {
    var study = PatientStudy(Self.shape())
    for fold in study.datasets[0].folds.indices {
      study.datasets[0].folds[fold].groups = study.datasets[0].folds[fold].files.map { _ in "" }
    }
    #expect(study.report().experiment.mainReference.mean(of: Metric(.worstGroupAccuracy)) == nil)
  }

  @Test func `worst group is that of the table, without its tiny cells`() throws {
    var study = PatientStudy(Self.shape())
    // The first patient, on whom all models are wrong, is a group of their own.
    for fold in study.datasets[0].folds.indices {
      let images = study.datasets[0].folds[fold]
      study.datasets[0].folds[fold].groups = zip(images.patientNames, images.columns[0].texts).map {
        $0 == "0" ? "x" : $1
      }
    }
    for index in study.records.indices where study.records[index].trial.fold == 0 {
      study.records[index].result?.test?.predictedClasses.replaceSubrange(0..<2, with: [1, 1])
    }
    let metric = Metric(.worstGroupAccuracy)
    study.study.comparisons = [PlannedComparison(metric: metric, reference: "arm0", arm: "arm1")]
    let report = study.report()
    let cells = try #require(report.experiment.columns.first?.cells)
    let verdict = report.task.verdicts[0]
    // That patient is in one of the table's cells, which changes it by a fortieth at most.
    let worst = ["arm0", "arm1"].map { arm in cells.compactMap { $0.accuracies[arm] }.min() ?? 0 }
    let found = [verdict.referenceMean, verdict.armMean].map { $0 ?? .nan }
    #expect(zip(found, worst).allSatisfy { abs($0 - $1) <= 0.025 } && found[1] > 0.6, "\(found) \(worst)")
    #expect(report.verdicts == [.better] && abs(verdict.gain - found[1] + found[0]) < 1e-9)
    #expect(
      report.analysis.records.prefix(5).allSatisfy {
        abs((report.table.value(of: metric, for: $0) ?? 0) - found[0]) < 1e-12
      })
  }

  @Test func `values that do not fit the images are ignored`() throws {
    var study = PatientStudy(Self.shape())
    study.datasets[0].folds[1].columns = [
      ImageColumn(name: "Marks", kind: .category, values: ["No", "Yes"], indices: [7])
    ]
    let report = study.report()
    #expect(report.experiment.columns.isEmpty && report.followed.isEmpty)
    _ = try report.pageText()
  }

  @Test func `shortcut of a further experiment is a warning`() {
    var study = PatientStudy(.init(skills: [2], markEffects: [4]))
    var clean = study.study.experiments[0]
    clean.name = "clean"
    study.study.experiments.insert(clean, at: 0)
    study.records = zip(study.study.trials(), study.records + study.records).map { trial, record in
      TrialRecord(trial: trial, state: .done, result: record.result, failure: nil, worker: "w", attempts: 1)
    }
    study.datasets.append(DatasetRecord(experiment: "clean", folds: study.datasets[0].folds))
    let report = study.report()
    #expect(report.conclusions.map { FindingKind($0.findings[0]) } == [.result, .follows])
    #expect(report.warningKinds == [.finding, .untested])
  }

  @Test func `adjusted arm that makes the groups worse is not chosen`() {
    let report = PatientStudy(.init(skills: [3, 0], markEffects: [1.5, 0], hasAdjustedArm: true)).report()
    #expect(
      report.followed == ["arm0: Marks"] && report.choice?.arm == "arm0")
  }

  /// Returns a study of birds: its classes and values are numbers, and its images have no patients.
  private static func birds() throws -> PatientStudy {
    var study = PatientStudy(
      .init(skills: [2, 2], foldCount: 5, hasMasks: false, markEffects: [4, 0], hasAdjustedArm: true))
    study.datasets[0].screening = ColumnScreening()
    study.addColumn("place", values: ["0", "1"], isGroup: true, value: PatientStudy.mark)
    for fold in study.datasets[0].folds.indices {
      study.datasets[0].folds[fold].patientNames = []
    }
    var dataset = try #require(study.study.experiments[0].source.customDataset)
    let source = try ImageSource(data: "{table: birds.csv, columns: {label: y}}", format: dataset.format)
    dataset.settings.source = try #require(source.customDataset).settings.source
    dataset.format.classes = ["0", "1"]
    study.study.experiments[0].source = .custom(dataset)
    for (index, trial) in study.study.trials().enumerated() {
      study.records[index].trial = trial
    }
    return study
  }

  @Test func `birds have no patients, and numbers are written with their columns`() throws {
    let report = try Self.birds().report()
    #expect(report.finding.contains(/y\s=\s[01].*place\s=\s[01]/), "\(report.finding)")
    let medical = try report.pageText().components(separatedBy: ". ").filter {
      $0.contains("patient") || $0.contains("diagnos")
    }
    #expect(medical == [])
  }
}
