import Cluster
import Files
import Foundation
import Processes
import Testing

@Suite struct AvailableMemoryTests {
  @Test(arguments: [
    ("0::/", ["memory.max": "max"], [8192, 4096]),
    ("0::/", ["memory.max": "2000", "memory.stat": "anon_thp 7\nanon 300\nfile 900"], [2000, 1700]),
    ("0::/job/step", ["job/memory.max": "5000", "job/step/memory.max": "6000"], [5000, 4096]),
    // A container has its own group at the root, whatever its name is.
    ("4:memory:/pod", ["memory/memory.limit_in_bytes": "2000", "memory/memory.stat": "total_rss 500"], [2000, 1500]),
  ])
  func `lowest limit counts`(group: String, files: [String: String], expected: [Int]) throws {
    let root = try PrivateDirectory()
    let machine = [("proc/meminfo", "MemTotal:  8 kB\nMemAvailable:  4 kB"), ("proc/self/cgroup", group)]
    for (path, text) in machine + files.map({ ("sys/fs/cgroup/\($0)", $1) }) {
      let file = URL(filePath: "\(root.path)/\(path)")
      try file.deletingLastPathComponent().makeDirectory()
      try Data("\(text)\n".utf8).write(to: file)
    }
    let memory = withExtendedLifetime(root) { AvailableMemory(root: URL(filePath: root.path), environment: [:]) }
    #expect([memory.total, memory.free] == expected)
  }

  @Test(arguments: [
    (["SLURM_MEM_PER_NODE": "30"], 30), (["SLURM_MEM_PER_CPU": "10", "SLURM_CPUS_ON_NODE": "4"], 40),
    (["SLURM_MEM_PER_NODE": "0"], nil), (["SLURM_MEM_PER_NODE": "1e300"], nil),
  ])
  func `memory of a Slurm job counts`(environment: [String: String], mebibytes: Int?) {
    let expected = mebibytes.map { $0 << 20 } ?? AvailableMemory(environment: [:]).total
    #expect(AvailableMemory(environment: environment).total == expected)
  }
}
