import Cluster
import Documents
import Files
import Foundation
import Images
import Launchers
import Models
import SQLite
import Studies
import StudyRuns
import TestKit
import Testing
import TrialResults

extension EndToEndTests {
  /// The promise that heatsweep reads and resumes what a release has written. If a test fails, change the program.
  @Suite struct CompatibilityTests {
    private static let tables = ["results.csv", "classes.csv", "curves.csv", "images.csv", "summary.json"]

    @Test(arguments: Release.allCases)
    func `fixtures are those that the release has written`(release: Release) throws {
      let names = try FileManager.default.contentsOfDirectory(atPath: release.folder.path)
      let lines = try names.filter { $0.hasSuffix(".tar.gz") }.sorted().map { name in
        "\(sha256(try Data(contentsOf: release.folder.appending(path: name))))  \(name)\n"
      }
      #expect(try String(contentsOf: release.folder.appending(path: "SHA256SUMS"), encoding: .utf8) == lines.joined())
    }

    // MARK: Output directories and models are read

    /// Writes the tables of an output directory again, and expects all that a release has written into them.
    /// Since 5.0, their intervals count patients, and the first screen marks the ensemble on an external test set. If
    /// that is small, it takes nothing from models that beat chance before. Since 6.0, the finding compares the chosen
    /// arm if that ignores something, and not by the edit that it was trained on.
    private func expectSameTables(in sandbox: StudySandbox, hasPatientsBefore5: Bool) throws {
      let files = Self.tables.map(sandbox.file)
      let promised = try files.map { try PromisedOutput($0) }
      for file in files {
        try FileManager.default.removeItem(at: file)
      }
      try sandbox.succeed("report", "output", "--format", "json")
      for (file, old) in zip(files, promised) {
        var broken = try old.brokenPromises(in: PromisedOutput(file)).filter { line in
          let isInterval = file.pathExtension == "csv" && line.contains(/^\w+_(lower|upper)\[\d+\] was/)
          let isOfExternalSet =
            line.hasSuffix("was * recommended, and is recommended")
            || line.hasPrefix(".trials_at_chance[") && sandbox.exists("external.json")
          return !(hasPatientsBefore5 && (isInterval || isOfExternalSet))
        }
        let comparison = ".conclusions[1].findings[1].comparison.difference."
        if broken.contains("\(comparison)arm was center, and is ignoring") {
          broken.removeAll { $0.hasPrefix(comparison) }
        }
        for line in broken.filter({ $0.contains(".metric was pasted_accuracy, and is ") }) {
          let path = line.components(separatedBy: "metric was")[0]
          broken.removeAll { $0.hasPrefix(path) }
        }
        #expect(broken == [], "\(file.lastPathComponent)")
      }
    }

    private func expect(_ later: PromisedOutput, toKeep name: String, in sandbox: StudySandbox)
      throws
    {
      let promised = try PromisedOutput(sandbox.root.appending(path: "expected/\(name)"))
      // Networks round differently on other CPUs.
      #expect(promised.brokenPromises(in: later, tolerance: 1e-3) == [], "\(name)")
    }

    @Test(arguments: Release.allCases, [Fixture.comparison, .search, .masks])
    func `status and report show what they showed, and change no store`(release: Release, fixture: Fixture) throws {
      let sandbox = try fixture.sandbox(of: release)
      let store = try Data(contentsOf: sandbox.file(StudyStore.fileName))
      let status = try sandbox.run("status", "output", "--json")
      try expect(PromisedOutput(json: Data(status.output.utf8)), toKeep: "status.json", in: sandbox)
      try expectSameTables(in: sandbox, hasPatientsBefore5: fixture == .masks && release != .version5)
      let report = try sandbox.succeed("report", "output")
      #expect(!report.errors.contains("warning"), "\(report.errors)")
      #expect(try Data(contentsOf: sandbox.file(StudyStore.fileName)) == store)
    }

    @Test(arguments: Release.allCases, [Fixture.masks, .settings])
    func `showing a study changes no file`(release: Release, fixture: Fixture) throws {
      let sandbox = try fixture.sandbox(of: release)
      #expect(try sandbox.filesChangedByShowing(withModels: fixture == .masks) == [])
    }

    @Test(arguments: Release.allCases, ["arms.json", "rows.json"])
    func `compare prints what it printed`(release: Release, name: String) throws {
      let path = name == "arms.json" ? "output" : "output/results.csv"
      let sandbox = try Fixture.comparison.sandbox(of: release)
      let run = try sandbox.succeed("compare", path, "--value", "hirescam_inside", "--json")
      try expect(PromisedOutput(json: Data(run.output.utf8)), toKeep: name, in: sandbox)
    }

    @Test(arguments: Release.allCases)
    func `study and its old and new exports predict what they predicted`(release: Release) throws {
      let sandbox = try Fixture.masks.sandbox(of: release)
      try sandbox.succeed("export", "output", "--arm", "recommended", "--output", "new.heatsweep")
      try expectSingleLineError(try sandbox.start(["predict", "baseline.onnx", "external"]), ["--format heatsweep"])
      // A study that has started from such a file of 3.0 still needs its weights.
      if release == .version3 { try sandbox.succeed("layers", "baseline.onnx") }
      let models = [
        (["output", "--arm", "baseline"], "baseline.csv"), (["output", "--arm", "recommended"], "recommended.csv"),
        (["recommended.heatsweep"], "heatsweep.csv"), (["new.heatsweep"], "heatsweep.csv"),
      ]
      for (model, name) in models {
        let run = try sandbox.start(["predict"] + model + ["external/images.csv", "--output", "predicted.csv"])
        try #require(try run.waitForExit() == 0, "\(run.errors)")
        try expect(
          PromisedOutput(sandbox.root.appending(path: "predicted.csv")), toKeep: name, in: sandbox)
      }
    }

    @Test(arguments: Release.allCases)
    func `external test gives the results that it gave`(release: Release) throws {
      let sandbox = try Fixture.masks.sandbox(of: release)
      let promised = try PromisedOutput(sandbox.file("images.csv"))
      try FileManager.default.removeItem(at: sandbox.file("images.csv"))
      try FileManager.default.removeItem(at: sandbox.file("external.json"))
      try sandbox.succeed("test", "output", "external/images.csv")
      #expect(try promised.brokenPromises(in: PromisedOutput(sandbox.file("images.csv")), tolerance: 1e-3) == [])
    }

    @Test(arguments: Release.allCases)
    func `study with many settings is read, and its trials keep their identities`(release: Release) throws {
      let sandbox = try Fixture.settings.sandbox(of: release)
      let directory = try StudyDirectory(sandbox.output)
      let identities = try directory.stored.trials.map {
        directory.study.identity(of: try Trial(payload: $0.plan.payload))
      }
      // With other identities, checkpoints would be refused.
      let expected: [Release: Substring] = [
        .version3: "d3bd5e60c847b52a", .version4: "c00f5f54bdbad724", .version5: "1f30452c9ddc50c7",
      ]
      #expect(sha256(identities.joined().utf8).prefix(16) == expected[release])
      // A study that grows must find its stored trials.
      let planned = directory.study.trials().map(directory.study.identity)
      #expect(identities.starts(with: planned))
      try expectSameTables(in: sandbox, hasPatientsBefore5: release != .version5)
    }

    /// The identity is from `heatsweep describe` of version 5.0.
    @Test func `trackers find their runs of version 5, also after the study has grown`() throws {
      let sandbox = try Fixture.comparison.sandbox(of: .version5)
      try sandbox.write(
        sandbox.text("study.yaml").replacing("trials_per_arm: 3", with: "trials_per_arm: 4"), to: "study.yaml")
      try sandbox.succeed("run", "study.yaml", "--output", "output")
      let identity = "33d5cacf61ce147481327e8de880d36f664e3576e73d97c9e1bc3acb0a10b3b3"
      #expect(try sandbox.run("describe", "output").output.contains(identity))
    }

    @Test func `TensorBoard gets the worst-group accuracy of the tables, pooled over the folds`() throws {
      let sandbox = try Fixture.settings.sandbox(of: .version4)
      try sandbox.succeed("export", "output", "--format", "tensorboard")
      let rows = try sandbox.rows("output/results.csv").filter { $0["worst_group_accuracy"]?.isEmpty == false }
      try #require(rows.contains { $0["fold"]?.isEmpty == false })
      for row in rows {
        let folder = sandbox.file("tensorboard/\(row["trial_id", default: ""])")
        let name = try #require(try FileManager.default.contentsOfDirectory(atPath: folder.path).first)
        let events = try Data(contentsOf: folder.appending(path: name))
        let tag = try #require(events.firstRange(of: Data("test/worst_group_accuracy".utf8)))
        let value = Float(try #require(row["worst_group_accuracy"].flatMap(Double.init)))
        #expect(events[tag.upperBound...].prefix(16).contains(withUnsafeBytes(of: value) { Data($0) }))
      }
    }

    @Test func `stored model of the center is not said to withstand the swap test`() throws {
      let sandbox = try Fixture.settings.sandbox(of: .version4)
      let report = try StudyDirectory(sandbox.output).report()
      let swapped = report.analysis.experiments.flatMap(\.arms).filter { $0.mean(of: .swapAccuracy) != nil }
      #expect(swapped.map { $0.cannotSeeEdit(of: .swapAccuracy) } == [false, true])
    }

    // MARK: Study files, host files and commands are accepted

    @Test(arguments: Release.allCases)
    func `fields, metrics, commands and options keep their names, unless the changelog lists them`(release: Release)
      throws
    {
      let sandbox = try Fixture.interface.sandbox(of: release)
      let folder = sandbox.root.appending(path: "reference")
      let manual = repositoryRoot.appending(path: "Sources/Interface/HeatsweepKit/Manual.docc")
      var count = 0
      for page in try FileManager.default.contentsOfDirectory(atPath: folder.path) {
        let promised = try names(in: folder.appending(path: page))
        let removed = try promised.subtracting(names(in: manual.appending(path: page)))
        #expect(removed.filter { !Self.isListedAsRemoved($0) } == [], "\(page)")
        count += promised.count
      }
      #expect(count > 300)
    }

    /// Returns whether the changelog names a field, a command, or an option or its command, in its table of removals.
    private static func isListedAsRemoved(_ name: String) -> Bool {
      let changelog = try? String(contentsOf: repositoryRoot.appending(path: ".github/CHANGELOG.md"), encoding: .utf8)
      let removed = (changelog ?? "").matches(of: /\n\| ([^|]*)/).map(\.1).joined()
      let parts = name.replacing(" --", with: "\n--").split(separator: "\n")
      return parts.contains { removed.contains("`\($0.trimmingPrefix("heatsweep "))`") }
    }

    /// Returns the names that a page of the reference defines. An option has its command in front.
    private func names(in page: URL) throws -> Set<String> {
      var names: Set<String> = []
      var command: Substring = ""
      for line in try String(contentsOf: page, encoding: .utf8).split(separator: "\n") {
        if let match = line.wholeMatch(of: /## (heatsweep .*)/) {
          command = match.1
          names.insert("\(command)")
        } else if let match = line.prefixMatch(of: /\s{2}(?:-\w, )?(--[\w-]+)/) {
          names.insert("\(command) \(match.1)")
        } else if let match = line.prefixMatch(of: /- `([^`]+)`:/) {
          names.insert("\(match.1)")
        }
      }
      return names
    }

    @Test(arguments: Release.allCases)
    func `study files and host files are accepted`(release: Release) throws {
      let sandbox = try Fixture.interface.sandbox(of: release)
      let studies = sandbox.root.appending(path: "studies")
      let names = try FileManager.default.contentsOfDirectory(atPath: studies.path)
      try #require(names.count > 10)
      let withRemovedFeatures =
        release == .version3 ? ["decoy.yaml", "default-weights.yaml", "pretraining.yaml", "stamps.yaml"] : []
      for name in names where !withRemovedFeatures.contains(name) {
        let text = sandbox.text("studies/\(name)").replacing(": sigmoid_cross", with: ": normalized_sigmoid_cross")
        // The fixture has no images, without which only the outline of a study can be read.
        _ = try StudyFile(text: text, name: name)
        if !text.contains("data:") { _ = try StudyFile.parse(text: text, name: name) }
      }
      #expect(try HostFile.parse(text: sandbox.text("hosts.yaml"), name: "hosts.yaml").count == 6)
    }

    // MARK: Unfinished studies are resumed

    private func expectResumption(of release: Release, in sandbox: StudySandbox, by arguments: [String]) throws {
      let before = try StudyDirectory(sandbox.output).records
      try #require(Set(before.map(\.state)) == [.done, .pruned, .pending])
      let interrupted = try #require(before.first { !sandbox.checkpoints($0.trial.id).isEmpty }).trial.id
      let hasSameTraining = release.trainingVersion == TrainingVersion.current
      let options = ["--workers", "1"] + (hasSameTraining ? [] : ["--mix-training-versions"])
      let run = try sandbox.start(["run"] + arguments + options)
      try #require(try run.waitForExit() == 0, "\(run.errors)")
      for (old, new) in zip(before, try StudyDirectory(sandbox.output).records) {
        #expect(old.state == .pending ? new.isValidated : new == old, "\(old.trial.id)")
        #expect(old.trial.hasUnsampledValues || new.trial == old.trial, "\(old.trial.id)")
      }
      let log = sandbox.text("output/logs/trials/\(interrupted).log")
      #expect(log.contains("continuing from checkpoint") == hasSameTraining, "\(log)")
    }

    @Test(arguments: Release.allCases, [["study.yaml", "--output", "output"]] + (isThorough ? [["output"]] : []))
    func `interrupted search is resumed, and keeps its results`(release: Release, arguments: [String]) throws {
      try expectResumption(of: release, in: Fixture.search.sandbox(of: release), by: arguments)
    }

    @Test(arguments: Release.allCases)
    func `finished study file is unchanged, and may grow`(release: Release) throws {
      let sandbox = try Fixture.comparison.sandbox(of: release)
      let run = ["run", "study.yaml", "--output", "output", "--workers", "1"]
      let errors = try sandbox.succeed(run).errors
      #expect(!errors.contains("has changed") && errors.contains("6 already finished"), "\(errors)")
      let grown = sandbox.text("study.yaml").replacing("trials_per_arm: 3", with: "trials_per_arm: 4")
      try sandbox.write(grown, to: "study.yaml")
      #expect(try sandbox.succeed(run + ["--mix-training-versions"]).errors.contains("8 trials, 2 new"))
    }

    /// Makes up an earlier version, whose stored types had another key.
    @Test func `migrated directory is reported and resumed like the original`() throws {
      func renaming(_ old: String, to new: String) -> String {
        [("study", "resolved"), ("trial", "payload"), ("result", "payload")].map { table, column in
          replacement(of: "\"\(old)\":", by: "\"\(new)\":", in: table, column)
        }.joined()
      }

      let sandbox = try Fixture.search.sandbox()
      try sandbox.rewriteStore(renaming("epochs", to: "passes"))
      #expect(throws: HeatsweepError.self) { try StudyDirectory(sandbox.output) }
      let current = StoreFormat.current
      try Database(path: sandbox.file(StudyStore.fileName).path).execute("PRAGMA user_version = \(current.version - 1)")

      let statements = renaming("passes", to: "epochs")
      let migration: StoreFormat.Migration = { try $0.execute(statements) }
      let format = StoreFormat(firstVersion: current.firstVersion - 1, migrations: current.migrations + [migration])
      _ = try StudyStore(StoredStudy(directory: sandbox.output, format: format))
      try expectSameTables(in: sandbox, hasPatientsBefore5: false)
      try expectResumption(of: .version3, in: sandbox, by: ["output"])
    }
  }
}
