import Foundation
import Launchers
import Processes
import TestKit
import Testing

/// Tests the state machine with simulated ssh processes.
@Suite struct HostStateMachineTests {
  static let bundle: Result<ProgramBundle, any Error> = Result {
    let file = FileManager.default.temporaryDirectory.appending(path: "machine-test-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: file) }
    try Data("program".utf8).write(to: file)
    return try ProgramBundle(files: ["heatsweep": file])
  }

  private func machine(workers: Int? = 2, remains: HostRemains = .nothing) throws
    -> HostStateMachine
  {
    var host = HostSettings(name: "lab1", address: "lab1")
    host.workers = workers
    return HostStateMachine(
      host: host, bundle: try Self.bundle.get(), coordinatorAddress: ("0.0.0.0", 5555), seed: 1,
      remains: remains)
  }

  func facts(program: Bool = true, extra: String = "") throws -> String {
    let digest = try #require(try Self.bundle.get().fileDigests["heatsweep"])
    return """
      heatsweep-host system Linux
      heatsweep-host architecture \(try Self.bundle.get().architecture)
      heatsweep-host glibc glibc 2.36
      heatsweep-host cores 6
      heatsweep-host instructions avx2 fma
      heatsweep-host connection 10.1.2.3 50000 10.1.2.4 22
      heatsweep-host tar yes
      heatsweep-host writable yes
      heatsweep-host executable yes
      \(program ? "heatsweep-host file \(digest)  ./heatsweep" : "")
      \(extra)
      heatsweep-host end yes
      """
  }

  /// A state machine whose agent has been started.
  private func starting(workers: Int? = 2) throws -> HostStateMachine {
    var machine = try machine(workers: workers)
    #expect(machine.tick(at: .zero) == [.runPreflightCheck])
    let actions = machine.processExited(.exited(0), output: try facts(), errors: "", at: .zero)
    guard case .startAgent = try #require(actions.first) else {
      Issue.record("\(actions)")
      return machine
    }
    return machine
  }

  /// A state machine whose agent has started both workers.
  private func running() throws -> HostStateMachine {
    var machine = try starting()
    _ = machine.handle(.state(.available, workerCount: 2), at: .zero)
    #expect(machine.phaseName == "running")
    return machine
  }

  /// Lets the agent confirm a stop, and exit.
  @discardableResult private func confirmStop(_ machine: inout HostStateMachine, at now: Duration) -> [HostAction] {
    machine.handle(machine.goal == .remove ? .cleanedUp : .stopped, at: now)
      + machine.processExited(.exited(0), output: "", errors: "", at: now)
  }

  private func description(_ machine: HostStateMachine) -> String? {
    machine.status(at: .zero).state
  }

  @Test func `the program is not copied to a host that has it`() throws {
    var machine = try machine(workers: 6)
    #expect(machine.tick(at: .zero) == [.runPreflightCheck])
    let route = CoordinatorRoute(
      host: machine.host, coordinatorAddress: ("0.0.0.0", 5555), clientAddress: "10.1.2.3", remotePort: 1)
    let actions = machine.processExited(.exited(0), output: try facts(), errors: "", at: .zero)
    #expect(actions == [.startAgent(route, workers: 6)])
    #expect(machine.handle(.state(.available, workerCount: 1), at: .zero) == [.statusChanged])
    #expect(description(machine) == "running 1 worker")
  }

  @Test func `the program is copied to a host without it`() throws {
    var machine = try machine()
    _ = machine.tick(at: .zero)
    #expect(
      machine.processExited(.exited(0), output: try facts(program: false), errors: "", at: .zero) == [
        .statusChanged, .copyExecutable,
      ])
    let failed = machine.processExited(.exited(2), output: "", errors: "tar: no space\n", at: .seconds(1))
    #expect(failed == [.statusChanged] && machine.phaseName == "waiting" && machine.reason == "copying: tar: no space")
    // From the check on: what was copied may be gone.
    #expect(machine.tick(at: .seconds(10)) == [.runPreflightCheck])
    _ = machine.processExited(.exited(0), output: try facts(program: false), errors: "", at: .seconds(10))
    guard
      case .startAgent = try #require(machine.processExited(.exited(0), output: "", errors: "", at: .seconds(12)).first)
    else {
      Issue.record("the agent is not started after the copy")
      return
    }
  }

  @Test func `the suggested login has the port, user and jump host of the host file`() throws {
    var host = HostSettings(name: "attic", address: "10.0.0.7")
    host.user = "bob"
    host.port = 2222
    host.jump = "gate"
    var machine = HostStateMachine(
      host: host, bundle: try Self.bundle.get(), coordinatorAddress: ("0.0.0.0", 5555), seed: 1)
    _ = machine.tick(at: .zero)
    _ = machine.processExited(.exited(255), output: "", errors: "Host key verification failed.\n", at: .zero)
    #expect(machine.reason.contains("Connect once with `ssh -l bob -p 2222 -J gate 10.0.0.7` and accept its key"))
  }

  @Test func `a damaged copy is reported and replaced`() throws {
    var machine = try machine()
    _ = machine.tick(at: .zero)
    let damaged = try facts(
      program: false, extra: "heatsweep-host file \(String(repeating: "0", count: 64))  ./heatsweep")
    #expect(
      machine.processExited(.exited(0), output: damaged, errors: "", at: .zero) == [
        .notify("replacing a damaged copy of the program: heatsweep has changed"), .statusChanged,
        .copyExecutable,
      ])
  }

  @Test func `a new key or setting causes an immediate reconnection`() throws {
    var machine = try running()
    var settings = machine.host
    settings.threads = 2
    #expect(machine.reconnect() == [.kill])
    #expect(machine.processExited(.signalled(9), output: "", errors: "", at: .seconds(5)).isEmpty)
    #expect(machine.tick(at: .seconds(5)) == [.runPreflightCheck])
    _ = machine.processExited(.exited(0), output: try facts(), errors: "", at: .seconds(6))
    #expect(machine.update(machine.host).isEmpty)
    #expect(machine.update(settings) == [.kill] && machine.host.threads == 2)
    _ = machine.processExited(.signalled(9), output: "", errors: "", at: .seconds(6))
    _ = machine.tick(at: .seconds(6))
    // A host without a valid key is retried at once when it gets one.
    _ = machine.processFailed(with: SSHFailure("no valid key", needsUserAction: true), at: .seconds(6))
    #expect(machine.phaseName == "waiting" && machine.nextAttempt == .seconds(66))
    #expect(machine.reconnect().isEmpty && machine.tick(at: .seconds(7)) == [.runPreflightCheck])
  }

  @Test func `an unreachable host is retried with exponential backoff`() throws {
    var machine = try machine()
    var now = Duration.zero
    var waits: [Double] = []
    for _ in 0..<12 {
      #expect(machine.tick(at: now) == [.runPreflightCheck])
      let actions = machine.processExited(
        .exited(255), output: "", errors: "banner\nssh: connect to host lab1 port 22: No route to host\r\n", at: now)
      #expect(actions == [.statusChanged])
      #expect(machine.reason.hasPrefix("ssh: connect to host lab1 port 22: No route to host"))
      #expect(machine.tick(at: machine.nextAttempt - .milliseconds(1)).isEmpty)
      waits.append((machine.nextAttempt - now) / .seconds(1))
      now = machine.nextAttempt
    }
    #expect(waits[0] <= 2 && waits[11] >= 150 && waits[11] <= 300)
    #expect(zip(waits, waits.dropFirst()).prefix(7).allSatisfy { $1 > $0 * 0.99 })
  }

  @Test func `an unsuitable host is not retried`() throws {
    var machine = try machine()
    _ = machine.tick(at: .zero)
    let actions = machine.processExited(
      .exited(0), output: try facts(extra: "heatsweep-host system FreeBSD"), errors: "", at: .zero)
    #expect(actions == [.statusChanged] && machine.phaseName == "failed")
    #expect(machine.tick(at: .seconds(10_000)).isEmpty)
  }

  @Test func `a host with a full disk is retried`() throws {
    var machine = try machine()
    _ = machine.tick(at: .zero)
    let full = "heatsweep-host writable no\nheatsweep-host free /dev/disk 1000000 999000 1000 99% /home"
    #expect(
      machine.processExited(.exited(0), output: try facts(extra: full), errors: "", at: .zero) == [.statusChanged])
    #expect(machine.phaseName == "waiting" && machine.reason.contains("has 1 MB free, but 10 MB are required"))
    #expect(machine.isPaused && !machine.cannotStart)
    #expect(machine.tick(at: .seconds(59)).isEmpty)
    #expect(machine.tick(at: .seconds(60)) == [.runPreflightCheck])
    var rebooted = machine
    _ = rebooted.processFailed(with: SSHFailure("no logins yet", needsUserAction: true), at: .seconds(60))
    #expect(!rebooted.cannotStart)
    guard
      case .startAgent = try #require(
        machine.processExited(.exited(0), output: try facts(), errors: "", at: .zero).first)
    else {
      Issue.record("the agent is not started again")
      return
    }
  }

  @Test func `only an incompatible host is given up`() throws {
    for (line, phase) in [
      ("glibc", "failed"), ("architecture vax", "failed"), ("writable no", "waiting"), ("executable no", "waiting"),
    ] {
      var machine = try machine()
      _ = machine.tick(at: .zero)
      // A later line replaces an earlier one.
      let output = try facts(extra: "heatsweep-host \(line)")
      _ = machine.processExited(.exited(0), output: output, errors: "", at: .zero)
      #expect(machine.phaseName == phase, "\(line)")
    }
  }

  @Test func `a check that hangs is killed`() throws {
    var machine = try machine()
    _ = machine.tick(at: .zero)
    #expect(machine.tick(at: .seconds(59)).isEmpty)
    #expect(machine.tick(at: .seconds(61)) == [.kill])
    #expect(machine.processExited(.signalled(9), output: "", errors: "", at: .seconds(61)) == [.statusChanged])
    #expect(machine.reason.hasPrefix("no answer within 60 s; check that `ssh lab1 true` ") && machine.cannotStart)
  }

  @Test func `an agent that never answers is killed, and its own time limit is named`() throws {
    var machine = try starting()
    #expect(machine.tick(at: .seconds(180)).isEmpty)
    #expect(machine.tick(at: .seconds(181)) == [.kill])
    _ = machine.processExited(.signalled(9), output: "", errors: "", at: .seconds(181))
    #expect(machine.reason.hasPrefix("no answer within 181 s; "))
  }

  @Test(arguments: [
    ("Welcome!\nConnection closed by UNKNOWN port 65535", "the connection was closed during the login", 3),
    (
      "ssh: connect to host gate port 22: No route\nkex_exchange_identification: closed", "ssh: connect to host gate", 3
    ),
    ("me@gate: Permission denied (password).\nConnection closed by UNKNOWN port 65535", "me@gate: Permission", 1),
  ])
  func `a study stops waiting for a host only if it has never had a worker`(
    errors: String, reason: String, attempts: Int
  ) throws {
    var new = try machine()
    var used = try running()
    used.workerDidConnect()
    for attempt in 1...5 {
      _ = new.tick(at: new.nextAttempt) + used.tick(at: used.nextAttempt)
      _ = new.processExited(.exited(255), output: "", errors: errors, at: .zero)
      _ = used.processExited(.exited(255), output: "", errors: errors, at: .zero)
      #expect(new.reason.hasPrefix(reason) && !new.isPaused)
      #expect(new.cannotStart == (attempt >= attempts) && !used.cannotStart)
    }
  }

  @Test func `a blocked host that refuses three tunnels cannot start`() throws {
    var machine = try running()
    _ = machine.handle(.unreachable(reason: "blocked"), at: .zero)
    confirmStop(&machine, at: .zero)
    for attempt in 1...3 {
      let port = try #require(try nextRoute(of: &machine)?.tunnel?.remotePort)
      _ = machine.handle(errors: "port forwarding failed for listen port \(port)", at: .zero)
      confirmStop(&machine, at: .zero)
      #expect(machine.cannotStart == (attempt == 3))
    }
    #expect(machine.remains == .files)
    #expect(try nextRoute(of: &machine)?.endpoint == "tcp://10.1.2.3:5555")
  }

  @Test func `a lost connection is restored`() throws {
    var machine = try running()
    #expect(machine.processExited(.exited(255), output: "", errors: "", at: .seconds(100)) == [.statusChanged])
    #expect(machine.phaseName == "waiting" && machine.reason == "the connection was lost")
    #expect(machine.tick(at: .seconds(102)) == [.runPreflightCheck])
  }

  @Test func `messages of the agent are sanitized and displayed`() throws {
    var machine = try starting()
    let notice = "cannot reach tcp; using an ssh tunnel instead. To start with one, set `tunnel: true`"
    var blocked = machine
    #expect(blocked.handle(.unreachable(reason: "cannot reach\ttcp"), at: .zero).first == .notify(notice))
    #expect(
      machine.processExited(.exited(1), output: "", errors: "Error: no\u{1B}[2J room\n", at: .zero) == [.statusChanged])
    #expect(machine.phaseName == "waiting" && machine.reason == "no [2J room")
  }

  @Test func `an agent that has ended by itself is started again`() throws {
    var machine = try running()
    #expect(
      machine.handle(.exited(identity: "lab1-1-7", description: "ended\t", crash: "a\nb\u{1B}"), at: .zero) == [
        .workerExited(identity: "lab1-1-7", description: "ended ", crash: "a\nb ")
      ])
    let errors = "Error: all its workers have failed: ended\n"
    #expect(machine.processExited(.exited(0), output: "", errors: errors, at: .zero) == [.statusChanged])
    #expect(machine.phaseName == "waiting" && machine.reason == "all its workers have failed: ended")
    #expect(machine.tick(at: .seconds(2)) == [.runPreflightCheck])
  }

  @Test func `restrictions of the agent are displayed`() throws {
    var machine = try running()
    #expect(description(machine) == "running 2 workers")
    let pause = HostAvailability.paused(user: "bob\u{1B}", until: "2027-01-04 18:00")
    #expect(machine.handle(.state(pause, workerCount: 0), at: .zero) == [.statusChanged])
    #expect(description(machine) == "paused by bob  until 2027-01-04 18:00")
    #expect(machine.isPaused && !machine.status(at: .zero).isRunning)
  }

  @Test func `logs of unknown workers are ignored`() throws {
    var machine = try starting()
    for worker in [0, -1, 3, Int.max, Int.min] {
      #expect(machine.handle(.log(worker: worker, bytes: Data([1])), at: .zero).isEmpty)
    }
    #expect(machine.handle(.log(worker: 2, bytes: Data([1])), at: .zero) == [.log(worker: 2, Data([1]))])
  }

  @Test func `a host gets no trials if it is removed, or if new settings cannot reach it`() throws {
    var machine = try running()
    _ = machine.processExited(.exited(255), output: "", errors: "", at: .zero)
    #expect(machine.mayGetTrials)
    var removed = machine
    _ = removed.setGoal(.remove, at: .zero)
    #expect(!removed.mayGetTrials)

    var settings = machine.host
    settings.isIdleOnly = true
    _ = machine.update(settings) + machine.tick(at: .zero)
    #expect(machine.mayGetTrials)
    _ = machine.processExited(.exited(255), output: "", errors: "", at: .zero)
    #expect(!machine.mayGetTrials)
    _ = try nextRoute(of: &machine)
    #expect(!machine.mayGetTrials)
    _ = machine.handle(.state(.available, workerCount: 2), at: .zero)
    #expect(machine.mayGetTrials)

    // The agent of an earlier run may have other settings.
    var resumed = try self.machine(remains: .workers)
    _ = resumed.tick(at: .zero) + resumed.processExited(.exited(255), output: "", errors: "", at: .zero)
    #expect(!resumed.mayGetTrials)
  }

  @Test func `the end of a launch notifies the agent before the connection is killed`() throws {
    let end = HostStateMachine.Goal.shutDown(isComplete: true)
    var machine = try running()
    #expect(machine.setGoal(end, at: .zero) == [.send(.stopAndCleanUp)])
    #expect(machine.setGoal(end, at: .zero).isEmpty && machine.setGoal(.run, at: .zero).isEmpty)
    #expect(machine.tick(at: .seconds(180)).isEmpty)
    #expect(machine.tick(at: .seconds(181)) == [.kill])
    #expect(
      machine.processExited(.signalled(9), output: "", errors: "", at: .seconds(181)).isEmpty
        && machine.phase == .stopped)

    var waiting = try self.machine()
    #expect(waiting.setGoal(.shutDown(isComplete: false), at: .zero).isEmpty && waiting.phase == .stopped)
    #expect(waiting.tick(at: .seconds(10)).isEmpty)

    var checking = try self.machine()
    _ = checking.tick(at: .zero)
    #expect(checking.setGoal(end, at: .zero) == [.kill])
    #expect(
      checking.processExited(.signalled(9), output: "", errors: "", at: .zero).isEmpty && checking.phase == .stopped)
  }

  @Test func `a check that succeeds while the launch ends is not mistaken for a stop`() throws {
    var machine = try machine(remains: .workers)
    _ = machine.tick(at: .zero)
    _ = machine.setGoal(.shutDown(isComplete: false), at: .zero)
    #expect(machine.processExited(.exited(0), output: try facts(), errors: "", at: .zero).isEmpty)
    #expect(machine.phase == .stopped && machine.remains == .workers)
  }

  @Test func `a stop that the agent has not confirmed is repeated`() throws {
    var machine = try running()
    _ = machine.setGoal(.remove, at: .zero)
    _ = machine.processExited(.exited(0), output: "", errors: "", at: .zero)
    #expect(machine.tick(at: machine.nextAttempt) == [.runPreflightCheck])
    let actions = machine.processExited(.exited(0), output: try facts(), errors: "", at: .seconds(9))
    #expect(actions.contains(.send(.stopAndCleanUp)))
  }

  @Test func `a removed host stops its workers, and starts them when it returns`() throws {
    var machine = try running()
    #expect(machine.setGoal(.remove, at: .zero) == [.send(.stopAndCleanUp), .statusChanged])
    #expect(description(machine) == "stopping its workers")
    #expect(confirmStop(&machine, at: .seconds(3)) == [.statusChanged])
    #expect(machine.phase == .stopped)
    #expect(machine.tick(at: .seconds(10_000)).isEmpty)
    #expect(machine.setGoal(.run, at: .seconds(10_000)) == [.statusChanged])
    #expect(machine.tick(at: .seconds(10_000)) == [.runPreflightCheck])
  }

  @Test func `a removed host that is unreachable is stopped later`() throws {
    var machine = try running()
    _ = machine.processExited(.exited(255), output: "", errors: "", at: .zero)
    _ = machine.setGoal(.remove, at: .zero)
    #expect(machine.tick(at: .zero) == [.runPreflightCheck] && description(machine) == "stopping its workers")
    _ = machine.processExited(.exited(255), output: "", errors: "no route", at: .zero)
    #expect(description(machine) == "cannot stop its workers: no route")
    #expect(machine.tick(at: machine.nextAttempt) == [.runPreflightCheck])
    let actions = machine.processExited(.exited(0), output: try facts(), errors: "", at: .seconds(9))
    #expect(actions == [.startAgent(nil, workers: 0), .send(.stopAndCleanUp), .statusChanged])
    confirmStop(&machine, at: .seconds(9))
    #expect(machine.phase == .stopped)
  }

  @Test func `workers of an earlier launch are stopped on a removed host`() throws {
    var new = try machine()
    _ = new.setGoal(.remove, at: .zero)
    #expect(new.phase == .stopped)
    var resumed = try machine(remains: .workers)
    _ = resumed.setGoal(.remove, at: .zero)
    #expect(resumed.tick(at: .zero) == [.runPreflightCheck])
    // Another build may have left them.
    _ = resumed.processExited(.exited(0), output: try facts(program: false), errors: "", at: .zero)
    #expect(resumed.processExited(.exited(0), output: "", errors: "", at: .zero).contains(.send(.stopAndCleanUp)))
  }

  @Test func `files of a stopped run are removed from a removed host, but are no reason to look for workers`() throws {
    var removed = try machine(remains: .files)
    var stopped = removed
    _ = removed.setGoal(.remove, at: .zero) + stopped.setGoal(.stopOrphans, at: .zero)
    #expect(removed.tick(at: .zero) == [.runPreflightCheck] && stopped.phase == .stopped)
  }

  @Test func `notice that each agent repeats is shown once`() throws {
    var machine = try running()
    #expect(machine.handle(.notice("old\tdriver"), at: .zero) == [.notify("old driver")])
    #expect(machine.handle(.notice("old\tdriver"), at: .zero).isEmpty)
  }

  private func nextRoute(of machine: inout HostStateMachine) throws -> CoordinatorRoute? {
    _ = machine.tick(at: machine.nextAttempt)
    let actions = machine.processExited(.exited(0), output: try facts(), errors: "", at: .zero)
    return if case .startAgent(let route, _) = actions.first { route } else { nil }
  }

  @Test func `blocked workers get a tunnel, and keep running if all tunnels are refused`() throws {
    var machine = try running()
    machine.workerDidConnect()
    #expect(machine.handle(.unreachable(reason: "blocked"), at: .zero).contains(.send(.stop)))
    _ = machine.processExited(.exited(0), output: "", errors: "", at: .zero)
    for _ in 1...3 {
      let port = try #require(try nextRoute(of: &machine)?.tunnel?.remotePort)
      let warning = "Warning: remote port forwarding failed for listen port"
      #expect(machine.handle(errors: "\(warning) 8888\r\n", at: .zero).isEmpty)
      #expect(machine.handle(errors: "\(warning) \(port)\r\n", at: .zero) == [.send(.stop)])
      _ = machine.processExited(.exited(0), output: "", errors: "", at: .zero)
      #expect(machine.reason.contains("AllowTcpForwarding") && !machine.cannotStart)
    }
    #expect(try nextRoute(of: &machine)?.endpoint == "tcp://10.1.2.3:5555")
    #expect(!machine.handle(.unreachable(reason: "blocked"), at: .zero).contains(.send(.stop)))
  }

  @Test func `a host that forbids a tunnel never gets one`() throws {
    var host = HostSettings(name: "lab1", address: "lab1")
    host.tunnel = false
    host.jump = "gate"
    let bundle = try Self.bundle.get()
    var machine = HostStateMachine(host: host, bundle: bundle, coordinatorAddress: ("0.0.0.0", 5555), seed: 1)
    #expect(try nextRoute(of: &machine)?.endpoint == "tcp://10.1.2.3:5555")
    let notice = "blocked; open that port in the firewall, or set `tunnel: true` in the host file"
    var used = machine
    used.workerDidConnect()
    #expect(used.handle(.unreachable(reason: "blocked"), at: .zero) == [.notify(notice)])
    #expect(machine.handle(.unreachable(reason: "blocked"), at: .zero) == [.send(.stop)])
    _ = machine.processExited(.exited(0), output: "", errors: "", at: .zero)
    #expect(machine.reason == notice && machine.cannotStart)

    machine = HostStateMachine(host: host, bundle: bundle, coordinatorAddress: ("127.0.0.1", 5555), seed: 1)
    #expect(try nextRoute(of: &machine) == nil)
    #expect(machine.phaseName == "failed" && machine.reason.contains("remove `tunnel: false`"))
  }

  @Test func `the port of a tunnel changes only if it is in use`() throws {
    var host = HostSettings(name: "lab1", address: "lab1")
    host.tunnel = true
    var machine = HostStateMachine(
      host: host, bundle: try Self.bundle.get(), coordinatorAddress: ("0.0.0.0", 5555), seed: 1)

    func port(_ errors: String?) throws -> Int? {
      if let errors { _ = machine.processExited(.exited(255), output: "", errors: errors, at: .zero) }
      return try nextRoute(of: &machine)?.tunnel?.remotePort
    }

    let first = try #require(try port(nil))
    #expect(try port("") == first)
    #expect(try port("Error: remote port forwarding failed for listen port \(first)") != first)
  }
}

extension HostStateMachine {
  /// The name of the phase, without its payload.
  fileprivate var phaseName: String { String("\(phase)".prefix(while: \.isLetter)) }

  fileprivate var reason: String { failureReason ?? "" }

  fileprivate var nextAttempt: Duration { if case .waiting(let time, _) = phase { time } else { .zero } }
}
