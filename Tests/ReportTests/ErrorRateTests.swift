import Conclusions
import Evaluation
import Foundation
import Mitigations
import Randomness
import Report
import Statistics
import StudyTestKit
import TestKit
import Testing

/// How often the report of a random design finds something where there is nothing, and where there is something. With
/// `--thorough`, the tests print the rates that the manual's `statistics.md` lists.
@Suite struct ErrorRateTests {
  private enum Claim: CaseIterable {
    case armsDiffer, defaultIsReplaced, aboveChance, intervalExcludesChance, shortcut, generalizationGap
  }

  /// Returns whether each claim that would be false in a study is made.
  private func falseClaims(in study: NullStudy) -> [Claim: Bool] {
    let report = study.report
    let task = report.analysis.tasks[0]
    let findings = report.conclusions[0].findings
    var claims: [Claim: Bool] = [
      .generalizationGap: findings.contains { if case .generalizationGap = $0 { true } else { false } }
    ]
    if study.design.testsReliance || study.design.groupAgreement != nil {
      claims[.shortcut] = task.experiments.contains { $0.shortcut != nil || !$0.followedCues.isEmpty }
    }
    if study.design.armCount > 1 {
      claims[.armsDiffer] = report.comparisons.contains { [.better, .worse].contains($0.verdict) }
      claims[.defaultIsReplaced] = report.choices.contains { $0.reason == .better }
    }
    guard study.design.signal == 0 else { return claims }
    claims[.aboveChance] = !findings.contains { if case .chance = $0 { true } else { false } }
    if !task.testSet.arms[0].isOptimistic, let interval = task.estimate(of: "arm0", by: task.testSet.overall)?.interval
    {
      claims[.intervalExcludesChance] = !(interval.lower...interval.upper).contains(1 / Double(study.design.classCount))
    }
    return claims
  }

  /// Expects that a rate is at most a limit, within two standard errors, and returns it as a text.
  private func expectRate(of events: [Bool], atMost limit: Double, _ subject: String) -> String {
    let (count, total) = (Double(events.count(where: \.self)), Double(events.count))
    guard total >= 30 else { return "–" }
    #expect(count <= limit * total + 2 * (limit * (1 - limit) * total).squareRoot(), "\(subject)")
    return String(format: "%.1f", 100 * count / total)
  }

  @Test func `each kind of claim is rarely false, in any group of designs`() {
    let studies = (0..<(isThorough ? 5000 : 400)).map { seed in
      let design = NullDesign(seed: seed)
      return (groups: design.groups + ["all"], claims: falseClaims(in: NullStudy(design, seed: seed)))
    }
    print("| designs | studies | \(Claim.allCases.map { "\($0)" }.joined(separator: " | ")) |")
    for group in Set(studies.flatMap(\.groups)).sorted() {
      let members = studies.filter { $0.groups.contains(group) }
      let rates = Claim.allCases.map { claim in
        expectRate(
          of: members.compactMap { $0.claims[claim] }, atMost: group == "all" ? 0.05 : 0.08, "\(group): \(claim)")
      }
      print("| \(group) | \(members.count) | \(rates.joined(separator: " | ")) |")
    }
  }

  private func followed(in study: NullStudy) -> [Cue] { study.report.analysis.experiments.flatMap(\.followedCues) }

  @Test func `model is rarely said to follow concepts that only go with the class, or the framing`() {
    let studies = (0..<(isThorough ? 2000 : 120)).map { seed in
      let design = NullDesign(seed: seed)
      return (
        groups: design.groups + ["all"],
        isClaimed: !followed(in: NullStudy(design, seed: seed, conceptEffect: 0)).isEmpty
      )
    }
    for group in Set(studies.flatMap(\.groups)).sorted() {
      let claims = studies.filter { $0.groups.contains(group) }.map(\.isClaimed)
      print("concepts, \(group): \(expectRate(of: claims, atMost: group == "all" ? 0.05 : 0.08, group)) %")
    }
  }

  @Test(arguments: [false, true])
  func `concept that decides the predictions is found, and no other`(hasFolds: Bool) {
    var design = NullDesign()
    design.patientCounts = Array(repeating: hasFolds ? [30, 30] : [100, 100], count: hasFolds ? 5 : 3)
    design.hasFolds = hasFolds
    design.armCount = 1
    let study = NullStudy(design, seed: 1, conceptEffect: 4)
    #expect(study.report.followed == ["arm0: concept_1"])
    #expect(study.report.finding.hasPrefix("“arm0” follows concept 1"), "\(study.report.finding)")
  }

  /// Version 5.0 asked for a drop of the accuracy, on real or else on edited images. Its power is that of its rule on
  /// the first 300 of these studies.
  @Test(arguments: [(1.0, 89), (2, 182), (4, 151)])
  func `concept that a model uses is found more often than by version 5`(effect: Double, earlierCount: Int) {
    let count = isThorough ? 300 : 60
    func isSuitable(_ design: NullDesign) -> Bool {
      guard design.classCount == 2, design.labelCount == 1, design.armCount > 1 else { return false }
      return design.balancedCount >= 40 && !design.hasTiles
    }
    let designs = (0...).lazy.map(NullDesign.init).filter(isSuitable)
    let found = zip(0..<count, designs).count { seed, design in
      let experiment = NullStudy(design, seed: seed, conceptEffect: effect, ignored: Ignored(["1"])).report.experiment
      let reference = experiment.mainReference
      let isFollowed = experiment.reliances[reference.name]?.contains { $0.cue.name == "concept_1" && $0.isFollowed }
      return isFollowed == true
    }
    print("power at the effect \(effect): \(found) of \(count), and \(earlierCount) of 300 in version 5.0")
    // The smaller sample may be below by a standard error.
    #expect(found * 300 > (earlierCount - (isThorough ? 0 : 19)) * count)
  }

  @Test func `large cue that is not significant is named as uncertain, and no finding rests on it`() {
    var design = NullDesign()
    (design.armCount, design.signal) = (1, 1.5)
    let reports = (1...20).map { NullStudy(design, seed: $0, conceptEffect: 0).report }.filter(\.followed.isEmpty)
    for report in reports {
      let isLarge = report.experiment.reliances["arm0"]?.contains(where: \.isLarge)
      #expect(report.warnings.contains { $0.text.contains("may follow") && $0.text.contains("uncertain") } == isLarge)
      #expect(report.findingKinds[0] != .follows)
    }
    #expect(reports.contains { $0.findingKinds.contains(.follows) })
  }

  @Test func `misleading accuracy counts its patients even if a fold has none`() {
    var design = NullDesign()
    (design.patientCounts, design.hasFolds, design.signal) = (Array(repeating: [3, 3], count: 12), true, 2)
    let verdicts = (1...5).map { NullStudy(design, seed: $0, conceptEffect: 1, ignored: Ignored(["1"])).report }
      .flatMap(\.task.verdicts).filter { $0.metric.quantity == .misleading }
    #expect(!verdicts.isEmpty && verdicts.allSatisfy { $0.test?.patientVariance != nil })
  }

  @Test func `next step has a placeholder, and says that ignoring can do harm`() {
    var design = NullDesign()
    design.patientCounts = Array(repeating: [100, 100], count: 3)
    design.armCount = 1
    let step = NullStudy(design, seed: 1, conceptEffect: 4).report.firstScreen.nextStep
    #expect(step.contains("{ignore: [CUES]}") && step.contains("Ignoring a sign of the disease does harm"), "\(step)")
    let python = NullStudy(design, seed: 1, conceptEffect: 4).report(studyText: "# Written by the Python package")
    #expect(python.firstScreen.command(with: StudyPaths()) == "heatsweep run STUDY --output DIRECTORY --ignore CUES")
  }

  @Test func `followed concept stays on the first screen after an external test`() {
    var design = NullDesign()
    design.patientCounts = Array(repeating: [100, 100], count: 3)
    design.externalCounts = [100, 100]
    design.armCount = 1
    let report = NullStudy(design, seed: 1, conceptEffect: 4).report
    #expect(report.findingKinds[0] != .follows)
    #expect(report.firstScreen.warnings.contains { $0.contains("follows concept 1") }, "\(report.firstScreen.warnings)")
  }

  @Test func `chosen arm that still follows the named concept is not recommended in silence`() {
    var design = NullDesign()
    design.patientCounts = Array(repeating: [100, 100], count: 3)
    design.armCount = 2
    let report = NullStudy(design, seed: 1, conceptEffect: 4, ignored: Ignored(["1"])).report
    #expect(report.choice?.arm == "arm1" && report.advisedArms.isEmpty)
    #expect(report.finding.hasPrefix("“arm1” still follows concept 1 (named as a shortcut)"), "\(report.finding)")
  }

  @Test func `mean over rare labels of few patients with many images is rarely taken for a result`() {
    var design = NullDesign()
    design.patientCounts = Array(repeating: [5, 1], count: 4)
    design.hasFolds = true
    design.armCount = 1
    design.labelCount = 8
    design.maxImagesPerPatient = 16
    design.correlation = 0.95
    let studies = (0..<100).map { falseClaims(in: NullStudy(design, seed: $0)) }
    for claim in [Claim.aboveChance, .intervalExcludesChance, .generalizationGap] {
      let events = studies.compactMap { $0[claim] }
      #expect(events.count == studies.count)
      print("rare labels, \(claim): \(expectRate(of: events, atMost: 0.08, "\(claim)")) %")
    }
  }

  /// A fixed model gives normally distributed logits, so that its true metrics are known.
  @Test func `intervals cover the true metrics of a good model`() throws {
    var random = RandomGenerator(seed: 1)
    var misses: [String: [Bool]] = [:]
    for design in (0..<(isThorough ? 40_000 : 4000)).map(NullDesign.init)
    where design.classCount == 2 && !design.hasFolds {
      let distance = 4 * random.uniform()
      var images: [(patient: Int, classIndex: Int, logit: Float)] = []
      for (patient, own) in design.patientCounts[0].enumerated().flatMap({ repeatElement($0, count: $1) }).enumerated()
      {
        let common = design.correlation.squareRoot() * random.normal()
        for index in 0...random.uniform(below: design.maxImagesPerPatient) + (design.hasTiles ? 1 : 0) {
          let classIndex = design.hasTiles ? index % 2 : own
          let noise = common + (1 - design.correlation).squareRoot() * random.normal()
          images.append((patient, classIndex, Float(noise + distance * (Double(classIndex) - 0.5))))
        }
      }
      let (patients, classes) = (images.map(\.patient), images.map(\.classIndex))
      let outcomes = Outcomes(logOdds: images.map(\.logit), trueClasses: classes, patients: patients)
      let metrics = [
        ("AUROC", outcomes.auroc, 2.squareRoot()),
        ("balanced accuracy", outcomes.balancedAccuracy, 2),
      ]
      for (name, metric, scale) in metrics {
        let scores = ModelScores(
          byReplicate: [0: try #require(metric).clustered(by: patients)], foldCount: nil, observationCount: images.count
        )
        let interval = try #require(scores.mean()?.interval)
        let isMissed = !(interval.lower...interval.upper).contains(NormalDistribution.upperTail(-distance / scale))
        for group in design.groups + ["all"] { misses["\(name), \(group)", default: []].append(isMissed) }
      }
    }
    for (name, events) in misses.sorted(by: { $0.key < $1.key }) {
      print("\(name): \(expectRate(of: events, atMost: name.hasSuffix("all") ? 0.05 : 0.08, name)) % missed")
    }
  }

  private func findings(of study: NullStudy) -> (standard: Bool, own: Bool) {
    // Of several labels, the first one has the effect.
    let experiment = study.report.analysis.experiments[0]
    guard !study.design.testsReliance else {
      return (StandardTest.findsReliance(of: experiment.mainReference), experiment.shortcut != nil)
    }
    let verdicts = experiment.verdicts(on: experiment.testSets[experiment.testSets.count - 1])
    return (
      StandardTest.findsDifference(verdicts[0], testCount: verdicts.count * study.design.labelCount),
      verdicts[0].verdict == .better
    )
  }

  /// The effect shrinks after each study in which the standard test finds it, and grows nine times as much otherwise.
  /// So it settles where the power of that test is 90 % (Kaernbach, 1991).
  @Test(arguments: ["one split", "random folds", "many similar images", "labels", "seeds", "edited images"])
  func `effect that a standard test finds is mostly found`(group: String) {
    let (warmup, count) = isThorough ? (50, 200) : (10, 20)
    let designs = (0...).lazy.map(NullDesign.init).filter {
      $0.canShowEffect && $0.groups.contains(group) && $0.testsReliance == (group == "edited images")
    }
    var effect = 0.8
    let results = zip(0..<warmup + count, designs).map { seed, design in
      let found = findings(of: NullStudy(design, seed: seed, effect: effect))
      // In some designs, no effect brings the standard test that far.
      effect = min(effect * exp((found.standard ? -1 : 9) * (seed < warmup ? 0.05 : 0.01)), 4)
      return found
    }.suffix(count)
    let (standard, own) = (results.count(where: \.standard), results.count(where: \.own))
    print("\(group): effect \(effect), standard test \(standard) of \(count), report \(own)")
    #expect(own >= (isThorough ? standard * 8 / 10 : count * 6 / 10))
  }
}
