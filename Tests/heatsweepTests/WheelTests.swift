import Foundation
import TestKit
import Testing

private let python = Python.withModules("pandas", "pip", "venv")

extension EndToEndTests {
  /// The wheel that `scripts/package` writes, with a shell script in place of the program in most tests.
  @Suite(.integration(if: python != nil, "needs Python with pandas and pip")) struct WheelTests {
    private let sandbox: StudySandbox
    private let wheel: URL

    /// Writes the wheel to the sandbox of a finished study.
    init() throws {
      sandbox = try FinishedStudy.reference.get().sandbox()
      let files = [
        // Prints its process ID, the signals that it ignores, and its arguments.
        "lib/heatsweep/heatsweep": """
        #!/bin/sh
        echo "$$"
        sed -n 's/^SigIgn:\\t//p' /proc/$$/status
        printf '%s\\n' "$@"
        exit 75

        """, "lib/heatsweep/lib/libzmq.so.5": "a library", "share/heatsweep/studies/quick.yaml": "a study",
      ]
      for (path, text) in files {
        let file = sandbox.root.appending(path: "tree/\(path)")
        try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
        try Data(text.utf8).write(to: file)
      }
      try FileManager.default.setAttributes(
        [.posixPermissions: 0o755], ofItemAtPath: sandbox.root.appending(path: "tree/lib/heatsweep/heatsweep").path)
      let installScripts = #"source "$0/scripts/lib/setup.sh"; install_scripts tree"#
      let installation = try ProgramRun(
        ["-euc", installScripts, repositoryRoot.path], in: sandbox.root, program: URL(filePath: "/bin/bash"))
      try #require(try installation.waitForExit() == 0, "\(installation.errors)")
      wheel = sandbox.root.appending(path: "heatsweep-1.2.3-py3-none-any.whl")
      try run([repositoryRoot.appending(path: "scripts/lib/wheel.py").path, "tree", "1.2.3", "any", "."])
    }

    /// Runs Python in the sandbox and expects success.
    @discardableResult private func run(_ arguments: [String]) throws -> Data {
      let outcome = try #require(python).run(arguments, in: sandbox.root)
      try #require(outcome.status == 0, "\(outcome.errors)")
      return outcome.output
    }

    /// Installs the wheel in a new virtual environment without other packages, and returns the environment.
    private func install() throws -> URL {
      try run(["-m", "venv", "--without-pip", "environment"])
      try run([
        "-m", "pip", "--disable-pip-version-check", "--python", "environment", "install", "--no-index", "--no-compile",
        wheel.lastPathComponent,
      ])
      return sandbox.root.appending(path: "environment")
    }

    @Test func `wheel lists its files with their digests`() throws {
      let script = """
        import base64, csv, hashlib, io, json, sys, zipfile
        wheel = zipfile.ZipFile(sys.argv[1])
        record = {row[0]: row[1:] for row in \
        csv.reader(io.StringIO(wheel.read("heatsweep-1.2.3.dist-info/RECORD").decode()))}
        assert set(record) == set(wheel.namelist())
        for name, (digest, size) in record.items():
            if name.endswith("/RECORD"):
                continue
            content = wheel.read(name)
            expected = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
            assert (digest, size) == ("sha256=" + expected, str(len(content))), name
        print(json.dumps(sorted(record)))
        """
      let names = try JSONDecoder().decode([String].self, from: try run(["-c", script, wheel.lastPathComponent]))
      for name in [
        "heatsweep/__init__.py", "heatsweep/py.typed", "heatsweep/program/heatsweep",
        "heatsweep/program/lib/libzmq.so.5",
        "heatsweep-1.2.3.data/data/share/heatsweep/studies/quick.yaml", "heatsweep-1.2.3.dist-info/METADATA",
      ] {
        #expect(names.contains(name), "\(names)")
      }
    }

    @Test func `installed pages link only to installed files`() throws {
      try run([repositoryRoot.appending(path: "scripts/lib/pages.py").path, "tree"])
      let share = sandbox.root.appending(path: "tree/share")
      for path in try FileManager.default.subpathsOfDirectory(atPath: share.path) where path.hasSuffix(".md") {
        let page = share.appending(path: path)
        for link in try String(contentsOf: page, encoding: .utf8).matches(of: /\]\((?!http)([^)#]+)/) {
          let target = page.deletingLastPathComponent().appending(path: String(link.1))
          #expect(FileManager.default.fileExists(atPath: target.path), "\(path): \(link.1)")
        }
      }
      #expect(sandbox.text("tree/share/doc/heatsweep/README.md").contains("[tutorial](manual/tutorial.md)"))
      #expect(sandbox.text("tree/share/doc/heatsweep/manual/install.md").contains("(../cluster/README.md#gpus)"))
    }

    @Test func `same files give the same wheel`() throws {
      let first = try Data(contentsOf: wheel)
      let study = sandbox.root.appending(path: "tree/share/heatsweep/studies/quick.yaml")
      try FileManager.default.setAttributes(
        [.modificationDate: Date(timeIntervalSince1970: 0)], ofItemAtPath: study.path)
      try run([repositoryRoot.appending(path: "scripts/lib/wheel.py").path, "tree", "1.2.3", "any", "."])
      #expect(try Data(contentsOf: wheel) == first)
    }

    @Test func `installed command is replaced by the program`() throws {
      let environment = try install()
      let run = try ProgramRun(
        ["run", "my study.yaml"], in: sandbox.root, program: environment.appending(path: "bin/heatsweep"))
      #expect(try run.waitForExit() == 75, "\(run.errors)")
      let lines = run.output.split(separator: "\n")
      try #require(lines.count == 4, "\(run.output)")
      // With the same process ID, it receives the signals itself.
      #expect(lines[0] == "\(run.identifier)")
      let ignoredSignals = try #require(UInt64(lines[1], radix: 16))
      #expect(ignoredSignals & (1 << (UInt64(SIGPIPE) - 1) | 1 << (UInt64(SIGXFSZ) - 1)) == 0)
      #expect(lines[2...] == ["run", "my study.yaml"])
      let study = environment.appending(path: "share/heatsweep/studies/quick.yaml")
      #expect(try String(contentsOf: study, encoding: .utf8) == "a study")
    }

    /// Unlike in a package, the program uses the libraries of this machine.
    @Test func `installed wheel with the real program runs a study`() throws {
      let folder = sandbox.root.appending(path: "tree/lib/heatsweep")
      for name in ["heatsweep", "lib"] {
        try FileManager.default.removeItem(at: folder.appending(path: name))
      }
      try FileManager.default.copyItem(at: ProgramRun.program, to: folder.appending(path: "heatsweep"))
      try run([repositoryRoot.appending(path: "scripts/lib/wheel.py").path, "tree", "1.2.3", "any", "."])
      let command = try install().appending(path: "bin/heatsweep")
      try FileManager.default.removeItem(at: sandbox.output)
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 1), to: "small.yaml")
      let study = try ProgramRun(SmallStudy.run, in: sandbox.root, program: command)
      try #require(try study.waitForExit() == 0, "\(study.errors)")
      #expect(try sandbox.column("state") == ["size-a-00": "done"])
      #expect(sandbox.hasFinalReport)
    }

    @Test func `scripts that messages name are installed as commands`() throws {
      for prefix in [sandbox.root.appending(path: "tree"), try install()] {
        for command in ["heatsweep-export-model", "heatsweep-pth-to-safetensors"] {
          let run = try ProgramRun(["--help"], in: sandbox.root, program: prefix.appending(path: "bin/\(command)"))
          #expect(try run.waitForExit() == 0, "\(run.errors)")
          #expect(run.output.hasPrefix("usage: \(command) "), "\(run.output)")
        }
      }
    }

    @Test func `results of a study are data frames`() throws {
      struct Loaded: Decodable {
        let trials: [String]
        let medians: [String: Double]
        let images: Int
        let study: String
      }

      let script = """
        import json, sys
        sys.path.insert(0, sys.argv[1])
        import heatsweep
        study = heatsweep.load("output")
        medians = study.results.groupby("arm")["test_accuracy"].median()
        print(json.dumps({
            "trials": study.results["trial_id"].tolist(), "medians": medians.to_dict(), "images": len(study.images),
            "study": study.summary["study"]}))
        """
      let module = repositoryRoot.appending(path: "scripts/python").path
      let loaded = try JSONDecoder().decode(Loaded.self, from: try run(["-c", script, module]))
      #expect(loaded.trials == TinyStudy.keys)
      #expect(Set(loaded.medians.keys) == ["cce", "heatmap"])
      #expect(loaded.images == 4 * TinyStudy.keys.count)
      #expect(loaded.study == "tiny")
    }

    /// Runs a script that has imported the module, with the real program on the `PATH`. Returns its output.
    private func runWithProgram(_ script: String) throws -> String {
      let path = ProgramRun.program.deletingLastPathComponent().path
      let environment = [
        "PYTHONPATH": repositoryRoot.appending(path: "scripts/python").path,
        "PATH": "\(path):\(ProcessInfo.processInfo.environment["PATH"] ?? "")",
      ]
      let run = try ProgramRun(
        ["-c", "import heatsweep\n" + script], in: sandbox.root, program: URL(filePath: try #require(python).path),
        environment: environment)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      return run.output
    }

    @Test func `study of a release is read`() throws {
      let fixture = try Fixture.masks.sandbox()
      let output = try runWithProgram(
        """
        study = heatsweep.load("\(fixture.output.path)")
        study.best.export("best.heatsweep")
        print(study.state, len(study.best.trials), len(study.results), sorted(set(study.images.test_set)))
        """)
      #expect(output == "complete 3 6 ['external/images.csv', 'internal']\n")
      withExtendedLifetime(fixture) {}
    }

    @Test func `study of a newer version is refused`() throws {
      let output = try runWithProgram(
        """
        import sqlite3
        store = sqlite3.connect("output/study.sqlite")
        store.execute("PRAGMA user_version = 999")
        store.close()
        for name in ["state", "best", "summary", "verdict", "results", "curves", "classes", "images"]:
            try:
                getattr(heatsweep.load("output"), name)
                print(name, "was read")
            except heatsweep.Error as error:
                assert str(error).endswith("upgrade heatsweep"), error
        """)
      #expect(output == "")
    }

    @Test func `study is started, stopped, resumed and waited for`() throws {
      let long = TinyStudy.text.replacing("trials_per_arm: 2", with: "trials_per_arm: 200")
      try sandbox.write(long, to: "long.yaml")
      let output = try runWithProgram(
        """
        running = heatsweep.start("long.yaml", "new", workers=2, trials=12, tensorboard=False)
        while "done in" not in running.messages:
            try:
                running.wait(timeout=0.05)
            except TimeoutError:
                pass
        running.stop()
        try:
            running.wait()
        except heatsweep.Error as error:
            print(error.exit_code, running.is_running, error.state, running.state, heatsweep.status("new")["state"])
        study = heatsweep.run("long.yaml", "new", workers=2, trials=12, tensorboard=True)
        print(len(study.results), (study.directory / "tensorboard").exists(), study.state)
        """)
      #expect(output == "130 False stopped stopped stopped\n48 True complete\n")
    }

    @Test func `curves grow while the first trial is running`() throws {
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm]), to: "small.yaml")
      let run = try sandbox.start(["run", "small.yaml", "--output", "new", "--workers", "1", "--device", "cpu"])
      try sandbox.waitForTraining(of: "size-endless-00", in: "new")
      let output = try runWithProgram(
        """
        study = heatsweep.load("new")
        count = len(study.curves)
        while len(curves := study.curves) == count:
            pass
        print(study.state, list(curves.epoch) == list(range(1, len(curves) + 1)), curves.validation_loss.notna().all())
        """)
      #expect(output == "running True True\n")
      run.signal(SIGTERM)
      try run.waitForExit()
    }

    @Test func `best configuration is that of the curves, and can be exported`() throws {
      let search = try FinishedStudy.search.get().sandbox()
      try FileManager.default.moveItem(at: search.output, to: sandbox.root.appending(path: "search"))
      let output = try runWithProgram(
        """
        study = heatsweep.load("search")
        best = study.best
        row = study.results.set_index("trial_id").loc[best.trials[0]]
        print(sorted(best.settings), best.settings["optimizer"] == row["optimizer"])
        print(abs(best.settings["weight_decay"] / row["weight_decay"] - 1) < 1e-9)
        print(len(study.curves), abs(study.curves[best.metric].max() - best.value) < 1e-9)
        print(best.export("best.onnx").exists(), list(heatsweep.load("output").best_by_experiment))
        """)
      #expect(output == "['learning_rate', 'optimizer', 'weight_decay'] True\nTrue\n4 True\nTrue ['size', 'marker']\n")
    }

    @Test func `predictions are those of the command, with heatmaps as arrays`() throws {
      try sandbox.writePhotos()
      try sandbox.runOnPhotos(into: "trained")
      try sandbox.succeed("predict", "trained", "photos/day", "--arm", "b", "--output", "command.csv")
      let output = try runWithProgram(
        """
        import pandas
        study = heatsweep.load("trained")
        table, expected = study.predict("photos/day", arm="b"), pandas.read_csv("command.csv")
        difference = (table.probability_day - expected.probability_day).abs().max()
        print(list(table.file) == list(expected.file), difference < 1e-9)
        table = study.best.predict(["photos/day/1.png", "photos/night/0.png"], method="input_gradient")
        print([heatmap.shape for heatmap in table.input_gradient], str(study).splitlines()[0])
        try:
            study.predict("missing.png")
        except heatsweep.Error as error:
            print(str(error).startswith("missing.png"))
        """)
      #expect(output == "True True\n[(32, 32), (32, 32)] Study('trained'): complete, 4 of 4 trials done\nTrue\n")
    }

    @Test func `each label has its own best model, and its own column`() throws {
      try sandbox.writePhotos()
      let rows = (0..<24).map { "\($0.isMultiple(of: 2) ? "night" : "day")/\($0).png,\($0 % 2),\($0 / 12)\n" }
      try sandbox.write("image,bright,late\n" + rows.joined(), to: "photos/labels.csv")
      try sandbox.runStudy(
        data: "table: photos/labels.csv, patients: none, labels: [bright, late]", arms: "{name: a}",
        settings: "model: {layers: [conv 3x3x4, global average, dense 2]}\nepochs: 1\ntrials_per_arm: 1",
        into: "labels")
      let output = try runWithProgram(
        """
        study = heatsweep.load("labels")
        try:
            study.best
        except ValueError as error:
            print("best_by_label" in str(error), study.best_by_label["late"].experiment)
        columns = study.predict("photos/day/1.png", heatmaps=True).columns
        print({"probability_bright", "probability_late", "hirescam_bright", "hirescam_late"} <= set(columns))
        """)
      #expect(output == "True scans-late\nTrue\n")
    }

    @Test func `study with cancelled trials raises an error that counts them`() throws {
      try sandbox.write(SmallStudy.text(arms: [SmallStudy.endlessArm], "max_time: {study: 1 s}"), to: "small.yaml")
      let output = try runWithProgram(
        """
        try:
            heatsweep.run("small.yaml", "new", workers=1)
        except heatsweep.Error as error:
            print(error.state, heatsweep.load("new").state, str(error).splitlines()[-1])
        """)
      #expect(output == "incomplete incomplete incomplete: 0/2 trials finished, 2 cancelled\n")
    }

    @Test func `error of the program is raised with its message`() throws {
      try sandbox.write(TinyStudy.text.replacing("epochs: 3", with: "epochs: many"), to: "wrong.yaml")
      let output = try runWithProgram(
        """
        try:
            heatsweep.run("wrong.yaml", "new")
        except heatsweep.Error as error:
            print(error.exit_code, error)
        """)
      #expect(output.hasPrefix("1 wrong.yaml:4: epochs: "), "\(output)")
    }

    @Test func `names of arms and groups remain text`() throws {
      let folder = sandbox.root.appending(path: "results")
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      try Data("arm,x\n01,0.5\nNA,\n".utf8).write(to: folder.appending(path: "results.csv"))
      try Data("group\n01\n".utf8).write(to: folder.appending(path: "images.csv"))
      let script = """
        import json, sys
        sys.path.insert(0, sys.argv[1])
        import heatsweep
        study = heatsweep.load("results")
        results = study.results
        print(json.dumps([results["arm"].tolist(), results["x"].isna().tolist(), study.images["group"].tolist()]))
        """
      let output = try run(["-c", script, repositoryRoot.appending(path: "scripts/python").path])
      #expect(String(decoding: output, as: UTF8.self) == "[[\"01\", \"NA\"], [false, true], [\"01\"]]\n")
    }

    @Test(arguments: [
      (
        "heatsweep.load('output').results",
        "ImportError: heatsweep needs pandas to read tables; install it with: pip install pandas"
      ),
      ("heatsweep.load('nowhere')", "nowhere: no results.csv; to write it, run: heatsweep report nowhere"),
    ])
    func `missing package or study is named`(expression: String, message: String) throws {
      let environment = try install()
      let run = try ProgramRun(
        ["-c", "import heatsweep; print(heatsweep.load('output').summary['study']); \(expression)"], in: sandbox.root,
        program: environment.appending(path: "bin/python"))
      #expect(try run.waitForExit() == 1)
      #expect(run.output == "tiny\n")
      #expect(run.messages.hasSuffix("\(message)\n"), "\(run.errors)")
    }
  }
}
