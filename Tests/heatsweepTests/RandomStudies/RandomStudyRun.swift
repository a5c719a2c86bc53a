import Conclusions
import Documents
import Foundation
import Images
import Models
import Networks
import Processes
import Randomness
import Studies
import StudyRuns
import TestKit
import Testing
import Training
import TrialResults

/// A guarantee that a study does not keep.
struct Violation: Error, CustomStringConvertible {
  let description: String
}

/// A random study that `heatsweep check` accepts, and the checks of the guarantees on it.
final class RandomStudyRun {
  private typealias Row = [String: String]

  let file: RandomStudyFile

  /// The errors with which `check` has refused the earlier files of this seed.
  let refusals: [String]

  private let sandbox: StudySandbox
  private var draw: Draw

  /// The options that say where images and features may be written.
  private let cacheOptions: [String]

  /// The paths of the files that the study has begun with.
  private let inputs: Set<String>

  /// The difference between probabilities that rounding explains. With a learning rate that is meant to diverge, logits
  /// reach millions, of which Float32 has few decimal places.
  private var tolerance: Double {
    file.arms.contains { $0["learning_rate"] == "10" } ? 1e-2 : max(1e-4, calibrationRounding)
  }

  /// A model whose logits hardly differ between images gets a steep calibration, with intercepts in the thousands. The
  /// calibrated logits are then only as exact as Float32 has these.
  private var calibrationRounding = 0.0

  /// Draws study files until `check` accepts one.
  init(seed: Int) throws {
    draw = Draw(seed: UInt64(seed))
    cacheOptions = draw.one(of: [[], ["--cache", "elsewhere"], ["--cache-limit", "0"]])
    var refusals: [String] = []
    for attempt in 0..<20 {
      let file = RandomStudyFile(seed: Self.fileSeed(of: seed, attempt: attempt))
      let sandbox = try StudySandbox()
      try file.write(to: sandbox.root)
      let inputs = try Self.files(in: sandbox.root)
      let check = try sandbox.start(["check", "study.yaml", "--output", "checked"] + cacheOptions)
      let code = try check.waitForExit()
      if code == 0 {
        (self.file, self.sandbox, self.inputs, self.refusals) = (file, sandbox, inputs, refusals)
        return
      }
      guard code == 1, let error = check.errorLines.first(where: { $0.hasPrefix("Error: ") }) else {
        throw Violation(description: "`check` exits with \(code): \(check.errors)\n\(file.text)")
      }
      refusals.append(String(error))
    }
    throw Violation(description: "`check` accepts no study: \(refusals)")
  }

  /// Returns the seed of a study's file. There are several attempts, since `check` refuses some files.
  static func fileSeed(of seed: Int, attempt: Int) -> UInt64 {
    RandomGenerator.derive(UInt64(seed), "\(attempt)")
  }

  /// - Throws: the first `Violation`.
  func checkGuarantees() throws {
    let records = try requireCompletion()
    for name in ["report.html", "summary.json"] {
      let text = sandbox.text("output/\(name)")
      try require((0...9).allSatisfy { strstr(text, "patient\($0)") == nil }, "\(name) names a patient")
    }
    let changed = try sandbox.filesChangedByShowing()
    try require(changed.isEmpty, "showing the study changes \(changed)")
    try requireChoicesByValidation(among: records)
    try StudyDirectory(sandbox.output).requireModelsThatFollowVerdicts()
    let trained = records.filter { $0.state == .done && $0.trial.isTested }
    if !trained.isEmpty {
      let record = draw.one(of: trained)
      try requireOnePath(for: record)
      if file.dataset != nil { try requireNoLeak(in: record.trial) }
      try requireResumption(of: records)
    }
    try requireSameFindingsWithReversedList()
    try requireFilesOnlyWhereAllowed()
  }

  /// Runs the study without checking its guarantees, and returns the directory that contains its `output`.
  func complete() throws -> URL {
    _ = try requireCompletion()
    return sandbox.root
  }

  /// Copies the study and its results, which are otherwise removed.
  func copyFiles(to directory: URL) throws {
    try? FileManager.default.removeItem(at: directory)
    try FileManager.default.copyItem(at: sandbox.root, to: directory)
  }

  private func require(_ condition: Bool, _ problem: @autoclosure () -> String) throws {
    if !condition { throw Violation(description: problem()) }
  }

  @discardableResult private func succeed(_ arguments: [String]) throws -> ProgramRun {
    let run = try sandbox.start(arguments)
    let code = try run.waitForExit()
    try require(code == 0, "`\(arguments.joined(separator: " "))` exits with \(code): \(run.errors)")
    return run
  }

  // MARK: The study completes

  private func requireCompletion() throws -> [TrialRecord] {
    let run = try succeed(["run", "study.yaml", "--workers", "1", "--output", "output"] + cacheOptions)
    try require(!run.errors.contains(/warning: refused|failed on/), "the coordinator refuses or retries: \(run.errors)")
    try require(file.arms.count == 1 || run.errors.contains("The arms of experiment"), "no differences: \(run.errors)")
    try require(sandbox.exists("report.html"), "there is no report: \(run.errors)")
    let records = try StudyDirectory(sandbox.output).records
    try require(records.allSatisfy { $0.result != nil }, "a trial has no result: \(run.errors)")
    let tested = Set(
      records.filter { $0.state == .done }.map { [$0.trial.experiment.name, $0.trial.armName, "\($0.trial.round)"] })
    for trial in records.filter({ $0.state == .pruned }).map(\.trial) {
      try require(
        !tested.contains([trial.experiment.name, trial.armName, "\(trial.round)"]),
        "\(trial.id) is pruned without its other folds")
      try require(!sandbox.text("output/images.csv").contains(trial.id), "\(trial.id) is pruned, but was tested")
    }
    return records
  }

  private func requireSameFindingsWithReversedList() throws {
    let list = RandomStudyFile.sharedList
    guard file.text.contains(list.forward) else { return }
    let before = try StudyDirectory(sandbox.output).report()
    try sandbox.write(file.text.replacing(list.forward, with: list.reversed), to: "study.yaml")
    // A study can only grow, so that another order needs another output directory.
    let output = sandbox.root.appending(path: "reversed")
    defer { try? FileManager.default.removeItem(at: output) }
    try succeed(["run", "study.yaml", "--workers", "1", "--output", output.path] + cacheOptions)
    let after = try StudyDirectory(output).report()
    let verdicts = [before, after].map { $0.analysis.tasks[0].verdicts.map(Difference.init).sorted { $0.arm < $1.arm } }
    try require(
      before.finding == after.finding && verdicts[0] == verdicts[1],
      "the order of a list matters: \(before.finding) \(after.finding)")
  }

  // MARK: Validation chooses, and the test only measures

  /// Gives each model the test results of another one on its fold, and requires the same choices within each arm.
  private func requireChoicesByValidation(among records: [TrialRecord]) throws {
    let directory = try StudyDirectory(sandbox.output)
    for record in records where !record.trial.isTested {
      try require(!sandbox.text("output/images.csv").contains("\(record.trial.id),"), "\(record.trial.id) was tested")
    }
    var exchanged = records
    let tested = records.indices.filter { records[$0].result?.test != nil }
    for group in Dictionary(grouping: tested, by: { "\(records[$0].trial.fold ?? 0) \(records[$0].trial.imageSeed)" }) {
      for (own, other) in zip(group.value, group.value.dropFirst() + group.value.prefix(1)) {
        exchanged[own].result = records[other].result
        exchanged[own].result?.epochs = records[own].epochs
        exchanged[own].result?.testedEpoch = records[own].result?.testedEpoch
        exchanged[own].result?.completedEpoch = records[own].result?.completedEpoch
      }
    }
    let datasets = try directory.storedDatasets()
    let choices = try [records, exchanged].map { records in
      let table = OutcomeTable(records, datasets: datasets)
      let analysis = Analysis(study: directory.study, records: records, table: table) { $0.map(\.name) }
      for lists in analysis.experiments.map({ $0.challenges.map(\.arm.settings.baseName) }) {
        try require(Set(lists).count == lists.count, "test results choose among the values of a list: \(lists)")
      }
      return analysis.experiments.flatMap { experiment in
        experiment.arms.map { arm in
          let models = [arm.included, experiment.members(of: arm)].map { $0.map(\.trial.id) }
          return "\(experiment.name) \(arm.name) \(arm.isSelected) \(models)"
        }
      }.sorted()
    }
    try require(choices[0] == choices[1], "test results change a choice within an arm: \(choices)")
  }

  // MARK: Predictions and exported files give the probabilities of images.csv

  private func requireOnePath(for record: TrialRecord) throws {
    let trial = record.trial
    let intercepts = try StudyDirectory(sandbox.output).model(of: record).rule.calibration.intercepts
    calibrationRounding = intercepts.map { Double(Float($0).ulp) }.max() ?? 0
    let all = try sandbox.rows("output/images.csv")
    let own = all.filter { $0["trial_id"] == trial.id && $0["test_set"] == "internal" }
    let shown = try predictions(["output", "--count", "10000", "--trial", trial.id])
    try require(shown.count == own.count, "`predict` has \(shown.count) test images, instead of \(own.count)")
    try requireEqual(Array(zip(shown, own)), "predict")
    let models = try exportedModels(["--trial", trial.id])
    // A stamp is drawn on the test images, and not on their files.
    if file.dataset?.data["stamp"] == nil {
      let (path, expected) = try testFiles(of: trial, own.filter { $0["group"] != "counterexamples" })
      for model in models {
        try requirePredictions(by: model, of: path, expected)
      }
    }
    // Only included models are tested on external sets.
    guard file.study["external"] != nil, record.isIncluded else { return }
    let external = all.filter { $0["trial_id"] == trial.id && $0["test_set"] != "internal" }
    try requirePredictions(by: draw.one(of: models), of: "external/images.csv", external)
    let mean = all.filter { $0["trial_id"] == "\(trial.experiment.name)-\(trial.armName)-mean" }
    guard !mean.isEmpty else { return }
    for model in try exportedModels(["--experiment", trial.experiment.name, "--arm", trial.armName]) {
      try requirePredictions(by: model, of: "external/images.csv", mean)
    }
  }

  /// Exports a model in all formats that can hold it.
  /// - Returns: the arguments with which `predict` applies the study's model, and the file that it can read.
  private func exportedModels(_ choice: [String]) throws -> [[String]] {
    var models = [["output"] + choice]
    for format in ["heatsweep", "onnx", "safetensors"] {
      let export = try sandbox.start(["export", "output", "--output", "exported.\(format)"] + choice)
      if try export.waitForExit() != 0 {
        try require(export.errors.contains(/safetensors (cannot hold a model|holds one network)/), export.errors)
      } else if format == "safetensors" {
        try requireSameWeights()
      } else if format == "heatsweep" {
        models.append(["exported.\(format)"])
      }
    }
    return models
  }

  /// Returns the path of files that include the test images, and the rows of these with the names of the files.
  private func testFiles(of trial: Trial, _ rows: [Row]) throws -> (path: String, rows: [Row]) {
    guard file.dataset?.hasFiles != true else { return ("data/images.csv", rows) }
    var names: [String] = []
    if file.dataset == nil {
      let images = try ImageSets(ImageSets.Source(of: trial), from: .init()).test
      let folder = sandbox.root.appending(path: "generated")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      names = (0..<images.count).map { "\($0).png" }
      for (index, name) in names.enumerated() {
        try PNGWriter.encode(
          images.bytes(of: index), width: images.format.width, height: images.format.height, as: .gray
        )
        .write(to: folder.appending(path: name))
      }
    } else {
      // The name of an image in an array ends with its index.
      let files = try sandbox.rows("data/images.csv").map { $0["image"] ?? "" }
      names = rows.map { row in row["file"]?.matches(of: /\d+/).last.flatMap { Int($0.0) }.map { files[$0] } ?? "" }
    }
    let renamed = zip(rows, names).map { $0.merging(["file": $1]) { $1 } }
    return (file.dataset == nil ? "generated" : "data/images.csv", renamed)
  }

  private func predictions(_ arguments: [String]) throws -> [Row] {
    try succeed(["predict"] + arguments + ["--output", "predicted.csv"])
    return try sandbox.rows("predicted.csv")
  }

  private func requirePredictions(by model: [String], of path: String, _ expected: [Row]) throws {
    func name(_ row: Row) -> Substring {
      row["file"]?.split(separator: "/").last ?? ""
    }

    let found = Dictionary(try predictions([model[0], path] + model.dropFirst()).map { (name($0), $0) }) { $1 }
    let pairs = try expected.map { row in
      guard let other = found[name(row)] else { throw Violation(description: "\(model) leaves out \(name(row))") }
      return (other, row)
    }
    // A subset may lack some images of a test patient.
    let isCut = path == "data/images.csv" && file.study["subset"]?.contains("images_per_split") == true
    try requireEqual(pairs, "\(model) on \(path)", withPatients: !isCut)
  }

  private func requireEqual(_ pairs: [(Row, Row)], _ subject: String, withPatients: Bool = true) throws {
    try require(!pairs.isEmpty, "\(subject): no test images")
    let probabilities = pairs[0].1.keys.filter { $0.hasPrefix("probability_") }.sorted()
    try require(probabilities.count > 1, "images.csv has no probabilities")
    var columns = probabilities + probabilities.map { "patient_\($0)" }
    columns += ["out_of_distribution", "patient_probability", "predicted", "patient_predicted"]
    // A model that has learned nothing has all images on its threshold, where rounding decides.
    let values = pairs.compactMap { $0.1[probabilities[0]].flatMap(Double.init) }
    if values.allSatisfy({ abs($0 - values[0]) < 10 * tolerance }) { columns.removeLast(2) }
    for (found, expected) in pairs {
      // `predict` has no columns of the patient for an image without one.
      let hasPatient = withPatients && expected["patient"] != ""
      // Rounding also decides between two classes that are tied.
      let own = probabilities.compactMap { expected[$0].flatMap(Double.init) }.sorted(by: >)
      let isTied = own[0] - own[1] < tolerance
      for column in columns where hasPatient || !column.hasPrefix("patient_") {
        if isTied, column.hasSuffix("predicted") { continue }
        guard let text = expected[column], !text.isEmpty, found[column] != text else { continue }
        let numbers = column.contains("probability") ? [text, found[column] ?? ""].compactMap(Double.init) : []
        try require(
          numbers.count == 2 && abs(numbers[0] - numbers[1]) < tolerance,
          "\(subject): \(column) of \(expected["file"] ?? "") is \(found[column] ?? "missing"), not \(text)")
      }
    }
  }

  /// PyTorch applies a safetensors file, so that its weights are compared with those of the mean network.
  private func requireSameWeights() throws {
    let pipeline = try Pipeline(contentsOf: sandbox.root.appending(path: "exported.heatsweep"))
    guard let mean = try pipeline.meanNetwork() else { throw Violation(description: "the model is no single network") }
    let exported = try Safetensors(contentsOf: sandbox.root.appending(path: "exported.safetensors"))
    for stored in mean.network.pyTorchTensors() {
      let values = exported[stored.name].map { stored.toNetworkLayout($0).array }
      try require(values == mean.parameters[stored.parameterName].array, "safetensors: \(stored.name) differs")
    }
  }

  // MARK: A model knows its training images by their hashes, and no patient is in two splits

  private func requireNoLeak(in trial: Trial) throws {
    let weights = sandbox.file("models/\(trial.id)/weights.safetensors")
    let learned = try trial.model(contentsOf: weights).trainingImages
    let sets = try ImageSets(ImageSets.Source(of: trial), from: .init())
    try require(learned.indices(in: sets.training).count == sets.training.count, "training images lack hashes")
    try require(learned.indices(in: sets.validation).count == sets.validation.count, "validation images lack hashes")
    try require(learned.indices(in: sets.test).isEmpty, "\(trial.id) has learned from its test images")
    let patients = DatasetSplit.allCases.flatMap { split in
      Set(sets[split].names.compactMap { $0.firstMatch(of: /patient\d+/)?.0 })
    }
    try require(Set(patients).count == patients.count, "\(trial.id) has a patient in two splits")
    for url in [weights] + ["heatsweep", "onnx", "safetensors"].map({ sandbox.root.appending(path: "exported.\($0)") })
    {
      let hasName = (try? Data(contentsOf: url))?.range(of: Data("patient0".utf8)) != nil
      try require(!hasName, "\(url.lastPathComponent) names a patient")
    }
  }

  // MARK: An interrupted trial continues on any worker

  /// Writes `moved.yaml`, which must mean the same as the study: its arms are reversed, and their defaults are written.
  private func writeEquivalentStudy() throws {
    let experiment = try StudyDirectory(sandbox.output).study.fullExperiments[0]
    var equivalent = file
    // The first arm cannot be retired.
    equivalent.experiment["retired_arms"] = nil
    equivalent.arms = try file.arms.reversed().map { arm in
      let defaults = try experiment.unwrittenDefaults(of: arm, inheriting: file.study)
      return defaults.names.reduce(arm) { $0.setting($1, to: defaults[$1]) }
    }
    try sandbox.write(equivalent.text, to: "moved.yaml")
  }

  /// Runs an equivalent study, and interrupts it at a chosen batch. No two workers share a directory.
  private func requireResumption(of records: [TrialRecord]) throws {
    try writeEquivalentStudy()
    try succeed(["keys", "make", "attic", "--keys", "keys"])
    let coordinator = try sandbox.start(
      ["coordinator", "moved.yaml", "--bind", "tcp://127.0.0.1:0", "--keys", "keys", "--output", "moved"] + cacheOptions
    )
    let endpoint = try wait(for: /listening on (\S+)\n/, in: coordinator)
    let key = "keys/workers/attic.key"
    let earlierTrials = draw.one(of: [0, 1 % records.count, records.count - 1])
    let first = try ProgramRun(
      [endpoint, key, "first", try CurrentExecutable.buildID(of: ProgramRun.program.path), "\(earlierTrials)"]
        + ["\(draw.fraction())"],
      in: sandbox.root, program: ProgramRun.program.deletingLastPathComponent().appending(path: "pausing-worker"))
    let directory = URL(filePath: try wait(for: /paused in (\S+)\n/, in: first), relativeTo: sandbox.root)
    let id = directory.lastPathComponent
    let checkpoint = try interrupt(first, in: directory, coordinator)
    let second = try sandbox.start(
      ["worker", "--connect", endpoint, "--key", key, "--directory", "second", "--name", "second"] + cacheOptions)
    _ = try wait(
      for: try Regex("(\(id) (?:done|diverged|pruned) in .* on second|\(id) failed|refused)"), in: coordinator)
    for run in [second, coordinator] {
      run.signal(SIGKILL)
      try run.waitForExit()
    }
    try require(!coordinator.errors.contains(/warning: refused|failed on/), coordinator.errors)
    if let checkpoint {
      let log = try String(contentsOf: sandbox.root.appending(path: "moved/logs/trials/\(id).log"), encoding: .utf8)
      try require(log.contains("continuing from \(checkpoint)"), "\(id) does not continue from \(checkpoint): \(log)")
    }
    let weights = ["output", "moved"].map {
      try? Data(contentsOf: sandbox.root.appending(path: "\($0)/models/\(id)/weights.safetensors"))
    }
    // A search with final trials deletes the weights of its losers, whose digests are compared with their results.
    let isKept = records.contains { $0.trial.id == id && $0.trial.isTested }
    try require(
      !isKept || weights[0] == weights[1],
      "\(id) has other weights after it continued from \(checkpoint ?? "the start")")
    let results = try ["output", "moved"].map { name in
      // Only the study that has ended has later edits.
      let stored = try StudyDirectory(sandbox.root.appending(path: name)).stored.trials.first { $0.id == id }?.result
      return try stored.map { try JSONDecoder().decode(TrialResult.self, from: $0).reproduciblePart }
    }
    try require(
      results[0] == results[1], "\(id) has another result after it continued from \(checkpoint ?? "the start")")
  }

  /// Ends a paused worker, and removes its files.
  /// - Returns: the name of the trial's last checkpoint; `nil` if it has none.
  private func interrupt(_ worker: ProgramRun, in directory: URL, _ coordinator: ProgramRun) throws -> String? {
    var latest: String? { Checkpoints(directory: directory).all.first?.url.lastPathComponent }

    // The coordinator takes seconds to notice a killed worker. A pruner would hear of later trials meanwhile.
    if draw.chance(0.15) {
      let models = sandbox.root.appending(path: "moved/models/\(directory.lastPathComponent)")
      try eventually("the coordinator stores the checkpoint") {
        Checkpoints(directory: models).all.first?.url.lastPathComponent == latest
          || coordinator.errors.contains("refused")
      }
      worker.signal(SIGKILL)
      try eventually("the worker is lost") {
        !file.text.contains("pruner") || coordinator.errors.contains("lost first")
      }
    } else {
      worker.signal(SIGTERM)
    }
    try worker.waitForExit()
    defer { try? FileManager.default.removeItem(at: sandbox.root.appending(path: "first")) }
    return latest
  }

  /// Returns the first group of an expression, once a running program has written it.
  private func wait(for expression: some RegexComponent, in run: ProgramRun) throws -> String {
    var text: Substring?
    try eventually("the program writes \(expression); it wrote: \(run.errors)") {
      let isRunning = run.isRunning
      text = run.errors.firstMatch(of: Regex<AnyRegexOutput>(expression.regex))?[1].substring
      try require(isRunning || text != nil, "a process has ended early: \(run.errors)")
      return text != nil
    }
    return String(text ?? "")
  }

  // MARK: Images and features are written only where the options say

  private func requireFilesOnlyWhereAllowed() throws {
    let cache = cacheOptions.isEmpty ? ["cache/"] : cacheOptions[0] == "--cache" ? ["elsewhere/"] : []
    let named = ["checked/", "output/", "moved", "second/", "keys/", "exported.", "predicted.csv", "generated/"]
    let allowed = cache + named
    for path in try Self.files(in: sandbox.root).subtracting(inputs) where !allowed.contains(where: path.hasPrefix) {
      // What the programs have printed, and records such as the list of studies, which are too small for an image.
      let size = try Data(contentsOf: sandbox.root.appending(path: path)).count
      try require(
        path.hasSuffix(".out") || path.hasSuffix(".err") || size < 500, "\(path) is written with \(cacheOptions)")
    }
  }

  private static func files(in directory: URL) throws -> Set<String> {
    let paths = try FileManager.default.subpathsOfDirectory(atPath: directory.path)
    return Set(
      try paths.filter {
        try FileManager.default.attributesOfItem(atPath: "\(directory.path)/\($0)")[.type] as? FileAttributeType
          == .typeRegular
      })
  }
}
