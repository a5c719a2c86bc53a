import Conclusions
import Datasets
import Foundation
import Report
import Studies
import Testing
import TrialResults

/// The wording of the screen with which a study ends. The other suites check conclusions as values.
///
/// To rewrite the files in `Golden`, run this suite with `REWRITE_GOLDEN=1`, and read the differences.
@Suite struct FirstScreenTests {
  enum Screen: String, CaseIterable {
    case incomplete, chance, column, region, gap, confounded, better, undecided, result, labels
    case noModels = "no-models"
  }

  private func study(_ shape: PatientStudy.Shape, arm: String = "name: sgd, optimizer: sgd", hasMasks: Bool = false)
    throws -> PatientStudy
  {
    var shape = shape
    shape.hasMasks = hasMasks
    var study = PatientStudy(shape)
    let arms = ["{name: baseline}", "{\(arm)}"].prefix(shape.skills.count)
    try study.replaceArms(by: "arms: [\(arms.joined(separator: ", "))]")
    return study
  }

  private func report(for screen: Screen) throws -> StudyReport {
    switch screen {
    case .incomplete:
      var study = try study(.init(patientCount: 40))
      study.records.removeLast(3)
      return study.report()
    case .noModels: return try study(.init(failed: Set(0..<10))).report()
    case .chance: return try study(.init(skills: [0, 0], seed: 3)).report()
    case .column: return try study(.init(skills: [2], foldCount: 5, markEffects: [4])).report()
    case .region:
      return try study(
        .init(skills: [4, 3.5], foldCount: 5, swaps: [[1, 0.5], [1, 0.9375]]),
        arm: "name: center, mitigation: recommended"
      ).report()
    case .gap: return try study(.init(skills: [3], externalSkills: [[0.8]], foldCount: 5)).report()
    case .confounded:
      var study = try study(.init(skills: [4], foldCount: 5))
      study.addColumn("image size", kind: .property, values: ["as in benign", "as in malignant"]) { $0 % 2 }
      return study.report()
    case .better: return try study(.init(skills: [1, 2.5], foldCount: 5, slicesPerPatient: 2)).report()
    case .undecided:
      var study = try study(.init(skills: [2, 2.1], foldCount: 5, patientCount: 60, failed: [1]))
      study.records[1].state = .diverged
      study.datasets[0].warnings = ["training", "validation"].map {
        DatasetWarning("4 test images are copies of \($0) images.", canOverturnConclusion: true)
      }
      return study.report()
    case .result: return try study(.init(skills: [2], foldCount: 5), hasMasks: true).report()
    case .labels:
      let skills: [[Double]] = [[1, 2.5], [1.5, 1.6], [3, 20]]
      return try StudyReport(
        labels: zip(skills, 1...).map { try study(.init(skills: $0, foldCount: 5, patientCount: 120, seed: $1)) })
    }
  }

  @Test func `evidence of a leak comes before all other warnings`() throws {
    var study = try study(.init(skills: [2], foldCount: 5))
    let leak = DatasetWarning("1 image has a duplicate in another split.", canOverturnConclusion: true, topic: .leak)
    study.datasets[0].setupWarnings = [DatasetWarning("The method has no effect.", canOverturnConclusion: true)]
    study.datasets[0].warnings = [.unstatedPatients, leak]
    #expect(study.report().firstScreen.warnings.first == leak.text)
    #expect(study.datasets.warnings.first?.warning == leak)
  }

  @Test func `rows of an external table without an image are a note`() throws {
    var study = try study(.init(skills: [2], externalSkills: [[2]]))
    study.external[0].warnings = [DatasetWarning("Left out 90 of 120 rows.", topic: .absentImages)]
    let report = study.report()
    #expect(!report.warnings.contains { $0.text.contains("90 of 120") })
    #expect(try report.html().contains("90 of 120"))
  }

  @Test func `only the models of an arm at chance are marked for predict`() throws {
    let mixed = try study(.init(skills: [0, 4], seed: 3))
    #expect(mixed.report().trialsAtChance == mixed.records.filter { $0.trial.armName == "baseline" }.map(\.trial.id))
    #expect(try report(for: .incomplete).trialsAtChance.isEmpty)
  }

  @Test func `small external test set with a good result does not disown a model`() throws {
    var good = try study(.init(skills: [4], seed: 3))
    good.addExternalTest("few", [4], of: [0, 1, 2, 3])
    let report = good.report()
    #expect(report.findingKinds[0] == .chance && report.trialsAtChance.isEmpty)
  }

  @Test func `external test of a single class says so, and clears no model`() throws {
    var mixed = try study(.init(skills: [0, 4], seed: 3))
    let atChance = mixed.report().trialsAtChance
    mixed.addExternalTest("ill", [4, 4], of: Array(stride(from: 1, to: 20, by: 2)))
    let report = mixed.report()
    #expect(report.trialsAtChance == atChance && report.conclusions[0].nextStep == .testExternally)
    #expect(report.warnings.contains { $0.text.hasPrefix("“ill” has a single class") })
  }

  @Test(arguments: Screen.allCases) func `screen is that of its golden file`(screen: Screen) throws {
    let text = try report(for: screen).summary(directory: "out", studyFile: "study.yaml").map { $0 + "\n" }.joined()
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Golden/\(screen.rawValue).txt")
    if ProcessInfo.processInfo.environment["REWRITE_GOLDEN"] != nil {
      try text.write(to: file, atomically: true, encoding: .utf8)
    }
    let expected = try String(contentsOf: file, encoding: .utf8)
    #expect(text == expected)
  }

  @Test(arguments: [
    PatientStudy.Shape(skills: [2, 2, 2], foldCount: 5, markEffects: [4, 2, 0], hasAdjustedArm: true),
    .init(skills: [2, 2, 2], externalSkills: Array(repeating: [3, 0.3, 0.3], count: 8), foldCount: 5),
    .init(skills: (0..<14).map { 0.5 + 0.2 * Double($0) }, trials: 3),
    .init(skills: [1.5, 1.5, 3], externalSkills: [[1, 1, 0.4], [1, 0.2, 1]], foldCount: 5, failed: [1, 7]),
  ])
  func `crowded screen follows the rules`(shape: PatientStudy.Shape) {
    PatientStudy(shape).report().checkFirstScreen()
  }

  @Test func `long names are wrapped`() {
    var study = PatientStudy(.init(skills: [2], markEffects: [4]))
    let values = ["front", "back"].map { String(repeating: "Camera with a long name, ", count: 4) + $0 }
    study.datasets[0].screening = ColumnScreening()
    study.addColumn(String(repeating: "A long name ", count: 3), values: values, value: PatientStudy.mark)
    let report = study.report()
    #expect(values.allSatisfy { report.finding.contains($0) })
    report.checkFirstScreen()
  }

  @Test(arguments: ["'my STUDY 1'", #"'Jo'\''s DIRECTORY 2'"#, "STUDY"])
  func `name of the user in a command is no placeholder`(name: String) throws {
    let encoded = try JSONEncoder().encode(report(for: .result).firstScreen)
    var fields = try #require(try JSONSerialization.jsonObject(with: encoded) as? [String: Any])
    fields["command"] = StudyPaths.literal("heatsweep run \(name)") + " --output DIRECTORY"
    let screen = try JSONDecoder().decode(FirstScreen.self, from: JSONSerialization.data(withJSONObject: fields))
    let expected = "heatsweep run \(name == "STUDY" ? "'STUDY'" : name) --output out"
    #expect(screen.command(with: StudyPaths(directory: "out", studyFile: "s.yaml")) == expected)
  }

  @Test func `summary file and page have the same screen`() throws {
    struct File: Decodable {
      let firstScreen: FirstScreen
    }

    let report = try report(for: .undecided)
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    let screen = try decoder.decode(File.self, from: report.summaryJSON()).firstScreen
    #expect(screen.lines(with: StudyPaths()) == report.firstScreen.lines(with: StudyPaths()))
    #expect(screen.finding == report.firstScreen.finding && screen.table.rows == report.firstScreen.table.rows)
    var rest = try #require(ReportTests.Reader.read(report.html())).text[...]
    let cells = screen.table.rows.joined().filter { !$0.isEmpty }
    for part in [screen.finding, cells, screen.warnings, [screen.nextStep]].joined() {
      rest = rest[try #require(rest.firstRange(of: part), "\(part)").upperBound...]
    }
  }
}
