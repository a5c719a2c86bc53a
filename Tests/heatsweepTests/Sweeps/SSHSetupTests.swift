import Foundation
import Processes
import TestKit
import Testing

extension EndToEndTests {
  /// Common settings of `~/.ssh/config`, with a real sshd.
  @Suite(.enabled(if: NetworkLab.isSupported, "network namespaces with sshd cannot be made here"))
  struct SSHSetupTests {
    private static let launch = ["run", "small.yaml", "--hosts", "hosts.yaml", "--output", "output"]

    private static let sharedGateways = "Host gate*\nControlMaster auto\nControlPath master-%n"

    private let sandbox: StudySandbox
    private let lab: NetworkLab

    init() throws {
      sandbox = try StudySandbox(study: SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1))
      lab = try NetworkLab(machines: 1, in: sandbox)
      try lab.disableCompression()
      try sandbox.write("#!/bin/sh\nexec /usr/bin/ssh -F ssh_config \"$@\"\n", to: "network/programs/ssh")
    }

    /// Writes a host file and an ssh configuration, in which both `lab` and `gate` name the machine. The paths of
    /// sockets are relative, since their length is limited.
    private func configure(host: String, _ settings: String...) throws {
      let directory = FakeHosts.directory.path
      try sandbox.write("{directory: \(directory), workers: 1, device: cpu, hosts: [\(host)]}", to: "hosts.yaml")
      try sandbox.write(
        """
        HostName \(lab.machines[0].address)
        IdentityFile network/user_key
        GlobalKnownHostsFile network/known_hosts
        Host lab
        ControlMaster auto
        ControlPath master-%n
        ControlPersist no
        LocalForward ./notebook \(lab.machines[0].address):22
        ExitOnForwardFailure yes
        RemoteCommand tmux attach
        RequestTTY force
        \(settings.joined(separator: "\n"))
        """, to: "ssh_config")
    }

    private func exists(_ name: String) -> Bool {
      access(sandbox.root.appending(path: name).path, F_OK) == 0
    }

    /// Starts a connection of the user, and waits until it has created a socket. Foundation's `Process` would
    /// notice no other exit meanwhile, since ssh closes the descriptor by which it is watched.
    private func logIn(_ options: String..., to host: String = "lab", socket: String) throws -> PipedProcess {
      let arguments = ["-F", "ssh_config", "-NT", "-o", "RemoteCommand=none"] + options + [host]
      let login = try PipedProcess(["env", "-C", sandbox.root.path, "/usr/bin/ssh"] + arguments)
      try eventually("the user is logged in") { exists(socket) }
      return login
    }

    /// Returns the addresses on which the machine listens, except that of its sshd.
    private func tunnels() throws -> [String] {
      let file = UUID().uuidString
      let process = try lab.start(["ss", "-Hltn"], on: lab.machines[0], log: sandbox.root.appending(path: file))
      try eventually("the sockets are listed") { !process.isRunning }
      return sandbox.text(file).matches(of: /(\S+):\d{5}\s/).map { String($0.1) }
    }

    private func finish(_ run: ProgramRun, leavingTunnels count: Int = 0) throws {
      try sandbox.succeed("cancel", "output", "size-endless-00")
      #expect(try run.waitForExit() == 3, "\(run.errors)")
      try eventually("the workers have ended") { try lab.heatsweepProcesses(on: lab.machines[0]).isEmpty }
      try eventually("the tunnel is closed") { try tunnels().count == count }
    }

    @Test func `workers behind ProxyJump fall back to a tunnel, although a LocalForward is taken`() throws {
      try configure(host: "bash@lab", "ProxyJump gate")
      let login = try logIn("-S", "none", socket: "notebook")
      defer { withExtendedLifetime(login) {} }
      let run = try sandbox.start(Self.launch, environment: lab.environment)
      try sandbox.waitForTraining(of: "size-endless-00")
      #expect(run.errors.contains(/lab: its workers cannot reach .*; using an ssh tunnel instead/), "\(run.errors)")
      #expect(try tunnels() == ["127.0.0.1"])
      #expect(!exists("master-lab"))
      try finish(run)
      #expect(!WorkerProcess.hasEnded(login.pid))
    }

    @Test func `running master is used, and keeps only the forwardings of its user`() throws {
      try configure(host: "{host: lab, tunnel: true}", "RemoteForward 127.0.0.1:30000 127.0.0.1:1")
      let master = try logIn(socket: "master-lab")
      defer { withExtendedLifetime(master) {} }
      // As with a second factor, no other login succeeds.
      try sandbox.write("", to: "network/authorized_keys")
      let killed = try sandbox.start(Self.launch, environment: lab.environment)
      try sandbox.waitForTraining(of: "size-endless-00")
      #expect(try tunnels() == ["127.0.0.1", "127.0.0.1"])
      killed.signal(SIGKILL)
      try eventually("the forwarding is cancelled") { try tunnels().count == 1 }

      let run = try sandbox.start(Self.launch, environment: lab.environment)
      try eventually("the host runs: \(run.errors)") { run.errors.contains("lab: running 1 worker") }
      // The changed host file makes heatsweep end its ssh process.
      try sandbox.write(sandbox.text("hosts.yaml").replacing("tunnel: true", with: "tunnel: false"), to: "hosts.yaml")
      try eventually("the forwarding is cancelled: \(run.errors)") { try tunnels().count == 1 }
      let edited = sandbox.text("hosts.yaml").replacing("tunnel: false", with: "tunnel: true, workers: 2")
      try sandbox.write(edited, to: "hosts.yaml")
      try eventually("the host runs again: \(run.errors)") { run.errors.contains("lab: running 2 workers") }
      try finish(run, leavingTunnels: 1)
      #expect(!WorkerProcess.hasEnded(master.pid) && exists("master-lab"))
    }

    @Test(arguments: ["ProxyJump gate,gate2", "ProxyCommand /usr/bin/ssh -F ssh_config -W %h:%p gate"])
    func `study holds no master of a gateway and no port of its user, whose login outlasts it`(proxy: String) throws {
      try configure(host: "{host: lab, tunnel: true}", proxy, Self.sharedGateways)
      let study = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      #expect(["master-gate", "master-gate2", "master-lab", "notebook"].filter(exists) == [])
      let login = try logIn(to: "gate", socket: "master-gate")
      defer { withExtendedLifetime(login) {} }
      try sandbox.succeed("stop", "output")
      try study.waitForExit()
      #expect(!WorkerProcess.hasEnded(login.pid) && exists("master-gate"))
    }

    @Test func `study outlasts a dropped first login to its only host`() throws {
      let proxy = "ProxyCommand sh -c 'mkdir once 2>/dev/null || exec ssh -W %h:%p gate'"
      try configure(host: "{host: lab, tunnel: true}", proxy, Self.sharedGateways)
      let study = try DetachedStudy(Self.launch, in: sandbox, environment: lab.environment)
      #expect(sandbox.log("study").contains(/(?s)lab: the connection was closed during the login.*running 1 worker/))
      #expect(!exists("master-gate"))
      try sandbox.succeed("stop", "output")
      try study.waitForExit()
    }

    @Test func `gateway with a second factor is named, and gets no password`() throws {
      try configure(host: "lab", "ProxyJump guarded@gate")
      try expectFailure(with: "Permission denied (password). Set up login without a password")
      #expect(!sandbox.text("network/sshd.1.log").contains(/Failed (password|none)/))
    }

    @Test(arguments: [
      ("{host: lab, tunnel: true}", "its sshd needs `AllowTcpForwarding yes`"),
      ("{host: lab, tunnel: false}", "open that port in the firewall"),
    ])
    func `study without a route fails despite --detach, and keeps no worker`(host: String, advice: String) throws {
      try configure(host: host)
      try sandbox.write("no-port-forwarding " + sandbox.text("network/user_key.pub"), to: "network/authorized_keys")
      try lab.cut(lab.machines[0], .firewall)
      try expectFailure(with: advice)
      try eventually("the workers have ended") { try lab.heatsweepProcesses(on: lab.machines[0]).isEmpty }
    }

    /// `AgentStateMachineTests` covers the rule. Here, a worker trains for half a minute until it has lost its route.
    @Test(.enabled(if: isThorough, "only with --thorough"))
    func `workers get a tunnel if a firewall begins during the study`() throws {
      try configure(host: "lab")
      let run = try sandbox.start(Self.launch, environment: lab.environment)
      try sandbox.waitForTraining(of: "size-endless-00")
      try lab.cut(lab.machines[0], .firewall)
      try eventually("the host runs again: \(run.errors)") {
        run.errors.contains(/(?s)using an ssh tunnel instead.*running 1 worker/)
      }
      try finish(run)
    }

    private func expectFailure(with message: String) throws {
      let run = try sandbox.start(Self.launch + ["--detach"], environment: lab.environment)
      #expect(try run.waitForExit() == 1, "\(run.errors)")
      #expect(run.errors.contains(message) && run.errors.contains("Error: no host can run workers"), "\(run.errors)")
    }
  }
}
