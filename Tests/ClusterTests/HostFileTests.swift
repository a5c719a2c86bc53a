import Documents
import Files
import Foundation
import Launchers
import TestKit
import Testing

private let hoursHint = "times such as `20:00-7:00`, `Sat-Sun` or `Mon-Fri 12:00-13:00`"

@Suite struct HostFileTests {
  @Test func `all fields are read`() throws {
    let hosts = try HostFile.parse(
      text: """
        user: alice
        workers: 4
        directory: ~/scratch
        environment: {HEATSWEEP_CACHE: /scratch, A: "1"}
        hosts:
          - lab1
          - host: 10.0.0.2
            name: second
            user: bob
            port: 2222
            jump: alice@gate:22,other
            tunnel: true
            workers: 2
            threads: 3
            directory: /data
            environment: {A: "2"}
            hours: [20:00-7:00, 12:00 - 13:30]
            idle_only: true
            nice: 19
          - "fe80::1%eth0"
        """, name: "hosts.yaml")
    #expect(hosts.map(\.name) == ["lab1", "second", "fe80__1_eth0"])
    #expect(hosts[0].user == "alice" && hosts[0].workers == 4 && hosts[0].threads == 1 && hosts[0].tunnel == nil)
    #expect(hosts[0].directory == "scratch")
    var second = HostSettings(name: "second", address: "10.0.0.2")
    second.user = "bob"
    second.port = 2222
    second.jump = "alice@gate:22,other"
    second.tunnel = true
    second.workers = 2
    second.threads = 3
    second.directory = "/data"
    second.environment = ["HEATSWEEP_CACHE": "/scratch", "A": "2"]
    second.hours = hosts[1].hours
    #expect(second.hours?.description == "20:00-7:00, 12:00-13:30")
    second.isIdleOnly = true
    second.nice = 19
    #expect(hosts[1] == second)
    #expect(hosts[2].address == "fe80::1%eth0")
  }

  @Test func `this machine needs no ssh and ignores variables for other hosts`() throws {
    let hosts = try HostFile.parse(text: "environment: {A: x}\nhosts: [local, a]", name: "hosts.yaml")
    #expect(hosts.map(\.environment) == [[:], ["A": "x"]])
    #expect(SSHCommand.arguments(for: hosts[0], remoteCommand: "run it") == ["/bin/sh", "-c", "run it"])
    let route = CoordinatorRoute(
      host: hosts[0], coordinatorAddress: ("0.0.0.0", 5555), clientAddress: nil, remotePort: 20_001)
    #expect(route.endpoint == "tcp://127.0.0.1:5555" && route.tunnel?.remotePort == nil)
    expectRefusal("hosts:\n  - {host: local, environment: {A: x}}", "hosts.yaml:2: hosts[0].environment: not allowed")
  }

  @Test func `a host without settings has the defaults`() throws {
    let hosts = try HostFile.parse(text: "hosts: [lab1]", name: "hosts.yaml")
    #expect(hosts == [HostSettings(name: "lab1", address: "lab1")])
    #expect(hosts[0].workers == nil && hosts[0].directory == ".local/share/heatsweep")
  }

  @Test(arguments: [
    ("", "hosts.yaml: expected hosts, found an empty file"),
    ("user: a", "hosts.yaml:1: missing field `hosts`"),
    ("hosts: []", "hosts.yaml:1: hosts: expected a list of hosts, found an empty list"),
    ("hosts: lab1", "hosts.yaml:1: hosts: expected a list of hosts, found `lab1`"),
    (
      "hosts: [a, A]",
      "hosts.yaml:1: hosts[1]: expected unique hosts, or a `name` for each entry of the same host, found `A`"
    ),
    (
      "hosts: [worker]",
      """
      hosts.yaml:1: hosts[0]: expected another `name`, since `worker-1` and so on are the names of local workers, \
      found `worker`
      """
    ),
    ("hosts:\n  - {port: 22}", "hosts.yaml:2: hosts[0]: missing field `host`"),
    (
      "hosts:\n  - {host: a, por: 22}",
      "hosts.yaml:2: hosts[0].por: unknown field; did you mean `port`?"
    ),
    ("port: 0\nhosts: [a]", "hosts.yaml:1: port: expected an integer from 1 to 65535, found `0`"),
    (
      "hosts:\n  - {host: a, port: ssh}",
      "hosts.yaml:2: hosts[0].port: expected an integer from 1 to 65535, found `ssh`"
    ),
    ("workers: 0\nhosts: [a]", "hosts.yaml:1: workers: expected an integer from 1 to 1024, found `0`"),
    (
      "hours: 20-7\nhosts: [a]",
      "hosts.yaml:1: hours: expected \(hoursHint), found `20-7`; write `20:00-7:00`"
    ),
    (
      "hosts:\n  - {host: a, hours: [9:00-9:00]}",
      "hosts.yaml:2: hosts[0].hours[0]: expected \(hoursHint), found `9:00-9:00`"
    ),
    (
      "hours: 8pm - 7.30am\nhosts: [a]",
      "hosts.yaml:1: hours: expected \(hoursHint), found `8pm - 7.30am`; write `20:00-7:30`"
    ),
    ("nice: -5\nhosts: [a]", "hosts.yaml:1: nice: expected an integer from 0 to 19, found `-5`"),
    ("idel_only: true\nhosts: [a]", "hosts.yaml:1: idel_only: unknown field; did you mean `idle_only`?"),
    ("tunnel: maybe\nhosts: [a]", "hosts.yaml:1: tunnel: expected `true` or `false`, found `maybe`"),
    ("environment: [A]\nhosts: [a]", "hosts.yaml:1: environment: expected variables by name, found a list"),
    (
      "identity: /no/such/key\nhosts: [a]",
      "hosts.yaml:1: identity: expected a readable private ssh key, found none at `/no/such/key`"
    ),
    (
      "hosts: [\(String(repeating: "a", count: 60))]",
      """
      hosts.yaml:1: hosts[0]: expected an additional `name` of at most 48 characters for this long address, found \
      `\(String(repeating: "a", count: 40))...`
      """
    ),
  ])
  func `errors are reported with their line`(text: String, line: String) {
    expectError(text, line)
  }

  @Test func `host may name its user, but only once`() throws {
    let hosts = try HostFile.parse(text: "user: alice\nhosts: [bob@lab3, {host: eve@uni.org@lab4}]", name: "hosts.yaml")
    #expect(hosts.map(\.user) == ["bob", "eve@uni.org"])
    #expect(hosts.map(\.address) == ["lab3", "lab4"] && hosts.map(\.name) == ["lab3", "lab4"])
    expectRefusal("hosts: [{host: bob@lab3, user: eve}]", "hosts[0].user: `bob@lab3` names a user already")
  }

  /// Texts that `ssh` or a shell would interpret as an option or a command.
  @Test(arguments: [
    "-oProxyCommand=reboot", "a b", "a;reboot", "$(reboot)", "`reboot`", "a\\nb", "|cat", "", "a/b", "~", "a'b",
    "-l@b", "a@-b", "a@", "$(reboot)@b",
  ])
  func `invalid host names are rejected`(word: String) {
    expectRefusal("hosts: [{host: \"\(word)\"}]", "hosts[0].host: expected the name or address of a host, found ")
    expectRefusal("hosts: [\"\(word)\"]", "hosts[0]: expected the name or address of a host, found ")
  }

  @Test(arguments: [
    ("user: -l", "user"), ("user: \"a b\"", "user"), ("jump: -J", "jump"), ("jump: \"a;b\"", "jump"),
    ("directory: -rf", "directory"), ("directory: ~bob/x", "directory"), ("directory: \"a\\nb\"", "directory"),
    ("directory: ''", "directory"), ("environment: {LD_LIBRARY_PATH: /x}", "environment"),
    ("environment: {\"A=B\": x}", "environment"), ("environment: {1A: x}", "environment"),
    ("environment: {A: \"x\\ny\"}", "environment.A"), ("environment: {LD_PRELOAD: /x.so}", "environment"),
    ("jump: \"x$(reboot)\"", "jump"), ("jump: \"a@b:22,$(reboot)@c\"", "jump"), ("jump: \"a,,b\"", "jump"),
    ("identity: \"/etc/$(reboot)\"", "identity"), ("directory: \"$(reboot)\"", "directory"),
  ])
  func `values that could contain commands are rejected`(line: String, field: String) {
    expectRefusal("hosts: [a]\n\(line)", "hosts.yaml:2: \(field): expected ")
    expectRefusal("hosts:\n  - {host: a, \(line)}", "hosts.yaml:2: hosts[0].\(field): expected ")
  }

  /// Includes the fields that are commented out in the example.
  @Test func `the documented example is valid`() throws {
    let example = repositoryRoot.appending(path: "cluster/hosts.yaml")
    #expect(try HostFile(path: example.standardizedFileURL.path).hosts.count == 6)
    var text = try String(contentsOf: example, encoding: .utf8)
    // This key exists only on the author's machine.
    text.replace(/# identity:.*/, with: "")
    text.replace(/(?m)^# (?=[a-z]+:|  )/, with: "")
    let hosts = try HostFile.parse(text: text, name: "hosts.yaml")
    #expect(hosts[0].user == "alice" && hosts[0].workers == 4 && hosts[0].jump == "gate.example.org")
    #expect(hosts[0].environment["HEATSWEEP_CACHE"] != nil)
    #expect(hosts[0].hours?.description == "20:00-7:00")
  }

  private func expectError(_ text: String, _ line: String) {
    let error = #expect(throws: DocumentError.self) { try HostFile.parse(text: text, name: "hosts.yaml") }
    #expect(error?.description == line)
  }

  private func expectRefusal(_ text: String, _ part: String) {
    let error = #expect(throws: DocumentError.self) { try HostFile.parse(text: text, name: "hosts.yaml") }
    #expect(error?.description.contains(part) == true, "\(error?.description ?? "no error")")
    #expect(error?.description.contains("\n") == false)
  }
}

@Suite struct SSHCommandTests {
  @Test func `settings become separate arguments of ssh`() {
    var host = HostSettings(name: "lab1", address: "lab1.example.org")
    host.user = "alice"
    host.port = 2222
    host.jump = "gate"
    host.identity = "/keys/a b"
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: ("0.0.0.0", 5555), clientAddress: nil, remotePort: 20_001)
    let words = SSHCommand.arguments(for: host, remoteCommand: "do it", tunnel: route.tunnel)
    #expect(words.suffix(3) == ["--", "lab1.example.org", "do it"])

    func follows(_ option: String, _ value: String) -> Bool {
      zip(words, words.dropFirst()).contains { $0 == option && $1 == value }
    }

    #expect(follows("-l", "alice") && follows("-p", "2222") && follows("-J", "gate") && follows("-i", "/keys/a b"))
    #expect(follows("-o", "BatchMode=yes"))
    #expect(words.contains("127.0.0.1:20001:127.0.0.1:5555") && follows("-o", "ControlMaster=no"))
  }

  @Test(arguments: [
    ("0.0.0.0", "10.0.0.1", false, "tcp://10.0.0.1:5555"), ("10.9.9.9", "10.0.0.1", false, "tcp://10.9.9.9:5555"),
    ("0.0.0.0", "10.0.0.1", true, nil), ("0.0.0.0", "2001:db8::5", false, nil), ("0.0.0.0", nil, false, nil),
    ("127.0.0.1", "10.0.0.1", false, nil), ("10.9.9.9", "10.0.0.1", true, nil),
  ])
  func `workers connect directly if possible`(address: String, client: String?, tunnel: Bool, endpoint: String?) {
    var host = HostSettings(name: "a", address: "a")
    host.tunnel = tunnel
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: (address, 5555), clientAddress: client, remotePort: 20_001)
    #expect(route.endpoint == endpoint ?? "tcp://127.0.0.1:20001")
    #expect(route.tunnel?.remotePort == (endpoint == nil ? 20_001 : nil))
    let target = address == "0.0.0.0" ? "127.0.0.1:5555" : "\(address):5555"
    #expect(route.tunnel?.target == (endpoint == nil ? target : nil))
  }

  @Test func `workers behind a jump host use a tunnel`() {
    var host = HostSettings(name: "a", address: "a")
    host.jump = "gate"
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: ("0.0.0.0", 1), clientAddress: "10.0.0.1", remotePort: 20_001)
    #expect(route.tunnel?.remotePort == 20_001)
  }

  @Test func `a stream is split into lines of limited length`() throws {
    var lines = LineBuffer(maxLineLength: 4)
    try lines.append(Data("ab\ncd".utf8))
    #expect(try lines.next() == Data("ab".utf8))
    #expect(try lines.next() == nil)
    try lines.append(Data("ef\n\n".utf8))
    #expect(try lines.next() == Data("cdef".utf8))
    #expect(try lines.next() == Data())
    #expect(throws: HeatsweepError.self) { try lines.append(Data("12345".utf8)) }
    var otherLines = LineBuffer(maxLineLength: 4)
    try otherLines.append(Data("12345\n".utf8))
    #expect(throws: HeatsweepError.self) { try otherLines.next() }
  }
}
