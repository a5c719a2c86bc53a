import Conclusions
import Dashboard
import Documents
import Foundation
import Report
import StudyRuns
import TestKit
import Testing

extension FinishedStudy {
  /// Four trials of one epoch, with a list and two ranges.
  static let search = Result { try FinishedStudy.of(SmallStudy.text(arms: ["{name: a}"], searchFields)) }

  fileprivate static let searchFields = """
    optimizer: [adamw, sgd]
    learning_rate: {low: 1e-4, high: 1e-2}
    weight_decay: {low: 1e-3, high: 0.1}
    """
}

extension EndToEndTests {
  /// The best configuration in `status`, and the page that belongs to a study's directory.
  @Suite struct WhatWinsTests {
    /// The fields that `status --json` and `summary.json` have.
    private struct Findings: Decodable {
      let choices: [ModelChoice]
      let finding: String?
      let verdict: String?
      let report: String?

      init(_ json: String) throws {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        self = try decoder.decode(Self.self, from: Data(json.utf8))
      }
    }

    /// Starts a shell command, in which `$0` is the program.
    private func shell(_ command: String, in sandbox: StudySandbox) throws -> ProgramRun {
      try ProgramRun(["-c", command, ProgramRun.program.path], in: sandbox.root, program: URL(filePath: "/bin/sh"))
    }

    private func state(of link: PrintedLink, when isReady: (DashboardState) -> Bool) throws -> DashboardState {
      var state: DashboardState?
      try eventually("the page has the expected state") {
        state = try? DashboardState(json: Data(link.get("/api/state").body.utf8))
        return state.map(isReady) ?? false
      }
      return try #require(state)
    }

    @Test func `status of an ended search has its winner, verdict and report, and the winner is exported`() throws {
      let sandbox = try FinishedStudy.search.get().sandbox()
      let findings = try Findings(sandbox.succeed(["status", "output", "--json"]).output)
      let summary = try Findings(sandbox.text("output/summary.json"))
      #expect(findings.choices == summary.choices && findings.verdict == summary.finding)
      let best = try #require(findings.choices.first)
      let values = try sandbox.rows("output/curves.csv").compactMap { $0[best.metric].flatMap(Double.init) }
      #expect(values.count == 4 && values.max() == best.value)

      let status = try sandbox.succeed(["status", "output"]).output
      let winner = "winner of \(best.arm): {learning_rate: "
      #expect(status.contains("\n* \(best.arm) ") && status.contains(winner), "\(status)")
      #expect(status.contains(/\nconfiguration +optimizer +learning_rate +weight_decay +models/), "\(status)")
      #expect(status.contains("\nNext, ") && status.hasSuffix("\nreport: \(findings.report ?? "?")\n"), "\(status)")
      #expect(findings.report?.hasSuffix("/output/report.html") == true)
      #expect(sandbox.text("output/report.html").contains(">* \(best.arm)<"))
      let export = try sandbox.succeed(["export", "output"])
      #expect(export.errors.contains("the model \(best.trials[0]) "), "\(export.errors)")
    }

    @Test(arguments: ["outdated", "damaged", "missing"])
    func `status of a directory without a current conclusion has one, and writes none`(state: String) throws {
      let sandbox = try FinishedStudy.search.get().sandbox()
      let summary = sandbox.text("output/summary.json")
      let outdated = summary.replacing(#""results_digest" : ""#, with: #""results_digest" : "0"#)
      try sandbox.write(
        state == "outdated" ? outdated.replacing("size-a-", with: "old-") : "{", to: "output/summary.json")
      if state == "missing" { try FileManager.default.removeItem(at: sandbox.file("summary.json")) }
      let before = try sandbox.outputContents()
      let status = try Findings(sandbox.succeed(["status", "output", "--json"]).output)
      #expect(try status.choices == Findings(summary).choices)
      #expect(try sandbox.outputContents() == before)
    }

    @Test func `export takes the choice that is stored`() throws {
      let sandbox = try FinishedStudy.search.get().sandbox()
      let summary = sandbox.text("output/summary.json")
      let chosen = try #require(try Findings(summary).choices.first).trials[0]
      let other = try #require(try sandbox.results().keys.sorted().first { $0 != chosen })
      try sandbox.write(summary.replacing(chosen, with: other), to: "output/summary.json")
      #expect(try sandbox.succeed(["export", "output"]).errors.contains("the model \(other) "))
    }

    @Test func `page of an ended study is served again under the same link`() throws {
      let sandbox = try FinishedStudy.search.get().sandbox()
      let first = try sandbox.start(["status", "output", "--web", "0"])
      let link = try PrintedLink(of: first)
      first.signal(SIGKILL)
      try first.waitForExit()
      #expect(try sandbox.succeed(["status", "output"]).output.contains("run: heatsweep status output --web\n"))

      #expect(try PrintedLink(of: sandbox.start(["status", "output", "--web"])) == link)
      for path in ["/", "/api/state", "/api/events", "/api/logs/size-a-sgd-00"] {
        #expect(try RawHTTPClient.request(link.port, path).status == 401, "\(path)")
      }
      let state = try state(of: link) { $0.runState == .complete && !$0.leaderboards.isEmpty }
      let summary = try Findings(sandbox.text("output/summary.json"))
      let conclusion = try #require(state.conclusion)
      let shown = ([conclusion.finding] + conclusion.sentences).joined(separator: " ")
      let screen = try sandbox.summary().firstScreen
      #expect(shown == summary.finding && conclusion.table.rows == screen.table.rows)
      #expect(conclusion.warnings == screen.warnings && conclusion.nextStep.hasPrefix(screen.nextStep))
      #expect(state.leaderboards[0].configurations.first?.trials == summary.choices.first?.trials)
      let results = try sandbox.results()
      #expect(state.trials.count == 4)
      for trial in state.trials {
        let row = try #require(results[trial.id])
        #expect(trial.settings == row.filter { ["optimizer", "learning_rate", "weight_decay"].contains($0.key) })
      }
    }

    @Test func `running search shows its winner and its link, keeps the token out of logs, and hands its page on`()
      throws
    {
      let arms = ["{name: a}", SmallStudy.endlessArm]
      let fields = "sampler: bayesian\nweight_decay: {low: 1e-3, high: 0.1}"
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: arms, trials: 1, fields))
      let start = #"umask 022; exec "$0" run small.yaml --output output --workers 2 --device cpu --web 0 2> run.log"#
      let run = try shell(start, in: sandbox)
      try sandbox.waitForTraining(of: "size-endless-00")
      try eventually("a trial is done: \(sandbox.text("run.log"))") { sandbox.text("run.log").contains(" done in ") }

      let status = try shell(#"umask 022; "$0" status output > status.log; "$0" status output | cat"#, in: sandbox)
      try status.waitForExit()
      let link = try PrintedLink(of: status)
      #expect(status.output.contains("\ndashboard: \(link.url)\n"), "\(status.output)")
      #expect(
        status.output.contains("predict and export currently use size-a-00"),
        "\(status.output)")
      #expect(!status.output.contains("Next, "))
      // The search has chosen the settings of the running trial, too.
      _ = try state(of: link) { $0.trials.count { $0.settings["weight_decay"] != nil } == 2 }

      let server = try sandbox.start(["status", "output", "--web"])
      #expect(try PrintedLink(of: server) == link)
      try sandbox.succeed(["stop", "output"])
      #expect(try run.waitForExit() == 130)
      #expect(sandbox.text("run.log").contains("to see the dashboard, run: heatsweep status output --web\n"))
      try eventually("the page is taken over: \(server.errors)") { server.errors.contains("Ctrl-C") }
      _ = try state(of: link) { $0.runState == .stopped }

      // The port stays with `status`, whose page follows the resumed study.
      let resumed = try sandbox.start(SmallStudy.run + ["--web", "\(link.port)"])
      #expect(try PrintedLink(of: resumed) == link)
      _ = try state(of: link) { $0.runState == .running && $0.status?.generation == 2 }
      try sandbox.succeed(["cancel", "output", "size-endless-00"])
      #expect(try resumed.waitForExit() == 3, "\(resumed.errors)")
      _ = try state(of: link) { $0.runState == .incomplete && $0.conclusion != nil }

      for log in ["run.log", "status.log"] {
        #expect(sandbox.text(log).contains("with the TOKEN in ") && !sandbox.text(log).contains(link.token), "\(log)")
      }
      let paths = try FileManager.default.subpathsOfDirectory(atPath: sandbox.output.path)
      let holders = paths.filter { (try? Data(contentsOf: sandbox.file($0)))?.range(of: Data(link.token.utf8)) != nil }
      #expect(holders == ["web-token"])
    }

    @Test func `equal values in a list are an error before anything is trained`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: ["{name: a}"], "weight_decay: [1e-3, 0.001]"))
      try expectSingleLineError(
        try sandbox.start(SmallStudy.run), ["small.yaml:7: weight_decay[1]: duplicate value `0.001`", "`1e-3`"])
      #expect(!sandbox.exists(""))
    }
  }

  /// The page of a real search in a browser.
  @Suite(.integration(if: Chromium.path != nil, "no Chromium (Debian: chromium) is installed"))
  struct SearchPageTests {
    @Test func `page shows the swept settings and the winner, and only with the token`() throws {
      let sandbox = try FinishedStudy.search.get().sandbox()
      let link = try PrintedLink(of: sandbox.start(["status", "output", "--web", "0"]))
      let browser = try BrowserPage(width: 1280)
      try browser.open(link.url)
      try browser.waitUntil("document.querySelector('#report:not([hidden])') && document.querySelector('.best table')")
      for name in ["optimizer", "learning_rate (log)", "weight_decay (log)"] {
        try browser.waitUntil("document.querySelector('canvas[aria-label^=\"By \(name):\"]')?.dataset.marks === '4'")
      }
      let sorted = try browser.evaluate(
        """
        const heads = [...document.querySelectorAll("#trial-header button")];
        heads.find((head) => head.textContent === "weight_decay").click();
        [...document.querySelectorAll("#trial-rows th")].map((cell) => cell.textContent)
        """, as: [String].self)
      let decays = try sandbox.column("weight_decay")
      let shown = sorted.compactMap { decays[$0].flatMap(Double.init) }
      #expect(shown.count == 4 && shown == shown.sorted())
      let sentence = try browser.evaluate("document.querySelector('.best .sentence').textContent", as: String.self)
      #expect(try sandbox.succeed(["status", "output"]).output.contains(sentence.replacing("\u{A0}", with: " ")))
      let screen = try sandbox.summary().firstScreen
      #expect(
        try browser.evaluate("document.querySelectorAll('#verdict:not([hidden]) tr').length") == screen.table.rows.count
      )
      let command = try browser.evaluate(
        "document.querySelector('#next-step:not([hidden]) code:last-child').textContent", as: String.self)
      // The path of the study file is relative to the folder of each process.
      let commands = [command, screen.command(with: StudyPaths(in: sandbox.output))]
        .map { $0.replacing(sandbox.root.path + "/", with: "") }
      #expect(commands[0] == commands[1] && !command.contains(/STUDY|DIRECTORY/))
      #expect(browser.consoleErrors == [])

      let other = try BrowserPage(width: 1280)
      try other.open("http://127.0.0.1:\(link.port)/")
      try other.waitUntil("document.body?.textContent.startsWith('missing or wrong token')")
      withExtendedLifetime(sandbox) {}
    }
  }
}
