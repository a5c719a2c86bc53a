import Cluster
import Dashboard
import Foundation
import Processes
import Report
import StudyRuns
import TestKit
import Testing

extension EndToEndTests {
  /// The dashboard of a running study (`--web`).
  @Suite struct WebDashboardTests {
    private static let arguments = ["run", "tiny.yaml", "--workers", "2", "--output", "output", "--web"]

    /// Waits until the study has begun, and returns the link that it has printed.
    private func link(_ run: ProgramRun) throws -> PrintedLink {
      try eventually("the study begins; the program wrote: \(run.errors)") {
        try #require(run.isRunning, "\(run.errors)")
        return run.errors.contains("dashboard: ") && run.errors.contains(" trial")
      }
      return try PrintedLink(of: run)
    }

    /// A client that receives server-sent events.
    private func subscribe(port: Int, token: String) throws -> RawHTTPClient {
      let client = try RawHTTPClient(port: port)
      client.send("GET /api/events?token=\(token) HTTP/1.1\r\nHost: localhost\r\n\r\n")
      return client
    }

    private func subscribe(_ link: PrintedLink) throws -> RawHTTPClient {
      try subscribe(port: link.port, token: link.token)
    }

    /// The states sent to a client until one satisfies the condition, or the connection closes.
    private func states(_ client: RawHTTPClient, until isLast: (DashboardState) -> Bool) throws -> [DashboardState] {
      var states: [DashboardState] = []
      try client.readLines { line in
        guard line.hasPrefix("data: "), let state = try? DashboardState(json: Data(line.dropFirst(6).utf8)) else {
          return false
        }
        states.append(state)
        return isLast(state)
      }
      return states
    }

    @Test func `dashboard shows that a study is incomplete`() throws {
      let sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      let run = try sandbox.start(SmallStudy.run + ["--web", "127.0.0.1:0"])
      let client = try subscribe(link(run))
      try sandbox.succeed(["cancel", "output", "size-endless-00"])
      let last = try states(client) { $0.runState != .running }.last
      #expect(last?.runState == .incomplete && last?.status?.trials.cancelled == 1)
    }

    @Test func `dashboard follows a study across a restart of the coordinator`() throws {
      let sandbox = try StudySandbox()
      let first = try sandbox.start(Self.arguments + ["127.0.0.1:0"])
      let page = try link(first)
      #expect(try page.get("/").body.hasPrefix("<!DOCTYPE html>"))
      #expect(try RawHTTPClient.request(page.port, "/").status == 401)
      let before = try states(subscribe(page)) { ($0.status?.trials.done ?? 0) > 0 }
      #expect(before.first?.study.experiments.map(\.name) == ["size", "marker"])
      #expect(before.first?.study.experiments[0].metrics.map(\.name).contains("hirescam_inside") == true)
      first.signal(SIGKILL)
      try first.waitForExit()
      let done = try #require(before.compactMap(\.status?.trials.done).max())

      // The port can be reused immediately.
      let second = try sandbox.start(Self.arguments + ["127.0.0.1:\(page.port)"])
      #expect(try link(second) == page)
      let after = try states(subscribe(page)) { $0.runState == .complete }
      // The first state with trials contains all stored trials.
      let stored = try #require(after.first { !$0.trials.isEmpty })
      #expect(stored.trials.count == 8 && stored.trials.count { $0.state == .done } >= done)
      let status = try #require(after.compactMap(\.status).last)
      #expect(status.trials.planned == 8 && status.trials.done == 8 && status.generation == 2 && !status.isRunning)
      // Workers are only reported after a second, which the second run may not have lasted.
      let workers = (before + after).compactMap(\.status).flatMap(\.workers)
      #expect(!workers.isEmpty && workers.allSatisfy { $0.name.hasPrefix("worker-") })
      #expect(try second.waitForExit() == 0, "\(second.errors)")

      let trials = try #require(after.last).trials
      let results = try sandbox.results()
      #expect(trials.count == 8)
      for trial in trials {
        #expect(trial.state == .done && trial.reason == nil && trial.validationAccuracy.count == 3)
        let row = try #require(results[trial.id])
        let stored = try #require(row["hirescam_inside"].flatMap(Double.init))
        #expect(abs(try #require(trial.metrics["hirescam_inside"]) - stored) < 1e-4)
      }
    }

    /// The dashboard of a finished study with heatmaps from the test, and a connected client.
    private func serve(
      _ sandbox: StudySandbox, renderer: @escaping HeatmapFeed.Renderer
    ) throws -> (dashboard: DashboardObserver, client: RawHTTPClient) {
      let dashboard = try DashboardObserver(
        at: WebAddress("127.0.0.1:0"), directory: sandbox.output, renderer: renderer)
      let link = try dashboard.open()
      return (dashboard, try subscribe(port: link.address.port, token: link.token.text))
    }

    /// On a busy machine, computing heatmaps can take as long as the rest of the study.
    @Test func `slow heatmaps do not block status updates`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let started = DispatchSemaphore(value: 0)
      let finished = DispatchSemaphore(value: 0)
      let (dashboard, client) = try serve(sandbox) { _, _ in
        started.signal()
        finished.wait()
        // Later calls return immediately.
        finished.signal()
        return []
      }
      defer { withExtendedLifetime(sandbox) { dashboard.page.close() } }
      #expect(started.waitInTime())
      dashboard.refresh(StudyStatus(study: "slow", generation: 7, trials: [], time: 1))
      #expect(try client.read { $0.contains("\"generation\":7") }.contains("\"generation\":7"))
      finished.signal()
      dashboard.finish(.complete)
    }

    @Test func `dashboard shows the last models at the end`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      let study = try StudyDirectory(sandbox.output)
      let maps = try ClassHeatmap.all(of: study.records[0], in: sandbox.file("models"))
      let (dashboard, client) = try serve(sandbox) { _, _ in maps }
      defer { withExtendedLifetime(sandbox) { dashboard.page.close() } }
      dashboard.refresh(StudyStatus(study: "tiny", generation: 1, trials: [], time: 1))
      dashboard.finish(.complete)
      let last = try #require(try states(client) { $0.runState == .complete }.last)
      #expect(Set(last.heatmaps.map(\.trial)) == Set(TinyStudy.keys.suffix(DashboardState.maxModels)))
    }

    @Test func `dashboard shows heatmaps and the reasons for excluded models`() throws {
      let sandbox = try StudySandbox()
      // Excludes all models: they learn nothing, and have too many validation images to get them right by chance.
      let text =
        TinyStudy.text.replacing("min_validation_accuracy: 0", with: "min_validation_accuracy: 1")
        .replacing("low: 5e-4, high: 1e-3", with: "low: 5e-8, high: 1e-7")
        .replacing("validation: 8", with: "validation: 96") + "evaluation: {robustness: false}\n"
      try sandbox.write(text.replacing("epochs: 3", with: "epochs: 1"), to: "tiny.yaml")
      let run = try sandbox.start(Self.arguments + ["127.0.0.1:0"])
      let last = try #require(try states(subscribe(link(run))) { $0.runState == .complete }.last)
      // Four images per model. The number of models depends on the speed of the machine.
      #expect(!last.heatmaps.isEmpty && last.heatmaps.count.isMultiple(of: 4))
      #expect(last.heatmaps.allSatisfy { $0.png.starts(with: [0x89, 0x50, 0x4E, 0x47]) })
      let conclusion = try #require(last.conclusion)
      let summary = try sandbox.summary()
      #expect(summary.findings == ["no_models"] && conclusion.finding == summary.finding)
      #expect(summary.finding.contains(/^No trial of “.+” .*: 4 below the accuracy threshold/))
      #expect(conclusion.report.hasPrefix("<!DOCTYPE html>"))
      #expect(Set(last.heatmaps.map(\.className)) == ["NOR", "DCM", "HCM", "ARV"])
      let excluded = last.trials.filter { $0.state == .excluded }
      #expect(!excluded.isEmpty)
      #expect(excluded.allSatisfy { $0.reason?.hasPrefix("validation accuracy ") == true })
      #expect(try run.waitForExit() == 0, "\(run.errors)")
    }

    @Test func `dashboard on a network address requires a token that survives restarts`() throws {
      let sandbox = try StudySandbox()
      let file = sandbox.file("web-token")
      var queries: [String] = []
      for _ in 0..<2 {
        let run = try sandbox.start(Self.arguments + ["0.0.0.0:0"])
        let page = try link(run)
        queries.append(page.query)
        #expect(try RawHTTPClient.request(page.port).status == 401)
        #expect(try RawHTTPClient.request(page.port, "/api/state\(page.query)", host: "lab1").status == 200)
        run.signal(SIGKILL)
        try run.waitForExit()
      }
      #expect(queries[0].hasPrefix("?token=") && queries[0] == queries[1])
      let attributes = try FileManager.default.attributesOfItem(atPath: file.path)
      #expect(attributes[.posixPermissions] as? Int == 0o600)
      #expect(try String(contentsOf: file, encoding: .utf8) == queries[0].dropFirst("?token=".count) + "\n")

      try FileManager.default.setAttributes([.posixPermissions: 0o644], ofItemAtPath: file.path)
      try expectSingleLineError(
        try sandbox.start(Self.arguments + ["0.0.0.0:0"]), ["web-token: other users can access it", "chmod 600"])
      try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: file.path)
      try Data("secret\n".utf8).write(to: file)
      try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: file.path)
      try expectSingleLineError(
        try sandbox.start(Self.arguments + ["0.0.0.0:0"]), ["web-token: expected 64 hexadecimal digits"])
    }

    @Test func `dashboard port in use is a one-line error`() throws {
      let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
      defer { server.close() }
      let sandbox = try StudySandbox()
      try expectSingleLineError(
        try sandbox.start(Self.arguments + ["\(server.address.port)"]),
        ["--web 127.0.0.1:\(server.address.port): the port is in use"])
      #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
    }
  }
}
