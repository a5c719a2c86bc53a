import Cluster
import Dashboard
import Documents
import Foundation
import TestKit
import Testing

/// Opens the page in a browser while its study runs.
@Suite(.integration(if: Chromium.path != nil, "no Chromium (Debian: chromium) is installed"), .serialized)
struct BrowserTests {
  /// A PNG file with a single pixel.
  private static let pixel = Data(
    base64Encoded: "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAACklEQVR4nGNgAAAAAgABSK+kcQAAAABJRU5ErkJggg==")!

  private static func heatmaps(of trial: DashboardTrial) -> [DashboardHeatmap] {
    ["NOR", "DCM", "HCM", "ARV"].map { name in
      DashboardHeatmap(
        trial: trial.id, experiment: trial.experiment, arm: trial.arm, className: name, fractionInside: 0.5, width: 1,
        height: 1, png: pixel)
    }
  }

  @Test func `a study of 200 trials and 50 workers is shown from start to end`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    var sweep = SyntheticSweep()
    server.open(sweep.study, token: .test)
    for update in sweep.advance() {
      server.publish(update)
    }
    let browser = try BrowserPage(width: 1280, script: PageWatch.counting)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#worker-rows tr').length === 50")
    #expect(try browser.evaluate("document.querySelectorAll('#trial-rows tr').length") == SyntheticSweep.trialCount)
    #expect(try browser.evaluate("document.getElementById('name').textContent") == "synthetic")

    let rows = try browser.evaluate("watch.rows", as: Int.self)
    var largest = 0
    while sweep.finished < SyntheticSweep.trialCount {
      let before = try browser.evaluate("watch.changes", as: Int.self)
      for _ in 0..<3 {
        for update in sweep.advance() {
          server.publish(update)
        }
      }
      if let last = sweep.trials.last(where: { $0.state == .done }) {
        server.publish(.heatmaps(Self.heatmaps(of: last)))
      }
      try browser.waitUntil("document.getElementById('times')?.textContent.startsWith('\(sweep.finished) of 200')")
      largest = max(largest, try browser.evaluate("watch.changes", as: Int.self) - before)
    }
    try browser.waitUntil("document.getElementById('state').dataset.state === 'complete'")
    // Rows are created only once. The ten new ones are those of failures.
    #expect(try browser.evaluate("watch.rows", as: Int.self) == rows + 10)
    // An update of fifty workers changes only their rows, those of their trials, and the charts: about five nodes per
    // worker.
    #expect(largest < 50 * 8 + 100)
    let tasks = try browser.evaluate("watch.tasks.map(Math.round)", as: [Int].self)
    print("dashboard: an update changes at most \(largest) nodes; tasks of 50 ms or more: \(tasks)")

    let states = try browser.evaluate(
      "[...document.querySelectorAll('#trial-rows .badge')].map((badge) => badge.dataset.state)", as: [String].self)
    #expect(states == sweep.trials.map(\.state.rawValue))
    #expect(
      try browser.evaluate("[...document.querySelectorAll('#trial-rows th')].map((cell) => cell.textContent)")
        == sweep.trials.map(\.id))
    #expect(
      try browser.evaluate("[...document.querySelectorAll('#worker-rows th')].map((cell) => cell.textContent)")
        == (0..<SyntheticSweep.workerCount).map { "worker-\($0)" })
    #expect(try browser.evaluate("document.querySelectorAll('#failure-rows tr').length") == 10)
    #expect(try browser.evaluate("document.querySelectorAll('#worker-rows tr[data-silent]').length") == 1)
    // In each of two experiments, three charts with curves of 100 trials and five epochs, and two with a dot per
    // finished trial.
    let marks = try browser.evaluate(
      "[...document.querySelectorAll('canvas')].map((chart) => Number(chart.dataset.marks))", as: [Int].self)
    #expect(marks == [500, 500, 500, 95, 95, 500, 500, 500, 95, 95])
    let ids = try browser.evaluate("[...document.querySelectorAll('[id]')].map(({ id }) => id)", as: [String].self)
    #expect(Set(ids).count == ids.count, "\(ids.sorted())")
    #expect(
      try browser.evaluate("document.querySelectorAll('section #models img').length") == 4 * DashboardState.maxModels)
    try browser.waitUntil("[...document.querySelectorAll('#models img')].some((image) => image.naturalWidth === 1)")
    #expect(browser.consoleErrors == [])
  }

  @Test(arguments: [(390, false), (390, true), (1280, false), (1280, true)])
  func `the page fits phones and desktops and is legible in light and dark mode`(width: Int, isDark: Bool) throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    var sweep = SyntheticSweep()
    server.open(sweep.study, token: .test)
    for _ in 0..<120 {
      for update in sweep.advance() {
        server.publish(update)
      }
    }
    let browser = try BrowserPage(width: width, isDark: isDark)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#failure-rows tr').length > 0")
    #expect(try browser.evaluate("innerWidth") == width)
    #expect(try browser.lowContrastTexts() == [])
    #expect(try browser.evaluate("document.documentElement.scrollWidth") <= width, "the page is too wide")
    #expect(browser.consoleErrors == [])
  }

  @Test func `arm has the mean of the report, in which folds count equally`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    server.open(SyntheticSweep().study, token: .test)
    let values: [Double] = [0.1, 0.1, 0.9, 0.3]
    let trials = values.enumerated().map { number, value -> DashboardTrial in
      var trial = DashboardTrial(number: number, id: "cce-\(number)", experiment: "size", arm: "cce", state: .done)
      trial.fold = number % 3
      trial.metrics = ["hirescam_inside": value]
      trial.validationAccuracy = [1]
      return trial
    }
    server.publish(.trials(trials))
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelector('canvas[aria-label*=\"cce: 4 models\"]') !== null")
    let label = try browser.evaluate(
      "document.querySelector('canvas[aria-label*=\"cce: 4 models\"]').getAttribute('aria-label')", as: String.self)
    let mean = try browser.evaluate("formatFraction(0.4)", as: String.self)
    #expect(label.contains("cce: 4 models, mean \(mean)"), "\(label)")
  }

  @Test func `durations and epochs are labeled correctly`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    server.open(SyntheticSweep().study, token: .test)
    var trial = DashboardTrial(number: 0, id: "first", experiment: "size", arm: "cce", state: .done)
    trial.trainingLoss = [0.75, 0.375, 0.125]
    trial.validationLoss = [.infinity, 0.5, 0.25]
    trial.validationAccuracy = [0.1, 0.2, 0.3]
    server.publish(.trials([trial]))
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('canvas')[1]?.dataset.marks > 0")
    #expect(try browser.evaluate("results.get('size').charts[1].marks[2].text") == "first, epoch 3: 0.1250")
    // The first epoch has no finite validation loss.
    #expect(
      try browser.evaluate("results.get('size').charts[2].marks.map((mark) => mark.text)")
        == ["first, epoch 2: 0.5000", "first, epoch 3: 0.2500"])

    let durations = [0, 0.04, 3.25, 9.97, 41.6, 59.7, 185, 3599.8, 7620, -1]
    #expect(try browser.evaluate("\(durations).map(formatDuration)") == durations.map(\.formattedDuration))
  }

  @Test func `one spike does not flatten the other loss curves, and pruned trials are counted as finished`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    server.open(SyntheticSweep().study, token: .test)
    let trials = [[2, 1, 0.5], [2, 1.5, 1], [1.8, 900]].enumerated().map { number, losses -> DashboardTrial in
      var trial = DashboardTrial(number: number, id: "t-\(number)", experiment: "size", arm: "cce")
      trial.state = number == 2 ? .pruned : .done
      trial.validationLoss = losses
      trial.validationAccuracy = losses.map { _ in 0.5 }
      return trial
    }
    server.publish(.trials(trials))
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelector('canvas[aria-label*=\"1 value above 2.0\"]') !== null")
    #expect(try browser.evaluate("((marks) => marks[2].y - marks[0].y)(results.get('size').charts[2].marks)") > 100.0)
    let row = "document.querySelector('.badge[data-state=pruned]').closest('tr')"
    #expect(try browser.evaluate("\(row).dataset.filter") == "finished" && browser.consoleErrors == [])
  }

  @Test func `first epoch of a running trial is plotted`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    server.open(SyntheticSweep().study, token: .test)
    var trial = DashboardTrial(number: 0, id: "t", experiment: "size", arm: "cce", state: .running)
    trial.validationLoss = [2]
    trial.validationAccuracy = [0.5]
    server.publish(.trials([trial]))
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelector('canvas[aria-label*=\"cce: 1 model\"]') !== null")
    #expect(try browser.evaluate("results.get('size').charts[0].marks[0].text.startsWith('t, epoch 1: 0.5')"))
    #expect(browser.consoleErrors == [])
  }

  @Test func `filters show trials by their state`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    var sweep = SyntheticSweep()
    server.open(sweep.study, token: .test)
    for _ in 0..<120 {
      for update in sweep.advance() {
        server.publish(update)
      }
    }
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#failure-rows tr').length > 0")
    for (name, states) in [
      ("running", [DashboardTrial.State.running]), ("problems", [.diverged, .failed]), ("finished", [.done]),
    ] {
      let count = try browser.evaluate(
        """
        document.querySelector('button[data-show="\(name)"]').click();
        [...document.querySelectorAll('#trial-rows tr')].filter((row) => row.offsetParent !== null).length
        """, as: Int.self)
      #expect(count == sweep.trials.count { states.contains($0.state) }, "\(name)")
    }
  }

  @Test func `trials can be sorted and searched, and a click shows the log`() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "dashboard-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: directory) }
    let logs = StudyLogs(of: directory)
    try FileManager.default.createDirectory(
      at: directory.appending(path: "logs/trials"), withIntermediateDirectories: true)
    try Data("started on <b>lab1</b>\n".utf8).write(to: URL(filePath: logs.path(ofTrial: "b-1")))
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    server.open(SyntheticSweep().study, token: .test, logs: logs)
    let times: [(id: String, seconds: Double?)] = [("a-0", 30), ("a-1", nil), ("b-0", 100), ("b-1", 4)]
    let trials = times.enumerated().map { number, entry in
      var trial = DashboardTrial(number: number, id: entry.id, experiment: "size", arm: "cce", state: .done)
      trial.seconds = entry.seconds
      return trial
    }
    server.publish(.trials(trials))
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#trial-rows tr').length === 4")

    func shownTrials(after script: String) throws -> [String] {
      try browser.evaluate(
        "\(script); [...document.querySelectorAll('#trial-rows tr:not([hidden]) th')].map((cell) => cell.textContent)",
        as: [String].self)
    }

    let sortByTime = "document.querySelector('#trial-header th:last-child button').click()"
    #expect(try shownTrials(after: sortByTime) == ["b-1", "a-0", "b-0", "a-1"])
    #expect(try shownTrials(after: sortByTime) == ["b-0", "a-0", "b-1", "a-1"])
    #expect(try shownTrials(after: sortByTime) == ["a-0", "a-1", "b-0", "b-1"])
    let search = "byID('search').value = 'done B-1'; byID('search').dispatchEvent(new Event('input'))"
    #expect(try shownTrials(after: search) == ["b-1"])
    _ = try shownTrials(after: "document.querySelector('#trial-rows tr:not([hidden]) button').click()")
    try browser.waitUntil("byID('log').open && byID('log-text').textContent === 'started on <b>lab1</b>'")
    #expect(browser.consoleErrors == [])
    #expect(logs.tail(ofTrial: "../trials/b-1", maxBytes: 100) == nil)
  }

  @Test func `running study of labels has their table, and collapsed charts`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    var study = SyntheticSweep().study
    study.experiments[0].label = "Edema"
    server.open(study, token: .test)
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelector('#results details')?.open === false && byID('verdict').hidden")
    for value in ["71", "72"] {
      server.publish(.labels(DashboardTable(caption: "AUROC", rows: [["label", "cce"], ["Edema", value]])))
      try browser.waitUntil("!byID('verdict').hidden && /Edema.\(value)[^]*AUROC/.test(byID('verdict').innerText)")
    }
    #expect(browser.consoleErrors == [])
  }

  /// A search of 120 trials, of which every tenth is running and every tenth has diverged.
  private static func openSearch(in server: DashboardServer) {
    let settings: [DashboardStudy.Setting] = [
      .init(
        name: "optimizer", title: "optimizer", spacing: .categories, categories: ["sgd", "adamw"],
        labels: ["sgd", "adamw"]),
      .init(name: "learning_rate", title: "learning_rate", spacing: .logarithmic),
    ]
    let arms = SyntheticSweep().study.experiments[0].arms
    let experiment = DashboardStudy.Experiment(name: "e", arms: arms, metrics: [], settings: settings, isSearch: true)
    var values: [String: Double] = [:]
    let trials = (0..<120).map { number in
      let state: DashboardTrial.State = [8: .running, 9: .diverged][number % 10] ?? .done
      var trial = DashboardTrial(number: number, id: "t-\(number)", experiment: "e", arm: "cce", state: state)
      trial.replicate = number
      trial.settings = ["optimizer": number < 60 ? "sgd" : "adamw"]
      trial.settings["learning_rate"] = [0: "0.001", 1: "1e-05", 2: "0.1"][number] ?? "0.0123456789"
      if state == .done { values[trial.id] = number == 7 ? 0.9 : 0.5 }
      return trial
    }
    let configurations = [trials[7], trials[0]].map {
      DashboardLeaderboard.Configuration(
        name: $0.id, trials: [$0.id], settings: $0.settings, value: values[$0.id] ?? 0, loss: 1)
    }
    var leaderboard = DashboardLeaderboard(
      experiment: "e", metric: "robust validation accuracy", values: values, configurations: configurations)
    leaderboard.title = "Configurations by accuracy:"
    server.open(DashboardStudy(name: "search", experiments: [experiment]), token: .test)
    server.publish(.trials(trials))
    server.publish(.leaderboards([leaderboard]))
  }

  @Test(arguments: [390, 1280]) func `swept settings are sortable columns and axes of plots`(width: Int) throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    Self.openSearch(in: server)
    let browser = try BrowserPage(width: width)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('canvas[data-marks=\"120\"]').length === 3")

    let positions = "results.get('e').searchCharts.map((chart) => chart.marks.map((mark) => mark.x))"
    let marks = try browser.evaluate("JSON.stringify(\(positions))", as: String.self)
    let x = try JSONDecoder().decode([[Double]].self, from: Data(marks.utf8))
    #expect(try #require(x[1].prefix(60).max()) < #require(x[1].suffix(60).min()))
    // On a logarithmic axis, 0.001 is halfway between 1e-5 and 0.1.
    #expect(abs(x[2][0] - (x[2][1] + x[2][2]) / 2) < 0.01 && x[2][1] < x[2][2])
    #expect(
      try browser.evaluate("results.get('e').searchCharts[2].marks[9].text")
        == "t-9: diverged\noptimizer sgd\nlearning_rate 0.01235")

    func firstTrial(sortedBy title: String) throws -> String {
      try browser.evaluate(
        """
        [...document.querySelectorAll("#trial-header button")].find((head) => head.textContent === "\(title)").click();
        document.querySelector("#trial-rows th").textContent
        """)
    }

    #expect(try [firstTrial(sortedBy: "learning_rate"), firstTrial(sortedBy: "learning_rate")] == ["t-1", "t-2"])
    #expect(try firstTrial(sortedBy: "optimizer") == "t-60")
    _ = try firstTrial(sortedBy: "robust validation accuracy")
    #expect(try firstTrial(sortedBy: "robust validation accuracy") == "t-7")
    #expect(try browser.evaluate("document.querySelector('tr[data-best] th').textContent") == "t-7")
    #expect(
      try browser.evaluate("document.querySelector('.best .sentence').textContent") == "Configurations by accuracy:"
    )
    #expect(try browser.lowContrastTexts() == [])
    #expect(try browser.evaluate("document.documentElement.scrollWidth") <= width, "the page is too wide")
    #expect(browser.consoleErrors == [])

    // The leaderboard of a comparison has no title, and the best arm in validation may be the one with the shortcut.
    let markedRows = "delete dashboard.leaderboards[0].title; drawTrials(); document.querySelectorAll('tr[data-best]')"
    #expect(try browser.evaluate("\(markedRows).length") == 0)
  }

  @Test func `a lost connection is reported, and the page reconnects`() throws {
    var server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    let address = try WebAddress("127.0.0.1:\(server.port)")
    var sweep = SyntheticSweep()
    server.open(sweep.study, token: .test)
    for update in sweep.advance() {
      server.publish(update)
    }
    let browser = try BrowserPage(width: 1280, script: PageWatch.counting)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#worker-rows tr').length === 50")
    let rows = try browser.evaluate("watch.rows", as: Int.self)
    server.close()
    try browser.waitUntil("document.getElementById('connection')?.textContent.startsWith('Connection lost')")
    #expect(try browser.evaluate("document.getElementById('state').textContent") == "connection lost")
    #expect(try browser.evaluate("document.querySelectorAll('#worker-rows tr').length") == 50)

    server = try DashboardServer(at: address)
    defer { server.close() }
    server.open(sweep.study, token: .test)
    for update in sweep.advance() {
      server.publish(update)
    }
    server.publish(.trials(sweep.trials))
    try browser.waitUntil("document.getElementById('connection')?.hidden")
    try browser.waitUntil("document.getElementById('times')?.textContent.startsWith('1 of 200')")
    // Existing rows were reused.
    #expect(try browser.evaluate("watch.rows", as: Int.self) == rows)
  }

  @Test func `the result of a study stays visible after its server has stopped`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    var sweep = SyntheticSweep()
    let style = "p { color: rgb(1, 2, 3); }"
    server.open(sweep.study, token: .test, reportStyle: style)
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    // The page has received the first state.
    try browser.waitUntil("document.getElementById('name')?.textContent === 'synthetic'")
    while sweep.finished < SyntheticSweep.trialCount {
      for update in sweep.advance() {
        server.publish(update)
      }
    }
    if let last = sweep.trials.last(where: { $0.state == .done }) { server.publish(.heatmaps(Self.heatmaps(of: last))) }
    server.publish(
      .conclusion(
        DashboardConclusion(
          finding: "Models look at the heart.",
          table: DashboardTable(caption: "* Used by predict.", rows: [["arm", "AUROC"], ["* cce", "91 %"]]),
          warnings: ["Every `test` image is a copy of a training image."], nextStep: "Next, look: `heatsweep check`",
          report: "<!DOCTYPE html><style>\(style)</style><p>all of it</p>")))
    server.close()
    try browser.waitUntil(
      "document.getElementById('connection').textContent.startsWith('The study has ended (complete)')")
    #expect(try browser.evaluate("document.getElementById('name').textContent") == "Models look at the heart.")
    #expect(
      try browser.evaluate("document.querySelector('#warnings:not([hidden]) li').textContent")
        == "Every test image is a copy of a training image.")
    try browser.waitUntil("!byID('verdict').hidden && /cce.91 %[^]*Used by predict/.test(byID('verdict').innerText)")
    #expect(
      try browser.evaluate("document.querySelector('#next-step:not([hidden]) code').textContent") == "heatsweep check")
    #expect(try browser.evaluate("document.querySelector('#report a').href.startsWith('blob:')") == true)
    #expect(try browser.evaluate("document.querySelectorAll('#trial-rows tr').length") == SyntheticSweep.trialCount)
    try browser.waitUntil("document.querySelectorAll('#models img').length === 4")
    try browser.waitUntil("[...document.querySelectorAll('#models img')].every((image) => image.naturalWidth === 1)")
    #expect(try browser.evaluate("document.querySelectorAll('img:not([src^=\"data:\"])').length") == 0)
    // The report inherits the page's content security policy, which must allow its style.
    _ = try browser.evaluate("(location.assign(document.querySelector('#report a').href), true)", as: Bool.self)
    try browser.waitUntil("document.body?.textContent === 'all of it'")
    #expect(try browser.evaluate("getComputedStyle(document.querySelector('p')).color") == "rgb(1, 2, 3)")
    #expect(browser.consoleErrors.filter { !$0.contains("ERR_CONNECTION") } == [])
  }

  @Test func `the token is needed only to open the page for the first time`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    var sweep = SyntheticSweep()
    server.open(sweep.study, token: .test)
    for update in sweep.advance() {
      server.publish(update)
    }
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#worker-rows tr').length === 50")
    #expect(try browser.evaluate("location.href") == server.bareURL)
    #expect(browser.consoleErrors == [])
    try browser.open("about:blank")
    try browser.waitUntil("location.href === 'about:blank'")
    try browser.open(server.bareURL)
    try browser.waitUntil("document.querySelectorAll('#worker-rows tr').length === 50")
    #expect(try browser.evaluate("location.href") == server.bareURL)
    #expect(browser.consoleErrors.filter { !$0.contains("401") } == [])
  }

  @Test func `another port of the host gets no token`() throws {
    let servers = try (0..<2).map { _ in try DashboardServer(at: WebAddress("127.0.0.1:0")) }
    defer { for server in servers { server.close() } }
    for server in servers {
      server.open(SyntheticSweep().study, token: .test)
    }
    let browser = try BrowserPage(width: 1280)
    try browser.open(servers[0].testURL)
    try browser.waitUntil("document.getElementById('name')?.textContent === 'synthetic'")
    #expect(try browser.cookieCount() == 0)
    // The other server would accept the same token.
    try browser.open(servers[1].bareURL)
    try browser.waitUntil("document.readyState === 'complete' && document.body.innerText.includes('wrong token')")
    #expect(try browser.evaluate("localStorage.length") == 0)
  }

  @Test func `HTML in texts from workers is shown as text`() throws {
    let server = try DashboardServer(at: WebAddress("127.0.0.1:0"))
    defer { server.close() }
    let maliciousText =
      "<img src=x onerror=\"document.title='seized'\"></script><script>document.title='seized'</script>"
    server.open(SyntheticSweep().study, token: .test)
    var status = SyntheticSweep.status(planned: 1)
    var worker = StudyStatus.Worker(name: maliciousText, host: maliciousText, pid: 1, threads: 1)
    worker.trial = maliciousText
    worker.description = maliciousText
    status.workers = [worker]
    server.publish(.status(status, .running))
    server.publish(
      .trials([
        DashboardTrial(
          number: 0, id: maliciousText, experiment: "size", arm: "cce", state: .failed, worker: maliciousText,
          reason: maliciousText)
      ]))
    let browser = try BrowserPage(width: 1280)
    try browser.open(server.testURL)
    try browser.waitUntil("document.querySelectorAll('#failure-rows tr').length === 1")
    #expect(try browser.evaluate("document.querySelector('#failure-rows th').textContent") == maliciousText)
    #expect(try browser.evaluate("document.querySelectorAll('img').length") == 0)
    #expect(try browser.evaluate("document.title") == "synthetic – heatsweep")
    #expect(browser.consoleErrors == [])
  }
}

/// Scripts that observe a page.
enum PageWatch {
  /// Counts the nodes and rows that the page's scripts change, and records long tasks.
  static let counting = #"""
    globalThis.watch = { changes: 0, tasks: [], rows: 0, frames: 0 };
    const frame = () => { watch.frames += 1; requestAnimationFrame(frame); };
    requestAnimationFrame(frame);
    new PerformanceObserver((list) => watch.tasks.push(...list.getEntries().map((entry) => \#
    entry.duration))).observe({ type: "longtask", buffered: true });
    addEventListener("DOMContentLoaded", () => {
      new MutationObserver((changes) => {
        watch.changes += changes.length;
        for (const change of changes)
          for (const node of change.addedNodes) if (node.nodeName === "TR") watch.rows += 1;
      }).observe(document.documentElement, { subtree: true, childList: true, attributes: true, characterData: true });
    });
    """#
}
