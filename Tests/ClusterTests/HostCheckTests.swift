import Cluster
import Coordination
import Files
import Foundation
import Launchers
import Processes
import Testing

/// Checks of a host before workers are started there.
@Suite struct HostCheckTests {
  private static let good = """
    welcome to this machine
    heatsweep-host system Linux
    heatsweep-host architecture ARCHITECTURE
    heatsweep-host glibc glibc 2.36
    heatsweep-host cores 8
    heatsweep-host instructions  fpu sse2 avx2 fma
    heatsweep-host connection 10.1.2.3 50000 10.1.2.4 22
    heatsweep-host tar yes
    heatsweep-host writable yes
    heatsweep-host executable yes
    heatsweep-host free /dev/some disk 1000000 1000 900000 1% /home
    heatsweep-host end yes
    """

  private let bundle: ProgramBundle
  private let file: URL

  init() throws {
    file = FileManager.default.temporaryDirectory.appending(path: "bundle-test-\(UUID().uuidString)")
    try Data("program GLIBC_2.2.5 GLIBC_2.34 GLIBC_2.17".utf8).write(to: file)
    bundle = try ProgramBundle(files: ["heatsweep": file])
    try FileManager.default.removeItem(at: file)
  }

  private func facts(_ old: String = "", _ new: String = "") throws -> HostFacts {
    var text = Self.good
    if !old.isEmpty {
      try #require(text.contains(old))
      text = text.replacingOccurrences(of: old, with: new)
    }
    return try #require(HostFacts(text.replacingOccurrences(of: "ARCHITECTURE", with: bundle.architecture)))
  }

  @Test func `a suitable host has no problems`() throws {
    let facts = try facts()
    #expect(facts.problem(for: bundle, directory: "d") == nil)
    #expect(facts.cores == 8)
    #expect(facts.clientAddress == "10.1.2.3")
    #expect(!facts.hasIntactCopy(of: bundle) && facts.damage(comparedTo: bundle) == nil)
  }

  @Test func `a copy of the program is identified by its digests`() throws {
    let digest = try #require(bundle.fileDigests["heatsweep"])
    let complete = try facts("tar yes", "file \(digest)  ./heatsweep")
    #expect(complete.hasIntactCopy(of: bundle) && complete.damage(comparedTo: bundle) == nil)
    let changed = try facts("tar yes", "file \(String(digest.reversed()))  ./heatsweep")
    #expect(!changed.hasIntactCopy(of: bundle) && changed.damage(comparedTo: bundle) == "heatsweep has changed")
    let other = try facts("tar yes", "file \(digest)  ./lib/libother.so")
    #expect(!other.hasIntactCopy(of: bundle) && other.damage(comparedTo: bundle) == "heatsweep is missing")
  }

  @Test(arguments: [
    ("system Linux", "system Darwin", "it runs Darwin instead of Linux"),
    ("architecture ARCHITECTURE", "architecture riscv", "its CPU architecture is riscv, but the program is for "),
    ("glibc 2.36", "glibc 2.31", "it has glibc 2.31 (2.34 or newer is required)"),
    ("glibc glibc 2.36", "glibc", "it has no glibc (2.34 or newer is required)"),
    ("writable yes", "writable no", "it cannot write to d; set another `directory` in the host file"),
    ("executable yes", "executable no", "it cannot run programs from d"),
    ("900000 1%", "1000 99%", "d has 1 MB free, but 200 MB are required"),
    ("tar yes", "tar no", "it has no tar or gzip"),
  ])
  func `missing requirements are reported`(old: String, new: String, problem: String) throws {
    let found = try facts(old, new).problem(for: bundle, directory: "d")
    #expect(found?.contains(problem) == true, "\(found ?? "nothing")")
  }

  @Test func `missing CPU instructions are reported`() throws {
    let found = try facts(" avx2 fma", " avx").problem(for: bundle, directory: "d")
    #expect(found == (bundle.architecture == "x86_64" ? "its CPU lacks AVX2 and FMA" : nil))
  }

  @Test func `several problems are reported in one line`() throws {
    let found = try facts("glibc 2.36", "glibc 2.5\nheatsweep-host tar no").problem(for: bundle, directory: "d")
    #expect(found == "it has glibc 2.5 (2.34 or newer is required)")
    let both = try facts("executable yes", "executable no\nheatsweep-host glibc glibc 2.5")
    #expect(both.problem(for: bundle, directory: "d")?.split(separator: "; ").count == 3)
  }

  @Test(arguments: ["", "Permission denied", "heatsweep-host system Linux\nheatsweep-host arch", "end yes\n"])
  func `incomplete output is ignored`(text: String) {
    #expect(HostFacts(text) == nil)
  }

  @Test(arguments: [
    ("::ffff:10.0.0.1 1 2 3", "10.0.0.1"), ("fe80::1%eth0 1 2 3", nil), ("2001:db8::5 1 2 3", "2001:db8::5"),
    ("$(reboot) 1 2 3", nil), ("", nil),
  ])
  func `only valid client addresses are used`(connection: String, address: String?) throws {
    let found = try facts("10.1.2.3 50000 10.1.2.4 22", connection).clientAddress
    // Link-local addresses with an interface are valid on one machine only.
    #expect(found == address)
  }

  /// On a host with 8 cores and 2 GPUs.
  @Test(arguments: [
    (DeviceSetting.auto, DeviceSetting.auto, 6), (.auto, .cpu, 4), (.cpu, .auto, 4), (.cpu, .gpu, 4), (.gpu, .cpu, 4),
    (.gpu, .auto, 6), (.auto, .gpu, 6), (.auto, .torchCPU, 4),
  ])
  func `workers are counted by GPUs only if the host file and the study allow these`(
    host device: DeviceSetting, study: DeviceSetting, workers: Int
  ) throws {
    var host = HostSettings(name: "lab1", address: "lab1")
    host.device = device
    host.workersPerGPU = 3
    host.threads = 2
    #expect(try facts("tar yes", "tar yes").plans(for: host.applyingDevice(study)).prefix(3).last?.count == workers)
  }

  @Test(arguments: [("64000000000", 8), ("16000000000", 4), ("1000", 1), ("", 8), ("-5", 8)])
  func `default number of workers fits the memory`(memory: String, count: Int) throws {
    var host = HostSettings(name: "lab1", address: "lab1")
    host.workerMemory = WorkerMemory(withCPU: 3e9, withGPU: 1e12)
    let facts = try facts("tar yes", "tar yes\nheatsweep-host memory \(memory)")
    #expect(facts.plans(for: host)[0].count == count)
    #expect((facts.plans(for: host)[0].memoryNote == nil) == (count == 8))
    host.workers = 7
    #expect(facts.plans(for: host).allSatisfy { $0.count == 7 && $0.memoryNote == nil })
  }

  @Test func `the check script runs on this machine`() throws {
    let name = "check '\(UUID().uuidString)' $HOME `id` \"x\" \\ ; | & * ? # ! ü"
    let directory = FileManager.default.temporaryDirectory.appending(path: name)
    defer { try? FileManager.default.removeItem(at: directory) }
    let account = "export SSH_CONNECTION='10.0.0.1 1 10.0.0.2 22'; printf 'Loading modules... ';"
    let process = try PipedProcess(["/bin/sh", "-c", "\(account) \(RemoteScript.check.command)"])
    var host = HostSettings(name: "lab1", address: "lab1")
    host.directory = directory.path
    let script = RemoteScript.check.script(for: host, digest: bundle.digest)
    process.write(Data("\(script)\n".utf8))
    process.wait()
    let text = process.outputText
    let facts = try #require(HostFacts(text), "\(text)")
    #expect(facts.problem(for: bundle, directory: directory.path) == nil, "\(text)")
    #expect(facts.clientAddress == "10.0.0.1")
    #expect(facts.memory == AvailableMemory(environment: [:]).total)
    #expect(try FileManager.default.contentsOfDirectory(atPath: directory.path) == ["programs"])
  }

  /// On a machine with 64 cores. `group` is the content of `/proc/self/cgroup`.
  @Test(arguments: [
    ("0::/", ["cpu.max": "max 100000"], "64"), ("0::/", ["cpu.max": ""], "64"),
    ("0::/", ["cpu.max": "400000 100000"], "4"), ("0::/", ["cpu.max": "30000 100000"], "1"),
    // A limit of all sessions of a user, by systemd.
    (
      "0::/user.slice/user-1.slice/session-3.scope",
      [
        "user.slice/user-1.slice/session-3.scope/cpu.max": "max 100000",
        "user.slice/user-1.slice/cpu.max": "250000 100000",
      ],
      "3"
    ),
    // Version 1. In a container, the group of the process is at the root.
    (
      "4:cpu,cpuacct:/docker/1\n3:cpuset:/docker/1\n0::/system.slice",
      ["cpu/cpu.cfs_quota_us": "400000", "cpu/cpu.cfs_period_us": "100000"], "4"
    ), ("2:cpu:/", ["cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"], "64"),
  ])
  func `CPU limits of control groups count`(group: String, files: [String: String], cores: String) throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "cores-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: directory) }
    var files = files
    files["cgroup"] = group
    for (path, text) in files {
      let file = directory.appending(path: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try Data("\(text)\n".utf8).write(to: file)
    }
    let script = AvailableCores.script.replacing("/proc/self", with: directory.path)
      .replacing("/sys/fs/cgroup", with: directory.path)
    // `nproc` of coreutils prefers this variable, which limits the threads of a single process.
    let nproc = "export OMP_NUM_THREADS=1; nproc() { echo ${OMP_NUM_THREADS:-64}; };"
    let process = try PipedProcess(["/bin/sh", "-c", "\(nproc) \(script) echo $cores"])
    #expect(process.wait() == .exited(0) && process.outputText == "\(cores)\n", "\(process.outputText)")
  }

  @Test func `cores outside of the affinity mask do not count`() throws {
    let firstCore = #"$(sed -n "s/^Cpus_allowed_list:[^0-9]*\([0-9]*\).*/\1/p" /proc/self/status)"#
    let process = try PipedProcess([
      "/bin/sh", "-c", "taskset -c \(firstCore) /bin/sh -c \"$0\"", "\(AvailableCores.script) echo $cores",
    ])
    #expect(process.wait() == .exited(0) && process.outputText == "1\n", "\(process.errorText)")
  }

  @Test func `libraries of glibc are not part of the bundle`() throws {
    let libraries = try SharedLibraries.parse(
      """
      \tlinux-vdso.so.1 (0x00007ffe)
      \tlibzmq.so.5 => /lib/x/libzmq.so.5 (0x00007f0f19cea000)
      \tlibc.so.6 => /lib/x/libc.so.6 (0x00007f)
      \tlibm.so.6 => /lib/x/libm.so.6 (0x00007f)
      \tlibmd.so.0 => /lib/x/libmd.so.0 (0x00007f)
      \t/lib64/ld-linux-x86-64.so.2 (0x00007f)

      """)
    #expect(libraries.mapValues(\.path) == ["libzmq.so.5": "/lib/x/libzmq.so.5", "libmd.so.0": "/lib/x/libmd.so.0"])
    let error = #expect(throws: HeatsweepError.self) { try SharedLibraries.parse("\tlibx.so => not found\n") }
    #expect(error?.description == "libx.so: missing library, which the program needs")
  }

  @Test func `the path of a library may contain spaces`() throws {
    let libraries = try SharedLibraries.parse("\tlibx.so => /home/a/My Tools (old)/libx.so (0x00007f)\n")
    #expect(libraries.mapValues(\.path) == ["libx.so": "/home/a/My Tools (old)/libx.so"])
  }

  @Test func `the digest depends on the content`() throws {
    let digests = ["program GLIBC_2.34", "other"].map { text -> String? in
      try? Data(text.utf8).write(to: file)
      defer { try? FileManager.default.removeItem(at: file) }
      return try? ProgramBundle(files: ["heatsweep": file]).digest
    }
    #expect(Set(digests + [bundle.digest]).count == 3)
    #expect(bundle.requiredGlibcVersion == "2.34")
  }
}
