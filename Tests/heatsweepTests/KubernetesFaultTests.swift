import Foundation
import Randomness
import TestKit
import Testing

/// The user's side of Kubernetes, with a simulated cluster and a `kubectl` that injects faults.
@Suite(.enabled(if: SimulatedCluster.python != nil, "python3 is not installed"))
struct KubernetesFaultTests {
  /// A command that calls `kubectl`, with the state in which it finds the study.
  enum Scenario: CaseIterable {
    case run, status, stop, remove

    /// Returns the shell command.
    func prepare(_ cluster: SimulatedCluster) throws -> String {
      guard self != .run else { return "exec \(SimulatedCluster.run)" }
      try cluster.submit(finishes: self == .status)
      return self == .remove ? "exec heatsweep remove \(cluster.name ?? "") <<<yes" : "exec heatsweep \(self) output"
    }
  }

  /// By default, `run` gets one sampled call per fault that the other tests lack. A failure names its case.
  @Test(arguments: isThorough ? Scenario.allCases : [.run])
  func `study continues after any fault at any call, or status names the command that helps`(scenario: Scenario) throws
  {
    let undisturbed = try SimulatedCluster()
    let command = try scenario.prepare(undisturbed)
    try undisturbed.user.inject(.fail, at: "no such call")
    try undisturbed.user.run(command)
    #expect(undisturbed.objects == [])
    let calls = undisturbed.user.calls
    // All questions about rights are asked by the same code.
    let all = calls.indices.filter { !calls[$0].contains("can-i") || !calls[$0 - 1].contains("can-i") }
    let changes = all.filter { calls[$0].contains(/\s(create|patch|delete|exec --stdin)\s/) }
      .filter { !calls[$0].contains(/can-i|--dry-run/) }
    var random = RandomGenerator(seed: 103)
    for fault in isThorough ? KubectlFault.allCases : [.lose, .killAfter] {
      // If a call changes nothing, these two are the same as `fail` and `killBefore`.
      let indices = [.lose, .killAfter].contains(fault) ? changes : all
      for index in isThorough ? indices : Array(indices.shuffled(using: &random).prefix(1)) {
        let mustSucceed = !fault.killsCaller && (scenario == .stop || scenario == .run && index >= changes[0])
        try check(scenario, fault, at: index + 1, mustSucceed: mustSucceed, "\(fault) at \(index + 1): \(calls[index])")
      }
    }
  }

  /// - Parameter mustSucceed: whether the command itself has to overcome the fault.
  private func check(
    _ scenario: Scenario, _ fault: KubectlFault, at number: Int, mustSucceed: Bool, _ comment: Comment
  ) throws {
    let cluster = try SimulatedCluster()
    let (user, sandbox) = (cluster.user, cluster.sandbox)
    let command = try scenario.prepare(cluster)
    try user.inject(fault, at: "\(number)")
    let run = try user.start(command)
    if fault == .expire {
      try eventually("three calls have failed: \(comment)") { !run.isRunning || user.calls.count >= number + 3 }
      user.renewCredentials()
    }
    let code = try run.waitForExit()
    #expect(user.isFaultInjected, comment)
    if mustSucceed {
      #expect(code == 0 && cluster.objects == [], "\(comment): \(run.errors)")
      if scenario == .run {
        #expect(sandbox.text("outcome") == "complete\n" && cluster.trainingCount == 1, comment)
        return try cluster.expectFetched(comment)
      }
    } else if code > 0 {
      #expect(code == 1 && run.errorLines.last?.hasPrefix("Error: ") == true, "\(comment): \(run.errors)")
    }
    guard sandbox.exists("study.sqlite") else { return #expect(code != 0 && cluster.objects == [], comment) }
    if let name = cluster.name { try user.wait(for: "heatsweep list") { $0.contains(name) } }
    try cluster.set(.slow, false)
    try followAdvice(in: cluster, comment)
    try cluster.expectFetched(comment)
    // Only `remove` may delete results, so that they have to be trained again.
    #expect(cluster.trainingCount == 1 || scenario == .remove, comment)
  }

  /// Runs the commands that `status` names, until the study is complete.
  private func followAdvice(in cluster: SimulatedCluster, _ comment: Comment) throws {
    var history = ""
    for _ in 0..<6 {
      let status = try cluster.user.run("heatsweep status output || true")
      history += status
      if status.contains("small: complete"), cluster.objects.isEmpty { return }
      if status.contains("small: running") {
        try #require(cluster.hasWorkers, "\(comment): \(history)")
        continue
      }
      let command = /: (heatsweep (?:run|status|stop|remove) .*)/
      let advice = try #require(status.firstMatch(of: command), "\(comment): \(history)")
      history += try cluster.user.run("\(advice.1) <<<yes || true")
    }
    Issue.record("\(comment): the study does not complete: \(history)")
  }

  @Test func `run outlasts expired credentials and a stalled copy, and runs its command in the background`() throws {
    let cluster = try SimulatedCluster()
    let user = cluster.user
    try cluster.set(.slow, true)
    try user.inject(.expire, at: "ownerReferences")
    let run = try user.start("exec \(SimulatedCluster.run) --detach")
    try eventually("the credentials have expired: \(run.errors)") { user.isFaultInjected }
    let status = try user.run("heatsweep status output")
    #expect(status.contains(/(?s)small: queued.*Unauthorized.*waiting for kubectl/), "\(status)")
    user.renewCredentials()
    #expect(try run.waitForExit() == 0 && cluster.hasWorkers, "\(run.errors)")

    try user.inject(.hang, at: "pod send")
    try cluster.set(.slow, false)
    try eventually("--on-finish has run") { cluster.sandbox.text("outcome") != "" }
    #expect(user.isFaultInjected && cluster.sandbox.text("outcome") == "complete\n")
    try cluster.expectFetched()
  }

  @Test func `outage during the validation of an object is not taken for a rejection`() throws {
    let cluster = try SimulatedCluster()
    try cluster.user.inject(.fail, at: "create --filename=[^[:space:]]*$")
    let run = try cluster.user.start("exec \(SimulatedCluster.run)")
    #expect(try run.waitForExit() == 0 && cluster.user.isFaultInjected, "\(run.errors)")
    try cluster.expectFetched()
  }

  @Test(arguments: ["stop", "run"]) func `command does not retry if kubectl is missing`(command: String) throws {
    let cluster = try SimulatedCluster()
    try cluster.submit(finishes: false)
    var user = cluster.user
    user.environment["HEATSWEEP_TEST_SPEEDUP"] = nil
    user.environment["PATH"] = ProgramRun.program.deletingLastPathComponent().path
    let messages = try user.run("heatsweep \(command) output", code: 1)
    #expect(messages.contains("kubectl is not on the PATH") && !messages.contains("retrying"), "\(messages)")
  }

  @Test(arguments: [false, true]) func `command of on-finish runs once, also after a fetch`(isFetched: Bool) throws {
    let cluster = try SimulatedCluster()
    try cluster.submit(finishes: true)
    if isFetched { try cluster.user.run("heatsweep logs output") }
    for _ in 0..<3 {
      try cluster.user.run("heatsweep run output")
      #expect(cluster.sandbox.text("outcome") == "complete\n")
    }
  }

  @Test func `Ctrl-C ends a call that hangs`() throws {
    let cluster = try SimulatedCluster()
    var user = cluster.user
    // Without a signal, the call would end with an error after its time limit.
    user.environment["HEATSWEEP_TEST_SPEEDUP"] = nil
    try user.inject(.hang, at: "whoami")
    let run = try user.start("exec \(SimulatedCluster.run)")
    try eventually("the call hangs: \(run.errors)") { user.isFaultInjected }
    run.signal(SIGINT)
    #expect(try run.waitForExit() == 130, "\(run.errors)")
  }

  @Test func `status and logs say that results wait for the quota, and fetch them once it has room`() throws {
    let cluster = try SimulatedCluster()
    try cluster.submit(finishes: true)
    try cluster.set(.quota, true)
    let waiting = /(?s)small: queued.*exceeded quota.*run: heatsweep status \S+ --watch/
    let status = try cluster.user.run("heatsweep status output")
    #expect(status.contains(waiting) && !status.contains("--patch"), "\(status)")
    let log = try cluster.user.run("heatsweep logs output")
    #expect(log.contains("exceeded quota") && !log.contains("--patch"), "\(log)")
    try cluster.set(.quota, false)
    let end = try cluster.user.run("heatsweep status output --watch")
    #expect(end.contains("small: complete") && end.contains("\nreport: "), "\(end)")
    try cluster.expectFetched()
  }

  @Test func `status says that a submission waits for a node, and what a terminated one has left is removed`() throws {
    let cluster = try SimulatedCluster()
    let user = cluster.user
    try cluster.set(.full, true)
    let run = try user.start("exec \(SimulatedCluster.run)")
    try eventually("the pod is pending: \(run.errors)") { cluster.objects.count == 5 }
    let status = try user.run("heatsweep status output")
    #expect(status.contains(/(?s)small: queued.*Insufficient cpu.*heatsweep stop/), "\(status)")
    #expect(!status.contains("no job"))
    run.signal(SIGTERM)
    #expect(try run.waitForExit() == -SIGTERM)
    let name = try #require(cluster.name)
    #expect(run.errors.contains("\(name) is left on the cluster"), "\(run.errors)")
    #expect(try user.run("heatsweep list").contains("\n\(name) "))
    #expect(try user.run("heatsweep status output").contains(/(?s)was interrupted.*small: stopped.*to resume/))
    #expect(cluster.objects == [])

    let second = try user.start("exec heatsweep run output")
    try eventually("the pod is pending: \(second.errors)") { cluster.objects.count == 5 }
    try user.run("heatsweep stop output")
    #expect(try second.waitForExit() == 130 && cluster.objects == [])
  }

  @Test func `download removes stale checkpoints, but not similar files of the user`() throws {
    let cluster = try SimulatedCluster()
    try cluster.submit(finishes: true)
    let kept = "models/checkpoint-notes.txt logs/notes.partial"
    let stale = "models/size-a-00/checkpoint-1"
    try cluster.user.run("cd output && mkdir -p models/size-a-00 logs && touch \(kept) \(stale)")
    try cluster.user.run("heatsweep logs output")
    try cluster.user.run("cd output && ls \(kept) && test ! -e \(stale)")
  }

  @Test func `moved directory deletes its volume, unlike a copy`() throws {
    let cluster = try SimulatedCluster()
    try cluster.submit(finishes: true)
    // This is what `mv` does between two disks.
    try cluster.user.run("cp -a output copy; cp -a output second; cp -a output moved; heatsweep logs copy")
    // An original with a damaged record still exists.
    try cluster.user.run("echo x >output/kubernetes-jobs/submission.json; heatsweep logs second; rm -r output")
    #expect(cluster.objects.contains { $0.hasSuffix("-volume") })
    try cluster.user.run("heatsweep logs moved")
    try cluster.expectFetched(into: "moved")
  }

  @Test func `another user fetches the results, and is told why the volume stays`() throws {
    let cluster = try SimulatedCluster()
    try cluster.submit(finishes: true)
    var other = cluster.user
    other.environment["SIMULATED_USER"] = "bob"
    #expect(try other.run("heatsweep logs output").contains("which another user has submitted"))
    #expect(cluster.objects.contains { $0.hasSuffix("-volume") })
  }

  @Test func `study without its directory is listed, and only its owner removes it, after a confirmation`() throws {
    let cluster = try SimulatedCluster()
    let user = cluster.user
    try cluster.submit(finishes: false)
    let name = try #require(cluster.name)
    let objects = Set(cluster.objects)
    var other = user
    other.environment["SIMULATED_USER"] = "bob"
    #expect(try other.run("heatsweep stop output", code: 1).contains("as ada can stop"))
    try user.run("rm -r output")
    #expect(try !other.run("heatsweep list").contains(name))
    #expect(try other.run("heatsweep remove \(name) <<<yes", code: 1).contains("as ada, and you are"))

    #expect(try user.run("heatsweep list").contains(/\nheatsweep-\w+ +running +simulated +lab .*output \(moved or/))
    // A second context leads to the same namespace.
    try user.run("f=$(find state -name \(name)); sed s/simulated/t/ $f >${f%-*}-00000000")
    #expect(try user.run("heatsweep list --json").ranges(of: #""name" : "\#(name)""#).count == 1)
    #expect(try user.run("mkdir output; echo x >output/study.sqlite; heatsweep list").contains("or unreadable)"))
    try user.run("rm -r output")
    // The current namespace is searched on another machine, too.
    try user.run("rm -r state")
    #expect(try user.run("heatsweep list --json").contains(#""name" : "\#(name)""#))
    for input in ["</dev/null", "<<<no"] {
      #expect(try user.run("heatsweep remove \(name) \(input)", code: 1).contains("nothing was deleted"))
    }
    #expect(Set(cluster.objects) == objects)
    try user.run("heatsweep remove \(name) <<<yes")
    #expect(cluster.objects == [])
  }
}
